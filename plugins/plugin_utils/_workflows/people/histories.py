# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect all of a person's decryption keys for one file. The role requests and recovers them, owner by owner.

- Each run with the order adds the keys archived since. An owner's request continues while its keys stay the same.
- Each request names the owner of its keys and the person who is to get them, and the agents see both.
- A key is packed only after its recovery is in the log.
"""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from ....module_utils._base import messages
from ....module_utils._base.algorithms import can_only_agree, is_kem
from ....module_utils._base.formats import spoken_code
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._protocol import _people_keys as protocol
from ..._custody.archive import certificate_addresses
from ..._custody.owners import certified_names
from ..._state.ledger import (
    delivered_certificates,
    destroyed_archives,
    freeze_standing,
    history_requests,
    key_movements,
    records,
    standing,
    write_offs,
)
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.people import Concerned
from ..._state.ledger.person import FOR_DEVICES, Cause, DeliveredKey, Delivery, Person, Stage
from . import row_changes
from .archived_keys import ArchivedKeys
from .packing import Parcel
from .people_run import PeopleRun

_MAX_REASON_LENGTH = 500
#: It leaves room for the recipient in the reason.
_MAX_CAUTION_LENGTH = 220
_MAX_NAMED_ADDRESSES = 3
_OCCASIONS = {
    Cause.NEW_DEVICE: "after a new device",
    Cause.LOST_DEVICE: "after a lost device",
    Cause.ADD_DEVICE: "for an added device",
}


@dataclass
class Histories:
    """The histories of one task.

    Attributes:
        parcels: Those whose keys are all on the station.
        requests: For the others, what the role must request or recover.
    """

    run: PeopleRun
    parcels: list[Parcel] = field(default_factory=list)
    requests: list[protocol.HistoryRequest] = field(default_factory=list)

    def collect(self, skipped: Collection[str]) -> None:
        """Examine the started histories, except those of people whose new keys wait for a CA."""
        run = self.run
        for person, delivery in run.list_deliveries():
            is_started = delivery.is_history and delivery.is_in_progress and delivery.stage is Stage.STARTED
            is_ordered = run.wanted.orders.get(person.normalized_id) in FOR_DEVICES
            if not is_started or not run.plan.people[person.normalized_id].is_served or person.id in skipped:
                continue
            if is_ordered or self._awaits_only_its_file(delivery):
                self._collect_one(person, delivery)

    def _awaits_only_its_file(self, delivery: Delivery) -> bool:
        """Return whether all keys are on the station. Any run then writes the file, so that they do not stay there."""
        return bool(delivery.keys) and all(self._is_recovered(delivery, key) for key in delivery.keys)

    def _collect_one(self, person: Person, delivery: Delivery) -> None:
        run = self.run
        keys = self._drop_unavailable(person, self._complete_keys(person, delivery))
        if not keys:
            cause = f"{person.id} has no decryption key that can be recovered, so there is no second file"
            messages.report(Message("history-without-keys", cause, place=person.id))
            run.save([person.with_delivery(replace(delivery, is_withdrawn=True, updated=run.observed.timestamp))])
            return
        if delivery.keys and not set(keys).issubset(delivery.keys):
            cause = f"{person.id} has further keys by now, so the agents must approve a new request"
            messages.report(Message("history-needs-new-request", cause, place=person.id))
        delivery = replace(delivery, keys=tuple(keys))
        run.save([person.with_delivery(delivery)])

        incomplete = {key.key_owner for key in keys if not self._is_recovered(delivery, key)}
        self.requests += [self._build_request(person, delivery, owner) for owner in sorted(incomplete)]
        if not incomplete:
            self.parcels.append(self._build_parcel(person, delivery))

    @cached_property
    def _archived(self) -> ArchivedKeys:
        everyone = self.run.everyone
        unfinished = [(person, delivery) for person, delivery in self.run.list_deliveries() if delivery.is_in_progress]
        waiting = [person for person, delivery in unfinished if delivery.is_history]
        return ArchivedKeys(self.run.vault, Concerned(waiting, everyone), everyone)

    def _complete_keys(self, person: Person, delivery: Delivery) -> list[DeliveredKey]:
        """Return a history's keys, to which a run with the order adds all that the person has today."""
        if self.run.wanted.orders.get(person.normalized_id) not in FOR_DEVICES:
            return list(delivery.keys)
        chosen_ids = {key.key_id for key in delivery.keys}
        further = [key for key in self._choose_keys(person) if key.key_id not in chosen_ids]
        return [*delivery.keys, *further]

    def _choose_keys(self, person: Person) -> list[DeliveredKey]:
        keys = []
        for key_id, owner in sorted(self._archived.list_history(person.id, person.former_owners).items()):
            record = self._archived.revisions[key_id][-1]
            if key_id in person.unused_key_ids or self._is_being_generated(person, record.place):
                continue
            if can_only_agree(record.algorithm) or is_kem(record.algorithm):
                cause = (
                    f"{person.id}: the history leaves out key {key_id}, because mail programs cannot import "
                    f"{record.algorithm}"
                )
                messages.report(Message("history-omits-unimportable-key", cause, place=person.id, key_id=key_id))
                continue
            keys.append(DeliveredKey(key_id, usage=record.usage, key_owner=owner))
        return keys

    @staticmethod
    def _is_being_generated(person: Person, location: str) -> bool:
        """Return whether an archived key belongs to a delivery that has no file yet."""
        token = posixpath.basename(posixpath.dirname(location))
        return any(delivery.token == token and not delivery.has_file for delivery in person.deliveries)

    def _drop_unavailable(self, person: Person, keys: Sequence[DeliveredKey]) -> list[DeliveredKey]:
        """Return the keys without those that no quorum may release, or whose owner the row no longer names."""
        vault = self.run.vault
        key_ids = [key.key_id for key in keys]
        owners = set(map(normalize, [person.id, *person.former_owners]))
        causes = {
            key.key_id: "its owner is no longer in former_owners"
            for key in keys
            if normalize(key.key_owner) not in owners
        }
        frozen = set(freeze_standing.find_frozen(vault, key_ids))
        written_off = write_offs.read(vault, records.read_valid(vault, frozen)) if frozen else ()
        causes.update(dict.fromkeys(written_off, "it is frozen and written off"))
        causes.update(dict.fromkeys(destroyed_archives.find_marked(vault, key_ids), "its agents have destroyed it"))
        for key_id, cause in sorted(causes.items()):
            text = f"{person.id}: the history leaves out key {key_id}, because {cause}"
            messages.report(Message("history-omits-unavailable-key", text, place=person.id, key_id=key_id))
        for key_id in sorted(frozen - causes.keys()):
            messages.report(_explain_frozen_key(person, key_id))
        return [key for key in keys if key.key_id not in causes and key.key_id not in frozen]

    def _locate(self, delivery: Delivery, key: DeliveredKey, suffix: str = "key") -> str:
        """Return the path to which key_recovery writes a key, or its certificates."""
        return posixpath.join(self.run.locate_work(delivery), f"{key.key_id}.{suffix}")

    def _is_recovered(self, delivery: Delivery, key: DeliveredKey) -> bool:
        work = self.run.observed.get_work(delivery)
        is_present = work is not None and work["keys"].get(self._locate(delivery, key)) == key.key_id
        return is_present and key.key_id in self._logged_recoveries

    @cached_property
    def _logged_recoveries(self) -> frozenset[str]:
        return key_movements.find_recovered(self.run.vault, self.run.host.name)

    def _build_request(self, person: Person, delivery: Delivery, owner: str) -> protocol.HistoryRequest:
        occasions = [f"{_OCCASIONS[order.kind]}: {order.reason}" for order in person.list_orders_of(delivery)]
        # The names in the delivery do not change, so neither does the request.
        recipient = f"{delivery.name} <{delivery.addresses[0]}>, id {person.id}"
        reason = f"All decryption keys for {recipient}, {'; '.join(reversed(occasions))}"
        keys = [key for key in delivery.keys if key.key_owner == owner]
        caution = self._find_caution(person, delivery, keys)
        if caution:
            messages.report(Message("history-key-in-doubt", f"{person.id}: {caution}", place=person.id))
            reason = f"CAUTION, {caution[:_MAX_CAUTION_LENGTH]}. {reason}"
        return protocol.HistoryRequest(
            person=person.id,
            key_owner=owner,
            reason=reason[:_MAX_REASON_LENGTH].strip(),
            expires_in=f"{history_requests.REQUEST_LIFETIME.days}d",
            folder=self.run.locate_work(delivery),
            wanted=[{"key_id": key.key_id, "key": self._locate(delivery, key)} for key in keys],
        )

    def _find_caution(self, person: Person, delivery: Delivery, keys: Sequence[DeliveredKey]) -> str:
        """Return why one of these keys may not be the person's; otherwise ""."""
        revisions: list[Record] = []
        for of_key in records.read_valid(self.run.vault, [key.key_id for key in keys]).values():
            revisions += of_key
        addresses_by_doubt = {
            "an address that is now another person's": self._list_foreign_addresses(person, revisions),
            "another name and address, so it may be another person's": _list_predecessors(person, delivery, revisions),
        }
        doubts = []
        for doubt, addresses in addresses_by_doubt.items():
            if addresses:
                doubts.append(f"{doubt}: {join_first(addresses, _MAX_NAMED_ADDRESSES)}")
        return f"a requested key was certified for {'; and for '.join(doubts)}" if doubts else ""

    def _list_foreign_addresses(self, person: Person, revisions: Sequence[Record]) -> list[str]:
        """Return the addresses in these keys' certificates that the person no longer has, and another does."""
        certified = certificate_addresses.collect(revisions).difference(person.addresses)

        own_ids = set(map(normalize, [person.id, *person.former_owners]))
        foreign: set[str] = set()
        for person_id, other in {**self.run.observed.people.by_id, **self.run.people}.items():
            if person_id not in own_ids:
                foreign |= certified.intersection(other.addresses)
        return sorted(foreign)

    def _build_parcel(self, person: Person, delivery: Delivery) -> Parcel:
        vault = self.run.vault
        key_ids = [key.key_id for key in delivery.keys]
        certificates = delivered_certificates.find(vault, key_ids)
        packed = []
        for key in delivery.keys:
            packed.append(
                protocol.PackedKey(
                    key=self._locate(delivery, key),
                    key_id=key.key_id,
                    usage=key.usage,
                    certificate=self._locate(delivery, key, "pem"),
                    more_certificates=certificates.get(key.key_id, []),
                )
            )
        banned = standing.find_banned(vault, key_ids)
        keys = tuple(replace(key, was_banned=key.key_id in banned) for key in delivery.keys)
        return Parcel(person.normalized_id, replace(delivery, keys=keys), packed)


def _explain_frozen_key(person: Person, key_id: str) -> Message:
    cause = f"{person.id}: the history leaves out key {key_id}, because it is frozen"
    remedy = (
        "If the freeze is wrong, have "
        + freeze_standing.offer_unfreezing(key_id)
        + ", and repeat this order. If it has finished by then, order keyops_people_add_device"
    )
    return Message("history-omits-frozen-key", cause, remedy, place=person.id, key_id=key_id)


def _list_predecessors(person: Person, delivery: Delivery, revisions: Sequence[Record]) -> list[str]:
    """Return the row's former addresses in those certificates that have nothing in common with the recipient."""
    addresses: set[str] = set()
    for der in certificate_addresses.list_certificates(revisions):
        names = certified_names.read_certificate(der)
        if row_changes.may_be_other_person(delivery, names.common_name, names.addresses):
            addresses |= names.addresses
    return sorted(addresses.intersection(person.former_addresses))


def find_needed_requests(run: PeopleRun) -> history_requests.Needed:
    """Return the needed requests of the histories that may have obsolete letters: withdrawn and ordered ones."""
    needed = history_requests.find_needed(run.people.values())
    selected = {}
    for person_id, person in run.people.items():
        for delivery in person.deliveries:
            may_have_changed = delivery.is_withdrawn or person_id in run.wanted.orders
            if may_have_changed and history_requests.may_be_requested(delivery, run.observed.now):
                selected[delivery.token] = needed[delivery.token]
    return selected


def read_results(run: PeopleRun, results: Sequence[protocol.HistoryResult]) -> None:
    """Report the failed requests and recoveries, and what the agents need for the others."""
    waiting = []
    for result in results:
        if result["error"] and not result["awaits_agents"]:
            run.record_problem(result["person"], result["error"])
        elif not result["request_id"]:
            run.record_event("Recovery requested", [result["person"]])
        elif result["awaits_agents"]:
            waiting.append(result)

    lines = run.progress["instructions"]
    for result in waiting:
        lines += _describe_request(result)
        if result["error"]:
            lines.append(f"{result['person']} still waits for approvals: {result['error']['message']}")
    joined = [result for result in waiting if result["is_joined"]]
    if joined:
        # Only the station's own requests count. A list from the vault could include an attacker's.
        code = spoken_code.format_code(spoken_code.hash_requests(result["request_id"] for result in waiting))
        lines.append(f"For all {len(waiting)} requests, tell the agents the key owners and the code {code}")
        lines += joined[0]["letter_lines"]


def _describe_request(result: protocol.HistoryResult) -> list[str]:
    if result["is_joined"]:
        return [f"For {result['person']}, the key owner is {result['key_owner']}. Request ID: {result['request_id']}"]
    code = spoken_code.format_code(result["request_id"])
    return [
        f"For {result['person']}, tell the agents the key owner {result['key_owner']} and the code {code}",
        f"Request ID: {result['request_id']}",
        *result["letter_lines"],
    ]
