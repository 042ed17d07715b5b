# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Relate the CSRs that wait in the routine apply to the items of ``keyops_keys``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from ....module_utils._protocol.key_certificate import WaitingRow, get_declared_key
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.declaration.derived_items import build_waiting_item
from ..errands import calls
from .certification import WaitingCsr

_RECORD_OPTIONS: Final = ("key_owner", "recovery_groups", "minimum_threshold", "on_refusal", "vouched_certificates")


def describe(declared: Sequence[Declaration], rows: Sequence[WaitingRow]) -> list[WaitingCsr]:
    """Return the CSR of each row, which may be that of a successor or of a staged key."""
    positions = {item.key: position for position, item in enumerate(declared)}
    csrs = []
    for row in rows:
        position = positions[get_declared_key(row)]
        csrs.append(WaitingCsr(row, build_waiting_item(declared[position], row), position))
    return csrs


def describe_records(
    settings: calls.RecordOptions,
    declared: Sequence[Declaration],
    certified: Sequence[Declaration],
) -> calls.ApplyOptions:
    """Return the options of applied_keys that update the archive records of the ``certified`` keys."""
    options = calls.ApplyOptions(archive=[])
    for name in _RECORD_OPTIONS:
        if name in settings:
            options[name] = settings[name]
    if settings["recovery_groups"]:
        options["archive"] = declared_keys.select(certified, "key_archive", None, False)
    if options["archive"]:
        options["keys"] = [dict(item.written) for item in declared]
    return options
