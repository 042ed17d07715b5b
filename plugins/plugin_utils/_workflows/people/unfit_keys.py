# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what makes people's keys unfit to be current, and report what new keys do not end.

delivery_plans.py decides who gets new keys.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from ....module_utils._base import messages
from ....module_utils._base.errors import CertificateRefused
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.managed_host import ManagedHost
from ..._certificates import delivered_keys, due_reasons, order_terms
from ..._certificates.due_reasons import Check, Reason
from ..._certificates.issuer_kinds import registry
from ..._certificates.key_facts import Criteria
from ..._state.ledger import signing_certificates
from ..._state.ledger.archive_defects import ArchiveDefect
from ..._state.ledger.entries import entry_issuers
from ..._state.ledger.entries.entry_issuers import EntryIssuer
from ..._state.ledger.unexpired_certificates import Certificate
from . import delivery_plans, shared_problems
from .people_run import PeopleRun, Settings
from .plan_inputs import Observed

_MAX_NAMED_PEOPLE = 10


def add_facts(host: ManagedHost, settings: Settings, observed: Observed) -> Observed:
    """Return the observed state with the entries' issuers and the defects of the keys' archives."""
    issuers = {}
    expiries = {}
    recorded = entry_issuers.read(host.required_vault).get(host.name, {})
    for name, entry in settings.entries.items():
        issuer = registry.load(entry.get_issuer(settings.issuer))
        ca = issuer.find_present_ca(host.playbook_dir, host.required_vault)
        terms = issuer.list_terms()
        former = recorded.get(name, EntryIssuer())
        edited = {**former.edited, **dict.fromkeys(order_terms.list_changed(former.terms, terms), observed.timestamp)}
        issuers[name] = EntryIssuer(issuer.identify(), ca.ca_id if ca else "", terms, edited)
        if ca:
            expiries[name] = times.parse(ca.not_after)

    facts = delivered_keys.read(host.required_vault, observed.people.by_id.values(), issuers, observed.origins)
    certificates = _find_signing_certificates(host, observed)
    signing = {certificate.key_id: ArchiveDefect.SIGNS for certificate in certificates}
    facts = replace(facts, defects={**facts.defects, **signing}, issuer_expiries=expiries)
    return replace(observed, facts=facts, signing_certificates=certificates)


def _find_signing_certificates(host: ManagedHost, observed: Observed) -> list[Certificate]:
    """Return those of the delivered keys and the station's. A killed run or release 1.4.0 has not frozen their keys."""
    delivered = []
    for person in observed.people.by_id.values():
        for delivery in person.deliveries:
            delivered += [key for key in delivery.keys if key.digest and not key.signs]
    key_ids = {key.key_id for key in delivered}.union(observed.origins)
    return signing_certificates.find(host.required_vault, host.name, key_ids, [key.digest for key in delivered])


def respond(run: PeopleRun) -> None:
    """Freeze the archived keys that can sign, record the issuers for the status, and stop refused deliveries."""
    host = run.host
    signing_certificates.raise_alarms(host.required_vault, host.log, run.observed.signing_certificates)
    messages.report(*signing_certificates.describe_unrevoked(host.required_vault, run.observed.signing_certificates))
    if not host.check_mode:
        entry_issuers.record(host.required_vault, host.name, run.observed.facts.issuers)
    _stop_refused_deliveries(run)


def _stop_refused_deliveries(run: PeopleRun) -> None:
    for person, delivery in run.list_unfinished():
        for path in delivery_plans.list_signing_refusals(delivery, run.observed):
            remedy = offer(f"remove {path} on the station to start again with new keys", "remove_file", path=path)
            cause = "the CA has certified an archived key for signing"
            error = CertificateRefused(cause, "Correct the CA's profile, and then " + remedy)
            run.record_problem(person.id, error.build_row())


def report_waiting_renewals(run: PeopleRun) -> None:
    """Report the due certificates whose renewal would not help: as advice, and as a problem once they are overdue."""
    people_by_cause: dict[tuple[str, Remedy, bool], set[str]] = {}
    for person_id, reason in _list_remaining(run, Check.EXPIRY):
        if reason.futility:
            people_by_cause.setdefault((reason.futility, reason.remedy, reason.is_overdue), set()).add(person_id)
    for (cause, remedy, is_overdue), person_ids in people_by_cause.items():
        if is_overdue:
            shared_problems.report(sorted(person_ids), partial(_describe_overdue, cause, remedy))
        else:
            names = join_first(sorted(person_ids), _MAX_NAMED_PEOPLE)
            text = f"{names}: a certificate is due, but its renewal waits. {cause}"
            messages.report(Message("renewal-for-people-waits", text, remedy, place=names))


def _describe_overdue(futility: str, remedy: Remedy, _person_id: str) -> Message:
    return Message("renewal-for-people-overdue", f"a certificate is overdue, but its renewal waits. {futility}", remedy)


def describe_cas(observed: Observed) -> dict[str, str]:
    """Return, by key identifier, the expiry of each CA that the plan has assumed."""
    facts = observed.facts
    return {facts.issuers[entry].ca_id: times.format_time(end) for entry, end in facts.issuer_expiries.items()}


def list_keeping(run: PeopleRun, check: Check) -> list[str]:
    """Return the IDs of the people who keep a key that fails a check."""
    return sorted({person_id for person_id, _reason in _list_remaining(run, check)})


def _list_remaining(run: PeopleRun, check: Check) -> Iterator[tuple[str, Reason]]:
    """Yield the person's ID and the reason for each current key that fails a check, and that the plan keeps."""
    criteria = Criteria(run.observed.now, run.wanted.ahead)
    for planned in run.plan.people.values():
        person = planned.after
        kept = set(run.wanted.entries) if planned.is_served else set()
        for delivery in person.deliveries:
            if delivery.is_in_progress:
                kept -= set(delivery.entries)
        for entry, (delivery, key) in person.find_current().items():
            if entry in kept:
                reasons = delivery_plans.find_reasons(delivery, key, run.observed, criteria)
                yield from ((person.id, reason) for reason in due_reasons.select(reasons, [check]))
