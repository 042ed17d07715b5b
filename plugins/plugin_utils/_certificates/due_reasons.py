# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the reasons why a key or its certificate must be replaced. due_dates.py has the rule for validity periods."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import periods, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import due_dates, placeholders
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.ca_lineages import CaChange
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.key_facts import (
    Criteria,
    HostFacts,
    InstalledCertificate,
    KeyOptions,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.certificate_standing import RevocationCause


@dataclass(frozen=True)
class Reason:
    """One reason to replace a key or a certificate.

    Attributes:
        is_overdue: A scheduled rotation should have acted on this expiry by now.
        futility: Why a renewal would not help, with the remedy; empty if it would.
    """

    text: str
    is_overdue: bool = False
    futility: str = ""


ROLLED_BACK = Reason("its new certificate was rolled back")


def find_key_reasons(
    options: KeyOptions, host: HostFacts, generated: datetime.datetime | None, criteria: Criteria
) -> Iterator[Reason]:
    """Yield the reasons why a key must be replaced, and not only its certificate: by request, age or algorithm."""
    if host.key_id and host.key_id.startswith(tuple(criteria.key_ids)):
        yield Reason("its key ID was named")
    if criteria.before and generated and generated < criteria.before:
        yield Reason(f"it was generated before {times.format_time(criteria.before)}")
    if options.algorithm and options.algorithm != host.algorithm:
        yield Reason(f"its algorithm is {host.algorithm}, and {options.algorithm} is wanted")

    if not criteria.policy or not generated:
        return
    rule = criteria.policy.get_rules(host.usage).get("originator_usage_period")
    if not rule:
        return
    end = periods.add_period(generated, rule.value)
    if due_dates.compute_due_time(generated, end, criteria.ahead) <= criteria.now:
        is_overdue = due_dates.compute_overdue_time(generated, end, criteria.ahead) <= criteria.now
        period = f"{rule.value}, {rule.source}" if rule.source else rule.value
        yield Reason(f"its usage period ({period}) ends at {times.format_time(end)}", is_overdue)


def find_certificate_reasons(
    options: KeyOptions, certificate: InstalledCertificate | None, criteria: Criteria, key_id: str = "ID"
) -> Iterator[Reason]:
    """Yield the reasons why an existing key needs a new certificate. ``key_id`` is only for remedies."""
    if certificate is None:
        if options.can_certify:
            yield Reason("it has no certificate")
        return

    if certificate.is_postdated(criteria.now):
        yield Reason(f"its certificate is not valid before {times.format_time(certificate.not_before)}")
    yield from _find_leaf_expiry(options, certificate, criteria)
    yield from _find_chain_expiry(options, certificate, criteria)
    if certificate.revocation is RevocationCause.OF_CA:
        yield Reason(certificate.revocation.value)
    elif certificate.ca_change in (CaChange.SAME_ROOT, CaChange.RENAMED):
        yield Reason(certificate.ca_change.value)
    elif certificate.ca_change in (CaChange.OTHER_ROOT, CaChange.RENAMED_ROOT):
        yield Reason(certificate.ca_change.value, futility=_explain_kept_root(key_id))
    if options.changed_limits:
        yield Reason(f"its certificate lacks the declared {' and '.join(options.changed_limits)}")
    if certificate.is_restored:
        yield ROLLED_BACK
    if certificate.renew_after and certificate.renew_after <= criteria.now:
        yield Reason(f"its CA asks for renewal from {times.format_time(certificate.renew_after)}")
    if certificate.issuer_id and options.issuer_id and certificate.issuer_id != options.issuer_id:
        issuer = escape_controls(certificate.issuer_id)
        text = f"its certificate is from the issuer {issuer}, and {options.issuer_id} is wanted"
        yield Reason(text, futility=placeholders.KEPT_ROOT if certificate.is_own_root else "")
    elif certificate.is_placeholder and options.replaces_placeholder:
        yield Reason("its certificate is a self-signed placeholder")


def _explain_kept_root(key_id: str) -> str:
    return (
        "Clients may not trust that root yet, so the certificate stays until it is due. Once they do, run rotate "
        f"with -e keyops_rotate_key_ids={key_id} (to keep the key, see docs/reference/rotation.md, When a CA changes)"
    )


def _find_leaf_expiry(options: KeyOptions, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    """Yield a reason if the certificate itself expires soon."""
    start = certificate.not_before
    end = certificate.not_after
    if criteria.now < due_dates.compute_due_time(start, end, criteria.ahead):
        return
    is_overdue = due_dates.compute_overdue_time(start, end, criteria.ahead) <= criteria.now
    yield Reason(f"its certificate expires at {times.format_time(end)}", is_overdue, _explain_ca_expiry(options, end))


def _find_chain_expiry(options: KeyOptions, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    """Yield a reason if a CA certificate in the chain expires before the certificate, and within its lead time."""
    end = certificate.end
    lead_time = due_dates.compute_lead_time(certificate.not_before, certificate.not_after, criteria.ahead)
    if end == certificate.not_after or criteria.now < end - lead_time:
        return

    futility = _explain_ca_expiry(options, end)
    # A CA that outlasts one of its cross-signed certificates sends that until it expires.
    may_resend = options.issuer_not_after is None or certificate.issuer_id == options.issuer_id
    if not futility and may_resend and _was_just_sent(certificate, lead_time, criteria):
        futility = "It came with the present certificate"
        if options.certificate:  # callers that only ask whether it is due give no path
            remedy = offer("Put the CA's current chain into", "update_chain", path=options.certificate)
            futility += f". {remedy} {options.certificate}"
    is_overdue = end - lead_time / 2 <= criteria.now
    yield Reason(f"a CA certificate in its chain expires at {times.format_time(end)}", is_overdue, futility)


def _was_just_sent(certificate: InstalledCertificate, lead_time: datetime.timedelta, criteria: Criteria) -> bool:
    """Return whether the CA sent this chain when it was already due, and it is too early to ask for a better one.

    The remaining time is treated like a lifetime, so the CA is asked a few more times, and not on every run.
    """
    start = certificate.not_before
    end = certificate.end
    if start < end - lead_time:
        return False
    return end <= start or criteria.now < due_dates.compute_due_time(start, end, criteria.ahead)


def _explain_ca_expiry(options: KeyOptions, end: datetime.datetime) -> str:
    """Return why the issuer cannot certify the key beyond ``end``, or an empty string if it can or may."""
    if options.issuer_not_after is None or options.issuer_not_after > end:
        return ""
    remedy = offer("Renew the CA's certificate", "renew_ca")
    return (
        f"A new one would last no longer, because the issuer's own chain expires at "
        f"{times.format_time(options.issuer_not_after)}. {remedy}, or configure another issuer"
    )
