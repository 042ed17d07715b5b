# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan what key_certificate does for each item: keep its certificate, install a new one, or refuse the new one."""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field, replace
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import CertificateRefused, FileMissing, OptionError, Refusal
from ...module_utils._base.formats import times
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._lifecycle.rotation import issued_files, rotation_files
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.usage import ca_limits
from ...module_utils._protocol.common import ErrorRow
from ...module_utils._protocol.key_certificate import (
    CertificateSummary,
    HeldNote,
    HeldRow,
    InspectionRow,
    KeyItem,
    RefusalNote,
    Row,
)
from . import (
    client_limits,
    constrained_common_names,
    due_dates,
    issued,
    replacements,
    requested_extensions,
)
from .current_certificates import (
    HostCsr,
    PredictedKey,
    evaluate_current_certificate,
    list_advice,
    predict_csr,
    read_host_csr,
)
from .issued import IssuedCertificate
from .issuer_kinds import registry
from .issuer_kinds.issuer import Order
from .issuing import IssuerReply

_NO_CERTIFICATE = CertificateSummary(
    subject=None, issuer=None, serial=None, not_before=None, not_after=None, key_usage=None, extended_key_usage=None
)


@dataclass(frozen=True)
class Reorder:
    """The refusal of a less usable certificate, after which another is ordered (reorders.py).

    Attributes:
        order: The digest of the terms under which it was refused.
        count: How many certificates have been refused in a row under these terms.
    """

    order: str
    count: int


@dataclass(frozen=True)
class CertificatePlan:
    """The plan for one item of ``keys``.

    Attributes:
        item: The item's options.
        inspection: The files that the host has reported.
        csr: The host's CSR. It is None in check mode if a real run would have created it, and its content is unknown.
        current_certificate: The host's current certificate, if any.
        problem: Why the item needs a new certificate; empty if the current one is kept.
        new_certificate: The validated new certificate, if any.
        refusal: Why the issued certificate is not installed.
        refused_certificate: The issued certificate, if it is refused and readable.
        refusal_note: The host's note of this refusal, or of an earlier one that still applies.
        reorder: Set if the certificate is valid, and is refused only as less usable than the one in use.
        advice: The messages about the item, which are reported unless it has an error.
        backup_path: The path of the host's backup of the replaced certificate, if any.
        reply: The issuer's reply, if it was called or found unusable in this task, or the certificate that the host
            has kept from an earlier reply.
        held: The note of the request for this certificate, if the CA holds it or has denied it (held_orders.py).
        error: Why the item cannot be processed, or its new certificate is not installed.
    """

    item: KeyItem
    inspection: InspectionRow = field(repr=False)
    csr: HostCsr | None
    current_certificate: IssuedCertificate | None
    problem: str
    new_certificate: IssuedCertificate | None = None
    refusal: Refusal | None = None
    refused_certificate: IssuedCertificate | None = None
    refusal_note: RefusalNote | None = None
    reorder: Reorder | None = None
    advice: tuple[Message, ...] = ()
    backup_path: str | None = None
    reply: IssuerReply | None = field(default=None, repr=False)
    held: HeldNote | None = None
    error: ErrorRow | None = None

    def add_advice(self, *advice: Message) -> CertificatePlan:
        """Return a copy with further messages."""
        return replace(self, advice=(*self.advice, *advice))

    @property
    def needs_certificate(self) -> bool:
        """Whether a new certificate must be obtained for the key, because it has none that can be kept.

        It is False after an error, if the CA has answered that the request is pending, and if it has answered the same
        CSR with a certificate that failed validation.
        """
        is_withheld = bool(self.reply and (self.reply.error or self.reply.pending))
        return bool(self.problem) and not (self.refusal or self.error or is_withheld)

    @property
    def is_renewal(self) -> bool:
        """Whether a new certificate replaces an earlier one: that in its file, or that of a successor's predecessor."""
        return bool(self.inspection["certificate"]) or rotation_files.is_successor_name(self.item["certificate"])

    @property
    def is_urgent(self) -> bool:
        """Whether no back-off may delay the order: the caller demands that, or the current certificate is overdue."""
        if self.item["urgent"]:
            return True
        current = self.current_certificate
        if current is None or self.csr is None or current.facts.key_id != self.csr.content.key_id:
            return False
        ahead = datetime.timedelta(days=self.item["renew_days"]) or due_dates.DEFAULT_AHEAD
        return due_dates.compute_overdue_time(*current.validity, ahead) <= times.now()

    @property
    def has_reply(self) -> bool:
        """Whether there is a CA's reply already: from this task, its option ``issued``, or a file on the host."""
        return bool(self.reply or self.item["issued"] or self.inspection["issued"])

    @property
    def needs_issuer(self) -> bool:
        """Whether the key needs a new certificate, which its configured CA has yet to issue."""
        return self.needs_certificate and bool(self.issuer) and not self.has_reply

    @property
    def issuer(self) -> dict[str, Any]:
        """The option ``issuer``, which configures the CA for this key's certificate; empty if it is unset."""
        return self.item["issuer"] or {}

    @property
    def order(self) -> Order:
        """The certificate order for the CA: the PEM CSR, and the identifier of the certificate that it replaces.

        The CSR can be missing only in check mode, which calls no CA.
        """
        csr_pem = self.csr.pem if self.csr else ""
        usage = self.csr.usage if self.csr else self.item["usage"]
        return Order(
            request=csr_pem,
            replaces=self.item["replaces"],
            urgent=self.is_urgent,
            usage=usage,
            certificate=self.item["certificate"],
            reference=self.held["reference"] if self.held else "",
        )


def build_plan(
    item: KeyItem,
    inspection: InspectionRow,
    check_mode: bool,
    presume_requests: bool,
    predicted: PredictedKey | None = None,
) -> CertificatePlan:
    """Decide whether a key keeps its current certificate or needs a new one, before any CA is called.

    Args:
        item: The key's entry in the option ``keys`` of the module key_certificate.
        inspection: The CSR and the certificate files that the host has reported for the key.
        presume_requests: In check mode, assume that a real run would have rewritten a CSR that differs from ``item``.
        predicted: In check mode, the key for which a real run would have written a new CSR.

    Raises:
        OptionError, FileMissing: The CSR is missing, or differs from the item.
    """
    # With an issuer, a file from the user's tasks is left from an earlier run, and may be for another CSR.
    if check_mode or item["issuer"]:
        inspection = {**inspection, "issued": ""}

    if predicted:
        inspection = {**inspection, "key_id": predicted.key_id or "", "newer": True}
        csr = predict_csr(item, predicted)
    else:
        csr = read_host_csr(item, inspection, check_mode, presume_requests)
    current, problem = evaluate_current_certificate(csr, inspection, item)
    advice: tuple[Message, ...] = ()
    if csr and current and not problem:
        advice = (*list_advice(item, inspection, csr, current), *_check_granted_content(item, inspection, csr, current))
    plan = CertificatePlan(item, inspection, csr, current, problem, advice=advice)
    if not problem:
        return plan

    if plan.has_reply:
        if csr is None:
            raise FileMissing(f"path: there is no CSR at {item['path']}; create it with csr first")
        return plan

    if not plan.is_renewal:  # an existing CA keeps its limits
        _require_complete_limits(item)
    refusal_note = inspection["refused"]
    is_refused = csr and refusal_note["order"] == csr.compute_order_digest(item, inspection)
    if is_refused and not (plan.is_renewal and issued.is_obsolete_refusal(refusal_note["problem"])):
        refusal = CertificateRefused(describe.escape_for_display(refusal_note["problem"]))
        return replace(plan, refusal=refusal, refusal_note=refusal_note)
    return plan


def _check_granted_content(
    item: KeyItem, inspection: InspectionRow, csr: HostCsr, current: IssuedCertificate
) -> list[Message]:
    """Return the problems of a certificate in use that was ordered with this CSR, and lacks what that requests."""
    if inspection["asked"] != csr.digest or rotation_files.is_successor_name(item["certificate"]):
        return []
    try:
        missing = replacements.list_missing_names(current, csr.content)
    except CertificateRefused:  # ``list_advice`` reports a certificate that cannot be parsed
        return []
    found = requested_extensions.check(current, csr.content, item["certificate"])
    if missing:
        found.append(replacements.describe_missing_names(item["certificate"], missing))
    purposes = issued.list_missing_purposes(current.facts, csr.content)
    if purposes:
        found.append(replacements.describe_missing_purposes(item["certificate"], purposes))
    return [replace(message, place=item["key"] or item["certificate"], key_id=csr.content.key_id) for message in found]


def _require_complete_limits(item: KeyItem) -> None:
    """Raise OptionError if a CA's permitted names would not limit some types of name, unless that is accepted.

    Those types are not excluded for the user: verifiers disagree on how to exclude all email addresses or URIs.
    """
    unlimited = ca_limits.list_unlimited_types(item)
    if unlimited:
        cause = (
            f"name_constraints: the CA {item['certificate']} gets no first certificate, because it could certify any "
            f"name of the types that neither permitted nor excluded mentions: {', '.join(unlimited)}"
        )
        text = (
            "Permit names of each type, as in example.com, 10.0.0.0/8, @example.com and URI:example.com. To forbid all "
            "IP addresses, exclude 0.0.0.0/0 and ::/0"
        )
        place = (item["key"] or item["certificate"]).partition("?")[0]
        messages.refuse(Message("incomplete-name-constraints", cause, offer(text, "correct"), place), OptionError)


def find_uninstalled_certificate(plan: CertificatePlan) -> IssuedCertificate | None:
    """Return the certificate that the host has kept from an earlier order, if it makes a new order unnecessary.

    It must be for the same CSR content and issuer, be currently valid, and not be due itself.
    """
    kept = plan.inspection["uninstalled"]
    if plan.csr is None or plan.has_reply or not plan.needs_certificate:
        return None
    if kept["asked"] != plan.csr.digest or kept["issuer_id"] != (plan.item["issuer_id"] or ""):
        return None
    try:
        certificate = issued.read(kept["content"])
        certificate.require_currently_valid()
    except CertificateRefused:  # a new order replaces it
        return None

    ahead = datetime.timedelta(days=plan.item["renew_days"]) or due_dates.DEFAULT_AHEAD
    current = plan.current_certificate
    is_installed = current is not None and current.facts.der == certificate.facts.der
    if is_installed or certificate.is_due(ahead):
        return None
    return certificate


def use_uninstalled_certificate(plan: CertificatePlan, certificate: IssuedCertificate) -> CertificatePlan:
    """Return the plan with the host's kept certificate in place of a CA's reply."""
    kept = plan.inspection["uninstalled"]
    if kept["restored"]:
        path = plan.item["certificate"]
        cause = f"{path}: the certificate that a service rejected is tried again"
        kept_path = describe.escape_for_display(kept["path"])
        remedy = Remedy(f"If it is rejected again, correct the service, or remove {kept_path} to order a new one")
        plan = plan.add_advice(Message("rejected-certificate-retried", cause, remedy, place=path))
    return replace(plan, reply=IssuerReply(certificate.pem))


def require_certificate_source(plan: CertificatePlan) -> None:
    """Raise OptionError if a key needs a certificate, and has neither an issuer nor a CA's reply."""
    if plan.needs_certificate and not (plan.issuer or plan.has_reply):
        raise OptionError(
            f"issued: {plan.problem}, and no issuer has supplied a new certificate; pass it in this option, or have "
            f"your tasks write it to {issued_files.build_path(plan.item)}"
        )


def find_target_error(plan: CertificatePlan, check_mode: bool) -> ErrorRow | None:
    """Return why the host could not store the certificate that a key needs, or None.

    A certificate that is issued already is sent to the host anyway, which keeps it if the installation fails.
    """
    if not plan.needs_certificate or (plan.has_reply and not check_mode):
        return None
    if plan.needs_issuer and registry.load(plan.issuer).replies_in_files:
        return plan.inspection["target_error"] or plan.inspection["issued_error"]
    return plan.inspection["target_error"]


def validate_new_certificate(plan: CertificatePlan, policy: object) -> CertificatePlan:
    """Validate a key's newly issued certificate, if there is one, against its CSR and the user's key policy.

    Return ``plan`` with the certificate set as ``new_certificate``, or with the reason to reject it as ``refusal``.
    """
    item = plan.item
    csr = plan.csr
    reply = plan.reply
    if reply is None:
        reply = IssuerReply(item["issued"] or plan.inspection["issued"], item["issued_by"])
    if not (plan.needs_certificate and csr and reply.issued):
        return plan

    certificate = None
    try:
        certificate = issued.read(reply.issued, csr.content.key_id)
        terms = issued.Requirements(csr.content, csr.usage, policy, reply.issued_by, days=item["days"])
        advice = issued.validate(certificate, terms, item["certificate"])
        advice += client_limits.check(certificate)
        advice += constrained_common_names.check(certificate, item["key"] or item["certificate"])
        advice += due_dates.check_short_lifetime(item["certificate"], *certificate.validity)
    except Refusal as error:
        return replace(plan, refusal=error, refused_certificate=certificate)
    return replace(plan, new_certificate=certificate).add_advice(*advice)


def build_row(plan: CertificatePlan, check_mode: bool, error: ErrorRow | None, held: HeldRow | None) -> Row:
    """Return one key's entry in the result of key_certificate, which describes its new or current certificate.

    The entry includes the CSR, unless that contains a challenge password.
    """
    certificate = plan.new_certificate or plan.current_certificate
    summary = _summarize_certificate(certificate) if certificate else _NO_CERTIFICATE
    row: Row = {
        "key": plan.item["key"],
        "path": plan.item["path"],
        "certificate": plan.item["certificate"],
        "changed": plan.needs_certificate if check_mode else plan.new_certificate is not None,
        "problem": plan.problem or None,
        "replaced": plan.backup_path,
        "key_id": None,
        "usage": plan.item["usage"],
        "request": None,
        "held": held,
        "error": error,
        **summary,
    }
    if plan.csr:
        row["key_id"] = plan.csr.content.key_id
        row["usage"] = plan.csr.usage
        if plan.csr.content.challenge_password is None:
            row["request"] = plan.csr.pem or None
    return row


def _summarize_certificate(certificate: IssuedCertificate) -> CertificateSummary:
    """Return a certificate's subject, issuer, serial number, validity period and key usages, for results."""
    description = certificate.description
    return {
        "subject": description["subject"],
        "issuer": description["issuer"],
        "serial": description["serial"],
        "not_before": description["not_before"],
        "not_after": description["not_after"],
        "key_usage": description["key_usage"],
        "extended_key_usage": description["extended_key_usage"],
    }
