# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the declared keys whose certificate or chain has expired, or is overdue for renewal.

A certificate that is only due is not a finding: the next scheduled rotation renews it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils._base.formats import times
from ..._certificates import due_reasons
from ..._certificates.key_facts import InstalledCertificate, KeyFacts
from ..host_survey.host_rows import parse_timestamp
from ..host_survey.survey import ObservedCertificate, ObservedKey, ObservedValidity
from . import finding_kinds, finding_steps, kept_files
from .declared_usage import Usage
from .fleet_facts import Finding, ObservedVault
from .renewal_plans import Planner

_KEEP_VOUCHED_CERTIFICATE = finding_steps.build_remedy(
    "Keep this certificate: its application may need it to decrypt. If the application requires a valid one, have it "
    "generate a new key. Otherwise, accept this finding.",
    finding_steps.ACCEPT,
)


def find_overdue_certificates(
    keys: Sequence[ObservedKey], usages: Sequence[Usage], vault: ObservedVault | None, planner: Planner
) -> Iterator[Finding]:
    """Yield a finding for each key of ``keyops_keys`` whose certificate or chain has expired or is overdue."""
    for key, usage in zip(keys, usages):
        if not kept_files.is_in_use(key):
            continue
        finding = _evaluate_certificate(key, usage, vault, planner)
        if finding:
            yield finding


def _evaluate_certificate(
    key: ObservedKey, usage: Usage, vault: ObservedVault | None, planner: Planner
) -> Finding | None:
    declared_path = planner.get_certificate_path(key)
    validity = key.installed or _choose_among_found(key, declared_path, vault)
    certificate = _parse_validity(validity) if validity else None
    if validity is None or certificate is None:
        return None

    criteria = planner.get_criteria(key.host)
    reasons = due_reasons.find(KeyFacts(certificate=certificate), criteria)
    if certificate.end <= criteria.now:
        kind = finding_kinds.CERTIFICATE_EXPIRED
        verb = "expired"
    elif any(reason.is_overdue for reason in reasons):
        kind = finding_kinds.CERTIFICATE_EXPIRING
        verb = "expires"
    else:
        return None

    end = times.format_time(certificate.end)
    detail = f"the certificate {validity.path} {verb} on {end}"
    if certificate.end < certificate.not_after:
        detail = f"a CA certificate in the chain of {validity.path} {verb} on {end}"
    if any(found.is_vouched and found.is_stored_at(validity.path) for found in key.certificates):
        return Finding(kind, key.host, key.location, key.key_id or "", detail, end, "low", _KEEP_VOUCHED_CERTIFICATE)
    installed = certificate if validity.path == declared_path else None
    remedy = planner.advise_on_certificate(key, usage.name, installed)
    return Finding(kind, key.host, key.location, key.key_id or "", detail, subject=end, remedy=remedy)


def _choose_among_found(
    key: ObservedKey, declared_path: str | None, vault: ObservedVault | None
) -> ObservedValidity | None:
    """Return the validity of the found certificate at the declared path, or else of the one that expires last."""
    issued = [certificate for certificate in key.certificates if certificate.kind == "certificate"]
    named = [certificate for certificate in issued if certificate.is_stored_at(declared_path)]
    if named and declared_path:
        latest = _choose_latest(named)
        return ObservedValidity(declared_path, latest.not_before, latest.not_after)

    in_use = [certificate for certificate in issued if not kept_files.is_kept(certificate, vault)]
    if not in_use:
        return None
    latest = _choose_latest(in_use)
    return ObservedValidity(latest.source, latest.not_before, latest.not_after)


def _choose_latest(certificates: Sequence[ObservedCertificate]) -> ObservedCertificate:
    return max(certificates, key=lambda certificate: certificate.not_after or "")


def _parse_validity(validity: ObservedValidity) -> InstalledCertificate | None:
    """Return the times that a host sent as the input of a plan, or None if the expiry time is malformed."""
    not_after = parse_timestamp(validity.not_after)
    if not_after is None:
        return None
    not_before = parse_timestamp(validity.not_before) or not_after
    return InstalledCertificate(not_before, not_after, parse_timestamp(validity.chain_not_after))
