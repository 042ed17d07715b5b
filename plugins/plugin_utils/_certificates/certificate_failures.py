# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe why keys got no certificate from key_certificate: for each key's row, and for the task as a whole."""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils._base import remedies
from ...module_utils._base.errors import CertificateRefused
from ...module_utils._base.formats import clocks, times
from ...module_utils._base.remedies import offer
from ...module_utils._pki.discovery import describe
from ...module_utils._protocol.common import ErrorRow
from .._ansible.failures import Failure
from . import issued
from .certificate_plans import CertificatePlan
from .current_certificates import do_clocks_differ


def describe_failure(plan: CertificatePlan) -> ErrorRow | None:
    """Return the class and message of one key's error, issuer failure or refused certificate; None without any."""
    if plan.error:
        return plan.error
    if plan.reply and plan.reply.error:
        return plan.reply.failure.build_row()
    if plan.refusal:
        return _summarize_refusals([plan])
    return None


def summarize(plans: Sequence[CertificatePlan]) -> ErrorRow | None:
    """Return one message that names every failed key, with the class of the first failure; None if all succeeded."""
    failures = _list_issuer_failures(plans)
    refused_plans = [plan for plan in plans if plan.refusal and not plan.error]
    if refused_plans:
        failures.append(_summarize_refusals(refused_plans))

    errors = {plan.item["certificate"]: plan.error for plan in plans if plan.error}
    has_several = len(errors) + len(failures) > 1
    item_failures: list[ErrorRow] = []
    for path, error in errors.items():
        message = error["message"]
        if has_several and not message.startswith(path):
            message = f"{path}: {message}"
        item_failures.append({**error, "message": message})

    failures = item_failures + failures
    if not failures:
        return None
    steps = remedies.list_steps(map(remedies.read, failures))
    message = ". ".join(failure["message"] for failure in failures)
    return Failure(message, failures[0]["class"], remedies=steps).build_row()


def describe_refusal(plan: CertificatePlan) -> str:
    """Return why a key's issued certificate failed validation, where the host keeps it, and how to order another."""
    if plan.reorder:
        return str(plan.refusal)
    reason = f"{plan.item['certificate']}: {plan.refusal}"
    note = plan.refusal_note
    if note is None:
        return reason
    serial = describe.escape_for_display(note["serial"])
    reply_path = describe.escape_for_display(note["reply"])
    note_path = describe.escape_for_display(note["path"])
    return (
        f"{reason} (serial number {serial}, kept in {reply_path}; for the same request and issuer, no other is ordered "
        f"until you remove {note_path})"
    )


def _summarize_refusals(refused_plans: Sequence[CertificatePlan]) -> ErrorRow:
    """Return one failure for all certificates that a CA issued but that failed validation."""
    invalid = [plan for plan in refused_plans if not plan.reorder]
    by_clock = [plan for plan in invalid if _is_explained_by_clock(plan)]
    others = [plan for plan in invalid if not _is_explained_by_clock(plan)]
    errors = [plan.refusal for plan in refused_plans if plan.refusal and plan.reorder]
    if by_clock:
        errors.append(_explain_clocks(by_clock))
    if others:
        errors.append(_explain_faulty_certificates(others))
    steps = remedies.list_steps(error.remedy for error in errors)
    return Failure(". ".join(map(str, errors)), type(refused_plans[0].refusal).__name__, remedies=steps).build_row()


def _is_explained_by_clock(plan: CertificatePlan) -> bool:
    """Return whether a certificate was refused for dates that are right on the host's clock."""
    host_time = times.parse(plan.inspection["now"])
    return do_clocks_differ(plan.inspection) and issued.is_valid_despite_refusal(str(plan.refusal), host_time)


def _explain_clocks(refused_plans: Sequence[CertificatePlan]) -> CertificateRefused:
    paths = ", ".join(plan.item["certificate"] for plan in refused_plans)
    return CertificateRefused(
        f"{paths}: the issued certificate is valid on the host's clock ({refused_plans[0].inspection['now']}), but "
        "not on the controller's, so it is not installed",
        clocks.offer_correction(),
    )


def _explain_faulty_certificates(refused_plans: Sequence[CertificatePlan]) -> CertificateRefused:
    reasons = "; ".join(describe_refusal(plan) for plan in refused_plans)
    cause = f"the issued certificate was rejected, and is not installed: {reasons}"
    remedy = "Have it revoked, and " + offer("correct the request or the issuer's configuration", "correct")
    inspection = refused_plans[0].inspection
    if do_clocks_differ(inspection):
        cause += f". The host's clock shows {inspection['now']}, unlike the controller's"
        remedy += ". " + clocks.offer_correction()
    return CertificateRefused(cause, remedy)


def _list_issuer_failures(plans: Sequence[CertificatePlan]) -> list[ErrorRow]:
    """Return one failure for each distinct reason why an issuer returned no certificate."""
    keys_by_reason: dict[Failure, list[str]] = {}
    for plan in plans:
        if plan.reply and plan.reply.error:
            keys_by_reason.setdefault(plan.reply.failure, []).append(plan.item["key"] or plan.item["path"])

    failures: list[ErrorRow] = []
    for reason, keys in keys_by_reason.items():
        failures.append(reason.add_context(f"No certificate for {', '.join(keys)}").build_row())
    return failures
