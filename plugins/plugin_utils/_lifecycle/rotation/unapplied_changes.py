# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of the changes to items that make no key due, so that only provisioning, or apply, applies them."""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys import pem
from ....module_utils._pki.usage import csr_profiles
from ..._certificates import current_certificates, issued
from ..._certificates.issuer_kinds.issuer import SubjectKey
from .key_plans import NextStep
from .planned_keys import PlannedKey
from .rotation_items import RotationItems
from .rotation_state import RotationState

_REMEDY = Remedy("run the playbook provision")
_REMEDY_WITHOUT_ISSUER = _REMEDY + ", have your CA sign the key's CSR, and install that certificate"


def list_absent_files(state: RotationState) -> list[str]:
    """Return, in the first task of an ordinary run, the key files whose items have ``state: absent``."""
    if not state.progress.is_first or state.params["only"] or state.criteria.compromised:
        return []
    if state.params["_apply"] is not None:
        return []
    if not state.list_open():  # a warning is no reason to contact a host, which may be down
        return []
    return [item.key for item in state.items.declared if item.is_absent and item.location.file == item.key]


def report(state: RotationState, unremoved: Iterable[str]) -> None:
    """Warn once in a run, except in an incident. ``unremoved`` has the keys that exist despite ``state: absent``."""
    if not state.progress.is_first or state.criteria.compromised or state.params["_apply"] is not None:
        return
    for key in unremoved:
        _report(key, "its item has state: absent")
    for planned in state.select(NextStep.NONE, NextStep.CERTIFY):
        key = planned.key
        if planned.row["has_other_protection"]:
            _report(key, "its file lacks the mode, owner, group or passphrase of its item")
        difference = _compare_request(state.items, planned) if planned.plan.state == "current" else None
        if difference:
            _report(key, difference, _REMEDY if state.items.get_issuer(key) else _REMEDY_WITHOUT_ISSUER)


def _report(key: str, difference: str, remedy: Remedy = _REMEDY) -> None:
    cause = escape_controls(f"{key}: {difference}. rotate does not apply that change")
    messages.report(Message("unapplied-change", cause, remedy, place=key))


def _compare_request(items: RotationItems, planned: PlannedKey) -> str | None:
    """Describe how a key's certificate differs from its item, or return None if it is not known to differ."""
    row = planned.row
    if not (row["leaf"] and row["key_id"] and row["algorithm"]) or items.has_unknown_names(planned.key):
        return None
    try:
        item = items.build_csr_item(planned.key)
        if item is None:
            return None
        usage = item["usage"] or row["usage"]
        if usage is None:
            return None
        content = csr_profiles.build_desired_content(item, usage, row["key_id"], row["algorithm"])
        current = issued.read(pem.write("CERTIFICATE", bytes.fromhex(row["leaf"])).decode())
    except KeyopsError as error:  # the key is not due, so the run has no reason to fail
        return f"its item cannot be compared with its certificate ({error})"

    csr = current_certificates.HostCsr("", content, usage, SubjectKey(row["algorithm"]))
    if current_certificates.is_outdated(current, row["asked"], csr, item, planned.inspected.item["issuer_id"]):
        return "its certificate does not have the names or extensions that its item requests"
    return None
