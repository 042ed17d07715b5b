# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Follow the requests that a CA holds for approval, or has denied. The host keeps a note of each (held_requests.py).

- While a request is pending, its issuer is asked for the result, and the CSR is not submitted again.
- After a denial, no issuer is called until the operator removes the note.
- A note counts only for the same CSR content and issuer.
- Check mode asks no CA, and so takes a pending request for still pending.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable
from dataclasses import replace

from ...module_utils._base.errors import CertificateRefused, IssuerRefused
from ...module_utils._base.formats import canonical, times
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._lifecycle.certification import held_requests
from ...module_utils._lifecycle.certification.held_requests import DENIED, PENDING
from ...module_utils._protocol.key_certificate import HeldNote, HeldRow, Row
from .._state.ledger.entries.open_requests import Finding
from . import due_dates
from .certificate_plans import CertificatePlan
from .issuing import IssuerReply

#: The user's tasks get a reference back, and may put it in a command or a URL.
_REFERENCE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:/=+@-]{0,199}")
_MAX_REASON_LENGTH = 500
_NO_REASON = "it gave no reason"


def recall(plan: CertificatePlan, check_mode: bool) -> CertificatePlan:
    """Return the plan with the host's note, if that is about the certificate that the key needs."""
    note = plan.inspection["held"]
    if not (plan.needs_certificate and plan.csr and note["order"] == _compute_order(plan)):
        return plan
    if not (note["denial"] or _REFERENCE.fullmatch(note["reference"])):
        return plan  # no issuer can have given this reference
    plan = replace(plan, held=note)
    if plan.has_reply:
        return plan
    if note["denial"]:
        return replace(plan, reply=_explain_denial(note))
    if check_mode:
        path = plan.item["certificate"]
        cause = f"{path}: check mode does not ask the CA whether it has decided on request {note['reference']}"
        plan = plan.add_advice(Message("pending-request-not-checked", cause, place=path))
        return replace(plan, reply=IssuerReply(pending=note["reference"]))
    return plan


def settle(plan: CertificatePlan) -> CertificatePlan:
    """Return the plan with the note that the host must keep after the issuer's reply."""
    if plan.error or plan.csr is None or not plan.problem:
        return plan
    reply = plan.reply or _read_answer_of_tasks(plan)
    if reply is None:
        return plan
    if reply.pending and not _REFERENCE.fullmatch(reply.pending):
        return replace(plan, reply=_explain_unusable_reference(reply.pending))
    if reply.pending:
        return _hold(replace(plan, reply=reply), reply.pending, denial="")
    if reply.is_denied:
        reason = escape_controls(reply.error)[:_MAX_REASON_LENGTH].rstrip(". ") or _NO_REASON
        denied = _hold(plan, plan.held["reference"] if plan.held else "", reason)
        return replace(denied, reply=_explain_denial(denied.held or plan.inspection["held"]))
    if reply.error and plan.held and not plan.held["denial"]:
        return replace(plan, reply=replace(reply, error=f"{reply.error.rstrip('.')}. {explain_kept(plan.held)}"))
    return replace(plan, reply=reply)


def list_findings(plans: Iterable[CertificatePlan]) -> list[Finding]:
    """Return what the vault must know of the keys that need a certificate, and have or had a request at a CA."""
    findings = []
    for plan in plans:
        if plan.error or plan.csr is None or not plan.problem:
            continue
        if not (plan.held or plan.inspection["held"]["order"]):
            continue
        note = plan.held or held_requests.build_empty()
        finding = Finding(
            certificate=plan.item["certificate"],
            key_id=plan.csr.content.key_id,
            order=_compute_order(plan),
            reference=note["reference"],
            is_answered=bool(note["denial"] or plan.new_certificate or plan.refused_certificate),
        )
        findings.append(finding)
    return findings


def describe(plan: CertificatePlan) -> HeldRow | None:
    """Return the member ``held`` of a key's row."""
    note = plan.held
    if note is None or plan.csr is None or plan.new_certificate or plan.refusal:
        return None
    state = DENIED if note["denial"] else PENDING
    return HeldRow(
        state=state,
        reference=note["reference"],
        since=note["since"],
        key_id=plan.csr.content.key_id,
        urgent=_is_urgent(plan),
    )


def is_pending(held: HeldRow | None) -> bool:
    """Return whether the member ``held`` of a row describes a request on which the CA has yet to decide."""
    return held is not None and held["state"] == PENDING


def explain_pending(held: HeldRow) -> str:
    """Describe a CSR that waits for the CA's approval, for a message."""
    return f"request {held['reference']} has waited for the CA's approval since {held['since']}"


def explain_urgency(held: HeldRow, cause: str) -> IssuerRefused:
    """Return the failure of a key that cannot wait for its request, for a ``cause`` such as "it is banned"."""
    remedy = offer("Have the request approved at the CA, and run this again", "repeat")
    return IssuerRefused(f"{explain_pending(held)}, but {cause}", remedy)


def explain_kept(note: HeldNote) -> str:
    """Return what happens to a pending request whose result could not be read."""
    return (
        f"The next run asks for request {note['reference']} again. If the CA no longer has it, remove "
        f"{escape_controls(note['path'])} on the host to submit another"
    )


def _compute_order(plan: CertificatePlan) -> str:
    """Return the digest of what is requested from which issuer."""
    csr_digest = plan.csr.digest if plan.csr else ""
    return canonical.hash_bytes(f"{csr_digest} {plan.item['issuer_id'] or ''}".encode())


def _read_answer_of_tasks(plan: CertificatePlan) -> IssuerReply | None:
    """Return the reply that the user's tasks have left instead of a certificate, if any."""
    answer = held_requests.parse_answer(plan.item["issued"] or plan.inspection["issued"])
    if answer is None:
        return None
    word, text = answer
    if word == DENIED:
        return IssuerReply(error=text, is_denied=True)
    reference = text or (plan.held["reference"] if plan.held else "")
    return IssuerReply(pending=reference) if reference else _explain_unusable_reference("")


def _hold(plan: CertificatePlan, reference: str, denial: str) -> CertificatePlan:
    """Return the plan with a note of the CA's answer, and a warning if that displaces another pending request."""
    earlier = plan.inspection["held"]
    since = plan.held["since"] if plan.held else times.format_time(times.now())
    note = HeldNote(path=earlier["path"], order=_compute_order(plan), reference=reference, denial=denial, since=since)
    if plan.held is None and earlier["reference"] and not earlier["denial"]:
        path = plan.item["certificate"]
        cause = (
            f"{path}: the earlier request {escape_controls(earlier['reference'])} was for another CSR or issuer, and "
            "is no longer followed"
        )
        plan = plan.add_advice(Message("abandoned-ca-request", cause, place=path))
    return replace(plan, held=note)


def _explain_denial(note: HeldNote) -> IssuerReply:
    request = f"request {note['reference']}" if note["reference"] else "the request"
    text = escape_controls(f"To submit it again, remove {note['path']} on the host, and run this again")
    cause = escape_controls(f"the CA has denied {request}: {note['denial']}")
    return IssuerReply.of_error(IssuerRefused(cause, offer(text, "remove_file", path=note["path"])))


def _explain_unusable_reference(reference: str) -> IssuerReply:
    remedy = offer("Have the issuer answer with 'pending' and the CA's name for the request", "correct")
    cause = (
        f"the request is pending, but its reference {reference[:40]!r} is not up to 200 letters, digits and "
        f"characters of ._:/=+@-"
    )
    return IssuerReply.of_error(IssuerRefused(cause, remedy))


def _is_urgent(plan: CertificatePlan) -> bool:
    """Return whether the key has no certificate, or one that a scheduled rotation should have replaced by now."""
    current = plan.current_certificate
    if current is None or plan.csr is None or current.facts.key_id != plan.csr.content.key_id:
        return True
    try:
        current.require_currently_valid()
    except CertificateRefused:
        return True
    ahead = datetime.timedelta(days=plan.item["renew_days"]) or due_dates.DEFAULT_AHEAD
    return due_dates.compute_overdue_time(*current.validity, ahead) <= times.now()


def find_urgency(row: Row, has_services: bool) -> IssuerRefused | None:
    """Return the failure of a key in a row of key_certificate that cannot wait for the CA's approval, or None."""
    held = row["held"]
    if row["error"] or not (held and is_pending(held) and held["urgent"]):
        return None
    if row["not_after"]:
        error = explain_urgency(held, f"the present certificate cannot serve until then ({row['problem']})")
    elif has_services:
        error = explain_urgency(held, "its services have no certificate")
    else:
        return None
    return IssuerRefused(f"No certificate for {row['key']}: {error.cause}", error.remedy)
