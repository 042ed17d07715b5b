# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of issuer_revocation."""

from __future__ import annotations

from collections.abc import Collection

from ...module_utils._base.errors import OptionError
from ...module_utils._protocol import issuer_revocation as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.issuer_types import RevocationRow
from ...module_utils._tasks.revoked_certificates import build_row, read_certificates
from .._ansible.controller_task import ControllerTask
from .._certificates import revocation_outcomes
from .._certificates.issuer_kinds import registry
from .._certificates.issuer_kinds.issuer import IssuerContext
from .._state.ledger import ca_notes, certificate_standing
from .._state.ledger.entries import reported_revocations
from .._state.vault.contract import Vault

_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task) -> TaskResult:
    """Revoke the certificates that the issuer has issued, and return the outcome for each certificate.

    The settings are not validated as a whole: a mistake that only concerns issuing must not delay a revocation.
    """
    issuer = registry.load(task.params["issuer"])
    module = issuer.find_revoking_module()
    if module:
        message = f"issuer.{issuer.kind}: nothing was revoked; this issuer requires the module {module}"
        return {"failed": True, "msg": message, "error_class": OptionError.__name__, "waiting": issuer.kind}
    certificates = task.params["certificates"]
    if not certificates:
        return {"changed": False, "results": []}

    context = IssuerContext(task.vault, task.playbook_dir, task.call, check_mode=task.check_mode)
    result = issuer.revoke(certificates, task.params["reason"], context)
    rows = [] if task.check_mode else result.get("results", [])
    if certificate_standing.confirms_withheld(task.vault, result.get("results", [])):
        result["changed"] = True
    _record(task, rows, result.get("serials", ()))
    return result


def record_revoked(task: _Task) -> TaskResult:
    """Note in the vault that the user's tasks have revoked the certificates."""
    rows = [build_row(revocation_outcomes.read_leaf(text), "revoked") for text in task.params["certificates"]]
    _record(task, rows)
    return {"changed": True}


def _record(task: _Task, rows: Collection[RevocationRow], serials: Collection[str] = ()) -> None:
    """Note the revocations in the issuer's answer."""
    digests = reported_revocations.list_digests(rows)
    if not digests:
        return
    certificates = read_certificates(task.params["certificates"])
    reported_revocations.record_answer(task.vault, rows, certificates, serials)
    ca_notes.record_reported(task.vault, certificates, digests, task.params["reason"])
