# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of provision and rotate for the keys that the user's own roles declare."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import asdict

from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_certificate import get_declared_key
from ..._ansible import (
    applied_items,
    ca_inventory,
    declared_cas,
    key_lists,
    late_warnings,
    role_drift,
    role_files,
    run_files,
    unreadable_lists,
)
from ..._ansible.failures import Failure
from ..._certificates import issued, role_names
from ..._items import unknown_names
from ..._items.declarations import Declaration
from ..errands import kinds
from .certification import WaitingCsr
from .run import Run

#: The options in which two roles' items for one key would undo each other's work.
_COMPARED_OPTIONS = ("usage", "algorithm", "state", "owner", "group", "mode")


def check(run: Run, declared: Sequence[Declaration]) -> None:
    """Refuse a role's call that differs from the inventory's line. Warn if another role has passed the same key."""

    def check_once() -> None:
        role_drift.check(run.play.templar, run.play.variables)
        _report_other_roles(run, declared)
        if late_warnings.has_warnings(run.play.host):  # from an earlier call of apply
            late_warnings.note_declared(run.play.host, declared)

    if declared:
        run.remember(check_once)


def check_for_apply(run: Run, declared: Sequence[Declaration], disks: object, default_issuer: object) -> None:
    """Do as ``check`` does, but refuse an item that differs from an earlier call's.

    Note what this call or the inventory declares, so that no call reports it as undeclared.
    """

    def check_once() -> None:
        play = run.play
        if declared:
            role_drift.check(play.templar, play.variables)
            callers = role_files.list_callers(play.variables)
            caller = f"the role {os.path.basename(callers[0])}" if callers else "the play"
            applied_items.add(play.host, caller, declared, default_issuer)
        items = disks if isinstance(disks, list) else []  # the modules refuse anything else
        devices = [str(item["device"]) for item in items if isinstance(item, Mapping) and "device" in item]
        listed = [Declaration(item) for item in key_lists.list_passed_over(play.templar, play.variables)]
        late_warnings.note_declared(play.host, [*declared, *listed], devices)

    run.remember(check_once)


def find_unreadable_lists(run: Run) -> Failure | None:
    """Return the failure with which a role ends if a role's list is missing from its keys."""
    error = unreadable_lists.explain(run.play.templar, run.play.variables)
    return Failure.of_error(error) if error else None


def verify_names(
    run: Run,
    csrs: Sequence[WaitingCsr],
    declared: Sequence[Declaration],
    default_issuer: object,
    certificates: Mapping[str, str],
) -> dict[str, Failure]:
    """Ask CAs on hosts for their certificates, and return, by the key of a CSR, why it must not be sent.

    Args:
        certificates: By the key of an item, the installed certificate from which its CSR has taken its names.
    """
    doubtful = [csr for csr in csrs if get_declared_key(csr.row) in certificates]
    if not doubtful:
        return {}
    cas = ca_inventory.CaInventory(run.play.templar, run.play.variables, is_local=False).list_all(run.scope)
    tickets = []
    for csr in doubtful:
        address = declared_cas.read_address(declared[csr.position].choose_issuer(default_issuer))
        ca = next(ca for ca in cas if declared_cas.build_address(ca.host, ca.options["key"]) == address)
        batch = f"CA of a role {run.scope} {ca.name}"
        errand = kinds.ReadTrust(host=ca.host, label=f"read {ca.certificate}", batch=batch, ca=asdict(ca), renews=False)
        tickets.append((csr, run.send(errand)))
    run.wait()

    refusals = {}
    for csr, ticket in tickets:
        report = ticket.answer.reply or {}
        if ticket.answer.failure or report.get("problem"):
            refusals[csr.key] = ticket.answer.failure or Failure.of_row(report["problem"])
            continue
        chains = [] if report["is_stored"] else report["chains"]  # any archiver can write the vault's copy
        if not role_names.is_vouched_for(issued.read(certificates[get_declared_key(csr.row)]), chains):
            refusals[csr.key] = Failure.of_error(role_names.explain_unverified(declared[csr.position]))
    return refusals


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
