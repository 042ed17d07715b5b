# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of provision and rotate for the keys that the user's own roles declare."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ..._ansible import (
    applied_items,
    late_warnings,
    role_files,
    run_files,
    unreadable_lists,
)
from ..._ansible.failures import Failure
from ..._items import unknown_names
from ..._items.declarations import Declaration
from .run import Run

#: The options in which two roles' items for one key would undo each other's work.
_COMPARED_OPTIONS = ("usage", "algorithm", "state", "owner", "group", "mode")


def check(run: Run, declared: Sequence[Declaration], disks: object) -> None:
    """Warn if another role has passed the same key with other options, and note what this call declares."""

    def check_once() -> None:
        if declared:
            _report_other_roles(run, declared)
        _note_declared(run, declared, disks)

    run.remember(check_once)


def check_for_apply(run: Run, declared: Sequence[Declaration], disks: object, default_issuer: object) -> None:
    """Refuse an item that differs from an earlier call's, and note what this call declares."""

    def check_once() -> None:
        play = run.play
        if declared:
            callers = role_files.list_callers(play.variables)
            caller = f"the role {os.path.basename(callers[0])}" if callers else "the play"
            applied_items.add(play.host, caller, declared, default_issuer)
        _note_declared(run, declared, disks)

    run.remember(check_once)


def _note_declared(run: Run, declared: Sequence[Declaration], disks: object) -> None:
    """Note what this call or the inventory declares, so that no call reports it as undeclared."""
    play = run.play
    items = disks if isinstance(disks, list) else []  # the modules refuse anything else
    devices = [str(item["device"]) for item in items if isinstance(item, Mapping) and "device" in item]
    listed = [Declaration(item) for item in unreadable_lists.list_passed_over(play.templar, play.variables)]
    late_warnings.note_declared(play.host, [*declared, *listed], devices)


def find_unreadable_lists(run: Run) -> Failure | None:
    """Return the failure with which a role ends if a list is missing from its keys."""
    error = unreadable_lists.explain(run.play.templar, run.play.variables)
    return Failure.of_error(error) if error else None


def _report_other_roles(run: Run, declared: Sequence[Declaration]) -> None:
    callers = role_files.list_callers(run.play.variables)
    if not callers:
        return
    role = os.path.basename(callers[0])
    name = f"keys of roles {run.play.host}"
    earlier: dict[str, list[str]] = run_files.read(name) or {}
    for item in declared:
        digest = _hash_options(item)
        other_role, other_digest = earlier.setdefault(item.location.identity, [role, digest])
        if other_role != role and other_digest != digest:
            key = escape_controls(item.location.identity)
            cause = f"the roles {other_role} and {role} declare {key} differently, so each undoes the other's work"
            run.report(Message("roles-share-key", escape_controls(cause), place=key))
    run_files.write(name, earlier)


def _hash_options(item: Declaration) -> str:
    options: Mapping[str, object] = item.options
    compared = [unknown_names.read(options), [options.get(name) for name in _COMPARED_OPTIONS]]
    return canonical.hash_bytes(repr(compared).encode())
