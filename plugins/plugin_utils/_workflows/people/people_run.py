# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The state of one task of the playbook people, which the files in this directory share."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial

from ....module_utils._base import remedies
from ....module_utils._base.formats import canonical
from ....module_utils._base.messages import Message
from ....module_utils._protocol import _people_keys as protocol
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_archive import ArchiveSettings
from ..._ansible.failures import Failure
from ..._ansible.host_reply import SendStep, explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._lifecycle.declaration import module_items
from ..._lifecycle.operations.batch_connection import BatchConnection
from ..._state.ledger.entries import person_notes
from ..._state.ledger.person import Delivery, Person
from ..._state.vault.contract import Vault
from . import profiles
from .key_entries import KeyEntry
from .plan_inputs import Observed, Wanted
from .plans import Plan


@dataclass(frozen=True)
class Settings:
    """How keys are generated and handed over.

    Attributes:
        issuer: The issuer of the entries that name none.
        recipient: The help desk's DER certificate, or None for plaintext pages.
        page_text: The firm's own steps, or empty.
        trusted_roots: The unvalidated value of ``keyops_trusted_roots``.
    """

    entries: Mapping[str, KeyEntry] = field(repr=False)
    issuer: object = field(repr=False)
    archiving: ArchiveSettings = field(repr=False)
    recipient: bytes | None = field(repr=False)
    page_text: str = ""
    default_profile: str = profiles.DEFAULT
    trusted_roots: object = field(default=None, repr=False)


@dataclass
class PeopleRun:
    """A plan, and how far it has been carried out.

    Attributes:
        send: The transport for the steps of applied_keys; ``host`` has that for the station's own steps.
        progress: It includes the earlier tasks of the run.
        people: The latest state of each person of the plan, by normalized ID.
        omissions: Why the address book lacks certificates. A CA that is asked later may still vouch for them.
    """

    host: ManagedHost
    send: SendStep = field(repr=False)
    settings: Settings
    wanted: Wanted
    observed: Observed
    plan: Plan
    progress: protocol.Progress
    people: dict[str, Person] = field(init=False)
    changed: bool = False
    omissions: Sequence[Message] = ()

    def connect(self) -> BatchConnection:
        """Return a new connection for the operations on the station's key files."""
        read_settings = cache(partial(module_items.read_archive_settings, self.settings.archiving))
        return BatchConnection(self.send, [], read_settings)

    def __post_init__(self) -> None:
        self.people = {person_id: planned.before for person_id, planned in self.plan.people.items()}

    @property
    def vault(self) -> Vault:
        """The vault, which every run for people has."""
        return self.host.required_vault

    @property
    def everyone(self) -> dict[str, Person]:
        """The latest state of all people, also of those outside the plan, by normalized ID."""
        return {**self.observed.people.by_id, **self.people}

    def save(self, people: Iterable[Person]) -> None:
        """Store the states that have changed, except in check mode. Each must derive from that in ``people``."""
        self.store([person for person in people if person != self.people[person.normalized_id]])

    def store(self, people: Sequence[Person]) -> None:
        """Store a new note for each of these states, except in check mode."""
        if people and not self.host.check_mode:
            people = person_notes.add(self.vault, people)
        self.people.update({person.normalized_id: person for person in people})
        self.changed |= bool(people)

    def has_left(self, person: Person) -> bool:
        """Return whether the list or the playbook compromise has recorded a person's departure."""
        before = self.plan.people[person.normalized_id].before
        return bool(person.left) or (person.normalized_id in self.observed.people.departed and not before.left)

    def list_deliveries(self) -> Iterator[tuple[Person, Delivery]]:
        """Yield the deliveries for which this station is responsible."""
        for person in list(self.people.values()):
            for delivery in filter(self.observed.is_own, person.deliveries):
                yield person, delivery

    def list_unfinished(self) -> list[tuple[Person, Delivery]]:
        """Return the deliveries in progress, except those of people for whom this run has already failed."""
        deliveries = self.list_deliveries()
        return [pair for pair in deliveries if pair[1].is_in_progress and pair[0].id not in self.progress["problems"]]

    def locate_work(self, delivery: Delivery) -> str:
        """Return the path of a delivery's working directory."""
        return posixpath.join(self.observed.station["work_directory"], delivery.token)

    def change_station(self, request: protocol.ChangeRequest) -> dict[str, ErrorRow]:
        """Have the station make these changes, if there are any, and return its errors."""
        if not any(request.values()):
            return {}
        self.changed = True
        if self.host.check_mode:
            return {}
        reply = self.host.connection.call(protocol.CHANGE, request)
        with explain_malformed_reply("its files"):
            canonical.check_fields(reply.relay, {"errors": dict}, "the reply")
        return reply.relay["errors"]

    def record_event(self, event: str, subjects: Sequence[str]) -> None:
        """Note for the summary that something has happened to these people, or to these files."""
        if subjects:
            known = self.progress["events"].get(event, [])
            self.progress["events"][event] = list(dict.fromkeys([*known, *subjects]))

    def record_problem(self, person_id: str, error: ErrorRow) -> None:
        """Note a person's problem, with which the run fails at its end."""
        earlier = self.progress["problems"].get(person_id)
        if earlier is None:
            self.progress["problems"][person_id] = error
        elif error["message"] not in earlier["message"]:
            message = f"{earlier['message']}. {error['message']}"
            steps = remedies.list_steps(map(remedies.read, (earlier, error)))
            self.progress["problems"][person_id] = Failure(message, earlier["class"], remedies=steps).build_row()
