# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store a plan, and record its returns, bans and departures as the playbook compromise does.

A return is recorded before the person's state, and the others after it. In both cases the next run sees what a killed
one has left undone.
"""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base import messages
from ....module_utils._base.errors import OptionError
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.incidents import IncidentOptions
from ..._certificates import revocation_outcomes
from ..._state.ledger import standing, unexpired_certificates
from ..._state.ledger.entries import bans, departures
from ..._state.ledger.people import Concerned
from ..._state.ledger.person import CESSATION, KEY_COMPROMISE, Cause, Person, Revocation
from ..incidents.departure import Departure
from ..incidents.owner_keys import KnownKeys
from ..incidents.remaining_copies import Copy
from . import damaged_notes, summary
from .own_keys import SelectedKeys
from .people_run import PeopleRun
from .plans import PersonPlan


def apply(run: PeopleRun) -> None:
    """Store the plan's states, with all that follows from them in the vault."""
    for planned in run.plan.people.values():
        if planned.before.left and not planned.after.left:
            _record_return(run, planned.after)
        elif _has_longer_history(planned) and not run.host.check_mode:
            departures.set_unfinished(run.vault, planned.after.id, True)

    people = [planned.after for planned in run.plan.people.values()]
    if any(person.revocations for person in people):
        selected = SelectedKeys(run, people)
        people = [selected.drop_foreign(person) for person in people]
    run.save(people)
    damaged_notes.report_or_supersede(run)
    for person in run.people.values():
        _ban_lost_keys(run, person)
    _record_departures(run)


def _has_longer_history(planned: PersonPlan) -> bool:
    """Return whether the row of a person who has already left names a further former owner."""
    return bool(planned.before.left) and not set(planned.after.former_owners) <= set(planned.before.former_owners)


def _build_departure(run: PeopleRun, person: Person, reason: str) -> Departure:
    host = run.host
    options = IncidentOptions(recovery_groups=[], reason=reason, revoked=[], revoked_by_hand=[])
    return Departure(host.required_vault, host.log, person.normalized_id, options, host.check_mode, host.inventory)


def _record_return(run: PeopleRun, person: Person) -> None:
    if person.normalized_id in run.observed.people.departed and not run.host.check_mode:
        _build_departure(run, person, "the list no longer has a past date").cancel()
    run.record_event("Returned", [person.id])


def _ban_lost_keys(run: PeopleRun, person: Person) -> None:
    """Ban the keys that are to be revoked as compromised."""
    stolen = {revocation.key_id for revocation in person.revocations if revocation.reason == KEY_COMPROMISE}
    if not stolen:
        return
    key_ids = sorted(stolen - standing.find_banned(run.host.vault, stolen))
    reasons = [order.reason for order in person.orders if order.kind is Cause.LOST_DEVICE]
    if not key_ids or not reasons:
        return

    reason = f"{person.id} has lost a device: {reasons[-1]}"
    if not run.host.check_mode:
        run.host.log.write("compromise", "alarm", [(key_id, "banned") for key_id in key_ids], reason)
        bans.add(run.vault, dict.fromkeys(key_ids, ""), reason)
    run.changed = True
    run.record_event("Keys banned", [person.id])


def _record_departures(run: PeopleRun) -> None:
    """Record the departures that the vault lacks, and add their certificates to those that are to be revoked."""
    leavers = [person for person in run.people.values() if person.left]
    if not leavers:
        return
    to_record = _select_unrecorded(run, [person for person in leavers if run.plan.people[person.normalized_id].row])
    with_steps = set(departures.list_with_open_steps(run.vault))
    to_examine = [person for person in leavers if person in to_record or person.normalized_id in with_steps]
    if not to_examine:
        return

    stored = {person_id: person for person_id, person in run.everyone.items() if person.revision}
    known = KnownKeys(run.vault, run.host.all_names, Concerned(to_examine, stored))
    for person in to_examine:
        departure = _build_departure(run, person, f"the list has the date {person.left}")
        steps = departure.list_open_steps(known, run.host.all_names, person.former_owners)
        messages.report(*steps)
        if run.host.check_mode:
            continue
        if bool(steps) != (person.normalized_id in with_steps):  # first, since a recorded departure is not read again
            departures.set_open_steps(run.vault, person.id, bool(steps))
        if person in to_record:
            _record_departure(run, person, departure, known)


def _select_unrecorded(run: PeopleRun, leavers: Sequence[Person]) -> list[Person]:
    """Return the leavers whose departure or whose certificates the vault lacks, and add them to the summary."""
    unfinished = set(departures.list_unfinished(run.vault))
    to_record = []
    for person in leavers:
        is_new = person.normalized_id not in run.observed.people.departed
        is_selected = any(revocation.digest for revocation in person.revocations)
        if _has_longer_history(run.plan.people[person.normalized_id]):
            is_selected = False
        if not is_new and (person.normalized_id not in unfinished or is_selected):
            continue
        run.changed = True
        if is_new:
            run.record_event("Left", [person.id])
        to_record.append(person)
        has_certificate = any(key.not_after > run.observed.timestamp for _delivery, key in person.find_taken().values())
        if run.host.check_mode and has_certificate:
            run.record_event(summary.REVOKED, [person.id])
    return to_record


def _is_in_work_directory(run: PeopleRun, copy: Copy, known: KnownKeys) -> bool:
    """Return whether a copy belongs to a delivery, so that this run removes it."""
    station = run.observed.station
    if copy.host != run.host.name:
        return False
    if copy.location:
        return copy.location.startswith(f"{station['work_directory']}/")
    in_deliveries = sum(copy.key_id in work["keys"].values() for work in station["work"].values())
    return in_deliveries >= known.movements[copy.host].recovered_copies[copy.key_id]


def _record_departure(run: PeopleRun, person: Person, departure: Departure, known: KnownKeys) -> None:
    try:
        outcome = departure.record((), run.host.all_names, known, person.former_owners)
    except OptionError as error:
        run.record_problem(person.id, error.build_row())
        return

    for copy in outcome.copies:
        if not _is_in_work_directory(run, copy, known):
            cause = f"{person.id} has left, but {copy.describe()} may still exist"
            remedy = Remedy("Give it an item with state: absent, and run apply")
            messages.report(Message("copy-of-leaver-remains", cause, remedy, place=person.id, key_id=copy.key_id))
    texts = [*outcome.revoked.to_revoke, *outcome.revoked.to_confirm]
    certificates = unexpired_certificates.parse_unexpired(map(revocation_outcomes.read_leaf, texts))
    revocations = [Revocation(certificate.key_id, CESSATION, certificate.digest) for certificate in certificates]
    run.save([person.with_revocations(revocations)])
