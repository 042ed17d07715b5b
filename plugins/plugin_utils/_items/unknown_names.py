# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find and fill in the names of ``keyops_keys`` that depend on facts which the run lacks (fact_names.py).

Such an option has the value ``UNKNOWN``. That is neither a subject nor an alternative name, so no CSR can be written
for an item that was not filled in.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ...module_utils._protocol.key_certificate import WaitingRow, get_declared_key

UNKNOWN = "(from facts)"
#: The options, of an item or of its ``request``, that may depend on facts.
OPTIONS = ("names", "subject", "subject_alt_name")
#: Some of these options with their values.
Names = Mapping[str, Any]


def read(item: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that give an item its names."""
    request = item.get("request")
    options = {**item, **request} if isinstance(request, Mapping) else item
    return {name: options[name] for name in OPTIONS if name in options}


def are_in(item: Mapping[str, Any]) -> bool:
    """Return whether an item has unknown names."""
    return UNKNOWN in read(item).values()


def fill(item: Mapping[str, Any], names: Names) -> dict[str, Any]:
    """Return an item in the long form with ``names`` in place of its unknown ones."""
    filled = _replace(item, names)
    if filled.get("names") == UNKNOWN:  # the subject and the alternative names stand for it
        del filled["names"]
    if isinstance(filled.get("request"), Mapping):
        filled["request"] = _replace(filled["request"], names)
    return filled


def add_to_rows(rows: Iterable[WaitingRow], names_by_key: Mapping[str, Names]) -> None:
    """Add its key's names to each row of a CSR that waits for further tasks, which validate it against them."""
    for row in rows:
        names = names_by_key.get(get_declared_key(row))
        if names:
            row["names"] = names


def _replace(options: Mapping[str, Any], names: Names) -> dict[str, Any]:
    return {name: names.get(name, value) if value == UNKNOWN else value for name, value in options.items()}
