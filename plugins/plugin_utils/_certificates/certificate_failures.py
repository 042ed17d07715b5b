# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe why keys got no certificate from key_certificate: for each key's row, and for the task as a whole."""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils._base.formats import clocks, times
from ...module_utils._base.remedy_rows import offer
from ...module_utils._pki.discovery import describe
from ...module_utils._protocol.common import ErrorRow
from . import issued
from .certificate_plans import CertificatePlan
from .current_certificates import do_clocks_differ


def describe_failure(plan: CertificatePlan) -> ErrorRow | None:
    """Return the class and message of one key's error, issuer failure or refused certificate; None without any."""
    if plan.error:
        return plan.error
    if plan.reply and plan.reply.error:
        return {"class": plan.reply.error_class, "message": plan.reply.error}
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
        item_failures.append({"class": error["class"], "message": message})

    failures = item_failures + failures
    if not failures:
        return None
    return {"class": failures[0]["class"], "message": ". ".join(failure["message"] for failure in failures)}


def describe_refusal(plan: CertificatePlan) -> str:
    """Return why a key's issued certificate failed validation, where the host keeps it, and how to order another."""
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
    by_clock = [plan for plan in refused_plans if _is_explained_by_clock(plan)]
    others = [plan for plan in refused_plans if not _is_explained_by_clock(plan)]
    messages = []
    if by_clock:
        messages.append(_explain_clocks(by_clock))
    if others:
        messages.append(_explain_faulty_certificates(others))
    return {"class": type(refused_plans[0].refusal).__name__, "message": ". ".join(messages)}


def _is_explained_by_clock(plan: CertificatePlan) -> bool:
    """Return whether a certificate was refused for dates that are right on the host's clock."""
    host_time = times.parse(plan.inspection["now"])
    return do_clocks_differ(plan.inspection) and issued.is_valid_despite_refusal(str(plan.refusal), host_time)


def _explain_clocks(refused_plans: Sequence[CertificatePlan]) -> str:
    paths = ", ".join(plan.item["certificate"] for plan in refused_plans)
    return (
        f"{paths}: the issued certificate is valid on the host's clock ({refused_plans[0].inspection['now']}), but "
        f"not on the controller's, so the existing files are unchanged. {clocks.offer_correction()}"
    )


def _explain_faulty_certificates(refused_plans: Sequence[CertificatePlan]) -> str:
    reasons = "; ".join(describe_refusal(plan) for plan in refused_plans)
    remedy = offer("correct the request or the issuer's configuration", "correct")
    message = (
        f"the issued certificate was rejected, and the existing files are unchanged: {reasons}. Have it revoked, and "
        f"{remedy}"
    )
    inspection = refused_plans[0].inspection
    if do_clocks_differ(inspection):
        message += f". The host's clock shows {inspection['now']}, unlike the controller's"
        message += f". {clocks.offer_correction()}"
    return message


def _list_issuer_failures(plans: Sequence[CertificatePlan]) -> list[ErrorRow]:
    """Return one failure for each distinct reason why an issuer returned no certificate."""
    keys_by_reason: dict[tuple[str, str], list[str]] = {}
    for plan in plans:
        if plan.reply and plan.reply.error:
            reason = (plan.reply.error, plan.reply.error_class)
            keys_by_reason.setdefault(reason, []).append(plan.item["key"] or plan.item["path"])

    failures: list[ErrorRow] = []
    for (error, error_class), keys in keys_by_reason.items():
        failures.append({"class": error_class, "message": f"No certificate for {', '.join(keys)}: {error}"})
    return failures
