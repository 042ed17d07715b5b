# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record that a key owner has left, and track the revocation of their certificates. No host is contacted.

1. Nothing changes for a name that may be mistyped, or while a declared service or CA depends on a key of the owner.
   The certificates of other servers are spared and named, and their keys can pass to another owner.
2. The departure is recorded before any revocation, because a rotation would otherwise replace a revoked certificate.
3. The revocations that the issuers have confirmed are recorded, and the other certificates are returned. Until
   none is left, the status shows the departure as unfinished.

The keys are not banned and their archives are not touched, so the owner's data can still be recovered.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._pki.disks import locations
from ....module_utils._protocol.incidents import IncidentOptions
from ..._custody.owners import certified_names
from ..._custody.owners.declared_owners import OwnedItem
from ..._state.ledger import owner_names, owner_spellings, revocable_certificates, standing
from ..._state.ledger.commands import format_command, format_variable
from ..._state.ledger.entries import departures
from ..._state.ledger.entries.owner_notes import SUCCESSOR_SUFFIX
from ..._state.ledger.obligations import Kind
from ..._state.ledger.owner_names import Owner
from ..._state.ledger.unexpired_certificates import Certificate
from ..._state.log.task_log import TaskLog
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest
from . import owner_keys, remaining_copies, revocations
from .compromise_report import Section
from .owner_keys import KnownKeys, OwnerKeys
from .remaining_copies import Copy

_ACTION = "departure"
_PASSED_ON = "Now another owner's; rotate any key that the person could have copied"
_SPARED = "NOT revoked, because a server may depend on it"
_SPARED_STEP = (
    "Decide on each spared key of a server, which is no longer renewed. To keep it, give its item another key_owner "
    "and run apply. To revoke its certificate, give it an item with state: absent and repeat this command."
)
_SPARED_BY_LIST_STEP = (
    "To keep it, give its item another key_owner and run apply. To revoke it, give it an item with state: absent, "
    "and run compromise with keyops_departed_owner"
)
_NOT_COVERED = "NOT covered; if this key_owner is the same person"
_ADD_FORMER_OWNER = "If that owner is the same person, add it to their former_owners"
_REVOKE_UNCOVERED = (
    ". If it is a host or now another person's address, give the key's item state: absent, and run compromise with "
    "the certificate as keyops_compromised_certificate"
)
_STILL_ON_HOSTS = "May still be on hosts; give each an item with state: absent, and run apply"


@dataclass(frozen=True)
class Outcome:
    """What one call has done, with the sections of its report. ``manual_steps`` do not fail the run.

    ``key_ids`` are the owner's keys, and ``copies`` those that may still be on hosts.
    """

    changed: bool
    sections: list[Section]
    revoked: revocations.RevocationStatus = field(default_factory=revocations.RevocationStatus)
    manual_steps: list[str] = field(default_factory=list)
    key_ids: Collection[str] = ()
    copies: Sequence[Copy] = ()


@dataclass(frozen=True)
class Departure:
    """One owner's departure. ``owner`` is normalized, and in check mode ``vault`` is a copy in memory.

    ``address`` is the normalized name that the operator has given, if that is not the person's ID.
    """

    vault: Vault
    log: TaskLog
    owner: str
    options: IncidentOptions
    check_mode: bool
    inventory: Sequence[str]
    address: str = ""

    def record(
        self,
        items: Sequence[OwnedItem],
        hosts: Collection[str],
        known: KnownKeys | None = None,
        former_owners: Collection[str] | None = None,
    ) -> Outcome:
        """Record the departure and the reported revocations. ``items`` are those of all hosts of the vault.

        Args:
            known: The keys of these hosts' vault, if they were read for several departures.
            former_owners: Given for a person of the playbook people, who need not have a key. The keys of these
                owners end too. Only the ID is recorded as having left, so that an address can pass on. Serial
                numbers in ``revoked_by_hand`` may then be other people's.
        """
        known = known or KnownKeys(self.vault, hosts)
        person = known.people.get(self.owner)
        further_owners = person.former_owners if person and former_owners is None else former_owners
        selected = owner_keys.select(known, items, self.owner, further_owners or (), self.address)
        has_left = bool(standing.find_departed_owners(self.vault, [self.owner]))
        if not has_left:  # 1
            self._require_no_host(known, hosts)
            if further_owners is None:
                self._require_known(selected)
            self._require_no_dependents(known, selected, items)
        spared = self._spare_servers(known, selected, items)
        serials = self.options["revoked_by_hand"]
        if former_owners is not None:
            spared.update(_spare_all_servers_and_cas(known, selected))
            serials = revocations.drop_other_serials(serials, serials, selected.certificates)
        revoked = revocations.group_by_status(self.vault, selected.certificates, self.options["revoked"], serials)

        departures.set_unfinished(self.vault, self.owner, bool(revoked.list_obligations(Kind.FINISH_DEPARTURE)))
        if not has_left:  # 2
            self._record_state(departures.LEFT, selected.key_ids)
        departures.add_keys(self.vault, self.owner, selected.key_ids)
        if revoked.newly_revoked and not self.check_mode:  # 3
            self.log.write(_ACTION, "success", revocations.list_event_keys(selected.certificates, revoked))
            revocations.record(self.vault, selected.certificates, revoked)

        once_owned = {key_id for key_id, owners in known.past_owners.items() if selected.owners & owners}
        once_owned -= spared.keys()
        copies = remaining_copies.find(self.vault, known, once_owned | selected.key_ids, set(hosts))
        own_copies = [copy for copy in copies if copy.key_id in selected.key_ids]
        passed_copies = [copy for copy in copies if copy.key_id not in selected.key_ids]
        sections = self._list_sections(known, selected, items, revoked, copies)
        sections += [
            (_SPARED, sorted(spared.values())),
            (_PASSED_ON, _describe_keys(known, copies, once_owned - selected.key_ids)),
            (_STILL_ON_HOSTS, [copy.describe() for copy in own_copies]),
        ]
        manual_steps = self._list_manual_steps(passed_copies)
        if spared:
            manual_steps.append(_SPARED_STEP)
        changed = not has_left or bool(revoked.newly_revoked)
        return Outcome(changed, sections, revoked, manual_steps, selected.key_ids, own_copies)

    def list_open_steps(
        self, known: KnownKeys, hosts: Collection[str], former_owners: Collection[str]
    ) -> list[Message]:
        """Return a problem for each key or certificate that the departure of a listed person leaves in use."""
        selected = owner_keys.select(known, (), self.owner, former_owners)
        uncovered = _find_uncovered(known, selected, self.owner)
        candidates = [*selected.certificates, *(certificate for _owner, certificate in uncovered)]
        valid = revocable_certificates.select(self.vault, candidates)
        spared = {**self._spare_servers(known, selected, ()), **_spare_all_servers_and_cas(known, selected)}

        steps = []
        for key_id in sorted(spared.keys() & {certificate.key_id for certificate in valid}):
            steps.append((f"this is {_SPARED}: {spared[key_id]}", offer(_SPARED_BY_LIST_STEP, "investigate")))
        for owner, certificate in uncovered:
            if certificate in valid:
                remedy = offer(_ADD_FORMER_OWNER, "add_former_owner", person=self.owner) + _REVOKE_UNCOVERED
                steps.append((f"a certificate of the key owner {owner} is NOT covered: {certificate.summary}", remedy))

        once_owned = {key_id for key_id, owners in known.past_owners.items() if selected.owners & owners}
        passed = remaining_copies.find(self.vault, known, once_owned - spared.keys() - selected.key_ids, set(hosts))
        for copy in filter(_is_in_use, passed):
            command = format_command(self.inventory, "apply", format_variable("keyops_rotate_key_ids", copy.key_id))
            remedy = offer(f"Replace it: {command}", "replace_key", key_id=copy.key_id)
            steps.append((f"their former key {copy.host}:{copy.location} is in use for another owner", remedy))
        return [
            Message("departure-needs-manual-step", f"{self.owner} has left, but {cause}", remedy, place=self.owner)
            for cause, remedy in steps
        ]

    def cancel(self) -> Outcome:
        """Record that the owner has returned, or raise OptionError if they have never left."""
        if not standing.has_ever_left(self.vault, self.owner):
            raise OptionError(f"returned: {self.owner!r} has never left", offer("correct the name", "correct"))
        has_left = bool(standing.find_departed_owners(self.vault, [self.owner]))
        if has_left:
            departures.set_unfinished(self.vault, self.owner, False)
            self._record_state(departures.RETURNED, ())
        advice = "Revoked certificates stay revoked: apply replaces the keys that are on hosts. Give others new names."
        heading = "Would be recorded as returned" if self.check_mode else "Returned"
        return Outcome(has_left, [(heading, [self.owner, advice])])

    def _record_state(self, state: str, key_ids: Collection[str]) -> None:
        reason = self.options["reason"]
        if not self.check_mode:
            keys = [(key_id, "its owner has left") for key_id in sorted(key_ids)]
            self.log.write(_ACTION, "success", keys, f"{self.owner} has {state}: {reason}")
        departures.add_state(self.vault, self.owner, state, reason)

    def _require_no_host(self, known: KnownKeys, hosts: Collection[str]) -> None:
        """Raise OptionError if the name is a host's, which owns all its keys by default."""
        all_hosts = {statement.host for statement in known.latest.values()}.union(hosts)
        if self.owner in map(owner_spellings.normalize, all_hosts):
            remedy = offer("Name a person's key_owner or email address, or use the playbook retire_host", "correct")
            raise OptionError(f"departed_owner: {self.owner!r} is a host", remedy)

    def _require_known(self, selected: OwnerKeys) -> None:
        """Raise OptionError if no key or certificate has the name."""
        if self.owner not in selected.names:
            problem = f"neither the inventory nor the vault has a key or a personal certificate of {self.owner!r}"
            addresses = sorted(name for name in selected.names if name.startswith(f"{self.owner}@"))
            hint = suggest(addresses[0] if addresses else self.owner, selected.names)
            remedy = offer("Give the person's key_owner or full email address", "correct")
            raise OptionError(f"departed_owner: {problem}{hint}", remedy)

    def _require_no_dependents(self, known: KnownKeys, selected: OwnerKeys, items: Sequence[OwnedItem]) -> None:
        """Raise OptionError if the departure would end the key of a declared service or CA."""
        ending = {certificate.key_id for certificate in selected.certificates} - selected.still_certified
        of_cas = {certificate.key_id for certificate in selected.certificates if certificate.description["ca"]}
        blocking = []
        for item in items:
            if item.is_absent:
                continue
            current = known.list_keys_of(item)[-1:]
            ends = selected.includes(item) or not ending.isdisjoint(current)
            if (ends and item.has_services) or not of_cas.isdisjoint(current):
                blocking.append(f"{item.host}:{item.location}")
        if blocking:
            remedy = (
                "To keep such a key in use, give its item another key_owner and this owner as former_owner, take the "
                "address out of its request, and run apply. To revoke its certificate too, set state: absent in "
                "the item"
            )
            raise OptionError(
                f"departed_owner: a service or CA depends on a key of {self.owner!r}: "
                f"{escape_controls(', '.join(blocking))}",
                offer(remedy, "correct"),
            )

    def _spare_servers(self, known: KnownKeys, selected: OwnerKeys, items: Sequence[OwnedItem]) -> dict[str, str]:
        """Take the certificates that a server may present out of ``selected``. Return a line for each key, by its ID.

        A certificate that identifies the person is never spared, nor is a key that an earlier call has ended.
        """
        in_use, with_services = self._find_keys_in_use(known, items)
        ended = standing.find_departed_keys(self.vault, selected.key_ids)
        spared: dict[str, str] = {}
        for certificate in list(selected.certificates):
            key_id = certificate.key_id
            if key_id not in in_use or key_id in ended:
                continue
            names = certified_names.read_certificate(certificate.der)
            is_personal = not selected.addresses.isdisjoint(names.list_people(""))
            if names.is_server or (key_id in with_services and not is_personal):
                selected.certificates.remove(certificate)
                selected.key_ids.discard(key_id)
                spared[key_id] = f"{spared.get(key_id, in_use[key_id])}; {certificate.summary}"
        return spared

    def _find_keys_in_use(self, known: KnownKeys, items: Sequence[OwnedItem]) -> tuple[dict[str, str], set[str]]:
        """Return the host and location of each key in use by its ID, and the IDs of those that have services.

        The keys that runs have observed count too, because their items may be in the user's own plays.
        """
        in_use = {}
        absent: dict[str, list[str]] = {}
        for item in items:
            if item.is_absent:
                absent.setdefault(item.host, []).append(item.location)
            elif key_ids := known.list_keys_of(item):
                in_use[key_ids[-1]] = f"{item.host}:{item.location}"

        with_services = set()
        for host, keys in known.observed.items():
            for location, observed in keys.items():
                if observed.certificate is None or spellings.choose(location, absent.get(host, [])):
                    continue
                in_use[observed.certificate.key_id] = f"{host}:{location}"
                if observed.has_services:
                    with_services.add(observed.certificate.key_id)
        return in_use, with_services

    def _list_manual_steps(self, passed_copies: Sequence[Copy]) -> list[str]:
        """Return what the operator must do about the keys that have passed to another owner."""
        steps = []
        for copy in filter(_is_in_use, passed_copies):
            command = format_command(self.inventory, "apply", format_variable("keyops_rotate_key_ids", copy.key_id))
            steps.append(f"Replace {copy.host}:{copy.location}, unless its new owner is the same person: {command}")
        return steps

    def _list_uncovered(self, known: KnownKeys, selected: OwnerKeys) -> list[str]:
        """Return a line for each certificate that may be the person's under another key owner."""
        return [f"{name}: {certificate.summary}" for name, certificate in _find_uncovered(known, selected, self.owner)]

    def _list_sections(
        self,
        known: KnownKeys,
        selected: OwnerKeys,
        items: Sequence[OwnedItem],
        revoked: revocations.RevocationStatus,
        copies: Sequence[Copy],
    ) -> list[Section]:
        own_items = [item for item in items if self.owner in item.people]
        certified = {certificate.key_id for certificate in selected.certificates}
        archived = (selected.key_ids | certified) & known.archived
        disk_keys = {key_id for key_id in archived if locations.is_disk(known.latest[key_id].location)}
        uncertified = _describe_keys(known, copies, selected.key_ids - certified - disk_keys)
        uncertified += [f"{item.host}:{item.location}" for item in own_items if not known.list_keys_of(item)]
        return [
            ("Would be recorded as having left" if self.check_mode else "Has left", [self.owner]),
            *revoked.list_sections(self.check_mode),
            ("Not revoked, because it is a server's, a CA's or a team's", [one.summary for one in selected.mentions]),
            (f"{_NOT_COVERED}, repeat the command with that name", self._list_uncovered(known, selected)),
            ("No unexpired certificate is known; have any that exists revoked by its CA", uncertified),
            ("Archives, which are left as they are", _describe_keys(known, copies, archived)),
            ("Items that are no longer provisioned or renewed", [f"{item.host}:{item.location}" for item in own_items]),
        ]


def resolve_owner(vault: Vault, name: str, items: Sequence[OwnedItem], hosts: Collection[str]) -> Owner:
    """Resolve the name of a departed owner, or raise OptionError if several people have had it."""
    normalized = owner_spellings.normalize(name)
    has_own_departure = standing.has_ever_left(vault, normalized)
    if not has_own_departure:  # otherwise the same command could not finish or cancel that departure
        name = owner_names.replace_former_owner(vault, name)

    def is_owner() -> bool:
        if has_own_departure:
            return True
        owners = [item.owner for item in items]
        owners += [statement.owner for statement in KnownKeys(vault, hosts).latest.values()]
        return any(owner_spellings.normalize(owner) == normalized for owner in owners)

    owner = owner_names.resolve(vault, name, is_owner, ignores_case=True)
    owner.require_unambiguous("departed_owner")
    return owner


def _find_uncovered(known: KnownKeys, selected: OwnerKeys, owner: str) -> list[tuple[str, Certificate]]:
    return owner_keys.list_related(known, selected) + owner_keys.list_same_address(known, selected, owner)


def _spare_all_servers_and_cas(known: KnownKeys, selected: OwnerKeys) -> dict[str, str]:
    """Take their certificates out of ``selected``, even unused ones: the editor of a list must not end them."""
    spared = {}
    for certificate in list(selected.certificates):
        if certificate.key_id not in known.recipients and owner_keys.is_for_server_or_ca(certificate):
            selected.certificates.remove(certificate)
            selected.key_ids.discard(certificate.key_id)
            spared[certificate.key_id] = certificate.summary
    return spared


def _is_in_use(copy: Copy) -> bool:
    """Return whether a copy is an item's current key, which a rotation replaces."""
    if not copy.location or locations.is_disk(copy.location):
        return False
    return KeyLocation.parse(copy.location).without_rotation_suffix == copy.location


def _describe_keys(known: KnownKeys, copies: Sequence[Copy], key_ids: Collection[str]) -> list[str]:
    """Return a line for each key, with its present location, or else that of its item. Rotations rename keys."""
    present = {(copy.host, copy.key_id): copy.location for copy in copies if copy.location}
    lines = []
    for key_id in key_ids:
        statement = known.latest[key_id]
        location = present.get((statement.host, key_id), statement.location.removesuffix(SUCCESSOR_SUFFIX))
        lines.append(Copy(statement.host, location, key_id).describe())
    return sorted(lines)
