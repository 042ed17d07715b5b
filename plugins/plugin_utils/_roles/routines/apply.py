# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The routine of the roles apply, provision and rotate, which differ in what they allow (rotation/actions.py).

1. Check the call, and create the missing tokens. On request, recover the approved keys (own_recovery.py).
2. Call applied_keys, which makes all moves that need no further task (_lifecycle/loop/).
3. Take the waits that its events call for (waits.py), and call it again while any key is open.
4. On a station, have the CRLs renewed that its delivered certificates need.
5. Publish and check the issuers' CRLs (published_crls.py). One host does that for all that have the same issuer.

If the vault stops answering, the overdue certificates are renewed without it (outage.py).
Only the journal resumes the routine: its replay rebuilds the history.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, cast

from ....module_utils._base.errors import HostError, OptionError
from ....module_utils._base.messages import Message
from ..._ansible import failures
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from ..._certificates import due_dates, issuers
from ..._certificates.published_crls import publications
from ..._items import declarations, typed_times
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.loop import history, key_results, results, table
from ..._lifecycle.loop.details import Details
from ..._lifecycle.loop.history import HOST, LEAF, SHARED, Event, History, Move, Step
from ..._lifecycle.rotation.actions import SCOPES
from ..errands import calls, order
from . import crls, outage, published_crls, role_calls, services, waits
from .apply_inputs import Inputs
from .routine import Routine
from .run import Run, Stopped

if TYPE_CHECKING:
    from ..._oversight.report.registered import ApplyResult

#: The waits that applied_keys does not know of, so that it has not stopped for them.
_OWED_BY_INVENTORY = (Step.ASK, Step.TRUST)


class Apply(Routine[Inputs]):
    """Make a host match its keys. The routine's name is that of its scope."""

    name = "apply"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options: calls.ApplyOptions = {**inputs["options"], "scope": self.name}
        self._scope = SCOPES[self.name]
        self._declared = declarations.read_leniently(self._options["keys"])  # applied_keys refuses anything else
        self._history = History()
        settings = services.Settings(self._issuer, "notify_tasks" in self._options, self._options.get("settling_time"))
        self._services = services.Services(run, self._declared, settings)
        self._waits = waits.Waits(run, self._options, self._declared, self._history, self._services)
        self._has_trust_files = any(item.has_trust_files for item in self._declared)
        self._is_incident = bool(self._options.get("compromised"))
        # In an incident, the search of the host reports it.
        self._unreadable = None if self._is_incident else role_calls.find_unreadable_lists(run)
        self._claims = published_crls.Claims(run)
        #: The return values of applied_keys that are passed on unread.
        self._further_values: dict[str, object] = {}

    def proceed(self) -> None:
        options = self._options
        self._services.has_handler = options["handlers"] = self.run.has_listener()
        if "earlier_result" in self.inputs:
            self._continue_after_batches()
            return

        _check_times(options)  # 1
        self._check_call()
        self._create_tokens()
        if self.inputs.get("recovers"):
            self._recover()
        # The vault may know keys that the inventory lacks.
        checks_vault = self._scope.renews and "keyops_vault" in self.run.play.variables
        if options["keys"] == [] and options["disks"] == [] and not checks_vault:
            return
        if self._has_trust_files and self._scope.provides:
            options["trust_scope"] = services.name_trust_scope(self.run, waits.TRUST_CALLER)

        try:
            self._call(self._options, self._history)  # 2
            self._take_waits()  # 3
            self._renew_delivered_crls()  # 4
        except HostUnreachable:
            self._serve_other_hosts(is_down=True)
            raise
        if failure := results.find_host_failure(self._history):
            self._renew_without_vault(failure)
            self._serve_other_hosts(is_down=failure.error_class == HostError.__name__)  # as in a batch
            self._end_for_host_failure()
        else:
            self._publish_crls()  # 5

    def build_result(self) -> ApplyResult:
        values, failure = results.fold(self._history, self._scope)
        of_host = self._history.read(HOST)
        result: dict[str, Any] = {
            **self._further_values,
            **values,
            "changed": self.run.has_changed,  # the result covers all tasks of the role
            "services": self._services.describe(),
            **failures.defer([failure, self._unreadable]),
        }
        if self._scope.provides:
            result["by_key"] = key_results.describe(values, of_host.get("recovered", {}), self._declared, self._issuer)
            result["tokens"] = of_host.get("tokens")
        optional = {
            "remedies": values.get("remedies"),
            "_recovered": of_host.get("recovered"),
            "_unreadable_lists": self._unreadable.dump() if self._unreadable else None,
            # The playbook compromise updates these files itself, after its revocations.
            "has_trust_files": self._has_trust_files and "expires" in values and not self._is_incident,
        }
        if any(self._history.read(key).get("meets") for key in self._history.list_keys()):
            optional["_events"] = history.dump(self._history.events)  # the other hosts of its shared keys read them
            optional["awaits_hosts"] = any(move.level == SHARED for move in table.choose(self._history))
        return cast("ApplyResult", {**result, **{name: value for name, value in optional.items() if value}})

    def has_closing_tasks(self, result: Mapping[str, object]) -> bool:
        """Return whether the host must fail, or may have cards to update."""
        has_cards = bool(self._options.get("exports") and result.get("switched"))
        return has_cards or "fails_later" in result

    @property
    def _issuer(self) -> object:
        return self._options.get("issuer")

    def _call(self, options: calls.ApplyOptions, events: History) -> None:
        """Call applied_keys, and add its events to a history."""
        result = self.run.call(calls.APPLY, {**options, "previous": history.dump(events.events)}, duty="archiver")
        events.add(history.load(result.values.pop("_events", ())))
        self._further_values.update(result.values)
        if result.failure:
            events.add([results.stop_host(result.failure)])

    def _renew_without_vault(self, failure: Failure) -> None:
        """Follow a history of its own in which only overdue certificates are renewed, and add what that has done."""
        options = outage.select_options(self.run, self._options, failure) if self._scope.renews else None
        if options is None:
            return
        events = History()
        own_waits = waits.Waits(self.run, options, self._declared, events, self._services)
        self.run.lacks_vault = True
        with contextlib.suppress(HostUnreachable):  # the run has failed for the vault, which the other hosts report too
            self._call(options, events)
            while moves := table.choose(events):
                events.add(own_waits.take(moves, is_last=False))
                if any(map(events.is_open, events.list_keys())):
                    self._call(options, events)
        self.run.lacks_vault = False
        renewed = {event.move.key for event in events.events if event.move.step is Step.PROVIDE} - {HOST}
        self._history.add(event for event in events.events if event.move.key in renewed or event.stops_host)

    def _take_waits(self) -> None:
        """Take the waits in their order, each followed by a call if that lets any key go on."""
        owed = self._list_owed_by_inventory()
        while moves := table.choose(self._history, owed=self._select_possible(owed)):
            if moves[0].level == SHARED and self.inputs.get("defers_shared_keys"):
                return
            events = self._waits.take(moves, is_last=self._is_last(moves, owed))
            self._history.add(events)
            has_waited = any(event.reopens or event.move.step not in _OWED_BY_INVENTORY for event in events)
            if has_waited and self._has_open_work():
                self._call(self._options, self._history)

    def _list_owed_by_inventory(self) -> list[Move]:
        owed = self._waits.list_asks(set(self._history.list_keys()))
        if self._has_trust_files and self._scope.provides and self._history.list_keys():
            owed.append(Move(HOST, Step.TRUST, level=LEAF))
        return owed

    def _select_possible(self, owed: Sequence[Move]) -> Sequence[Move]:
        """After a failure of the host, the services must still get what has changed."""
        if not self._history.is_stopped(HOST):
            return owed
        return [move for move in owed if move.step is Step.TRUST and self.run.has_changed]

    def _has_open_work(self) -> bool:
        events = self._history
        has_open_key = any(map(events.is_open, events.list_keys()))
        return has_open_key or not (events.of(HOST, Step.ENROL) or events.is_stopped(HOST))

    def _is_last(self, moves: Sequence[Move], owed: Sequence[Move]) -> bool:
        """Return whether nothing follows these moves, so that a host whose CAs have no news needs no further task."""
        if moves[0].step is not Step.ASK or self._has_open_work() or self._may_have_delivered():
            return False
        afterwards = History([*self._history.events, *map(Event, moves)])
        return not (table.choose(afterwards, owed=owed) or self._claims.claim(self._publications))

    def _end_for_host_failure(self) -> None:
        """Fail the task at once, unless the role has to report changes first."""
        has_changes = self.run.has_changed or self._history.read(HOST).get("tokens")
        if not (self._scope.provides and has_changes):
            result = {**self.build_result(), "failed": True}
            del result["fails_later"]
            raise Stopped(result)

    def _serve_other_hosts(self, is_down: bool) -> None:
        """Look after the CRLs of a host that has failed: it may be its CAs' only member, and others still need them."""
        if self.run.play.are_errors_fatal:
            return
        if is_down and self._scope.renews and not self._is_incident:
            asks = self._waits.list_asks({item.key for item in self._declared})
            remaining = [move for move in asks if not self._history.covers(move)]
            events = self._waits.take(remaining, is_last=False) if remaining else []
            found = [Failure.of_row(event.error) for event in events if event.error]
            for failure in [*found, *self._list_delivered_failures()]:
                self.run.report(Message("crl-not-renewed-before-failure", failure.message, failure.remedy))
        self._publish_crls()

    def _may_have_delivered(self) -> bool:
        """Return whether this is a routine run on a station. One without items may get them only for a delivery."""
        is_station = self._has_people or bool(self._options.get("exports")) or not self._declared
        return is_station and self._scope.renews and not self._is_incident

    @property
    def _has_people(self) -> bool:
        return "keyops_people" in self.run.play.variables

    def _renew_delivered_crls(self) -> None:
        if not self._history.is_stopped(HOST):
            self._history.add([results.note_failure(Step.ASK, failure) for failure in self._list_delivered_failures()])

    def _list_delivered_failures(self) -> list[Failure]:
        """Have the CRLs of the delivered certificates renewed, and return why any was not."""
        if not self._may_have_delivered():
            return []
        self.run.stage = order.below_cas(LEAF)
        return crls.renew_delivered(self.run, {}, self._has_people, bool(self._options.get("exports")))

    @cached_property
    def _publications(self) -> list[publications.Publication]:
        """The publications of the items' issuers and, on a station, of those that certify what it delivers."""
        found: list[object] = []
        for item in self._declared:
            with contextlib.suppress(OptionError):  # applied_keys fails that key
                found.append(issuers.get_issuer(item, self._issuer))
        if self._has_people or self._options.get("exports"):
            found += [self._issuer, *published_crls.list_issuers_of_people(self.run)]
        return publications.list_distinct(found)

    def _publish_crls(self) -> None:
        """In an incident, the check follows the revocations."""
        published_crls.maintain(self.run, self._claims.claim(self._publications), checks=not self._is_incident)

    def _check_call(self) -> None:
        options = self._options
        role_calls.check_for_apply(self.run, declared_keys.read(options["keys"]), options["disks"], self._issuer)

    def _continue_after_batches(self) -> None:
        """Take the meetings that the host's batch has left to the play with all hosts."""
        earlier = self.run.remember(lambda: self.inputs["earlier_result"])
        self._history.add(history.load(earlier["_events"]))
        self.run.has_changed = earlier["changed"]
        self._take_waits()
        if self._history.is_stopped(HOST):
            self._end_for_host_failure()

    def _create_tokens(self) -> None:
        """Initialize the declared tokens that are missing."""
        tokens = self.inputs.get("tokens", [])
        if tokens == []:
            return
        has_unknown_keys = self._unreadable or not all(item.has_location for item in self._declared)
        if has_unknown_keys and any(map(_may_erase, tokens)):
            cause = "keyops_tokens is skipped, because destroy_objects may erase unknown keys"
            self.run.report(Message("tokens-skipped", cause))
            return

        declared = declarations.omit_unmanaged(declared_keys.read(self._options["keys"]))
        protected = [item.key for item in declared if item.has_location and not item.is_absent]
        options = calls.TokenOptions(tokens=tokens, protected_keys=protected)
        result = self.run.call(calls.CREATE_TOKENS, options, duty="archiver")
        if not result.is_complete:
            raise Stopped(result.raw)
        error = result.failure.build_row() if result.failure else None
        self._history.add([Event(Move(HOST, Step.BEGIN), error=error, details=Details(tokens=result.values))])

    def _recover(self) -> None:
        # Not at the top: few runs recover a key, and its code is slow to load.
        from . import own_recovery

        selected = own_recovery.select(self._declared, self._options["only"])
        recovery = own_recovery.complete(self.run, selected, self._issuer, self._options["recovery_groups"])
        self._history.add([Event(Move(HOST, Step.BEGIN), details=Details(recovered=recovery.restored))])
        self._history.add(results.note_failure(Step.BEGIN, failure) for failure in recovery.failures)
        # No step may touch the keys that still wait for their recovery.
        self._history.add(Event(Move(key, Step.BEGIN), stops=True) for key in sorted(recovery.withheld))


class _SeparateRole(Apply):
    """A role that a play may call together with the other one, for the same items."""

    def _check_call(self) -> None:
        role_calls.check(self.run, self._declared, self._options["disks"])


class Provision(_SeparateRole):
    """Give a host the keys and certificates that it declares, and renew nothing."""

    name = "provision"


class Rotate(_SeparateRole):
    """Replace the keys and certificates of a host that are due, and correct nothing else."""

    name = "rotate"

    def has_closing_tasks(self, result: Mapping[str, object]) -> bool:
        """Return True also if the role has to write ``ca_file`` and ``crl_file``."""
        writes_trust = "has_trust_files" in result and "earlier_result" not in self.inputs
        return writes_trust or super().has_closing_tasks(result)


def _may_erase(token: object) -> bool:
    return isinstance(token, Mapping) and bool(token.get("destroy_objects"))


def _check_times(options: calls.ApplyOptions) -> None:
    """Refuse a wrong time under its variable's name. The module would name its own option."""
    if before := options.get("before"):
        variable = "keyops_rotate_before"
        due_dates.read_before(typed_times.read_timestamp(str(before), variable), variable)
    if before := options.get("renew_before"):
        variable = "keyops_renew_before"
        if typed_times.resembles_period(str(before)):
            raise OptionError(
                f"{variable}: it takes a time, not a period. To renew certificates that long before they expire, "
                "set keyops_rotate_ahead instead. If the variable is your own, use a prefix other than keyops_"
            )
        due_dates.read_before(typed_times.read_timestamp(str(before), variable), variable, due_dates.RENEWAL)
