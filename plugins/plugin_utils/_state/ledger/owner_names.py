# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Resolve a name that an operator gives to a key owner. Any duty with access to the archive suffices.

1. The ID of a person of the playbook people means that person, whose history includes their former owners.
2. Any other name that owns a key means that owner alone. The people who also have the name are only mentioned.
3. An address means the person who has had it, if there is only one.

A new hold and a departure must miss no key, so they first replace a former owner with the person's ID.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..vault.contract import Vault
from . import owner_spellings, standing
from .entries import person_names
from .entries.person_names import Names

_MAX_NAMED = 10


@dataclass(frozen=True)
class Owner:
    """The key owner to which a name resolves.

    Attributes:
        name: The person's ID, or else the name as it was given.
        person: The person that it means, if any.
        former_owners: Those of the person's former owners that no other person has, normalized.
        related_ids: The IDs of the other people who have the given name.
        advice: It names these people, and the former owners that were left out.
        ambiguity: Why an address selects no key owner.
    """

    name: str
    person: Names | None = None
    former_owners: frozenset[str] = frozenset()
    related_ids: tuple[str, ...] = ()
    advice: tuple[Message, ...] = ()
    ambiguity: Message | None = None

    def require_unambiguous(self, option: str) -> None:
        """Raise OptionError if the name may mean several people."""
        if self.ambiguity:
            raise OptionError(f"{option}: {self.ambiguity.cause}", self.ambiguity.remedy)

    def is_former(self, key_owner: str) -> bool:
        """Return whether the keys of another owner belong to the person's history."""
        return key_owner != self.name and owner_spellings.normalize(key_owner) in self.former_owners


def resolve(vault: Vault, name: str, owns_keys: Callable[[], bool], *, ignores_case: bool = False) -> Owner:
    """Resolve a name to a key owner. ``owns_keys`` may be slow, and is called only if a person has the name.

    Args:
        ignores_case: Whether names that differ only in case are one owner, as they are for a departure.
    """
    normalized = owner_spellings.normalize(name)
    bearers = person_names.find(vault, [name])[normalized]
    if not bearers.people:
        return Owner(name)

    candidates = [person for person in bearers.people if person.normalized_id == normalized]  # 1
    is_id = any(ignores_case or person.id == name for person in candidates)
    if not is_id and owns_keys():  # 2
        return _describe(vault, name, None, bearers.people)
    if not candidates:  # 3
        candidates = [person for person in bearers.people if normalized in person.addresses]
        if len(candidates) > 1 or bearers.is_damaged:
            return Owner(name, ambiguity=_explain_ambiguity(name, bearers))
    return _describe(vault, name, candidates[0] if candidates else None, bearers.people)


def replace_former_owner(vault: Vault, name: str) -> str:
    """Return the ID of the person whose former owner a name is, if nobody else has that name; otherwise the name."""
    normalized = owner_spellings.normalize(name)
    bearers = person_names.find(vault, [name])[normalized]
    if len(bearers.people) != 1 or bearers.is_damaged:
        return name
    person = bearers.people[0]
    return person.id if normalized in person.former_owners else name


def find_claimed(vault: Vault, key_owners: Iterable[str], person: Names) -> set[str]:
    """Return the normalized names of those owners that are the ID or a former owner of any other person."""
    claimed = set()
    for name, bearers in person_names.find(vault, key_owners).items():
        for other in bearers.people:
            if other.normalized_id != person.normalized_id and name in (other.normalized_id, *other.former_owners):
                claimed.add(name)
    return claimed


def find_successors(vault: Vault, addresses: Collection[str]) -> dict[str, set[str]]:
    """Return, by departed owner's address, the IDs of the current people who have it. Both are normalized."""
    ids_by_address = {}
    for address, bearers in person_names.find(vault, addresses).items():
        ids_by_address[address] = {person.normalized_id for person in bearers.people if address in person.addresses}
    departed = standing.find_departed_owners(vault, set().union(*ids_by_address.values()))
    return {address: ids - departed for address, ids in ids_by_address.items()}


def _describe(vault: Vault, name: str, person: Names | None, bearers: Iterable[Names]) -> Owner:
    related_ids = tuple(other.id for other in bearers if other != person)
    advice = []
    if related_ids:
        cause = f"{name!r} is also an address or a former owner of the ID {_quote(related_ids)} in keyops_people"
        remedy = Remedy("To select that person's keys, give the ID as the owner")
        advice.append(Message("owner-name-of-another-person", cause, remedy, place=name))
    if person is None:
        return Owner(name, related_ids=related_ids, advice=tuple(advice))

    claimed = find_claimed(vault, person.former_owners, person)
    if claimed:
        cause = (
            f"the keys of {_quote(claimed)} are not covered, because another person than {person.id!r} has that "
            "name too"
        )
        remedy = offer("Correct the column former_owners, and run people", "correct")
        advice.append(Message("former-owner-of-two-people", cause, remedy, place=person.id))
    return Owner(person.id, person, person.former_owners - claimed, related_ids, tuple(advice))


def _explain_ambiguity(address: str, bearers: person_names.Bearers) -> Message:
    ids = _quote(person.id for person in bearers.people)
    doubt = ", and possibly to others, because a note about it is damaged" if bearers.is_damaged else ""
    cause = f"{address!r} has belonged to the IDs {ids}{doubt}"
    return Message("address-of-several-people", cause, offer("Give the ID of the person", "correct"), place=address)


def _quote(names: Iterable[str]) -> str:
    return join_first([repr(name) for name in sorted(names)], _MAX_NAMED)
