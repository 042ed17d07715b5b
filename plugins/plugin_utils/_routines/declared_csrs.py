# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Relate the CSRs that wait in provision and rotate to the items of ``keyops_keys``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._archive import key_locations
from .._declaration import declared_keys
from .._declaration.derived_items import build_waiting_item
from .._items.declarations import Declaration
from .certification import Row, WaitingCsr

#: The inputs of both routines that are also options of provisioned_keys.
_ARCHIVE_SETTINGS = ("key_owner", "recovery_groups", "minimum_threshold", "on_refusal")


def describe(declared: Sequence[Declaration], rows: Sequence[Row], issuer: object = None) -> list[WaitingCsr]:
    """Return the CSR of each row, which may be that of a successor or of a staged key. ``issuer`` is their default."""
    positions = {item.key: position for position, item in enumerate(declared)}
    csrs = []
    for row in rows:
        position = positions[row.get("declared_key", row["key"])]
        csrs.append(WaitingCsr(row, build_waiting_item(declared[position], row, issuer), position))
    return csrs


def describe_records(
    inputs: Mapping[str, Any],
    declared: Sequence[Declaration],
    certified: Sequence[Declaration],
    warn: declared_keys.Warn,
) -> dict[str, Any]:
    """Return the options of provisioned_keys that update the archive records of the ``certified`` keys."""
    options = {name: inputs[name] for name in _ARCHIVE_SETTINGS if name in inputs}
    options["other_keys"] = key_locations.list_locations(declared)
    options["archive"] = []
    if inputs["recovery_groups"]:
        options["archive"] = declared_keys.select(certified, "key_archive", None, False, warn)
    return options
