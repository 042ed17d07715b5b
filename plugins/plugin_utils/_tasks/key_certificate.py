# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_certificate: have certificates issued, validate them, and install them on the host.

1. The host sends its CSRs and certificates. A CSR that differs from the task's options goes to no issuer: otherwise
   the host would choose the names in its certificate.
2. A valid certificate of the key is kept, unless this collection installed it and the CSR has changed since. There is
   a warning if a certificate from another tool differs from the CSR, or if the issuer has changed.
3. An item's issuer is called if it runs on the controller (issuing.py). The CSRs for other issuers are returned.
4. A new certificate is validated (issued.py, and the policy), and only then installed. If it is refused, the existing
   files stay, the other keys get their certificates, and an event is logged if there is a vault.
5. A refused certificate is kept on the host, and not ordered again until the CSR or the issuer changes.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import refused_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyExists, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_certificate as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    HostFailed,
    HostReply,
    explain_malformed_reply,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import host_claims
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import certificate_plans, issuers, issuing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.certificate_plans import CertificatePlan
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issued import IssuedCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states, key_notes

_INSPECTION_FIELDS = {
    "request": str,
    "certificate": str,
    "digest": str,
    "issued": str,
    "newer": bool,
    "asked": str,
    "issuer_id": str,
    "key_id": str,
    "foreign_key": bool,
    "refused": dict,
}
_REFUSAL_NOTE_FIELDS = {"path": str, **refused_certificates.NOTE_FIELDS}


@dataclass(frozen=True)
class _Failure:
    """One reason why the task fails after the other certificates are installed."""

    message: str
    error_class: str


def run(
    task: ControllerTask[protocol.Options], inspection: HostReply[None, protocol.InspectionRow] | None = None
) -> TaskResult:
    """Obtain, validate and install the certificates that the host's keys need, and return the task's result.

    Args:
        inspection: The host's report of its CSRs and certificates, if the caller has just received it.

    Raises:
        OptionError: A CSR differs from the task's options, or nothing was issued for a key that needs a certificate.
        HostFailed: An issuer has failed, or its certificate is refused. All other certificates are installed.
    """
    host_states.require_in_service(task.vault, task.host)
    items = task.params["keys"]
    if inspection is None:
        inspection = task.call(protocol.INSPECT, None)  # 1
    rows = _validate_inspection(inspection, len(items))

    plans = [_plan_item(task, item, row) for item, row in zip(items, rows)]  # 2
    key_ids = {plan.item["certificate"]: plan.csr.content.key_id for plan in plans if plan.csr}
    bans.require_not_banned(task.vault, key_ids)

    context = issuing.IssuerContext(task.vault, task.playbook_dir, task.call)
    context.warnings.extend(_collect_issuer_warnings(task, plans))
    if not task.check_mode:
        plans = _call_issuers(plans, context)  # 3

    plans = [certificate_plans.validate_new_certificate(plan, task.policy) for plan in plans]  # 4
    has_new_refusal = any(plan.refusal and not plan.refusal_note for plan in plans)
    if not task.check_mode:
        _record_issued_certificates(task, plans)  # first, because the vault must know all that were issued
        plans = _write_certificates(task, plans)

    result = _build_result(task, plans, context.warnings)
    failures = _list_issuer_failures(plans)
    refused_plans = [plan for plan in plans if plan.refusal]
    if refused_plans:
        refusal = _report_refusals(task, refused_plans, has_new_refusal)
        failures.append(refusal)
    if failures:
        message = ". ".join(failure.message for failure in failures)
        raise HostFailed({**result, "failed": True, "msg": message, "error_class": failures[0].error_class})
    return result


def _validate_inspection(reply: HostReply[None, protocol.InspectionRow], count: int) -> list[protocol.InspectionRow]:
    """Return the host's reports on each key's CSR and certificate, after checking their number and form."""
    with explain_malformed_reply("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, _INSPECTION_FIELDS, "a row")
            canonical.check_fields(row["refused"], _REFUSAL_NOTE_FIELDS, "a refusal")
        if len(reply.results) != count:
            raise FormatError("the rows do not match the task")
    return list(reply.results)


def _plan_item(
    task: ControllerTask[protocol.Options], item: protocol.KeyItem, inspection: protocol.InspectionRow
) -> CertificatePlan:
    """Decide whether a key needs a new certificate, and name the certificate's path in any error."""
    try:
        plan = certificate_plans.build_plan(item, inspection, task.check_mode, task.params["presume_requests"])
        if plan.csr and plan.current_certificate:
            is_for_other_key = plan.current_certificate.facts.key_id != plan.csr.content.key_id
            has_installation_note = bool(inspection["asked"])
            if is_for_other_key and not has_installation_note:
                warnings = _check_foreign_certificate(task, item, plan.current_certificate)
                return replace(plan, warnings=tuple(warnings))
    except KeyopsError as error:
        raise type(error)(f"{item['certificate']}: {error}") from error
    return plan


def _check_foreign_certificate(
    task: ControllerTask[protocol.Options], item: protocol.KeyItem, other: IssuedCertificate
) -> list[str]:
    """Check that a certificate file may be overwritten, although it has a valid certificate for a different key.

    Another tool installed that certificate (``other``). The central key archive must show that its key was once at this
    item's key path or URI; otherwise the path of the key or of the certificate is probably mistyped. Where this cannot
    be checked, as without an archive, return a warning.

    Raises:
        KeyExists: The archive does not know the other key at this location.
    """
    description = (
        f"a valid certificate of another key ({other.facts.key_id[:16]}...), which this collection did not install"
    )
    if task.vault is None or not item["key"] or key_bundles.is_requested(item):
        return [f"{item['certificate']}: it replaces {description}; that one is kept in the state directory"]
    if not host_claims.was_at_location(task.vault, task.host, other.facts.key_id, item["key"]):
        raise KeyExists(
            f"it is {description}, so it is kept. Correct key or certificate, or remove the file to get a new one"
        )
    return []


def _needs_issuer(plan: CertificatePlan) -> bool:
    """Return whether a key needs a new certificate, has a CA configured, and was given no certificate by the task."""
    return plan.needs_certificate and bool(plan.issuer) and not plan.item["issued"]


def _collect_issuer_warnings(task: ControllerTask[protocol.Options], plans: Sequence[CertificatePlan]) -> set[str]:
    """Return warnings about the settings of the CAs that must issue a certificate, but that this task does not call.

    That applies in check mode, and to CAs that need separate Ansible tasks. Calling a CA reveals its errors anyway.
    """
    warnings = set()
    for plan in plans:
        if _needs_issuer(plan) and (task.check_mode or issuers.needs_separate_tasks(plan.issuer)):
            warnings.update(issuers.list_warnings(plan.issuer, task.hosts))
    return warnings


def _call_issuers(plans: Sequence[CertificatePlan], context: issuing.IssuerContext) -> list[CertificatePlan]:
    """Submit the CSRs of the keys that need a certificate, in one batch per CA; return ``plans`` with the CAs' replies.

    ``plans`` has one entry per key. CAs that only separate Ansible tasks can reach are skipped.
    """
    remaining = [plan for plan in plans if _needs_issuer(plan) and not issuers.needs_separate_tasks(plan.issuer)]
    replies_by_path: dict[str, issuing.IssuerReply] = {}
    while remaining:
        issuer = remaining[0].issuer
        batch = [plan for plan in remaining if plan.issuer == issuer]
        replies = issuing.submit(issuer, [plan.order for plan in batch], context)
        for plan, reply in zip(batch, replies):
            replies_by_path[plan.item["certificate"]] = reply
        remaining = [plan for plan in remaining if plan.item["certificate"] not in replies_by_path]
    return [replace(plan, reply=replies_by_path.get(plan.item["certificate"])) for plan in plans]


def _record_issued_certificates(task: ControllerTask[protocol.Options], plans: Sequence[CertificatePlan]) -> None:
    """Store the new certificates, including the refused ones, in the vault if there is one."""
    if task.vault is None:
        return
    known_certificates = []
    for plan in plans:
        certificate = plan.new_certificate or plan.refused_certificate
        if certificate is None:
            continue
        known = key_notes.parse_certificate(task.host, certificate.facts.der)
        if known is not None:
            known_certificates.append(known)
    key_notes.add_certificates(task.vault, known_certificates)


def _write_certificates(
    task: ControllerTask[protocol.Options], plans: Sequence[CertificatePlan]
) -> list[CertificatePlan]:
    """Have the host install the valid new certificates, and save those that failed validation in separate files.

    Returns:
        ``plans`` (one per key), with the paths at which the host keeps the replaced and the rejected certificates.
    """
    request = _build_write_request(plans)
    if not (request["write"] or request["remove"] or request["refused"]):
        return list(plans)

    reply = task.call(protocol.WRITE, request)
    with explain_malformed_reply("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, {"path": str, "replaced": str}, "a row")
        expected_notes = {refused["path"]: dict for refused in request["refused"]}
        canonical.check_fields(reply.relay, expected_notes, "the refusals")
        for note in reply.relay.values():
            canonical.check_fields(note, _REFUSAL_NOTE_FIELDS, "a refusal")

    backups = {row["path"]: row["replaced"] or None for row in reply.results}
    updated_plans = []
    for plan in plans:
        path = plan.item["certificate"]
        updated_plans.append(
            replace(plan, backup_path=backups.get(path), refusal_note=reply.relay.get(path, plan.refusal_note))
        )
    return updated_plans


def _build_write_request(plans: Sequence[CertificatePlan]) -> protocol.WriteRequest:
    """Build the request that tells the host which new certificates to install, and which to keep apart as invalid.

    It also lists the files to remove: those in which the user's own Ansible tasks delivered these certificates.
    """
    request = protocol.WriteRequest(write=[], remove=[], refused=[])
    for plan in plans:
        path = plan.item["certificate"]
        if plan.new_certificate and plan.csr:
            new = protocol.NewCertificate(
                path=path, content=plan.new_certificate.pem, digest=plan.inspection["digest"], asked=plan.csr.digest
            )
            request["write"].append(new)

        # A file from the user's tasks is no longer needed once its certificate is installed or refused.
        if plan.inspection["issued"] and (plan.new_certificate or plan.refusal):
            request["remove"].append(path + protocol.ISSUED_SUFFIX)

        if plan.refused_certificate and plan.csr:
            refused = protocol.RefusedCertificate(
                path=path,
                content=plan.refused_certificate.pem,
                serial=plan.refused_certificate.description["serial"],
                order=plan.csr.compute_order_digest(plan.item),
                problem=str(plan.refusal),
            )
            request["refused"].append(refused)
    return request


def _describe_refusal_note(note: protocol.RefusalNote | None) -> str:
    """Return message text on where the host keeps a certificate that failed validation, and how to order another.

    ``note`` is the host's record of that certificate. If it is None, the text is empty.
    """
    if note is None:
        return ""
    serial = describe.escape_for_display(note["serial"])
    certificate_path = describe.escape_for_display(note["reply"])
    note_path = describe.escape_for_display(note["path"])
    return f" (serial number {serial}, kept in {certificate_path}; no other is ordered until you remove {note_path})"


def _list_issuer_failures(plans: Sequence[CertificatePlan]) -> list[_Failure]:
    """Return one failure for each distinct reason why an issuer returned no certificate."""
    keys_by_reason: dict[tuple[str, str], list[str]] = {}
    for plan in plans:
        if plan.reply and plan.reply.error:
            reason = (plan.reply.error, plan.reply.error_class)
            keys_by_reason.setdefault(reason, []).append(plan.item["key"] or plan.item["path"])

    failures = []
    for (error, error_class), keys in keys_by_reason.items():
        failures.append(_Failure(f"No certificate for {', '.join(keys)}: {error}", error_class))
    return failures


def _report_refusals(
    task: ControllerTask[protocol.Options], refused_plans: Sequence[CertificatePlan], has_new_refusal: bool
) -> _Failure:
    """Return one error message and class for all certificates that a CA issued but that failed validation.

    If ``has_new_refusal`` says that one of them was first rejected in this run, an event is also logged.
    """
    messages = [
        f"{plan.item['certificate']}: {plan.refusal}{_describe_refusal_note(plan.refusal_note)}"
        for plan in refused_plans
    ]
    if has_new_refusal and task.vault is not None and not task.check_mode:
        refusals = []
        for plan, reason in zip(refused_plans, messages):
            key_id = plan.csr.content.key_id if plan.csr else ""
            refusals.append((key_id, reason))
        keys = host_claims.list_event_keys(task.vault, task.host, refusals)
        task.log.write("certify", "refused", keys, "a certificate that was issued is not used")

    message = (
        f"the issued certificate was rejected, and the existing files are unchanged: {'; '.join(messages)}. Have it "
        "revoked, and correct the issuer's configuration"
    )
    return _Failure(message, type(refused_plans[0].refusal).__name__)


def _build_result(
    task: ControllerTask[protocol.Options], plans: Sequence[CertificatePlan], issuer_warnings: Sequence[str]
) -> TaskResult:
    """Return the task's result. Its ``waiting`` lists the CSRs that other Ansible tasks must submit to their CA."""
    batch_scope = "" if task.lockstep else task.host
    rows = []
    waiting: list[protocol.WaitingRow] = []
    diff = []
    warnings = list(issuer_warnings)
    for plan in plans:
        row = certificate_plans.build_row(plan, task.check_mode)
        rows.append(row)
        if _needs_issuer(plan) and plan.reply is None and not task.check_mode:
            waiting.append({**row, "batch": issuers.compute_batch_id(plan.issuer, batch_scope)})
        if row["changed"]:
            diff.append(certificate_plans.build_diff(plan))
        warnings.extend(plan.warnings)

    result: TaskResult = {"changed": any(row["changed"] for row in rows), "results": rows}
    if waiting:
        result["waiting"] = waiting
    result["diff"] = diff
    result["warnings"] = warnings
    return result
