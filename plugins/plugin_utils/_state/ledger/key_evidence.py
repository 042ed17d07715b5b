# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Gather what the vault knows about the hosts of some keys. holders.py draws the conclusions.

- A *proof* is an archive record, or an entry of the signing register with a valid signature. Everything else is a
  host's unverified *claim*.
- Each source is read for all keys at once, and only if a question needs it. What is stored by key is read at most once,
  so the evidence does not show later writes.
- Nothing is written, and the duty archiver suffices.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import cached_property, partial
from itertools import chain

from ....module_utils._base.formats import times
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import can_be_shared
from ..vault.contract import Vault
from . import key_movements, location_notes, records, signing_register, standing
from .entries import key_holders, key_notes, observed_keys, token_users
from .entries.key_notes import Replacement
from .entries.token_users import TokenKeys
from .standing import HostState

#: How far the clocks of the controllers that wrote a record and a location note may have differed.
_MAX_CLOCK_SKEW = datetime.timedelta(days=7)

#: The valid revisions of archived keys, by key ID. A key whose records are all damaged has an empty sequence.
Archives = Mapping[str, Sequence[Record]]


@dataclass(frozen=True)
class Proof:
    """A host's proof that it had a key at a location."""

    key_id: str
    host: str
    location: str


@dataclass(frozen=True)
class HostEvidence:
    """What is noted about one host's keys, in any store.

    Attributes:
        expected: By location, the IDs of the archived keys that it should have now.
        replacements: By key ID, its rotations of the keys in question.
    """

    state: HostState = field(default_factory=HostState)
    expected: Mapping[str, str] = field(default_factory=dict)
    replacements: Mapping[str, Replacement] = field(default_factory=dict)


@dataclass(frozen=True)
class TokenEvidence:
    """What else is noted about one host's keys on tokens.

    Attributes:
        registered: The location and ID of each signing key that it has registered.
        observed: The location and ID of each key whose certificate a run last saw there.
        unlocated: The signing keys on tokens whose certificates it has had, if none of its locations is recorded.
    """

    journal: TokenKeys = field(default_factory=TokenKeys)
    registered: tuple[tuple[str, str], ...] = ()
    observed: tuple[tuple[str, str], ...] = ()
    unlocated: frozenset[str] = frozenset()


class KeyEvidence:
    """The proofs and claims about the keys ``key_ids``."""

    def __init__(
        self,
        vault: Vault,
        key_ids: Iterable[str],
        archives: Archives | None = None,
        read_movements: key_movements.ReadHistory | None = None,
    ) -> None:
        """Read nothing yet.

        Args:
            archives: The records of all these keys, if the caller has read them.
            read_movements: Answers from an index of the log. Without it, each such question reads the whole log.
        """
        self.key_ids = dict.fromkeys(key_ids).keys()  # a set that keeps its order
        self._vault = vault
        self._known_archives = archives
        self.read_movements = read_movements or partial(key_movements.read, vault)

    @cached_property
    def archives(self) -> Archives:
        """The revisions of those keys that are archived."""
        known = self._known_archives
        if known is not None:
            return {key_id: known[key_id] for key_id in self.key_ids if key_id in known}
        stored = records.read_revisions(self._vault, self.key_ids)
        return {key_id: records.list_valid(series) for key_id, series in stored.items() if series}

    @cached_property
    def archive_proofs(self) -> tuple[Proof, ...]:
        """The proofs in the keys' archive records."""
        revisions = chain.from_iterable(self.archives.values())
        return tuple(Proof(revision.key_id, revision.host, revision.place) for revision in revisions)

    @cached_property
    def register_proofs(self) -> tuple[Proof, ...]:
        """The proofs in the signing register, which has only the first host of each key."""
        return tuple(Proof(entry.key_id, entry.host, entry.place) for entry in self._register_entries)

    @cached_property
    def registered_at(self) -> Mapping[str, str]:
        """By key ID, the time of its entry in the signing register."""
        return {entry.key_id: entry.created for entry in self._register_entries}

    @cached_property
    def _register_entries(self) -> tuple[signing_register.SigningKey, ...]:
        return tuple(signing_register.read_proven(self._vault, self.key_ids))

    @property
    def proofs(self) -> tuple[Proof, ...]:
        """All proofs of possession."""
        return self.register_proofs + self.archive_proofs

    @cached_property
    def certified(self) -> Mapping[str, Set[str]]:
        """By host, the keys for which it has ever claimed to have a certificate."""
        key_ids: dict[str, set[str]] = {}
        for certificate in key_notes.read_certificates(self._vault, self.key_ids):
            if certificate.host:  # one that an operator has supplied has none
                key_ids.setdefault(certificate.host, set()).add(certificate.key_id)
        return key_ids

    @cached_property
    def replacements(self) -> tuple[Replacement, ...]:
        """The claims that a rotation has replaced one of the keys."""
        return tuple(key_notes.read_replacements(self._vault, self.key_ids))

    @cached_property
    def token_claimants(self) -> Mapping[str, Set[str]]:
        """By key ID, the hosts that have ever claimed to have it on a token, even if they have given it up."""
        return token_users.read_users(self._vault, self.key_ids)

    def read_in_service(self, hosts: Iterable[str]) -> dict[str, HostEvidence]:
        """Return the evidence about those of the hosts that are neither retired nor compromised."""
        states = standing.read_hosts(self._vault, hosts)
        in_service = {host: state for host, state in states.items() if not state.is_out_of_service}
        if not in_service:
            return {}
        return self._combine(in_service, location_notes.find_expected_by_host(self._vault, in_service))

    def read_involved(self, hosts: Set[str]) -> dict[str, HostEvidence]:
        """Return the evidence about those of the hosts that should have one of the keys, or have replaced one.

        The cost depends neither on the number of hosts nor on their history. ``expected`` may lack other keys.
        """
        return self._read_involved(hosts, lambda host: host in hosts)

    def read_all_involved(self, inventory_hosts: Collection[str], skipped: str) -> dict[str, HostEvidence]:
        """Return ``read_involved`` for every host but one, including those that the inventory lacks."""
        return self._read_involved(set(inventory_hosts) - {skipped}, lambda host: host != skipped)

    def _read_involved(self, hosts: Set[str], is_wanted: Callable[[str], bool]) -> dict[str, HostEvidence]:
        expected_by_host = self._read_recent_locations(hosts, is_wanted) if self.archives else {}
        involved = {replacement.host for replacement in self.replacements}
        for host, expected in expected_by_host.items():
            if not self.archives.keys().isdisjoint(expected.values()):
                involved.add(host)
        return self._combine(standing.read_hosts(self._vault, filter(is_wanted, involved)), expected_by_host)

    def find_token_candidates(self, inventory_hosts: Collection[str]) -> set[str]:
        """Return every host that may have one of the keys on a token, including those that the inventory lacks."""
        candidates = {proof.host for proof in self.archive_proofs + self._token_proofs}
        candidates.update(self.certified, *self.token_claimants.values())
        if self.archives:
            candidates.update(key_holders.find_candidates(self._vault, self.archives, inventory_hosts))
        return candidates

    def select_possible_holders(self, hosts: Collection[str]) -> set[str]:
        """Return those of the hosts whose location notes may name one of the keys."""
        return key_holders.select_possible(self._vault, self.key_ids, hosts)

    def read_expected(self, host: str) -> Mapping[str, str]:
        """Return, by location, the IDs of the archived keys that a host should have, whatever its state."""
        return location_notes.find_expected_by_host(self._vault, [host]).get(host, {})

    def read_observed(self, hosts: Collection[str]) -> dict[str, Mapping[str, str]]:
        """Return, by host and location, the ID of the key whose certificate a run last saw there."""
        observed = observed_keys.read_all(self._vault, hosts) if hosts else {}
        return {host: observed_keys.list_last_certified(keys) for host, keys in observed.items()}

    def read_erased(self, hosts: Collection[str]) -> dict[str, frozenset[str]]:
        """Return, by host, the keys that a run has erased there. Unless there is no host, the log is read."""
        if not hosts:
            return {}
        return {host: moved.erased for host, moved in self.read_movements(hosts).hosts.items()}

    def read_journals(self, hosts: Iterable[str]) -> dict[str, TokenKeys]:
        """Return the hosts' journals of their keys on tokens."""
        return token_users.read_journals(self._vault, hosts)

    def read_tokens(self, hosts: Collection[str]) -> dict[str, TokenEvidence]:
        """Return the evidence about these hosts' keys on tokens."""
        observed = observed_keys.read_all(self._vault, hosts)
        signing_ids = frozenset(proof.key_id for proof in self._token_proofs)  # a signing key never leaves its token
        tokens = {}
        for host, journal in self.read_journals(hosts).items():
            registered = [(proof.location, proof.key_id) for proof in self._token_proofs if proof.host == host]
            seen = observed_keys.list_certified(observed[host]).items()
            has_locations = bool(journal.current or observed[host])
            certified = () if has_locations else self.certified.get(host, ())
            tokens[host] = TokenEvidence(journal, tuple(registered), tuple(seen), signing_ids.intersection(certified))
        return tokens

    @cached_property
    def _token_proofs(self) -> tuple[Proof, ...]:
        return tuple(proof for proof in self.register_proofs if can_be_shared(proof.location))

    def _combine(
        self, states: Mapping[str, HostState], expected: Mapping[str, Mapping[str, str]]
    ) -> dict[str, HostEvidence]:
        replacements: dict[str, dict[str, Replacement]] = {}
        for replacement in self.replacements:
            replacements.setdefault(replacement.host, {})[replacement.key_id] = replacement
        return {host: HostEvidence(states[host], expected.get(host, {}), replacements.get(host, {})) for host in states}

    def _read_recent_locations(
        self, hosts: Set[str], is_wanted: Callable[[str], bool]
    ) -> Mapping[str, Mapping[str, str]]:
        """Return expected key IDs by host and location, including every location of the archived keys on wanted hosts.

        A host that is not among ``hosts`` is found only if a record or a holder note names it.
        """
        if location_notes.has_notes(self._vault):
            candidates = set(filter(is_wanted, key_holders.find_all_candidates(self._vault, self.archives, hosts)))
            since = _find_earliest_note_time(self.archives)
            return location_notes.find_recent_by_host(self._vault, candidates, since)
        return location_notes.derive_from_records(self._vault)


def _find_earliest_note_time(archives: Archives) -> str:
    """Return a time before which no location note names one of these keys, or "" if their records show none.

    A key is noted only after its first record is stored.
    """
    for revisions in archives.values():
        if not revisions or revisions[0].number != 1:
            return ""
    first_created = min(revision.created for revision in chain.from_iterable(archives.values()))
    return times.format_time(times.parse(first_created) - _MAX_CLOCK_SKEW)
