# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether a key is still fit to be current, with one list of named checks for hosts and people.

Each check states what it means for both. _lifecycle/rotation/issuance_steps.py acts on that for a host,
_workflows/people/delivery_plans.py for a person, and _oversight/status/deliveries.py reports on delivered keys.
due_dates.py has the rule for validity periods.
"""

from __future__ import annotations

import datetime
import enum
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace

from ...module_utils._base import remedies
from ...module_utils._base.formats import periods, times
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import Remedy, offer
from .._state.ledger.archive_defects import ArchiveDefect
from .._state.ledger.certificate_standing import RevocationCause
from .._state.ledger.commands import format_option, format_renewal_options, format_rotation_option
from . import due_dates, placeholders, reorders
from .ca_lineages import CaChange
from .key_facts import Criteria, InstalledCertificate, KeyFacts, KeyOptions

#: How the reason of ``Check.INSTALLED_BEFORE`` begins. The summary of a run recognizes it in a result by this.
INSTALLED_BEFORE_TEXT = "its certificate was installed before"


class ForHost(enum.Enum):
    """What a failed check means for a host's key."""

    #: The key is trustworthy, but the operator or the policy wants another.
    OUTDATED = enum.auto()
    #: The key may be stolen, so a new certificate for it is not enough.
    EXPOSED = enum.auto()
    #: Data that is encrypted to the key cannot be recovered from the vault. The key stays, and has a problem.
    UNRECOVERABLE = enum.auto()
    #: A new certificate for the same key is enough.
    CERTIFICATE_DUE = enum.auto()


class ForPerson(enum.Enum):
    """What a failed check means for a person's key. A person must import each file, so fewer checks replace it."""

    #: The key is replaced at once, and its certificate is no longer published.
    UNUSABLE = enum.auto()
    #: The key is replaced, unless that would not help.
    DUE = enum.auto()
    #: The key's issuer has changed. The key is replaced only if it is also selected.
    MOVE_TO_ISSUER = enum.auto()
    #: The operator has selected the key. That alone replaces none.
    SELECTED = enum.auto()
    #: The check causes no delivery.
    KEPT = enum.auto()


@enum.unique
class Check(enum.Enum):
    """A check that a key can fail, and what that means for a host and for a person.

    The number only keeps checks with the same meanings apart, and is not stored.
    """

    NAMED = (1, ForHost.OUTDATED, ForPerson.KEPT)
    GENERATED_BEFORE = (2, ForHost.OUTDATED, ForPerson.SELECTED)
    ALGORITHM = (3, ForHost.OUTDATED, ForPerson.KEPT)
    USAGE_PERIOD = (4, ForHost.OUTDATED, ForPerson.KEPT)
    BANNED = (5, ForHost.EXPOSED, ForPerson.UNUSABLE)
    REVOKED = (6, ForHost.EXPOSED, ForPerson.UNUSABLE)
    ARCHIVE_LOST = (7, ForHost.UNRECOVERABLE, ForPerson.UNUSABLE)
    ARCHIVE_SIGNS = (8, ForHost.UNRECOVERABLE, ForPerson.UNUSABLE)
    UNCERTIFIED = (9, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    POSTDATED = (10, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    EXPIRY = (11, ForHost.CERTIFICATE_DUE, ForPerson.DUE)
    CHAIN_EXPIRY = (12, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    CA_REVOKED = (13, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    CA_CHANGED = (14, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    CA_LIMITS = (15, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    ROLLED_BACK = (16, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    RENEWAL_REQUESTED = (17, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    ISSUER_CHANGED = (18, ForHost.CERTIFICATE_DUE, ForPerson.MOVE_TO_ISSUER)
    PLACEHOLDER = (19, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    INSTALLED_BEFORE = (20, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    NAMES_MISSING = (21, ForHost.CERTIFICATE_DUE, ForPerson.KEPT)
    TERMS_CHANGED = (22, ForHost.CERTIFICATE_DUE, ForPerson.MOVE_TO_ISSUER)

    def __init__(self, _number: int, for_host: ForHost, for_person: ForPerson) -> None:
        self.for_host = for_host
        self.for_person = for_person


OUTDATED = frozenset(check for check in Check if check.for_host is ForHost.OUTDATED)
EXPOSED = frozenset(check for check in Check if check.for_host is ForHost.EXPOSED)
UNRECOVERABLE = frozenset(check for check in Check if check.for_host is ForHost.UNRECOVERABLE)
OF_CERTIFICATE = frozenset(check for check in Check if check.for_host is ForHost.CERTIFICATE_DUE)
#: These alone replace no key, even without ``reuse_key``.
KEEPING_KEY = frozenset([Check.ROLLED_BACK, Check.INSTALLED_BEFORE, Check.NAMES_MISSING, Check.TERMS_CHANGED])


@dataclass(frozen=True)
class Reason:
    """One reason to replace a key or a certificate.

    Attributes:
        is_overdue: A scheduled rotation should have acted on this expiry by now.
        futility: Why a renewal would not help; empty if it would.
        remedy: What ends the futility.
    """

    check: Check
    text: str
    is_overdue: bool = False
    futility: str = ""
    remedy: Remedy = remedies.NONE


def find(key: KeyFacts, criteria: Criteria) -> list[Reason]:
    """Return a reason for each check that a key fails, in the order of ``Check``."""
    reasons: list[Reason] = []
    for check_key in (_check_selection, _check_algorithm, _check_usage_period, _check_exposure, _check_archive):
        reasons += check_key(key, criteria)
    if key.certificate:
        for check in (_check_start, _check_expiry, _check_chain_expiry, _check_ca, _check_renewal, _check_issuer):
            reasons += check(key, key.certificate, criteria)
    elif key.options.can_certify:
        reasons.append(Reason(Check.UNCERTIFIED, "it has no certificate"))
    reasons += _check_installation(key, criteria)
    if key.certificate:
        reasons += _check_edits(key, key.certificate, criteria)
    return reasons


def select(reasons: Iterable[Reason], checks: Collection[Check]) -> list[Reason]:
    """Return the reasons that these checks have given."""
    return [reason for reason in reasons if reason.check in checks]


def _check_selection(key: KeyFacts, criteria: Criteria) -> Iterator[Reason]:
    if key.key_id and key.key_id.startswith(tuple(criteria.key_ids)):
        yield Reason(Check.NAMED, "its key ID was named")
    if criteria.before and key.generated and key.generated < criteria.before:
        yield Reason(Check.GENERATED_BEFORE, f"it was generated before {times.format_time(criteria.before)}")


def _check_algorithm(key: KeyFacts, _criteria: Criteria) -> Iterator[Reason]:
    wanted = key.options.algorithm
    if wanted and wanted != key.algorithm:
        yield Reason(Check.ALGORITHM, f"its algorithm is {key.algorithm}, and {wanted} is wanted")


def _check_usage_period(key: KeyFacts, criteria: Criteria) -> Iterator[Reason]:
    if not criteria.policy or not key.generated:
        return
    rule = criteria.policy.get_rules(key.usage).get("originator_usage_period")
    if not rule:
        return
    end = periods.add_period(key.generated, rule.value)
    if due_dates.compute_due_time(key.generated, end, criteria.ahead) <= criteria.now:
        overdue_time = due_dates.compute_overdue_time(key.generated, end, criteria.ahead)
        is_overdue = rule.enforced and overdue_time <= criteria.now
        period = f"{rule.value}, {rule.source}" if rule.source else rule.value
        yield Reason(Check.USAGE_PERIOD, f"its usage period ({period}) ends at {times.format_time(end)}", is_overdue)


def _check_exposure(key: KeyFacts, _criteria: Criteria) -> Iterator[Reason]:
    if key.is_banned:
        yield Reason(Check.BANNED, "it is banned as compromised")
    elif key.certificate and key.certificate.revocation is RevocationCause.OWN:
        yield Reason(Check.REVOKED, RevocationCause.OWN.value)


def _check_archive(key: KeyFacts, _criteria: Criteria) -> Iterator[Reason]:
    if key.archive_defect is ArchiveDefect.SIGNS:
        yield Reason(Check.ARCHIVE_SIGNS, key.archive_defect.value)
    elif key.archive_defect:
        yield Reason(Check.ARCHIVE_LOST, key.archive_defect.value)


def _check_start(_key: KeyFacts, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    if certificate.is_postdated(criteria.now):
        start = times.format_time(certificate.not_before)
        yield Reason(Check.POSTDATED, f"its certificate is not valid before {start}")


def _check_ca(key: KeyFacts, certificate: InstalledCertificate, _criteria: Criteria) -> Iterator[Reason]:
    if certificate.revocation is RevocationCause.OF_CA:
        yield Reason(Check.CA_REVOKED, certificate.revocation.value)
    elif certificate.ca_change in (CaChange.SAME_ROOT, CaChange.RENAMED):
        yield Reason(Check.CA_CHANGED, certificate.ca_change.value)
    elif certificate.ca_change in (CaChange.OTHER_ROOT, CaChange.RENAMED_ROOT):
        yield Reason(Check.CA_CHANGED, certificate.ca_change.value, futility=_explain_kept_root(key))


def _check_renewal(key: KeyFacts, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    """Yield the reasons for which the inventory, a service or the CA wants an early renewal."""
    if key.options.changed_limits:
        yield Reason(Check.CA_LIMITS, f"its certificate lacks the declared {' and '.join(key.options.changed_limits)}")
    if certificate.is_restored:
        yield Reason(Check.ROLLED_BACK, "its new certificate was rolled back")
    if certificate.renew_after and certificate.renew_after <= criteria.now:
        start = times.format_time(certificate.renew_after)
        explanation = f" (see {certificate.explanation_url})" if certificate.explanation_url else ""
        yield Reason(Check.RENEWAL_REQUESTED, f"its CA asks for renewal from {start}{explanation}")


def _check_issuer(key: KeyFacts, certificate: InstalledCertificate, _criteria: Criteria) -> Iterator[Reason]:
    wanted = key.options.issuer_id
    if certificate.issuer_id and wanted and certificate.issuer_id != wanted:
        text = f"its certificate is from the issuer {escape_controls(certificate.issuer_id)}, and {wanted} is wanted"
        reason = Reason(Check.ISSUER_CHANGED, text)
        yield _keep_root(reason) if certificate.is_own_root else reason
    elif certificate.is_placeholder and key.options.replaces_placeholder:
        yield Reason(Check.PLACEHOLDER, "its certificate is a self-signed placeholder")


def _check_installation(key: KeyFacts, criteria: Criteria) -> Iterator[Reason]:
    """Yield a reason if ``keyops_renew_before`` asks for a new certificate."""
    if criteria.renew_before is None:
        return
    options = key.options
    if key.certificate and key.certificate.was_installed_before(criteria.renew_before, criteria.now):
        text = f"{INSTALLED_BEFORE_TEXT} {times.format_time(criteria.renew_before)}"
        if key.certificate.is_own_root and options.issuer_id not in (None, key.certificate.issuer_id):
            yield _keep_root(Reason(Check.INSTALLED_BEFORE, text))
        else:
            yield Reason(Check.INSTALLED_BEFORE, text, futility=_explain_kept_certificate(key))
    elif options.is_selected and not options.certificate:
        futility = "Its item has no certificate. To replace the key, set keyops_rotate_before instead"
        yield Reason(Check.INSTALLED_BEFORE, "keyops_renew_before does not apply to it", futility=futility)


def _check_edits(key: KeyFacts, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    """Yield the reasons for which the certificate is not what its item and its issuer's settings ask for."""
    if certificate.foreign and certificate.foreign.missing:
        lacking = escape_controls(", ".join(certificate.foreign.missing))
        yield Reason(Check.NAMES_MISSING, f"its certificate lacks {lacking}")

    terms = certificate.changed_terms
    if terms is None or key.options.is_ca or key.usage == "certificate_signing":
        return
    reason = Reason(Check.TERMS_CHANGED, f"its issuer was edited since its order ({', '.join(terms.names)})")
    if terms.failed and not reorders.is_due(terms.failed, terms.failure_count, criteria.now, None):
        futility = f"An order failed at {times.format_time(terms.failed)}, and is repeated after 1, 2 and 4 days"
        remedy = Remedy(f"To order now, run {APPLY.name} with {format_renewal_options(key.options.key)}")
        reason = replace(reason, futility=futility, remedy=remedy)
    yield reason


def _keep_root(reason: Reason) -> Reason:
    return replace(reason, futility=placeholders.KEPT_ROOT, remedy=placeholders.offer_root_change())


def _explain_kept_certificate(key: KeyFacts) -> str:
    """Return why ``keyops_renew_before`` leaves a certificate as it is, or an empty string.

    A selected key without an issuer has no such excuse, so its plan fails.
    """
    options = key.options
    if options.is_selected:
        return ""
    if not options.can_certify:
        return "It is not renewed, because its item lacks request or issuer. Set both, or replace it yourself"
    if options.is_ca or key.usage == "certificate_signing":
        selection = format_option("keyops_rotate_only", options.key)
        return f"A CA's certificate is renewed only if its key is named. To renew it, add {selection}"
    return ""


def _explain_kept_root(key: KeyFacts) -> str:
    return (
        "Clients may not trust that root yet, so the certificate stays until it is due. Once they do, run "
        f"{APPLY.name} with {format_rotation_option(key.key_id)} (or, to keep the key, with "
        f"{format_renewal_options(key.options.key)})"
    )


def _check_expiry(key: KeyFacts, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    """Yield a reason if the certificate itself expires soon."""
    start = certificate.not_before
    end = certificate.not_after
    if criteria.now < due_dates.compute_due_time(start, end, criteria.ahead):
        return
    is_overdue = due_dates.compute_overdue_time(start, end, criteria.ahead) <= criteria.now
    reason = Reason(Check.EXPIRY, f"its certificate expires at {times.format_time(end)}", is_overdue)
    yield _add_ca_expiry(reason, key.options, end)


def _check_chain_expiry(key: KeyFacts, certificate: InstalledCertificate, criteria: Criteria) -> Iterator[Reason]:
    """Yield a reason if a CA certificate in the chain expires before the certificate, and within its lead time."""
    end = certificate.end
    lead_time = due_dates.compute_lead_time(certificate.not_before, certificate.not_after, criteria.ahead)
    if end == certificate.not_after or criteria.now < end - lead_time:
        return

    options = key.options
    text = f"a CA certificate in its chain expires at {times.format_time(end)}"
    is_overdue = end - lead_time / 2 <= criteria.now
    reason = _add_ca_expiry(Reason(Check.CHAIN_EXPIRY, text, is_overdue), options, end)
    # A CA that outlasts one of its cross-signed certificates sends that until it expires.
    may_resend = options.issuer_not_after is None or certificate.issuer_id == options.issuer_id
    if not reason.futility and may_resend and _was_just_sent(certificate, lead_time, criteria):
        reason = replace(reason, futility="It came with the present certificate")
        if options.certificate:  # callers that only ask whether it is due give no path
            update = offer("Put the CA's current chain into", "update_chain", path=options.certificate)
            reason = replace(reason, remedy=update + f" {options.certificate}")
    yield reason


def _was_just_sent(certificate: InstalledCertificate, lead_time: datetime.timedelta, criteria: Criteria) -> bool:
    """Return whether the CA sent this chain when it was already due, and it is too early to ask for a better one.

    The remaining time is treated like a lifetime, so the CA is asked a few more times, and not on every run.
    """
    start = certificate.not_before
    end = certificate.end
    if start < end - lead_time:
        return False
    return end <= start or criteria.now < due_dates.compute_due_time(start, end, criteria.ahead)


def _add_ca_expiry(reason: Reason, options: KeyOptions, end: datetime.datetime) -> Reason:
    """Return a reason, with its futility if the issuer cannot certify the key beyond ``end``."""
    if options.issuer_not_after is None or options.issuer_not_after > end:
        return reason
    futility = (
        "A new one would last no longer, because the issuer's own chain expires at "
        f"{times.format_time(options.issuer_not_after)}"
    )
    remedy = offer("Renew the CA's certificate", "renew_ca") + ", or configure another issuer"
    return replace(reason, futility=futility, remedy=remedy)
