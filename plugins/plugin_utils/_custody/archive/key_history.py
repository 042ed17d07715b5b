# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find an owner's key history: every key that was ever archived for that owner, on any host.

Records are claims (see records.py). A false record can add a key ID to the list, for which no agent then has a share.
It cannot remove a key from the list.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, islice

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import ObjectNotFound, OptionError
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._certificates import email_addresses
from ..._state.ledger import decisions, destroyed_archives, owner_names, owner_spellings, records
from ..._state.ledger.commands import format_assignment, format_option, format_owner_option
from ..._state.ledger.owner_names import Owner
from ..._state.ledger.records import RevisionsByKey
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest
from . import certificate_addresses, short_ids

#: The number of keys whose records are read at once.
_KEYS_PER_BATCH = 500
_MAX_NAMED_OWNERS = 10
_MAX_NAMED_KEYS = 10
_DATA_OWNER_HINT = "in recover_data, the owner is keyops_data_owner"


@dataclass(frozen=True)
class _OtherKey:
    """A key outside the history, with its owners and its certificates in DER."""

    key_id: str
    owners: set[str]
    certificates: set[bytes]


@dataclass(frozen=True)
class KeyHistory:
    """The archived keys of one owner.

    Attributes:
        owner: The meaning of the name that was given.
        revisions: The revisions of each key's record, sorted by key ID.
        unknown: The IDs of the keys without a valid revision, whose owner is therefore unknown.
        owners: All key owners in the vault.
        other_owners: If the owner's name is an email address, the IDs of further keys for it, by their owners.
        former: By former owner of the person, the revisions of the further keys in the history.
        namesakes: By owner and address, the IDs of the remaining keys with a certificate for another of the addresses.
    """

    owner: Owner
    revisions: RevisionsByKey = field(repr=False)
    unknown: tuple[str, ...]
    owners: frozenset[str] = field(default=frozenset(), repr=False)
    other_owners: Mapping[str, Sequence[str]] = field(default_factory=dict)
    former: Mapping[str, RevisionsByKey] = field(default_factory=dict, repr=False)
    namesakes: Mapping[tuple[str, str], Sequence[str]] = field(default_factory=dict)

    def select_by_address(self, key_owner: str, address: str) -> KeyHistory:
        """Return the history of those keys that have a certificate for an email address.

        Raises:
            ObjectNotFound: The owner has keys, but none for this address.
        """
        selected = {}
        addresses: set[str] = set()
        for key_id, revisions in self.revisions.items():
            key_addresses = certificate_addresses.collect(records.list_valid(revisions))
            addresses |= key_addresses
            if email_addresses.normalize(address) in key_addresses:
                selected[key_id] = revisions
        if self.revisions and not selected:
            remedy = offer("look the address up with the playbook status", "correct")
            nearest = suggest(address, addresses)
            raise ObjectNotFound(f"email: no key of {key_owner!r} has a certificate for {address!r}{nearest}", remedy)
        return replace(self, revisions=selected, other_owners={}, former={}, namesakes={})

    def omit_requested(self, key_owners: Collection[str], key_ids: set[str]) -> KeyHistory:
        """Return the history without the other owners whose keys are in other requests.

        Args:
            key_owners: The former owners whose keys the same run requests.
            key_ids: The keys that earlier runs have requested.
        """
        former = {
            name: keys for name, keys in self.former.items() if name not in key_owners and not key_ids.issuperset(keys)
        }
        namesakes = {names: keys for names, keys in self.namesakes.items() if not key_ids.issuperset(keys)}
        other_owners = {name: keys for name, keys in self.other_owners.items() if not key_ids.issuperset(keys)}
        return replace(self, former=former, namesakes=namesakes, other_owners=other_owners)

    def list_unrequested(self) -> list[Message]:
        """Name the keys that may be the person's, and that a recovery request for this one owner cannot have."""
        found = [*self.owner.advice, *(self._explain_former_owner(name) for name in sorted(self.former))]
        if self.other_owners:
            cause, remedy = self._explain_other_owners(self.owner.name)
            cause = f"this request is incomplete. {cause}"
            found.append(Message("request-is-incomplete", cause, remedy, place=self.owner.name))
        for (key_owner, address), key_ids in islice(sorted(self.namesakes.items()), _MAX_NAMED_OWNERS):
            cause = (
                f"not requested: {join_first(key_ids, _MAX_NAMED_KEYS)}, with a certificate for {address!r} but the "
                f"owner {key_owner!r}"
            )
            remedy = offer(
                f"If that is the same person, repeat this with {format_owner_option(key_owner)} "
                f"{format_option('keyops_request_email', address)} ({_DATA_OWNER_HINT})",
                "correct",
            )
            found.append(Message("request-is-incomplete", cause, remedy, place=self.owner.name))
        if len(self.namesakes) > _MAX_NAMED_OWNERS:
            cause = "further owners have keys for these addresses"
            remedy = offer("look them up with the playbook status", "correct")
            found.append(Message("request-is-incomplete", cause, remedy, place=self.owner.name))
        return found

    @property
    def other_key_ids(self) -> list[str]:
        """The IDs of the keys in ``other_owners``."""
        return sorted(set(chain.from_iterable(self.other_owners.values())))

    @property
    def uncovered_ids(self) -> set[str]:
        """The IDs of the other owners' keys that may be the person's."""
        return set(self.other_key_ids).union(*self.namesakes.values())

    def list_uncovered(self) -> list[Message]:
        """Name the keys that may be the person's, and that a decision does not cover."""
        if not self.uncovered_ids:
            return list(self.owner.advice)
        cause, remedy = self._explain_uncovered(self.uncovered_ids)
        return [*self.owner.advice, Message("selection-is-incomplete", cause, remedy, place=self.owner.name)]

    def list_unheld(self, vault: Vault, reason: str) -> list[Message]:
        """Name the keys that may be the person's, and that still lack a hold with this reason."""
        key_ids = self.uncovered_ids
        if key_ids:
            active = decisions.find_active_holds(vault, sorted(key_ids))
            key_ids -= {key_id for key_id, holds in active.items() if any(hold["reason"] == reason for hold in holds)}
            key_ids.difference_update(destroyed_archives.find(vault, sorted(key_ids)))
        if not key_ids:
            return list(self.owner.advice)
        cause, remedy = self._explain_uncovered(key_ids)
        return [*self.owner.advice, Message("hold-is-incomplete", cause, remedy, place=self.owner.name)]

    def _explain_uncovered(self, key_ids: set[str]) -> tuple[str, Remedy]:
        names = {*self.other_owners, *(key_owner for key_owner, _address in self.namesakes)}
        owners = join_first([repr(name) for name in sorted(names)], _MAX_NAMED_OWNERS)
        cause = (
            f"not covered: {len(key_ids)} key(s) with a certificate for an address of {self.owner.name!r}, but "
            f"archived for {owners}"
        )
        option = format_option("keyops_decision_keys", sorted(key_ids))
        return cause, offer(
            f"If they are the same person's, repeat this without the owner, and with {option}", "correct"
        )

    def _explain_former_owner(self, key_owner: str) -> Message:
        cause = (
            f"{len(self.former[key_owner])} key(s) of {self.owner.name!r} have the former owner {key_owner!r}, and "
            "need a request of their own"
        )
        remedy = offer(
            f"Repeat this with {format_owner_option(key_owner)} ({_DATA_OWNER_HINT}, with another keyops_data_folder)",
            "correct",
        )
        return Message("request-is-incomplete", cause, remedy, place=self.owner.name)

    def _explain_other_owners(self, key_owner: str) -> tuple[str, Remedy]:
        """Name the other owners of keys that are certified for the owner's address, and how to request these keys."""
        names = sorted(self.other_owners)
        owner_variable = format_assignment("keyops_key_owner", names[0])
        address_variable = format_assignment("keyops_request_email", key_owner)
        remedy = offer(f"Request them with {owner_variable} and {address_variable}", "correct")
        listed = join_first([repr(name) for name in names], _MAX_NAMED_OWNERS)
        return f"Keys with a certificate for {key_owner!r} are archived for {listed}", remedy + f" ({_DATA_OWNER_HINT})"

    def explain_selection_by_id(self, address: str) -> ObjectNotFound:
        """Return the error for an address that is not an owner, in a task that cannot select by address."""
        owners = join_first([repr(name) for name in sorted(self.other_owners)], _MAX_NAMED_OWNERS)
        remedy = offer("Select them by ID instead", "correct")
        return ObjectNotFound(
            f"key_owner: the vault has no key of this owner. Keys with a certificate for {address!r} are archived for "
            f"{owners}",
            remedy + f", in the option keys or with {format_option('keyops_decision_keys', self.other_key_ids)}",
        )

    def explain_unknown_owner(self, key_owner: str) -> ObjectNotFound:
        """Return the error for an owner without archived keys, which suggests a similar name."""
        if self.former or self.namesakes:
            return _explain_keys_of_others(key_owner, self.list_unrequested())
        if self.other_owners:
            cause, remedy = self._explain_other_owners(key_owner)
            return ObjectNotFound(f"key_owner: the vault has no key of this owner. {cause}", remedy)
        nearest = suggest(key_owner, self.owners)
        remedy = offer("look the owner up with the playbook status", "correct")
        return ObjectNotFound(f"key_owner: the vault has no key of {key_owner!r}{nearest}", remedy)


def _explain_keys_of_others(key_owner: str, omissions: Sequence[Message]) -> ObjectNotFound:
    """Return the error for an owner without archived keys, whose keys may be archived for other owners."""
    details = "; ".join(message.format() for message in omissions)
    steps = remedies.list_steps(message.remedy for message in omissions)
    return ObjectNotFound(f"key_owner: the vault has no key of {key_owner!r}; {details}", Remedy(steps=tuple(steps)))


def resolve_owner(vault: Vault, name: str) -> Owner:
    """Resolve a name to a key owner in the archive, or raise OptionError if several people have had it."""
    owner = owner_names.resolve(vault, name, lambda: _owns_keys(vault, name))
    owner.require_unambiguous("key_owner")
    return owner


def _owns_keys(vault: Vault, name: str) -> bool:
    return any(record.key_owner == name for record in records.iterate_all_valid(vault))


def read(vault: Vault, name: str) -> KeyHistory:
    """Return all archived keys whose archive record names the owner that this name means, in any valid revision.

    The vault has no index by owner, so all records are read. That takes a few seconds for 10,000 keys.

    Raises:
        OptionError: The name is an address that several people have had.
    """
    owner = resolve_owner(vault, name)
    own_revisions: dict[str, tuple[records.RevisionOrProblem, ...]] = {}
    former: dict[str, dict[str, tuple[records.RevisionOrProblem, ...]]] = {}
    without_owner: list[str] = []
    all_owners: set[str] = set()
    other_keys: list[_OtherKey] = []
    listing = records.list_objects(vault)
    while key_ids := [key_id for key_id, _paths in islice(listing, _KEYS_PER_BATCH)]:
        for key_id, revisions in records.read_revisions(vault, key_ids).items():
            owners = collect_owners(revisions)
            all_owners |= owners
            if owner.name in owners:
                own_revisions[key_id] = revisions
            elif former_owners := sorted(filter(owner.is_former, owners)):
                former.setdefault(former_owners[0], {})[key_id] = revisions
            elif revisions and not owners:
                without_owner.append(key_id)
            elif certificates := certificate_addresses.list_certificates(records.list_valid(revisions)):
                other_keys.append(_OtherKey(key_id, owners, certificates))

    history = KeyHistory(owner, own_revisions, tuple(without_owner), frozenset(all_owners), former=former)
    return _add_keys_with_same_address(vault, history, other_keys)


def _add_keys_with_same_address(vault: Vault, history: KeyHistory, other_keys: Iterable[_OtherKey]) -> KeyHistory:
    """Return the history with the other keys that are certified for one of its addresses, except other people's."""
    owner = history.owner
    own_address = email_addresses.normalize(owner.name)
    addresses = {own_address, *(owner.person.addresses if owner.person else ())}
    for revisions in history.revisions.values():
        addresses |= certificate_addresses.collect_personal(records.list_valid(revisions))

    matches = []
    for key in other_keys:
        if shared := certificate_addresses.select_certified(key.certificates, addresses):
            matches.append((key, shared))
    other_people = set(map(owner_spellings.normalize, owner.related_ids))
    if owner.person:
        matching_owners: set[str] = set().union(*(key.owners for key, _shared in matches))
        other_people = owner_names.find_claimed(vault, matching_owners, owner.person)

    other_owners: dict[str, list[str]] = {}
    namesakes: dict[tuple[str, str], list[str]] = {}
    for key, shared in matches:
        if other_people.intersection(map(owner_spellings.normalize, key.owners)):
            continue
        if own_address in shared:
            for key_owner in key.owners:
                other_owners.setdefault(key_owner, []).append(key.key_id)
        else:
            namesakes.setdefault((min(key.owners), min(shared)), []).append(key.key_id)
    return replace(history, other_owners=other_owners, namesakes=namesakes)


def list_owners_to_request(vault: Vault, name: str) -> list[str]:
    """Return the owner of each recovery request that the whole history of a name needs."""
    owner = resolve_owner(vault, name)
    if not owner.former_owners:
        return [name]
    history = read(vault, owner.name)
    former_owners = sorted(history.former)
    return [name, *former_owners] if history.revisions or not former_owners else former_owners


def read_selected_keys(
    vault: Vault, key_ids: Iterable[str] | None, key_owner: str | None, hold_reason: str = ""
) -> RevisionsByKey:
    """Return, by key ID, all revisions of the keys in ``key_ids`` or of an owner's whole history.

    Other owners' keys that may belong to that history are reported. A hold fails until they have it too.

    Raises:
        OptionError: Both ``key_ids`` and ``key_owner`` are given, or neither; or the owner is ambiguous.
        ObjectNotFound: A key or the owner is not in the vault.
    """
    if bool(key_ids) == bool(key_owner):
        raise OptionError("keys: give either keys or key_owner (all keys of that owner), not both")

    if key_owner:
        history = read(vault, key_owner)
        selected = dict(history.revisions)
        for revisions_by_key in history.former.values():
            selected.update(revisions_by_key)
        if selected:
            messages.report(*(history.list_unheld(vault, hold_reason) if hold_reason else history.list_uncovered()))
            return selected
        if history.other_key_ids:
            raise history.explain_selection_by_id(history.owner.name)
        if history.namesakes:
            raise _explain_keys_of_others(history.owner.name, history.list_uncovered())
        raise history.explain_unknown_owner(history.owner.name)

    checked_ids = [short_ids.require_full_key_id(vault, key_id, "keys") for key_id in key_ids or ()]
    revisions_by_key = records.read_revisions(vault, checked_ids)
    records.require_known(vault, revisions_by_key, "keys")
    return revisions_by_key


def collect_owners(revisions: Iterable[records.RevisionOrProblem]) -> set[str]:
    """Return the owners that any valid revision of a key's archive record names.

    All revisions count, so that another host cannot hide an archive from its owner by adding a later one.
    """
    return {revision.key_owner for revision in revisions if isinstance(revision, Record)}
