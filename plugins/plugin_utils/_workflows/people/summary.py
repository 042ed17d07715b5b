# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a run of people: totals first, then what has happened and what has failed, and last the next step."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Mapping

from ....module_utils._base import remedies
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._protocol import _people_keys as protocol
from ..._ansible.failures import Failure
from ..._certificates.due_reasons import Check
from ..._oversight.status import delivery_steps
from ..._state.ledger.commands import format_command, format_variable
from ..._state.ledger.person import FOR_DEVICES, Cause, Delivery, Person
from . import orders, row_changes, unfit_keys
from .people_run import PeopleRun

REVOKED = "Certificates revoked"
CRLS = "CRLs to publish, unless the issuer has a crl_directory"
_MAX_NAMED_PEOPLE = 10
_DELIVERIES = {
    Cause.JOINED: "New file, first keys",
    Cause.DUE: "New file, because a certificate is due",
    Cause.CHANGED: "New file, for a new name or address",
    Cause.RETURNED: "New file, after a return",
    Cause.MISSING: "New file, for a key that is newly required, banned, revoked or unrecoverable",
    Cause.RESEND: "New file, in place of one that never arrived",
    Cause.NEW_DEVICE: "New file, for a new device",
    Cause.LOST_DEVICE: "New file, after a lost device",
    Cause.ADD_DEVICE: "New file, for an added device",
    Cause.HISTORY: "New file with all decryption keys",
    Cause.ADOPTED: "An existing key counts as current",
}


def describe_delivery(delivery: Delivery) -> str:
    """Return the event under which the summary lists a delivery."""
    return _DELIVERIES[delivery.cause]


def count(run: PeopleRun) -> protocol.Totals:
    """Return the totals after this task."""
    served = [run.people[person_id] for person_id, planned in run.plan.people.items() if planned.is_served]
    deliveries = [delivery for _person, delivery in run.list_deliveries()]
    ready = [delivery for delivery in deliveries if not delivery.is_in_progress and not delivery.is_withdrawn]
    staff = run.wanted.staff
    return protocol.Totals(
        listed=len(staff.rows) + len({mistake.person_id or mistake for mistake in staff.mistakes}),
        with_keys=sum(_has_keys(run, person) for person in served),
        left=sum(1 for planned in run.plan.people.values() if planned.row and not planned.is_served),
        changed=_count_changed(run),
        failed=len(run.progress["problems"]),
        files=sum(len(delivery.waiting_files) for delivery in ready),
        pages=sum(delivery.page in delivery.waiting for delivery in ready),
    )


def count_awaited(run: PeopleRun) -> protocol.Awaited:
    """Return how many people wait for a CA, and how many for the agents."""
    unfinished = [(person, delivery) for person, delivery in run.list_deliveries() if delivery.is_in_progress]
    histories = {person.id for person, delivery in unfinished if delivery.is_history}
    return protocol.Awaited(pending=len(_list_pending(run)), histories=len(histories))


def _count_changed(run: PeopleRun) -> int:
    subjects: set[str] = set()
    for event_subjects in run.progress["events"].values():
        subjects.update(event_subjects)
    return sum(person.id in subjects for person in run.people.values())


def _has_keys(run: PeopleRun, person: Person) -> bool:
    is_waiting = any(delivery.is_in_progress and not delivery.is_history for delivery in person.deliveries)
    return not is_waiting and person.find_current().keys() >= run.wanted.entries.keys()


def list_failed_ids(run: PeopleRun) -> list[str]:
    """Return the IDs of the people who have a problem. Other problems are those of a file, a row, or everyone."""
    staff = run.wanted.staff
    known = {person.id for person in run.people.values()}
    known.update(row.id for row in staff.rows)
    known.update(mistake.person_id for mistake in staff.mistakes)
    return [subject for subject in run.progress["problems"] if subject in known]


def build_failure(run: PeopleRun) -> Failure | None:
    """Return the failure that names every problem once, with the people who have it; None if there is none."""
    people_by_message: dict[str, list[str]] = {}
    for person_id, error in run.progress["problems"].items():
        people_by_message.setdefault(error["message"], []).append(person_id)
    if not people_by_message:
        return None

    parts = []
    for message, person_ids in people_by_message.items():
        parts.append(f"{join_first(person_ids, _MAX_NAMED_PEOPLE)}: {message.removesuffix('.')}")
    steps = remedies.list_steps(map(remedies.read, run.progress["problems"].values()))
    first_error = next(iter(run.progress["problems"].values()))
    return Failure(escape_controls(". ".join(parts)), first_error["class"], remedies=steps)


def format_lines(run: PeopleRun) -> list[str]:
    """Return the summary."""
    totals = count(run)
    lines = [
        f"People: {totals['listed']} listed, {totals['with_keys']} with current keys, {totals['left']} left, "
        f"{totals['failed']} with a problem."
    ]
    prefix = "(check mode) " if run.host.check_mode else ""
    for event, subjects in run.progress["events"].items():
        lines.append(f"{prefix}{event} ({len(subjects)}): {join_first(subjects, _MAX_NAMED_PEOPLE)}")
    pending = _list_pending(run)
    if pending:
        lines.append(f"Waiting for the CA's approval ({len(pending)}): {join_first(pending, _MAX_NAMED_PEOPLE)}")
    if run.plan.vanished:
        vanished = run.plan.vanished
        lines.append(
            f"No longer listed, and nothing is revoked ({len(vanished)}): {join_first(vanished, _MAX_NAMED_PEOPLE)}"
        )
    lines += _describe_left_out(run)
    former = unfit_keys.list_keeping(run, Check.ISSUER_CHANGED)
    edited = unfit_keys.list_keeping(run, Check.TERMS_CHANGED)
    for origin, names in (("of a former CA", former), ("from before an edit of their issuer", edited)):
        if names:
            lines.append(f"With certificates {origin} ({len(names)}): {join_first(names, _MAX_NAMED_PEOPLE)}")
    if former or edited:
        lines.append(f"To move them before they are due, run: {delivery_steps.format_move(run.host.inventory)}")
    lines += row_changes.describe_held(run.plan.changes, run.observed.people)
    lines += run.progress["instructions"]
    lines += [f"Next: {step}" for step in _list_next_steps(run, totals)]
    return [escape_controls(line) for line in lines]


def _describe_left_out(run: PeopleRun) -> Iterator[str]:
    staff = run.wanted.staff
    addresses: list[str] = []
    for row in staff.rows:
        addresses += row.outside_addresses
    for label, names in (("Addresses", addresses), ("Rows", staff.outsiders)):
        if names:
            yield f"{label} left out by keyops_people_domains ({len(names)}): {join_first(names, _MAX_NAMED_PEOPLE)}"


def _list_pending(run: PeopleRun) -> list[str]:
    """Return each person whose file waits for the CA's approval, with the references of the requests."""
    described = []
    for person, delivery in run.list_deliveries():
        references = [request.reference for request in delivery.held if not request.is_denied]
        if references and delivery.is_in_progress:
            described.append(f"{person.id} (request {' and '.join(references)})")
    return described


def _list_next_steps(run: PeopleRun, totals: protocol.Totals) -> Iterator[str]:
    if totals["failed"]:
        yield "correct what the error below names, and run this again."
    if run.host.check_mode:
        if run.changed and not totals["failed"]:
            yield "run this without --check. Check mode generates no key, and asks no CA."
        return

    directory = run.observed.station["directory"]
    if CRLS in run.progress["events"]:
        yield "without a crl_directory, publish the crl.der next to each CRL. If hosts have a crl_file, run apply."
    if _list_pending(run):
        yield "have the requests approved at the CA, and run this again."
    if totals["files"]:
        files = posixpath.join(directory, protocol.FILES)
        yield f"move the {totals['files']} file(s) out of {run.host.name}:{files}, and send each to its person."
    if totals["pages"]:
        pages = posixpath.join(directory, protocol.PAGES)
        yield f"have the help desk move the {totals['pages']} page(s) out of {run.host.name}:{pages}, and print them."
    after_loss = run.progress["events"].get(_DELIVERIES[Cause.LOST_DEVICE])
    if after_loss:
        step = "send colleagues a signed message" if run.wanted.signing_entries else "give colleagues the certificate"
        yield (
            f"after the import, have {join_first(after_loss, _MAX_NAMED_PEOPLE)} {step}. Until then, mail programs may "
            "still encrypt to the lost key."
        )
    yield from _list_repetitions(run)


def _list_repetitions(run: PeopleRun) -> Iterator[str]:
    """Yield one command for all unfinished histories that were ordered with the same reason."""
    ids_by_reason: dict[str, dict[Cause, list[str]]] = {}
    unrequested = set()
    for person, delivery in run.list_deliveries():
        if delivery.is_history and delivery.is_in_progress:
            order = [order for order in person.orders if order.kind in FOR_DEVICES][-1]
            if not run.plan.people[person.normalized_id].is_served:
                command = _format_repetition(run, {order.kind: [person.id]}, order.reason)
                yield (
                    f"{person.id} gets no old keys without a valid row that has an address of the firm. Record their "
                    f"departure, or once a list has such a row, run: {command}"
                )
                continue
            ids_by_reason.setdefault(order.reason, {}).setdefault(order.kind, []).append(person.id)
            if not delivery.keys:
                unrequested.add(order.reason)
    for reason, ids_by_kind in ids_by_reason.items():
        purpose = "to ask the agents for the old keys" if reason in unrequested else "once the agents have approved"
        yield f"{purpose}, run: {_format_repetition(run, ids_by_kind, reason)}"


def _format_repetition(run: PeopleRun, ids_by_kind: Mapping[Cause, list[str]], reason: str) -> str:
    variables = [format_variable(orders.get_variable(kind), ",".join(ids)) for kind, ids in ids_by_kind.items()]
    variables.append(format_variable("keyops_reason", reason))
    return format_command(run.host.inventory, "people", *variables)
