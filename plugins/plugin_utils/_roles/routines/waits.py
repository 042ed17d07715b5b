# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the loop (_lifecycle/loop/) that need errands, the service manager, or the run's other hosts.

Each gets moves of one rank, and yields an event for each. A host waits at the stage of that rank's level, so CAs come
before their members in the whole batch.
"""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from ....module_utils._base.errors import HostError, IssuerRefused, OptionError
from ....module_utils._protocol.key_certificate import Row, WaitingRow, get_declared_key
from ..._ansible.failures import Failure
from ..._certificates import ca_dependants, held_orders, issuers
from ..._certificates.issuer_kinds import registry
from ..._items import declarations, typed_values
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.loop import results, table
from ..._lifecycle.loop.details import Confirmation, Details
from ..._lifecycle.loop.history import HOST, LEAF, Event, History, Move, Place, Step
from ..._lifecycle.rotation.actions import SCOPES
from ..errands import calls, kinds, order
from . import crls, declared_csrs, services
from .certification import Certification, WaitingCsr
from .run import Run

if TYPE_CHECKING:
    from ..._lifecycle.provisioning.service_outcomes import Notification

#: The name under which the routine reads and writes ``ca_file`` and ``crl_file``.
TRUST_CALLER = "provision"
#: What a rejected key starts again.
_RETRIED = (Step.INSTALL, Step.PROVIDE, Step.ORDER, Step.EVALUATE, Step.SWITCH, Step.SERVE, Step.FINISH, Step.RETIRE)


class Waits:
    """The waits of one host."""

    def __init__(
        self,
        run: Run,
        options: calls.ApplyOptions,
        declared: Sequence[Declaration],
        history: History,
        host_services: services.Services,
    ) -> None:
        """Prepare for the events in ``history``, which the caller extends."""
        self.services = host_services
        self._run = run
        self._options = options
        self._scope = SCOPES[options["scope"]]
        self._declared = declared
        self._items = {item.key: item for item in declared}
        self._history = history

    def take(self, moves: Sequence[Move], is_last: bool) -> list[Event]:
        """Make these moves. ``is_last`` is true if the routine has nothing else to do, unless they bring news."""
        self._run.stage = order.below_cas(moves[0].level)
        self._run.owes_notification = any(self._is_unserved(key) for key in self._history.list_keys())
        steps = {Step.MEET: self._meet, Step.TRUST: self._trust, Step.SERVE: self._serve, Step.RETRY: self._retry}
        step = steps.get(moves[0].step)
        events = list(step(moves) if step else self._visit_cas(moves, is_last))
        self._run.owes_notification = False
        return events

    def _is_unserved(self, key: str) -> bool:
        return any(event.changed and event.move.level for event in table.list_unserved(self._history, key))

    def list_asks(self, keys: Collection[str]) -> list[Move]:
        """Return a move for each of these keys whose CA only an errand can ask for its CRL, and for any change.

        An intermediate asks at its own level only if a change of its CA can make it due, which that of a root does not.
        """
        if not self._scope.renews or self._options.get("compromised"):
            return []
        moves = []
        for position, issuer in self._list_issuers(keys).items():
            key = self._declared[position].key
            level = self._history.read(key).get("level", LEAF)
            if registry.load(issuer).needs_crl_task():
                moves.append(Move(key, Step.ASK, level=level if level > 2 else LEAF))
        return moves

    def _list_issuers(self, keys: Collection[str]) -> dict[int, Mapping[str, Any]]:
        """Return the issuers of these keys, by the positions of their items."""
        found: dict[int, Mapping[str, Any]] = {}
        for position, item in enumerate(self._declared):
            with contextlib.suppress(OptionError):  # applied_keys fails that key
                if item.key in keys and (issuer := issuers.get_issuer(item, self._options.get("issuer"))):
                    found[position] = issuer
        return found

    def _visit_cas(self, moves: Sequence[Move], is_last: bool) -> Iterator[Event]:
        """Take the steps ORDER and ASK in the same round."""
        asks = [move for move in moves if move.step is Step.ASK]
        known = {move.key: self._history.read(move.key) for move in asks}
        dependants = {key: details["dependant"] for key, details in known.items() if "dependant" in details}
        tickets = crls.ask_issuers(self._run, self._list_issuers(known), dependants)
        yield from self._order([move for move in moves if move.step is Step.ORDER])
        if not asks:
            return

        self._run.wait(is_final=is_last and len(asks) == len(moves))
        changed = self._run.remember(
            lambda: [key for key, found in dependants.items() if ca_dependants.has_news(found)]
        )
        for move in asks:
            is_settled = self._history.find_error(move.key) or any(
                event.is_predicted for event in self._history.of(move.key)
            )
            yield Event(move, reopens=[Step.EVALUATE] if move.key in changed and not is_settled else ())
        yield from (results.note_failure(Step.ASK, failure) for failure in crls.list_failures(tickets))

    def _order(self, moves: Sequence[Move]) -> Iterator[Event]:
        """Obtain and install the certificates that need errands."""
        causes = [self._history.of(move.key, Step.PROVIDE)[-1] for move in moves]
        yield from self._find_cas([event for event in causes if "order" not in event.details])
        causes = [event for event in causes if "order" in event.details]
        issuer = self._options.get("issuer")
        certification = Certification(self._run, issuer, self._describe_records, creates_cas=self._scope.provides)
        certification.obtain(declared_csrs.describe(self._declared, [event.details["order"] for event in causes]))
        for cause in causes:
            yield self._conclude_order(cause, certification)

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> calls.ApplyOptions:
        # These two are options of key_certificate alone.
        rows: list[WaitingRow] = [{**csr.row, "renew": False, "replaces": None} for csr in csrs]
        rows = [row for row in rows if not self._history.read(get_declared_key(row)).get("skips_archive")]
        certified = declarations.read([csr.item for csr in declared_csrs.describe(self._declared, rows)])
        return declared_csrs.describe_records(self._options, self._declared, certified)

    def _conclude_order(self, cause: Event, certification: Certification) -> Event:
        """Return the event of the order that an event of PROVIDE has asked for."""
        move = replace(cause.move, step=Step.ORDER)
        location = str(cause.details["order"]["key"])
        changed = location in certification.certified
        details = Details(held=certification.held.get(location))
        is_certified = changed and move.place is Place.IN_USE
        if is_certified:
            details.update(Details(is_certified=True, not_after=certification.expiry_times[location]))
        failure = certification.failures.get(location)
        if failure:
            failure = failure.add_context(location if changed else f"No certificate for {location}", IssuerRefused)
        event = Event(
            move, key_id=cause.key_id, changed=changed, needs_serving=is_certified and self._has_services(move.key)
        )
        if move.level:  # EVALUATE decides what follows from a failure
            if is_certified:
                details["outcome"] = "renewed"
            error = replace(failure, error_class=IssuerRefused.__name__).build_row() if failure else None
            return replace(event, error=error, details=details)

        row: Row = {**cause.details["certificate_row"], "changed": changed, "held": details["held"]}
        details["rows"] = {"certified": [row]}
        if not (failure or self._run.play.check_mode):  # in check mode, the CA may have approved the request
            urgency = held_orders.find_urgency(row, self._items[move.key].has_services)
            failure = Failure.of_error(urgency) if urgency else None
        if failure:
            return replace(event, error=failure.build_row(), stops=True, details=details)
        # The next pass moves a staged key to its path.
        is_complete = changed and cause.details.get("is_staged")
        return replace(event, reopens=[Step.PROVIDE, Step.EVALUATE] if is_complete else (), details=details)

    def _find_cas(self, causes: Sequence[Event]) -> Iterator[Event]:
        """Predict the error with which a real run would fail for a CA that does not exist."""
        tickets = {}
        for cause in causes:
            ca = cause.details["unchecked_ca"]
            path = ca["certificate"]
            batch = f"find {self._run.scope} {ca['host']}:{path}"
            errand = kinds.FindCaCertificate(host=ca["host"], label=f"find {path}", batch=batch, path=path)
            tickets[cause.move.key] = self._run.send(errand)
        if tickets:
            self._run.wait()
        for cause in causes:
            move = replace(cause.move, step=Step.ORDER)
            ca = cause.details["unchecked_ca"]
            answer = tickets[move.key].answer
            if answer.reply:
                yield Event(move)
                continue
            missing = Failure.of_row(ca["obstacle"]).add_context(
                f"the CA certificate {ca['certificate']} does not exist"
            )
            context = f"No certificate for {', '.join(ca['needed_by'])}: the CA on {ca['host']} cannot sign"
            error = (answer.failure or missing).add_context(context, HostError).build_row()
            details = Details(rows={"certified": [{**cause.details["certificate_row"], "changed": False}]})
            yield Event(move, error=error, stops=True, details=details)

    def _meet(self, moves: Sequence[Move]) -> Iterator[Event]:
        """Wait until the other hosts have come as far."""
        if moves[0].key == HOST:
            self._run.wait_for_round()
            yield from map(Event, moves)
            return
        first = [move for move in moves if move.subject == table.FIRST_MEETING]
        self._run.stage = order.JOIN_SHARED_KEYS if first else order.SWITCH_SHARED_KEYS
        self._run.wait()
        yield from map(Event, first or moves)

    def _trust(self, moves: Sequence[Move]) -> Iterator[Event]:
        """Write ``ca_file`` and ``crl_file``."""
        keys = self._history.list_keys()
        predicted = [key for key in keys if results.read_outcome(self._history, key) in ("rotated", "renewed")]
        trust = self.services.update_trust(TRUST_CALLER, predicted)
        yield Event(moves[0], error=trust.failure.build_row() if trust.failure else None)
        for key in trust.served:
            details = Details(is_announced=key in trust.changed_keys)
            yield Event(Move(key, Step.TRUST), needs_serving=True, details=details)

    def _has_services(self, key: str) -> bool:
        has_listeners = "notify_tasks" in self._options or self.services.has_handler
        return bool(
            declared_keys.select([self._items[key]], "key_services", self._options.get("issuer"), has_listeners)
        )

    def _serve(self, moves: Sequence[Move]) -> Iterator[Event]:
        """Notify the services once for all these keys."""
        history = self._history
        causes = {move.key: table.list_unserved(history, move.key) for move in moves}
        for key in causes:
            for event in history.of(key):
                for key_id, certificates in event.details.get("cleared", {}).items():
                    self.services.cleared.setdefault(key_id, []).extend(certificates)
        announced = [
            key for key, events in causes.items() if any(event.details.get("is_announced") for event in events)
        ]
        is_renewal = any(event.move.level for events in causes.values() for event in events)
        records_loaded = self._scope.provides and not (is_renewal or history.is_stopped(HOST))
        notification = self.services.notify(list(causes), announced, records_loaded)

        failure = self.services.failure
        if notification is None:
            yield from map(Event, moves)
            yield from [results.stop_host(failure)] if failure else ()
            return
        retries = self._group_rejected(notification)
        retried = {key for group in retries for key in group}
        for move in moves:
            yield _conclude_notification(move, causes[move.key], notification, move.key in retried)
        yield Event(Move(HOST, Step.SERVE, level=moves[0].level), details=Details(retries=retries))
        if self.services.outage:
            yield results.stop_host(self.services.outage)

    def _group_rejected(self, notification: Notification) -> list[list[str]]:
        """Return the groups of keys to try again.

        If a service rejects one key, it fails for all the keys that it was given together. The keys are therefore
        tried again in halves, so that the others are renewed.
        """
        if not notification["recovered"]:
            return []
        items = declared_keys.select([self._items[key] for key in notification["errors"]], "key_services", None, True)
        units = {
            item["key"]: {
                *typed_values.read_list({}, item.get("reload") or [], "reload"),
                *typed_values.read_list({}, item.get("restart") or [], "restart"),
            }
            for item in items
        }
        recovered_units = {unit for key in notification["recovered"] for unit in units[key]}
        # A key that could not be restored may have failed only because of one that was.
        bystanders = [key for key in units if key not in notification["restored"] and units[key] & recovered_units]
        renewed = [key for key in notification["recovered"] if self._is_unserved(key)]
        counts = collections.Counter(unit for key in renewed for unit in units[key])
        suspects = [key for key in renewed if any(counts[unit] > 1 for unit in units[key])]
        middle = len(suspects) // 2
        return [group for group in (bystanders, suspects[:middle], suspects[middle:]) if group]

    def _retry(self, moves: Sequence[Move]) -> Iterator[Event]:
        """Let the next group of rejected keys start again."""
        move = moves[0]
        yield Event(move)
        for key in table.list_retries(self._history)[move]:
            yield Event(replace(move, key=key), needs_serving=True, reopens=_RETRIED)


def _conclude_notification(move: Move, causes: Sequence[Event], notification: Notification, is_retried: bool) -> Event:
    """Return what a notification has shown about one key. ``causes`` are the events that have called for it."""
    key = move.key
    details = Details(not_notified=notification["not_notified"].get(key, {}))
    if key in notification["errors"]:
        is_restored = key in notification["restored"]
        details.update(Details(is_restored=is_restored, outcome=""))
        can_rescue = is_restored and not is_retried and any(event.details.get("is_overdue") for event in causes)
        return Event(move, error=notification["errors"][key], stops=not can_rescue, details=details)

    confirmation: Confirmation = "none"
    if key in notification["confirmed"]:
        confirmation = "stopped" if key in notification["stopped"] else "confirmed"
    elif key in notification["doubts"]:
        confirmation = "doubtful"
    details["confirmation"] = confirmation
    if confirmation == "doubtful" and not any(event.move.step is Step.SWITCH for event in causes):
        return Event(move, stops=True, details={**details, "outcome": "unconfirmed"})
    return Event(move, details=details)
