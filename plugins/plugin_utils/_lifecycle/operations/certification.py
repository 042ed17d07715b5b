# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operation of key_certificate: have certificates issued, validate them, and install them on the host.

1. The host sends its CSRs and certificates. A CSR that differs from the task's options goes to no issuer: otherwise
   the host would choose the names in its certificate.
2. A valid certificate of the key is kept, unless this collection installed it and the CSR has changed since. There is
   a warning if a certificate from another tool lacks names of the CSR, or if the issuer has changed.
3. Nothing is ordered that the host has kept from an earlier order, or could not store, or from an unusable issuer.
   The policy may refuse the CA's own key for an item's first certificate (_policy/ca_key_policy.py).
4. An item's issuer is called if it runs on the controller (issuing.py). The CSRs for other issuers are returned.
   Before either, a key that cannot sign its CSR must answer a challenge (subject_keys.py).
5. A new certificate is validated (issued.py, and the policy), and only then installed. If it is refused, the existing
   files stay, and an event is logged if there is a vault. Hosts that share a decryption key install the same
   certificate (shared_certificates.py). One from a banned or revoked CA is dropped (revoked_issuers.py).
6. A refused certificate is kept on the host, and not ordered again until the CSR or the issuer changes. One that is
   only less usable than the certificate in use is ordered again after a wait (renewal_comparison.py).
   If it allows an archived key to sign, that key is frozen (_state/ledger/signing_certificates.py).
7. The CA may hold a request for approval, or deny it. Neither is submitted again (held_orders.py).

A failure of one item never stops the others. The task fails at the end, and names each.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.errors import (
    BannedRefused,
    CertificateRefused,
    FileMissing,
    FormatError,
    KeyExists,
    KeyopsError,
    OptionError,
    VaultError,
)
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.certification import held_requests, refused_certificates, uninstalled_certificates
from ....module_utils._lifecycle.key_access import key_bundles
from ....module_utils._lifecycle.rotation import issued_files
from ....module_utils._pki.keys import pem
from ....module_utils._pki.usage.usages import EXTENDED_KEY_USAGES
from ....module_utils._protocol import key_certificate as protocol
from ....module_utils._protocol.common import ErrorRow, TaskResult
from ..._ansible.failures import Failure
from ..._ansible.host_reply import HostReply, explain_malformed_reply
from ..._ansible.managed_host import KeyJob, ManagedHost
from ..._ansible.outcomes import Outcome
from ..._certificates import (
    certificate_diffs,
    certificate_failures,
    certificate_plans,
    email_addresses,
    held_orders,
    issuers,
    issuing,
    observed_certificates,
    revoked_issuers,
    subject_keys,
)
from ..._certificates.certificate_plans import CertificatePlan
from ..._certificates.current_certificates import PredictedKey
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import CheckContext, IssuerContext
from ..._certificates.key_facts import Criteria
from ..._custody.owners import departed_certificates
from ..._state.ledger import certificate_standing, holders, host_claims, prefetching, signing_certificates, standing
from ..._state.ledger.certificate_chains import Leaf
from ..._state.ledger.entries import ca_chains, issuer_notes, key_notes, open_requests
from ..._state.ledger.key_evidence import KeyEvidence
from . import renewal_comparison, shared_certificates

#: The members that are an ErrorRow or None.
_INSPECTION_ERRORS = ("error", "target_error", "issued_error")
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
    "held": dict,
    "uninstalled": dict,
    "lacks_issued_directory": bool,
    "now": str,
    **dict.fromkeys(_INSPECTION_ERRORS, object),
}
_REFUSAL_NOTE_FIELDS = {"path": str, **refused_certificates.NOTE_FIELDS}
_HELD_NOTE_FIELDS = {"path": str, **held_requests.FIELDS}
_UNINSTALLED_FIELDS = {"path": str, **uninstalled_certificates.FIELDS}


@dataclass(frozen=True)
class Certification(KeyJob[protocol.KeyItem]):
    """The certificates to obtain.

    Attributes:
        presumes_requests: In check mode, a missing CSR counts as one that an earlier task would have written.
        predicted_keys: In check mode, by the path of each CSR that a real run would have written, its key.
        ca_obstacles: By the path of its certificate, why a CA that the inventory declares does not exist yet.
        is_observed_later: The caller records the certificates for the status itself.
        criteria: Those of the run, if it has found these certificates due.
    """

    presumes_requests: bool
    predicted_keys: Mapping[str, PredictedKey] = field(default_factory=dict)
    ca_obstacles: Mapping[str, FileMissing] = field(default_factory=dict)
    is_observed_later: bool = False
    criteria: Criteria | None = None


@dataclass(frozen=True)
class Certified(Outcome[protocol.Row]):
    """The outcome of ``certify``. If it has rows, its failure is that of the rows with an ``error``.

    Attributes:
        waiting: The CSRs that other Ansible tasks must submit to their CA.
        installed: By key reference, the certificate that the host has now, as PEM. Empty in check mode.
    """

    waiting: Sequence[protocol.WaitingRow] = ()
    installed: Mapping[str, str] = field(default_factory=dict)

    def build_result(self) -> TaskResult:
        """Return the return values of key_certificate."""
        result = super().build_result()
        if self.waiting:
            result["waiting"] = list(self.waiting)
        return result


def certify(job: Certification, inspection: HostReply[None, protocol.InspectionRow] | None = None) -> Certified:
    """Obtain, validate and install the certificates that the host's keys need.

    Args:
        inspection: The host's report of its CSRs and certificates, if the caller has just received it.

    Raises:
        OptionError: An issuer's settings are malformed; nothing was changed.
    """
    host = job.host
    standing.require_in_service(host.vault, host.name)
    items = job.items
    for item in items:
        if item["issuer"] is not None:
            issuers.validate_issuer(item["issuer"], str(item["key"]))
    if inspection is None:
        inspection = job.call(protocol.INSPECT, None)  # 1
    messages.report(*inspection.messages)
    rows = _validate_inspection(inspection, len(items))

    plans = [_plan_item(job, item, row) for item, row in zip(items, rows)]  # 2, 3
    to_certify = [plan.csr.content.key_id for plan in plans if plan.csr and plan.needs_certificate]
    if host.vault:
        prefetching.fetch_refusals(host.vault, to_certify)
    plans = _exclude_banned_keys(host, plans)
    plans = departed_certificates.refuse(host.vault, plans)
    plans = _exclude_shared_issued_paths(plans)
    plans = _check_issuers(job, plans)  # 3

    for plan in plans:
        if plan.needs_issuer:
            issuer = registry.load(plan.issuer)
            messages.report(*issuer.check_host(host.all_names))
            if host.check_mode:
                issuer.predict_messages(host.playbook_dir, host.vault)
    if not host.check_mode:
        context = IssuerContext(host.vault, host.playbook_dir, job.call)
        plans = subject_keys.verify_possession(plans, job.call)
        plans = _call_issuers(plans, context)  # 4
        plans = [held_orders.settle(plan) for plan in plans]  # 7

    plans = [certificate_plans.validate_new_certificate(plan, host.policy) for plan in plans]  # 5
    plans = [renewal_comparison.compare(host, plan) for plan in plans]
    if not host.check_mode:
        has_new_refusal = any(plan.refusal and not plan.refusal_note for plan in plans)
        _record_issued_certificates(host, plans)  # first, because the vault must know all that were issued
        _freeze_signing_keys(host, plans)
        open_requests.record(host.vault, host.name, held_orders.list_findings(plans))
        plans = revoked_issuers.refuse(host.vault, host.name, plans)
        plans = _share_certificates(host, plans)
        plans = _write_certificates(job, plans)
        if has_new_refusal:
            _log_refusals(host, plans)

    outcome = _build_outcome(host, plans)
    if host.check_mode or job.is_observed_later:
        return outcome
    new = _list_installed([plan for plan in plans if plan.new_certificate])
    observed_certificates.record_new_certificates(host.vault, host.name, new, outcome.rows)
    return outcome


def _list_installed(plans: Sequence[CertificatePlan]) -> dict[str, str]:
    """Return, by key reference, the certificate that the host has now, as PEM."""
    installed = {}
    for plan in plans:
        certificate = plan.new_certificate or plan.current_certificate
        if certificate and plan.item["key"]:
            installed[plan.item["key"]] = certificate.pem
    return installed


def _validate_inspection(reply: HostReply[None, protocol.InspectionRow], count: int) -> list[protocol.InspectionRow]:
    """Return the host's reports on each key's CSR and certificate, after checking their number and form."""
    with explain_malformed_reply("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, _INSPECTION_FIELDS, "a row")
            times.parse(row["now"])
            canonical.check_fields(row["refused"], _REFUSAL_NOTE_FIELDS, "a refusal")
            canonical.check_fields(row["held"], _HELD_NOTE_FIELDS, "a held request")
            if row["refused"]["count"]:
                times.parse(row["refused"]["time"])
            if row["held"]["order"]:
                times.parse(row["held"]["since"])
            canonical.check_fields(row["uninstalled"], _UNINSTALLED_FIELDS, "an uninstalled certificate")
            for error in (row["error"], row["target_error"], row["issued_error"]):
                _validate_error(error)
        if len(reply.results) != count:
            raise FormatError("the rows do not match the task")
    return list(reply.results)


def _validate_error(error: ErrorRow | None) -> None:
    """Raise FormatError unless a member of the host's reply is None or describes an error."""
    if error is not None:
        steps = {"remedies": list} if isinstance(error, dict) and "remedies" in error else {}
        canonical.check_fields(error, {"class": str, "message": str, **steps}, "an error")


def _plan_item(
    job: Certification,
    item: protocol.KeyItem,
    inspection: protocol.InspectionRow,
) -> CertificatePlan:
    """Decide whether a key needs a new certificate, and from where; the plan has an error if it cannot get one."""
    host = job.host
    plan = CertificatePlan(item, inspection, None, None, "", error=inspection["error"])
    if plan.error:
        return plan
    predicted = job.predicted_keys.get(item["path"])
    try:
        plan = certificate_plans.build_plan(item, inspection, host.check_mode, job.presumes_requests, predicted)
        plan = renewal_comparison.recall(host, plan, job.criteria)
        plan = _reuse_earlier_order(host, plan)
        plan = held_orders.recall(plan, host.check_mode)
        subject_keys.check_supported(plan, predicted)
        if not host.check_mode:
            certificate_plans.require_certificate_source(plan)
        advice = _check_foreign_certificate(host, plan, predicted)
    except VaultError:  # it affects all keys
        raise
    except KeyopsError as error:
        return replace(plan, error={**error.build_row(), "message": f"{item['certificate']}: {error}"})
    target_error = certificate_plans.find_target_error(plan, host.check_mode)
    return replace(plan, error=target_error).add_advice(*advice)


def _reuse_earlier_order(host: ManagedHost, plan: CertificatePlan) -> CertificatePlan:
    """Return the plan with the uninstalled certificate that the host has kept, if that is usable and not revoked."""
    certificate = certificate_plans.find_uninstalled_certificate(plan)
    if certificate is None or certificate_standing.find_revoked(host.vault, [Leaf.of(certificate.parts)]):
        return plan
    return certificate_plans.use_uninstalled_certificate(plan, certificate)


def _check_foreign_certificate(
    host: ManagedHost, plan: CertificatePlan, predicted: PredictedKey | None
) -> list[Message]:
    """Check that a certificate file may be overwritten, if another tool put a different key's valid certificate there.

    The central key archive must show that this other key was once at this item's key path or URI; otherwise the path of
    the key or of the certificate is probably mistyped. Where this cannot be checked, as without an archive, return
    advice.

    Raises:
        KeyExists: The archive does not know the other key at this location.
    """
    item = plan.item
    other = plan.current_certificate
    has_installation_note = bool(plan.inspection["asked"])
    key = plan.csr.content if plan.csr else predicted
    if key is None or other is None or has_installation_note or other.facts.key_id == key.key_id:
        return []

    description = (
        f"a valid certificate of another key ({other.facts.key_id[:16]}...), which this collection did not install"
    )
    if host.vault is None or not item["key"] or key_bundles.is_requested(item):
        cause = f"{item['certificate']}: it replaces {description}; that one is kept in the state directory"
        return [Message("foreign-certificate-replaced", cause, place=item["certificate"])]
    evidence = KeyEvidence(host.vault, [other.facts.key_id])
    if not holders.select_proven_at(evidence, host.name, item["key"]):
        correct = offer("Correct key or certificate", "correct")
        remove = offer("remove the file to get a new one", "remove_file", path=item["certificate"])
        raise KeyExists(f"it is {description}, so it is kept", correct + ", or " + remove)
    return []


def _exclude_banned_keys(host: ManagedHost, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans, with an error for each key that is banned as compromised."""
    banned = standing.find_banned(host.vault, [plan.csr.content.key_id for plan in plans if plan.csr])
    checked = []
    for plan in plans:
        try:
            if plan.csr and plan.csr.content.key_id in banned:
                standing.require_not_banned(host.vault, {plan.item["certificate"]: plan.csr.content.key_id})
            checked.append(plan)
        except BannedRefused as error:
            checked.append(replace(plan, error=error.build_row()))
    return checked


def _waits_for_issued_file(plan: CertificatePlan) -> bool:
    """Return whether the user's own tasks must obtain this key's certificate, and write it to a file."""
    return plan.needs_issuer and registry.load(plan.issuer).replies_in_files


def _exclude_shared_issued_paths(plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans, with an error for the keys whose CA replies would overwrite each other in ``rotation_dir``."""
    counts = Counter(issued_files.build_path(plan.item) for plan in plans if _waits_for_issued_file(plan))
    checked = []
    for plan in plans:
        path = issued_files.build_path(plan.item)
        if _waits_for_issued_file(plan) and counts[path] > 1:
            message = f"{plan.item['certificate']}: rotation_dir: another key uses {path}, too; use another directory"
            checked.append(replace(plan, error={"class": OptionError.__name__, "message": message}))
        else:
            checked.append(plan)
    return checked


def _check_issuers(job: Certification, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Check each CA that must issue, once per kind of order; return the plans, with a failed reply if it cannot."""
    orders: list[tuple[dict[str, Any], str | None, bool]] = []  # a dictionary cannot be hashed
    outcomes: list[issuing.IssuerReply | None] = []
    checked = []
    for plan in plans:
        if not plan.needs_issuer:
            checked.append(plan)
            continue
        usage = plan.csr.usage if plan.csr else plan.item["usage"]
        order = (plan.issuer, usage, plan.is_renewal)
        if order not in orders:
            orders.append(order)
            outcomes.append(_check_issuer(job, *order))
        failure = outcomes[orders.index(order)]
        if job.host.check_mode and failure is None:
            failure = _predict_refused_renewal(plan)
        checked.append(replace(plan, reply=failure))
    return checked


def _check_issuer(
    job: Certification, settings: dict[str, Any], usage: str | None, is_renewal: bool
) -> issuing.IssuerReply | None:
    """Return a failed reply if it is known in advance that a CA cannot or must not certify such keys."""
    host = job.host
    try:
        issuer = registry.load(settings)
        issuer.check(CheckContext(usage, host.policy, host.playbook_dir, ca_obstacles=job.ca_obstacles))
        issuer.check_signing_key(host.policy, host.playbook_dir, is_first=not is_renewal)
    except KeyopsError as error:
        return issuing.IssuerReply.of_error(error)
    return None


def _predict_refused_renewal(plan: CertificatePlan) -> issuing.IssuerReply | None:
    """Return the failed reply of an issuer that would not replace the key's certificate as it is requested."""
    current = plan.current_certificate
    if plan.csr is None or current is None or current.facts.key_id != plan.csr.content.key_id:
        return None
    try:
        registry.load(plan.issuer).check_renewal(current.chain[0], plan.csr.content)
    except CertificateRefused:  # the library cannot read the certificate, so only a real run can tell
        return None
    except KeyopsError as error:
        return issuing.IssuerReply.of_error(error)
    return None


def _call_issuers(plans: Sequence[CertificatePlan], context: IssuerContext) -> list[CertificatePlan]:
    """Submit the CSRs of the keys that need a certificate, in one batch per CA; return ``plans`` with the CAs' replies.

    ``plans`` has one entry per key. CAs that only separate Ansible tasks can reach are skipped.
    """
    remaining = [plan for plan in plans if plan.needs_issuer and not registry.load(plan.issuer).needs_tasks()]
    replies_by_path: dict[str, issuing.IssuerReply] = {}
    while remaining:
        issuer = remaining[0].issuer
        batch = [plan for plan in remaining if plan.issuer == issuer]
        replies = issuing.submit(issuer, [plan.order for plan in batch], context)
        for plan, reply in zip(batch, replies):
            replies_by_path[plan.item["certificate"]] = reply
        remaining = [plan for plan in remaining if plan.item["certificate"] not in replies_by_path]
    return [replace(plan, reply=replies_by_path.get(plan.item["certificate"], plan.reply)) for plan in plans]


def _record_issued_certificates(host: ManagedHost, plans: Sequence[CertificatePlan]) -> None:
    """Store the new certificates, including the refused ones, in the vault if there is one."""
    if host.vault is None:
        return
    known_certificates = []
    issuer_ids = {}
    chains = []
    for plan in plans:
        certificate = plan.new_certificate or plan.refused_certificate
        if certificate is None:
            continue
        known = key_notes.parse_certificate(host.name, certificate.facts.der)
        if known is not None:
            known_certificates.append(known)
        issuer_id = plan.item["issuer_id"]
        is_nonsigning = plan.csr is not None and plan.csr.usage in NONSIGNING
        if plan.new_certificate and issuer_id:
            may_leave_host = is_nonsigning or email_addresses.parse(certificate.facts.der)
            if may_leave_host or registry.relies_on_notes(issuer_id):
                issuer_ids[certificate.facts.der] = issuer_id
        chains.append(_list_delivered_chain(plan))
    are_new = all(plan.refused_certificate is None for plan in plans)  # a refused one is found again by each run
    key_notes.add_certificates(host.vault, known_certificates, are_new)
    issuer_notes.add(host.vault, issuer_ids)
    ca_chains.add(host.vault, host.name, filter(None, chains))


def _freeze_signing_keys(host: ManagedHost, plans: Sequence[CertificatePlan]) -> None:
    """Freeze the archived keys whose refused certificates allow signing, and report them."""
    refused_csrs = [plan.csr for plan in plans if plan.csr and plan.refusal]
    key_ids = {csr.content.key_id for csr in refused_csrs if csr.usage in NONSIGNING}
    if host.vault is None or not key_ids:
        return
    certificates = signing_certificates.find(host.vault, host.name, key_ids)
    signing_certificates.raise_alarms(host.vault, host.log, certificates)
    messages.report(*signing_certificates.describe_unrevoked(host.vault, certificates))


def _list_delivered_chain(plan: CertificatePlan) -> list[bytes]:
    """Return a new DER certificate and those of its CAs, if it is for decryption or for mail; otherwise nothing."""
    certificate = plan.new_certificate
    if certificate is None or plan.csr is None:
        return []
    is_for_mail = EXTENDED_KEY_USAGES["emailProtection"] in (certificate.facts.extended_key_usage or ())
    if plan.csr.usage not in NONSIGNING and not is_for_mail:
        return []
    chain = [part.der for part in certificate.parts]
    issued_by = plan.reply.issued_by if plan.reply else plan.item["issued_by"]  # a root is only here
    chain += [block.content for block in pem.split((issued_by or "").encode()) if block.label in pem.CERTIFICATE]
    return list(dict.fromkeys(chain))


def _share_certificates(host: ManagedHost, plans: list[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans with the certificates that other hosts have for the same decryption keys."""
    if host.vault is None:
        return plans
    context = shared_certificates.Context(host.vault, host.name, host.all_names, host.policy, host.playbook_dir)
    chosen = shared_certificates.choose(context, plans)
    _record_issued_certificates(host, [plan for plan, own in zip(chosen, plans) if plan is not own])
    return chosen


def _write_certificates(job: Certification, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Have the host install the valid new certificates, and save those that failed validation in separate files.

    Returns:
        ``plans`` (one per key), with the paths at which the host keeps the replaced and the rejected certificates, and
        the errors of failed installations.
    """
    request = _build_write_request(plans)
    if not any(request.values()):
        return list(plans)

    reply = job.call(protocol.WRITE, request)
    with explain_malformed_reply("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, {"path": str, "replaced": str, "error": object}, "a row")
            _validate_error(row["error"])
        expected_notes = {refused["path"]: dict for refused in request["refused"]}
        canonical.check_fields(reply.relay, expected_notes, "the refusals")
        for note in reply.relay.values():
            canonical.check_fields(note, _REFUSAL_NOTE_FIELDS, "a refusal")

    backups = {row["path"]: row["replaced"] or None for row in reply.results}
    errors = {row["path"]: row["error"] for row in reply.results if row["error"]}
    updated_plans = []
    for plan in plans:
        path = plan.item["certificate"]
        if path in errors:
            updated = replace(plan, new_certificate=None, error=errors[path])
        else:
            refusal_note = reply.relay.get(path, plan.refusal_note)
            updated = replace(plan, backup_path=backups.get(path), refusal_note=refusal_note)
        updated_plans.append(updated)
    return updated_plans


def _build_write_request(plans: Sequence[CertificatePlan]) -> protocol.WriteRequest:
    """Build the request that tells the host which new certificates to install, and which to keep apart as invalid.

    It also covers the files in which the user's own Ansible tasks deliver certificates.
    """
    request = protocol.WriteRequest(write=[], remove=[], prepare=[], refused=[], held={})
    for plan in plans:
        path = plan.item["certificate"]
        if plan.new_certificate and plan.csr:
            new = protocol.NewCertificate(
                path=path,
                content=plan.new_certificate.pem,
                digest=plan.inspection["digest"],
                asked=plan.csr.digest,
                now=times.format_time(times.now()),
            )
            request["write"].append(new)

        if plan.held and _has_new_note(plan):
            request["held"][path] = plan.held

        # A file from the user's tasks is no longer needed once its certificate is installed or refused, or it has none.
        is_answer = held_requests.parse_answer(plan.inspection["issued"]) is not None
        if plan.inspection["issued"] and (plan.new_certificate or plan.refusal or is_answer):
            request["remove"].append(path)
        if _waits_for_issued_file(plan) and plan.inspection["lacks_issued_directory"]:
            request["prepare"].append(path)

        if plan.refused_certificate and plan.csr:
            reorder = plan.reorder
            refused = protocol.RefusedCertificate(
                path=path,
                content=plan.refused_certificate.pem,
                serial=plan.refused_certificate.description["serial"],
                order=reorder.order if reorder else plan.csr.compute_order_digest(plan.item, plan.inspection),
                problem=str(plan.refusal),
                time=times.format_time(times.now()),
                count=reorder.count if reorder else 0,
            )
            request["refused"].append(refused)
    return request


def _has_new_note(plan: CertificatePlan) -> bool:
    """Return whether the CA has newly held or denied a key's request."""
    return plan.held is not None and plan.held != plan.inspection["held"]


def _log_refusals(host: ManagedHost, plans: Sequence[CertificatePlan]) -> None:
    """Log one event for the certificates that a CA issued but that failed validation, if there is a vault."""
    if host.vault is None:
        return
    refusals = []
    for plan in plans:
        if plan.refusal:
            key_id = plan.csr.content.key_id if plan.csr else ""
            refusals.append((key_id, certificate_failures.describe_refusal(plan)))
    keys = host_claims.list_event_keys(host.vault, host.name, refusals)
    host.log.write("certify", "refused", keys, "a certificate that was issued is not used")


def _build_outcome(host: ManagedHost, plans: Sequence[CertificatePlan]) -> Certified:
    batch_scope = "" if host.lockstep else host.name
    if host.policy is not None:  # one host submits a batch, with its own policy
        batch_scope += f" {host.policy}"
    rows = []
    waiting: list[protocol.WaitingRow] = []
    diff = []
    for plan in plans:
        failure = certificate_failures.describe_failure(plan)
        row = certificate_plans.build_row(plan, host.check_mode, failure, held_orders.describe(plan))
        rows.append(row)
        if plan.needs_issuer and not host.check_mode:
            batch = registry.load(plan.issuer).compute_batch_id(batch_scope)
            issued_path = issued_files.build_path(plan.item)
            waiting.append({**row, "batch": batch, "issued_path": issued_path, "is_renewal": plan.is_renewal})
            if plan.is_urgent:
                waiting[-1]["urgent"] = True
        if row["changed"]:
            diff.append(certificate_diffs.build(plan))
        if not plan.error:
            messages.report(*plan.advice)

    error = certificate_failures.summarize(plans)
    return Certified(
        changed=any(row["changed"] for row in rows) or any(map(_has_new_note, plans)),
        rows=rows,
        diff=diff,
        failure=Failure.of_row(error) if error else None,
        waiting=waiting,
        installed={} if host.check_mode else _list_installed(plans),
    )
