# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of _people_keys: make the keys of people match their list.

1. Read the list, the station and the vault, and decide each person's next state (_workflows/people/plans.py).
2. Store these states, with the returns, bans and departures that follow from them.
3. Delete what was withdrawn or is finished, and update the address book.
4. Deliver new keys, and the histories whose keys are recovered. Write the table of what waits.
5. Record the revocations that are done.

An error in what only steps 3 and 4 need does not hold up the others (_workflows/people/obstacles.py).

A file that an interrupted run has written may be outdated or already taken, so the steps are repeated after it.

What needs an Ansible task is returned: CSRs for some CAs, recovery requests, and certificates to revoke. The role runs
those tasks, and calls this again with their results. The vault has all the state, so every call can be repeated.
"""

from __future__ import annotations

from functools import partial
from typing import Any, TypedDict

from ...module_utils._base import messages
from ...module_utils._base.algorithms import SIGNING
from ...module_utils._base.errors import BannedRefused, OptionError
from ...module_utils._base.formats import times
from ...module_utils._base.formats.names import join_first
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._pki.keys.identity import key_id_of_certificate
from ...module_utils._pki.statements.codec import check_reason
from ...module_utils._protocol import _people_keys as protocol
from ...module_utils._protocol.common import MessageRow, TaskResult
from ...module_utils._protocol.key_archive import ArchiveSettings
from ...module_utils._protocol.key_certificate import WaitingRow
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import FailureValues
from .._certificates import due_dates
from .._lifecycle.operations import archiving
from .._state.ledger import certificates_in_use, history_requests, standing
from .._state.ledger.owner_spellings import normalize
from .._state.ledger.person import Cause
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault
from .._workflows.people import (
    absent_people,
    address_book,
    ca_certificates,
    ca_revocations,
    deliveries,
    delivery_plans,
    forgotten_keys,
    help_desk,
    histories,
    key_entries,
    leftovers,
    logins,
    mail_domains,
    observation,
    orders,
    plans,
    profiles,
    revoking,
    row_changes,
    staff_list,
    standing_changes,
    summary,
    unfit_keys,
    waiting_table,
)
from .._workflows.people.obstacles import Obstacles
from .._workflows.people.people_run import PeopleRun, Settings
from .._workflows.people.plan_inputs import Wanted
from .._workflows.people.staff_list import StaffList

_Task = ControllerTask[protocol.Options, Vault]
_MAX_NAMED_PEOPLE = 10


class WaitingKey(TypedDict):
    """A CSR that needs an errand."""

    row: WaitingRow
    #: Its key, as an item of ``keyops_keys`` without an issuer, which may have a secret.
    item: dict[str, Any]
    #: The index of its entry in the option ``keys``.
    position: int


class Requests(TypedDict):
    """What the role must do before it calls the module again."""

    needs_roots: bool
    to_certify: list[WaitingKey]
    to_revoke: protocol.OpenRevocations | None
    to_recover: list[protocol.HistoryRequest]


class PeopleValues(TypedDict):
    """The module's return values."""

    requests: Requests
    #: The role withdraws the letters of all other requests for these histories.
    needed_requests: history_requests.Needed
    progress: protocol.Progress
    totals: protocol.Totals
    awaited: protocol.Awaited
    failed_ids: list[str]
    lines: list[str]
    #: By key identifier, the expiry of each CA that the plan has assumed. None if nothing can be delivered.
    assumed_cas: dict[str, str] | None
    #: The IDs of the keys that count as not revoked, if only an errand can ask an issuer about them.
    assumed_valid: list[str]
    #: By a person's ID, the other station to which their order is left.
    ordering_stations: dict[str, str]
    #: The messages that a CA's answer may outdate. The role reports those of its last call.
    provisional: list[MessageRow]
    #: Names every person who has a problem. The module has not failed.
    problem: FailureValues | None


def run(task: _Task) -> TaskResult:
    """Carry out as much as is possible without further tasks, and return the summary and what the role must do."""
    notes = observation.PeopleNotes(task.vault, task.host, is_first=task.params["previous"] is None)
    people_run = _prepare(task, notes)  # 1
    if task.params["previous"] is None:
        _report_repeated_orders(people_run)
    histories.read_results(people_run, task.params["history_results"] or ())
    requests = _carry_out(people_run, task)

    if not task.check_mode and deliveries.has_released_earlier_file(people_run):
        first_pass = people_run
        people_run = _prepare(task, notes)
        people_run.progress = first_pass.progress
        people_run.changed = True
        requests = _carry_out(people_run, task)
    if any(requests.values()):
        notes.keep()
    return _report(people_run, requests)


def _carry_out(people_run: PeopleRun, task: _Task) -> Requests:
    """Run steps 2 to 5, and return what the role must do."""
    params = task.params
    _report_plan(people_run)
    standing_changes.apply(people_run)  # 2
    unfit_keys.respond(people_run)
    certificates_in_use.DeliveredCas(task.vault, task.check_mode).include_people(people_run.everyone.values())

    requests = Requests(needs_roots=False, to_certify=[], to_revoke=None, to_recover=[])
    obstacles = Obstacles()
    with obstacles:
        if people_run.observed.is_station_known:
            forgotten_keys.report(people_run)
            leftovers.remove(people_run)  # 3
            requests["needs_roots"] = address_book.update(people_run, can_read_roots=params["previous"] is None)
        if people_run.wanted.can_deliver:
            _deliver(people_run, task, requests)  # 4
    with obstacles:
        if people_run.observed.is_station_known:
            waiting_table.update(people_run)
    obstacles.report(people_run)

    pending = revoking.update(people_run, params["revoked"], params["revoked_by_hand"])  # 5
    if any(pending.values()) and not task.check_mode:
        requests["to_revoke"] = pending
    return requests


def _deliver(people_run: PeopleRun, task: _Task, requests: Requests) -> None:
    """Run step 4, and add what it leaves to the role to ``requests``."""
    params = task.params
    recipient = people_run.settings.recipient
    if recipient:
        messages.report(*help_desk.check_expiry(recipient, people_run.observed.now))
        messages.report(*help_desk.check_waiting_pages(recipient, people_run.list_deliveries()))

    if task.check_mode:
        to_recover = deliveries.predict(people_run)
    elif params["previous"] is None and ca_certificates.needs_declared_roots(people_run):
        deliveries.postpone(people_run)
        requests["needs_roots"] = True
        return
    else:
        csrs = deliveries.deliver_new_keys(people_run, params["issuer_problems"])
        to_recover = deliveries.deliver_histories(people_run, csrs)
        for row, item, position in zip(csrs.rows, csrs.items, csrs.entries, strict=True):
            requests["to_certify"].append(WaitingKey(row=row, item=item, position=position))
    if params["history_results"] is None:
        requests["to_recover"] = to_recover


def _prepare(task: _Task, notes: observation.PeopleNotes) -> PeopleRun:
    """Validate the options, read all that the plan needs, and return the run before its first change."""
    params = task.params
    host = task.describe_host()
    names = _read_orders(params)
    before = due_dates.read_before(params["before"], "keyops_rotate_before") if params["before"] else None
    obstacles = Obstacles()
    if params["obstacle"]:
        obstacles.errors.append(OptionError(params["obstacle"]))
    domains: frozenset[str] = frozenset()
    with obstacles:
        domains = mail_domains.read(params["domains"])
    staff = StaffList([], [], [])
    with obstacles:
        staff = staff_list.read(params["people"], params["columns"], domains)
    settings = _read_settings(task, obstacles)
    messages.report(*staff.advice)

    people = notes.read_people([row.normalized_id for row in staff.rows])
    if obstacles.errors and not people.by_id:
        raise obstacles.errors[0]
    inspected = None
    with obstacles:
        standing.require_in_service(task.vault, task.host)
        # The first call also compares the vault with the station's receipts.
        inspected = observation.inspect_station(host, people)
    _require_current_vault(task)
    with obstacles:
        _require_safe_delivery(task, settings)

    now = times.now()
    confirmed = set(map(normalize, params["confirm"]))
    wanted = Wanted(
        staff,
        {name: entry.fingerprint for name, entry in settings.entries.items()},
        due_dates.read_ahead(params["ahead"], now),
        orders.resolve(names, staff, people, confirmed),
        params["reason"] or "",
        params["departures"],
        before,
        confirmed,
        can_deliver=not obstacles.errors,
        signing_entries=frozenset(name for name, entry in settings.entries.items() if entry.usage in SIGNING),
        variants={name: entry.variants for name, entry in settings.entries.items()},
        login_entries=frozenset(name for name, entry in settings.entries.items() if entry.is_for_login),
    )
    people = ca_revocations.record(host, settings, people)
    observed = observation.observe(host, now, inspected, people, wanted)
    if params["previous"] is None:  # the first task stores the orders
        observed = observation.add_earlier_keys(host, observed, wanted)
    adoptable = list(settings.entries.values()) if params["keep_valid"] else []
    observed = observation.add_archived_keys(host, observed, wanted, adoptable)
    observed = unfit_keys.add_facts(host, settings, observed)

    progress = params["previous"] or protocol.Progress(events={}, problems={}, instructions=[])
    send = partial(task.send, key_owner=task.host)
    plan = plans.plan(wanted, observed)
    people_run = PeopleRun(host, send, settings, wanted, observed, plan, progress)
    obstacles.report(people_run)
    return people_run


def _read_orders(params: protocol.Options) -> dict[Cause, list[str]]:
    names = {
        Cause.RESEND: params["resend"],
        Cause.NEW_DEVICE: params["new_device"],
        Cause.ADD_DEVICE: params["add_device"],
        Cause.LOST_DEVICE: params["lost_device"],
    }
    if any(names.values()):
        if not params["reason"]:
            remedy = offer("add -e keyops_reason=REASON, such as a ticket's number", "repeat", keyops_reason="REASON")
            raise OptionError("keyops_reason: is required for named people, and identifies the order", remedy)
        check_reason(params["reason"])
    return names


def _read_settings(task: _Task, obstacles: Obstacles) -> Settings:
    """Return the settings, which are incomplete if there is an obstacle."""
    params = task.params
    entries: list[key_entries.KeyEntry] = []
    recipient = None
    page_text = ""
    profile = profiles.DEFAULT
    with obstacles:
        entries, advice = key_entries.read(params["keys"], params["issuer"], task.policy)
        messages.report(*advice)
        recipient = help_desk.read_recipient(params["passwords_to"], params["plaintext_pages"])
        page_text = help_desk.read_page_text(params["page_text"])
        profile = profiles.read_default(params["profile"])
    archive_settings = ArchiveSettings(
        recovery_groups=params["recovery_groups"],
        minimum_threshold=params["minimum_threshold"],
        key_owner=task.host,
        on_refusal="fail",
        vouched_certificates=[],
    )
    by_name = {entry.name: entry for entry in entries}
    return Settings(by_name, params["issuer"], archive_settings, recipient, page_text, profile, params["trusted_roots"])


def _require_current_vault(task: _Task) -> None:
    """Raise an error if the vault may lack deliveries, or cannot record changes."""
    event_log.require_not_migrated(task.vault)
    known_heads.require_current(task.vault, outcome="the task was refused")
    if not task.check_mode:
        task.vault.require_writable()


def _require_safe_delivery(task: _Task, settings: Settings) -> None:
    """Raise an error if no key could be archived or handed over safely."""
    if any(entry.usage not in SIGNING for entry in settings.entries.values()):
        if not settings.archiving["recovery_groups"]:
            remedy = offer("set keyops_recovery_groups", "correct")
            raise OptionError("recovery_groups: a person's decryption key is always archived", remedy)
        archiving.require_usable(task.describe_host(), settings.archiving)
    if settings.recipient and standing.find_banned(task.vault, [key_id_of_certificate(settings.recipient)]):
        remedy = offer("give the help desk a new key, and name its certificate", "correct")
        raise BannedRefused("keyops_people_passwords_to: this certificate's key is banned as compromised", remedy)


def _report_repeated_orders(people_run: PeopleRun) -> None:
    named = [plan.before for person_id, plan in people_run.plan.people.items() if person_id in people_run.wanted.orders]
    is_any_unfinished = any(delivery.is_in_progress for person in named for delivery in person.deliveries)
    for person_id, kind in people_run.wanted.orders.items():
        planned = people_run.plan.people.get(person_id)
        if planned is None:
            continue
        observed = people_run.observed
        has_left = bool(planned.after.left) or (person_id in observed.people.departed and not planned.is_served)
        person = delivery_plans.observe(planned.before, observed)
        message = orders.explain_repetition(
            person, kind, people_run.wanted.reason, observed.now, has_left, is_any_unfinished
        )
        if message:
            messages.report(message)
            people_run.progress["instructions"].append(message.format())


def _report_plan(people_run: PeopleRun) -> None:
    """Record the plan's mistakes, advice and observations."""
    plan = people_run.plan
    for label, failure in plan.mistakes.items():
        people_run.record_problem(label, failure.build_row())
    messages.report(*row_changes.list_messages(plan.changes.values()))
    for planned in plan.people.values():
        messages.report(*planned.advice)
        if planned.problem:
            people_run.record_problem(planned.after.id, planned.problem.build_row())
        for delivery in planned.after.deliveries:
            if delivery.cause is Cause.ADOPTED and delivery not in planned.before.deliveries:
                people_run.record_event(summary.describe_delivery(delivery), [planned.after.id])

    former_upns = {planned.after.id: planned.former_upns for planned in plan.people.values()}
    logins.report_former(former_upns, people_run.host.inventory)

    unknown = sorted(set(people_run.wanted.confirmed_rows) - plan.changes.keys() - people_run.everyone.keys())
    if unknown:
        cause = f"keyops_people_confirm: no row has the id {join_first(unknown, _MAX_NAMED_PEOPLE)}"
        messages.report(Message("unknown-confirmed-id", cause))


def _report(people_run: PeopleRun, requests: Requests) -> TaskResult:
    """Return the task's result."""
    failure = summary.build_failure(people_run)
    planned = people_run.plan.people.values()
    with messages.hold() as provisional:
        messages.report(*people_run.omissions)
        absent_people.report(people_run)
        unfit_keys.report_waiting_renewals(people_run)
    values = PeopleValues(
        requests=requests,
        needed_requests=histories.find_needed_requests(people_run),
        progress=people_run.progress,
        totals=summary.count(people_run),
        awaited=summary.count_awaited(people_run),
        failed_ids=summary.list_failed_ids(people_run),
        lines=summary.format_lines(people_run),
        assumed_cas=unfit_keys.describe_cas(people_run.observed) if people_run.wanted.can_deliver else None,
        assumed_valid=ca_revocations.list_assumed_valid(people_run),
        ordering_stations={plan.after.id: plan.ordering_station for plan in planned if plan.ordering_station},
        provisional=[message.dump() for message in provisional],
        problem=failure.dump() if failure else None,
    )
    result: TaskResult = {"changed": people_run.changed, **values}
    if failure and failure.remedies:
        result["remedies"] = list(failure.remedies)
    events = people_run.progress["events"]
    if people_run.changed and events:
        changes = [f"{event}: {', '.join(subjects)}\n" for event, subjects in events.items()]
        result["diff"] = [{"before": "", "after": "".join(changes), "after_header": "people"}]
    compared = row_changes.build_diff(people_run.plan.changes, people_run.observed.people)
    if compared["after"]:
        result["diff"] = [compared, *result.get("diff", [])]
    return result
