# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take the deliveries in progress as far as one task can. One person's problem stops no other."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base import messages
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import IssuerRefused, PolicyRefused
from ....module_utils._protocol import _people_keys as protocol
from ....module_utils._protocol.common import ErrorRow
from ..._lifecycle.operations import archiving
from ..._lifecycle.provisioning import first_certificates
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.person import FOR_DEVICES, Delivery, Person, Stage
from . import issuer_lifetimes, new_keys, packing, revocation_sources, summary
from .histories import Histories
from .new_keys import WaitingCsrs
from .people_run import PeopleRun

#: The number of people whose keys share each call. It also limits how many keys are on the station at once.
_BATCH_SIZE = 100
_MIN_PEOPLE_FOR_PROGRESS = 20


def deliver_new_keys(run: PeopleRun, issuer_problems: Mapping[str, ErrorRow] | None) -> WaitingCsrs:
    """Finish the files that are written, and then the deliveries of new keys. Return the CSRs that wait for a task."""
    unfinished = run.list_unfinished()
    packing.release(run, _list_written(run, unfinished))

    started = _start(run, unfinished)
    started = [pair for pair in started if not pair[1].is_history]
    for person, delivery in started:
        revocation_sources.check_settings(run, person, delivery)
    started = [pair for pair in started if pair[0].id not in run.progress["problems"]]

    csrs = WaitingCsrs()
    shows_progress = len(started) >= _MIN_PEOPLE_FOR_PROGRESS
    for start in range(0, len(started), _BATCH_SIZE):
        batch = started[start : start + _BATCH_SIZE]
        position = f"people {start + 1} to {start + len(batch)} of {len(started)}"
        if shows_progress:
            activity = "generating keys" if issuer_problems is None else "checking certificates"
            run.host.show(f"{run.host.name}: {activity} for {position}")
        jobs = [new_keys.build_job(run, person, delivery) for person, delivery in batch]
        parcels = new_keys.provision(run, jobs, issuer_problems, csrs)
        if shows_progress and parcels:
            run.host.show(f"{run.host.name}: writing files for {position}")
        packing.release(run, packing.write(run, parcels))
    return csrs


def postpone(run: PeopleRun) -> None:
    """Leave the started deliveries to the next task, which would give up one without a working directory."""
    _start(run, run.list_unfinished())


def deliver_histories(run: PeopleRun, csrs: WaitingCsrs) -> list[protocol.HistoryRequest]:
    """Finish the histories whose keys are recovered, and return what the others lack."""
    histories = Histories(run)
    histories.collect(csrs.people)
    packing.release(run, packing.write(run, histories.parcels))
    return histories.requests


def has_released_earlier_file(run: PeopleRun) -> bool:
    """Return whether this task has released a file that an interrupted run had written."""
    for person, delivery in run.list_deliveries():
        before = run.plan.people[person.normalized_id].before
        written = {earlier.number for earlier in before.deliveries if earlier.stage is Stage.WRITTEN}
        if delivery.stage is Stage.READY and delivery.number in written:
            return True
    return False


def predict(run: PeopleRun) -> list[protocol.HistoryRequest]:
    """Record the files that a real run would write. Return the recovery requests that check mode must also try."""
    unfinished = run.list_unfinished()
    started = _start(run, unfinished)

    refusals = _find_policy_refusals(run) if started and run.host.policy else {}
    for person, delivery in unfinished:
        has_new_keys = not (delivery.is_history or delivery.held) and _is_served(run, person)
        if any(request.is_denied for request in delivery.held):
            message = "the last run found a request denied by the CA; run this without --check for its present state"
            run.record_problem(person.id, IssuerRefused(message).build_row())
        if has_new_keys and not delivery.has_file:
            for entry in sorted(refusals.keys() & delivery.entries):
                run.record_problem(person.id, refusals[entry])
            revocation_sources.check_settings(run, person, delivery)
            for entry in delivery.entries:
                issuer = run.settings.entries[entry].get_issuer(run.settings.issuer)
                messages.report(*issuer_lifetimes.predict(issuer))
        if has_new_keys or delivery.stage is Stage.WRITTEN:
            run.changed = True
            run.record_event(summary.describe_delivery(delivery), [person.id])

    # The keys of a history are chosen only after those of a new file are archived.
    unchosen = [person.id for person, delivery in started if delivery.is_history and not delivery.keys]
    ordered = [person_id for person_id in unchosen if run.wanted.orders.get(normalize(person_id)) in FOR_DEVICES]
    run.changed |= bool(ordered)
    run.record_event("Recovery requested", ordered)

    histories = Histories(run)
    histories.collect(unchosen)
    for parcel in histories.parcels:
        run.changed = True
        run.record_event(summary.describe_delivery(parcel.delivery), [run.people[parcel.person_id].id])
    return [] if run.changed else histories.requests


def _find_policy_refusals(run: PeopleRun) -> dict[str, ErrorRow]:
    """Return, by entry, why the policy would refuse its recovery groups or the key of its CA."""
    refusals = {}
    for name, entry in run.settings.entries.items():
        issuer = entry.get_issuer(run.settings.issuer)
        refusal = first_certificates.find_policy_refusal(issuer, run.host.policy, run.host.playbook_dir)
        if run.host.policy is not None and entry.usage not in SIGNING:
            try:
                archiving.require_allowed_groups(run.host, run.settings.archiving, entry.usage)
            except PolicyRefused as error:
                refusal = PolicyRefused(f"{name}: {error.cause}", error.remedy).build_row()
        if refusal:
            refusals[name] = refusal
    return refusals


def _is_served(run: PeopleRun, person: Person) -> bool:
    return run.plan.people[person.normalized_id].is_served


def _list_written(run: PeopleRun, unfinished: Sequence[tuple[Person, Delivery]]) -> list[packing.Written]:
    written = []
    for person, delivery in unfinished:
        work = run.observed.get_work(delivery)
        if delivery.stage is Stage.WRITTEN and work is not None:
            written.append(packing.Written(person.normalized_id, delivery, work))
    return written


def _start(run: PeopleRun, unfinished: Sequence[tuple[Person, Delivery]]) -> list[tuple[Person, Delivery]]:
    """Return the deliveries that have yet to get their keys, after creating their missing working directories."""
    started = [pair for pair in unfinished if pair[1].stage is Stage.STARTED and _is_served(run, pair[0])]
    owners = {delivery.token: person.id for person, delivery in started if run.observed.get_work(delivery) is None}
    for token, error in run.change_station(protocol.ChangeRequest(start=list(owners))).items():
        run.record_problem(owners.get(token, token), error)
    return started
