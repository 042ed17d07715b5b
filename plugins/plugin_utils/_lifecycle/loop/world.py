# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Observe a host and the vault, and plan the host's keys. This is a cache: dropping it changes no decision."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from ....module_utils._protocol import key_rotation
from ....module_utils._protocol.applied_keys import Options
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.disk_keys import DiskItem
from ....module_utils._protocol.step import AnyStep
from ..._ansible.declared_cas import DeclaredCas
from ..._ansible.host_reply import HostFailed, SendStep
from ..._ansible.item_origins import Origin
from ..._ansible.managed_host import ManagedHost
from ..._ansible.outcomes import Outcome
from ..._certificates import ca_lineages
from ..._certificates.key_facts import Criteria
from ..._custody.archive import lost_keys
from ..._items.declarations import Declaration
from ..._items.unknown_names import Names
from ..._state.ledger.holders import Sharers
from ..declaration.module_items import ModuleLists
from ..operations import isolation
from ..operations.batch_connection import BatchConnection
from ..operations.batch_steps import Inspection
from ..provisioning import ca_order, issuer_upkeep, unreloadable_units
from ..provisioning.issuer_upkeep import Upkeep
from ..rotation import planned_keys, rotation_peers
from ..rotation.actions import OUTAGE, SCOPES
from ..rotation.planned_keys import InspectedKey, PlannedKey
from ..rotation.rotation_inspections import InspectionReport, Inspections
from ..rotation.rotation_items import RotationItems
from ..rotation.rotation_peers import Peers
from . import predictions
from .history import HOST, Event, History, Move, Place, Step

if TYPE_CHECKING:
    from ..._certificates.acme.renewal_information import RenewalAdvice

#: Stands for the identity of such an issuer in a plan.
_NEW_CA = "a CA that this run creates"


@dataclass(frozen=True)
class Play:
    """What the action adds to the task.

    Attributes:
        declared: The items of the option ``keys``, if the action has read them.
        read_origin: Without it, the items are not described in the vault.
        cas: The CAs that the inventory declares.
        find_root_error: Returns why no key with ``ca_file`` or ``crl_file`` may be generated, or None.
        query_service: Without it, nothing is known about the services before they are notified.
        names: By key, the names that the action has taken from the host's facts.
    """

    peers: Peers = field(default_factory=Peers)
    declared: Sequence[Declaration] | None = None
    read_origin: Callable[[], Origin] | None = None
    cas: DeclaredCas | None = None
    find_root_error: Callable[[], ErrorRow | None] = lambda: None
    query_service: unreloadable_units.Query = lambda _name: {}
    names: Mapping[str, Names] = field(default_factory=dict)


class World:
    """One host during one task of applied_keys. ``connection`` is that of ``host``.

    Attributes:
        start: The number of events that earlier tasks have added to the history.
        planned: By key, the plan from its latest inspection.
        outdated: The keys that must be observed again before the next move is chosen.
        comparisons: The checks against other hosts that must wait until this host's keys are recorded.
    """

    def __init__(
        self,
        params: Options,
        host: ManagedHost,
        send: SendStep,
        play: Play,
        declared: Sequence[Declaration],
        criteria: Criteria,
        history: History,
    ) -> None:
        """Validate the items, and observe nothing yet."""
        self.params = params
        self.play = play
        self.criteria = criteria
        self.history = history
        self.start = len(history.events)
        self.scope = OUTAGE if params["outage"] else SCOPES[params["scope"]]
        self.items = RotationItems(params, declared, host.name)
        disks = [] if history.of(HOST, Step.ENROL) else self.list_disks()
        self.connection = BatchConnection(send, disks, lambda: self.items.archive_settings)
        self.host = replace(host, connection=self.connection)
        self.inspections = Inspections(host.policy)
        self.issuers = Upkeep()
        self.planned: dict[str, PlannedKey] = {}
        self.outdated: set[str] = set()
        self.comparisons: list[Callable[[], None]] = []
        self._declared = declared
        self._attached: Inspection[key_rotation.InspectionReply, key_rotation.InspectionRow] | None = None
        #: By certificate, the renewal information of its ACME server.
        self._advice: dict[str | None, RenewalAdvice] = {}
        self._lists: dict[tuple[str, Place], ModuleLists] = {}

    @property
    def has_role(self) -> bool:
        """Whether a routine has called the module, so that waits are possible."""
        return self.params["previous"] is not None

    @property
    def is_incident(self) -> bool:
        """Whether the run only replaces stolen keys."""
        return bool(self.criteria.compromised)

    def list_new_events(self, *steps: Step) -> list[Event]:
        """Return the events of this task, by default those of all steps."""
        return [event for event in self.history.events[self.start :] if not steps or event.move.step in steps]

    def list_open(self, keys: Iterable[str] | None = None) -> list[str]:
        """Return those of the keys, by default of all that are to exist, that no event has stopped."""
        return [key for key in (self.items.rotated if keys is None else keys) if not self.history.is_stopped(key)]

    def list_items(self, keys: Iterable[str]) -> list[key_rotation.KeyItem]:
        """Return the keys' items of key_rotation."""
        return [self.items.rotated[key] for key in keys]

    def list_disks(self) -> list[DiskItem]:
        """Return the disks that the option ``only`` leaves."""
        only = self.params["only"]
        return [item for item in self.params["disks"] if not only or item["device"] in only]

    def list_issuers(self) -> dict[str, issuer_upkeep.IssuerOption]:
        """Return, by key, the issuers that exist."""
        issuers = {key: self.items.get_issuer(key) for key in self.items.rotated}
        existing = {key: issuer for key, issuer in issuers.items() if issuer and not self.awaits_ca(key)}
        return {**existing, **self.items.list_issuers_of_mistaken()}

    def awaits_ca(self, key: str) -> bool:
        """Return whether a key's issuer is a CA in the controller's files that the run has yet to create."""
        has_waited = bool(self.history.of(HOST, Step.MEET)) and not self.host.check_mode
        if self.play.cas is None or has_waited or not (self.scope.provides and self.scope.renews):
            return False
        return ca_order.is_to_be_created(self.items.get_issuer(key), self.play.cas, self.host.playbook_dir)

    def list_reserved(self) -> list[str]:
        """Return the locations from which no archived key may move to a copy."""
        key_ids: dict[str, str | None] = dict.fromkeys([*self.items.rotated, *self.items.mistakes])
        key_ids.update({key: planned.row["key_id"] for key, planned in self.planned.items()})
        return lost_keys.list_reserved(key_ids)

    def build_lists(self, key: str, place: Place) -> ModuleLists:
        """Return the items that renew a key's certificate, or that prepare its successor; or raise OptionError."""
        if (key, place) not in self._lists:
            self._lists[key, place] = self.items.build_lists(self.planned[key], place is Place.SUCCESSOR)
        return self._lists[key, place]

    def watch(self, keys: Sequence[str]) -> None:
        """Make the next calls raise Overtaken if another run changes one of these keys."""
        self.connection.watch(self.list_items(keys))

    def attach(self, keys: Sequence[str], after: Collection[AnyStep] | None = None) -> None:
        """Have the next calls, or those with the steps in ``after``, end with the inspection that ``refresh`` needs."""
        self._detach()
        if keys and not self.host.check_mode:
            self._attached = self.connection.attach(key_rotation.INSPECT, None, self.list_items(keys), after=after)

    def inspect_issuers(self) -> None:
        """Read what the controller knows about the issuers."""
        if self.scope.renews:
            self.issuers = issuer_upkeep.inspect(self.list_issuers(), self.host.playbook_dir, self.criteria.now)

    def inspect(self, keys: Sequence[str]) -> dict[str, ErrorRow]:
        """Have the host describe these keys, and return the errors of those that it cannot read."""
        reply = self._detach()
        if reply:
            self.inspections.add(self.list_items(row["key"] for row in reply.results), reply)
            keys = sorted(set(keys).difference(row["key"] for row in reply.results))

        def inspect_some(items: Sequence[key_rotation.KeyItem]) -> Outcome[None]:
            self.connection.watch(items)
            self.inspections.add(items, self.connection.call(key_rotation.INSPECT, None, keys=list(items)))
            return Outcome()

        isolated = isolation.run_isolated(Outcome, self.list_items(keys), inspect_some)
        if isolated.is_fatal:
            raise HostFailed(isolated.outcome.build_result())
        for key in isolated.errors:
            self.forget(key)
        return isolated.errors

    def forget(self, key: str) -> None:
        """Drop the observation of a key, so that the vault keeps what it knows of it."""
        self.planned.pop(key, None)
        self.inspections.rows.pop(key, None)

    def ask_acme_servers(self, keys: Sequence[str]) -> None:
        """Fetch the renewal information for the certificates of these keys."""
        rows = [self.inspections.rows[key] for key in keys]
        advice = planned_keys.ask_acme_servers(self.list_items(keys), rows, self.criteria.now)
        self._advice.update({self.inspections.rows[key]["leaf"]: row for key, row in advice.items()})

    def refresh(self) -> Iterator[Event]:
        """Observe and plan the outdated keys. If one is a CA's, the other keys may have another issuer by now."""
        keys = [key for key in self.items.rotated if key in self.outdated]
        errors = {} if self.host.check_mode else self.inspect(keys)
        self.outdated.clear()
        if any(self.items.rotated[key]["usage"] == "certificate_signing" for key in keys):
            self.items = RotationItems(self.params, self._declared, self.host.name)
            self.inspect_issuers()
            keys = list(dict.fromkeys([*keys, *self.list_open()]))
        self.plan([key for key in keys if key in self.inspections.rows])
        for key, error in errors.items():
            yield Event(Move(key, Step.FIND), error=error, stops=True)

    def plan(self, keys: Sequence[str]) -> None:
        """Plan these keys from their latest inspection."""
        if not keys:
            return
        host = self.host
        # A key whose successor was discarded gets another, even if its reason no longer applies.
        discards = [event.details for event in self.history.events if event.move.step is Step.DISCARD]
        key_ids = self.criteria.key_ids.union(details["discarded_for"] for details in discards if details)
        criteria = replace(self.criteria, key_ids=key_ids, fresh_key_ids=self.history.list_generated())
        sharers = self._find_sharers(keys)
        for planned in planned_keys.plan_all(
            [self._describe(key, sharers) for key in keys],
            criteria,
            host.vault,
            host.name,
            host.all_names,
            host.read_shared_keys,
            host.is_issuer,
            host.has_fixed_crl_url,
            host.read_trusted_roots,
            renews=self.scope.renews,
        ):
            self.planned[planned.key] = planned
            for place in Place:
                self._lists.pop((planned.key, place), None)

    def _detach(self) -> InspectionReport | None:
        attached = self._attached
        self._attached = None
        return attached.detach() if attached else None

    def _find_sharers(self, keys: Sequence[str]) -> Mapping[str, Sharers]:
        """Return, by key ID, the other hosts that have reported the same key, once all hosts have answered."""
        if not self.history.of(HOST, Step.MEET):
            return {}
        events = [event for key in keys for event in self.history.of(key, Step.FIND)]
        key_ids = [str(event.key_id) for event in events if event.details.get("may_be_shared")]
        return rotation_peers.find_sharers(key_ids, self.play.peers) if key_ids else {}

    def _describe(self, key: str, sharers: Mapping[str, Sharers]) -> InspectedKey:
        items = self.items
        item = items.rotated[key]
        row = predictions.assume(self.inspections.rows[key], self.history.of(key))
        details = self.history.read(key)
        options = replace(
            planned_keys.build_options(item, row["usage"]),
            can_certify=items.can_renew(key),
            issuer_not_after=self.issuers.not_after.get(key),
            replaces_placeholder=items.has_purpose(key),
            is_ca=items.is_ca(key),
            changed_limits=items.list_changed_limits(key, row["leaf"]),
            is_selected=bool(self.params["only"]),
            is_unarchivable=items.is_unarchivable(key),
            is_archived=items.is_archived(key),
        )
        if self.awaits_ca(key):
            options = replace(options, issuer_id=_NEW_CA)
        has_answer = "dependant" in details and self.history.of(key, Step.ASK)
        ca_lineage, ca_subject = ca_lineages.read(details["dependant"]["ca"]) if has_answer else ([], None)
        has_switched = any(event.changed for event in self.history.of(key, Step.SWITCH))
        return InspectedKey(
            item=item,
            options=options,
            row=row,
            advice=self._advice.get(row["leaf"], {}) if row["leaf"] else {},
            is_delivered=details.get("is_delivered", False),
            sharers=sharers.get(row["key_id"] or ""),
            ca_records=self.issuers.records.get(key),
            ca_lineage=ca_lineage,
            ca_subject=ca_subject or self.issuers.subjects.get(key),
            leaves_old_key=bool(item["shared_hsm"]) and has_switched,
            foreign=items.compare_foreign(key, row, self.host) if self.scope.renews else None,
            terms=items.list_terms(key),
        )
