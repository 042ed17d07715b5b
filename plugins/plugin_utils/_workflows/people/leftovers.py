# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Delete what withdrawn and finished deliveries have left on the station, and the keys that others abandon."""

from __future__ import annotations

import posixpath
from collections.abc import Sequence
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer_each
from ....module_utils._protocol import _people_keys as protocol
from ..._lifecycle.removal import people_evidence
from ..._lifecycle.removal.derived_removals import DerivedRemoval
from ..._state.ledger import key_movements, location_notes, unwanted_requests
from ..._state.ledger.entries import observed_keys
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.person import Delivery, Person, Stage
from . import key_files
from .people_run import PeopleRun

_MAX_NAMED_DIRECTORIES = 3


def remove(run: PeopleRun) -> None:
    """Delete withdrawn files and pages, undelivered keys, and the working directories that are no longer needed."""
    _report_unwanted_requests(run)
    _report_abandoned_requests(run)
    ended = [(person, delivery) for person, delivery in run.list_deliveries() if not delivery.is_in_progress]
    _withdraw_files(
        run, [(person, delivery) for person, delivery in ended if delivery.is_withdrawn and delivery.waiting]
    )
    _remove_keys(run)
    _forget_missing_keys(run)

    # Until its file is taken, a working directory shows that the station has not been rebuilt.
    owners = {}
    for person, delivery in ended:
        if run.observed.get_work(delivery) is not None and (delivery.is_withdrawn or delivery.stage is Stage.TAKEN):
            owners[delivery.token] = person.id
    for token, error in run.change_station(protocol.ChangeRequest(clear=list(owners))).items():
        run.record_problem(owners.get(token, token), error)
    _report_unknown_work(run)


def _report_unwanted_requests(run: PeopleRun) -> None:
    """Name the requests that CAs hold for the deliveries that this run withdraws, or whose keys it deletes."""
    prefix = "(check mode) " if run.host.check_mode else ""
    for planned in run.plan.people.values():
        continued = {delivery.token for delivery in planned.after.deliveries if delivery.is_in_progress}
        for delivery in planned.before.deliveries:
            if delivery.has_file or delivery.token in continued:
                continue
            if delivery.is_in_progress or run.observed.get_work(delivery) is not None:
                requests = unwanted_requests.find_of_delivery(run.vault, delivery)
                for step in unwanted_requests.list_steps(requests):
                    cause = f"{prefix}{planned.after.id}: the delivery is withdrawn"
                    messages.report(Message("unwanted-request-of-person", cause, Remedy() + step, planned.after.id))


def _report_abandoned_requests(run: PeopleRun) -> None:
    """Name the requests that CAs hold for the keys of changed entries, which this run deletes."""
    prefix = "(check mode) " if run.host.check_mode else ""
    for person, delivery in run.list_deliveries():
        work = run.observed.get_work(delivery)
        if not (work and delivery.is_in_progress):
            continue
        key_ids = {key_id for location, key_id in work["keys"].items() if delivery.has_abandoned(location)}
        if key_ids:
            requests = unwanted_requests.find_of_keys(run.vault, [delivery.station], key_ids)
            for step in unwanted_requests.list_steps(requests):
                cause = f"{prefix}{person.id}: an entry of keyops_people_keys has changed"
                messages.report(Message("unwanted-request-of-person", cause, Remedy() + step, person.id))


def _withdraw_files(run: PeopleRun, withdrawn: Sequence[tuple[Person, Delivery]]) -> None:
    paths = [path for _person, delivery in withdrawn for path in delivery.waiting]
    errors = run.change_station(protocol.ChangeRequest(withdraw=paths))
    updated: dict[str, Person] = {}
    for person, delivery in withdrawn:
        remaining = tuple(path for path in delivery.waiting if path in errors)
        for path in remaining:
            run.record_problem(person.id, errors[path])
        latest = updated.get(person.normalized_id, person)
        updated[person.normalized_id] = latest.with_delivery(replace(delivery, waiting=remaining))
    run.record_event("File or page withdrawn", [person.id for person in updated.values()])
    run.save(updated.values())


def _remove_keys(run: PeopleRun) -> None:
    removals = {}
    owners = {}
    for person, delivery in run.list_deliveries():
        work = run.observed.get_work(delivery)
        if work:
            removals.update(people_evidence.collect_leftovers(delivery, work, run.observed.origins))
            owners.update(dict.fromkeys(work["keys"], person.id))
    removals.update(_collect_unlogged_recoveries(run))
    if not removals:
        return

    archives = KeyEvidence(run.vault, [removal.key_id for removal in removals.values()]).archives
    # A kill may have come between a key's archive and its receipt. Only a certificate shows that both exist.
    certified = {key_id for key_id, revisions in archives.items() if any(record.certificates for record in revisions)}
    recoverable = certified - run.observed.facts.defects.keys()
    unarchived = [key for key, removal in removals.items() if removal.evidence and removal.key_id not in recoverable]
    for location, error in key_files.remove(run, removals, unarchived).items():
        run.record_problem(owners[location], error)


def _collect_unlogged_recoveries(run: PeopleRun) -> dict[str, DerivedRemoval]:
    """Return, by location, the removal of each key that an interrupted recovery has written, but has not logged.

    Such a key is never packed, so it would stay until somebody repeats the order. The recovery request is still open,
    and that repetition recovers the key again. Only the key's archive justifies its removal.
    """
    recovered: dict[str, str] = {}
    for _person, delivery in run.list_deliveries():
        work = run.observed.get_work(delivery)
        if work and delivery.is_history and delivery.is_in_progress and not delivery.has_file:
            wanted_ids = {key.key_id for key in delivery.keys}
            recovered.update({location: key_id for location, key_id in work["keys"].items() if key_id in wanted_ids})
    if not recovered:
        return {}
    logged = key_movements.find_recovered(run.vault, run.host.name)
    return {location: DerivedRemoval(key_id, ()) for location, key_id in recovered.items() if key_id not in logged}


def _forget_missing_keys(run: PeopleRun) -> None:
    """Remove the vault's expectation of unneeded keys that are gone from the station. Their archives remain."""
    missing = []
    for _person, delivery in run.list_deliveries():
        work = run.observed.get_work(delivery)
        present = work["keys"] if work else {}
        unneeded = [location for location in run.observed.list_expected(delivery) if not delivery.needs(location)]
        missing += [location for location in unneeded if location not in present]
    if not missing or run.host.check_mode:
        return
    host = run.host
    observed_keys.forget(host.vault, host.name, missing, missing)
    expected = location_notes.find_expected(host.required_vault, host.name)
    location_notes.record_changes(host.required_vault, host.name, dict.fromkeys(missing, ""), expected)
    run.changed = True


def _report_unknown_work(run: PeopleRun) -> None:
    known = {delivery.token for _person, delivery in run.list_deliveries()}
    unknown = sorted(run.observed.station["work"].keys() - known)
    if unknown and not run.observed.people.newer:  # such a note may have these deliveries
        directory = run.observed.station["work_directory"]
        cause = f"the vault knows no delivery for {join_first(unknown, _MAX_NAMED_DIRECTORIES)} in {directory}"
        text = "Otherwise, or if this remains after the merge, delete these directories"
        remedy = (
            "If the vault was restored from a backup, merge the newer copy. "
            + offer_each(text, "remove_work", [{"path": posixpath.join(directory, token)} for token in unknown])
            + ", and the files and pages that this run does not count"
        )
        messages.report(Message("unknown-working-directory", cause, remedy, place=directory))
