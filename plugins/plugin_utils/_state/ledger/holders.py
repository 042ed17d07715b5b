# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which hosts have or had some keys, from what key_evidence.py gathers. holdings.py answers by host.

Only a proof may select a key for a ban or a revocation. A claim suffices to keep a key or a certificate, to wait for a
host, or to search it.

``find_holders`` answers who holds a key today, in files and on tokens. Removals and revocations ask it, and whatever
concerns only tokens asks ``find_token_users``, which is its part about tokens. Neither counts a retired or compromised
host. Both count one that the inventory lacks, because it may be renamed, or belong to another inventory.

``find_sharers`` answers for whom a rotation waits. That includes compromised hosts, but only those of the inventory.
It names the unknown ones (presence.py) separately, and the rotation warns of them.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from ....module_utils._base.formats import age_locations
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation, can_be_shared
from ..vault.contract import Vault
from . import location_notes, presence
from .entries import key_notes, shared_key_hosts
from .entries.key_notes import Replacement
from .entries.token_users import TokenKeys
from .key_evidence import HostEvidence, KeyEvidence, TokenEvidence
from .presence import RunHosts


@dataclass(frozen=True)
class Holding:
    """How a host holds a key. One that has erased the key, and may have moved it, only needs its certificate.

    Attributes:
        is_unlocated: Only the host's certificate shows that it has the key, which may thus be in any file.
    """

    files: frozenset[str] = frozenset()
    is_on_token: bool = False
    is_unlocated: bool = False

    def has_file(self, path: str) -> bool:
        """Return whether the host may have the key in this file, or as the successor of the key there.

        The location of an age identity stands for its whole file.
        """
        file = age_locations.get_file(path)
        return self.is_unlocated or any(_is_same_item(age_locations.get_file(held), file) for held in self.files)


@dataclass(frozen=True)
class Sharers:
    """The other hosts that share a key, sorted by name. No host is in two lists.

    Attributes:
        using: The hosts that have the key as a current key.
        replaced: The hosts on which a rotation has replaced the key, whether or not they still keep it.
        unknown: The hosts of either kind that the inventory lacks, and that are not retired.
    """

    using: tuple[str, ...]
    replaced: tuple[str, ...]
    unknown: tuple[str, ...] = ()


def select_proven(evidence: KeyEvidence, host: str) -> frozenset[str]:
    """Return the keys that a host has archived, or has registered as signing keys."""
    return frozenset(proof.key_id for proof in evidence.proofs if proof.host == host)


def find_proven_locations(evidence: KeyEvidence, host: str) -> dict[str, tuple[str, ...]]:
    """Return, by key ID, where the host has archived the key; or, without an archive, where any host registered it."""
    proofs = [proof for proof in evidence.archive_proofs if proof.host == host]
    if evidence.key_ids - evidence.archives.keys():
        proofs += [proof for proof in evidence.register_proofs if proof.key_id not in evidence.archives]

    locations: dict[str, tuple[str, ...]] = dict.fromkeys(evidence.key_ids, ())
    for proof in proofs:
        locations[proof.key_id] += (proof.location,)
    return locations


def find_origins(evidence: KeyEvidence) -> dict[str, set[tuple[str, str]]]:
    """Return, by key ID, each host and location at which the key was archived or registered."""
    origins: dict[str, set[tuple[str, str]]] = {key_id: set() for key_id in evidence.key_ids}
    if origins:
        for proof in evidence.proofs:
            origins[proof.key_id].add((proof.host, proof.location))
    return origins


def select_proven_at(evidence: KeyEvidence, host: str, location: str) -> frozenset[str]:
    """Return the keys that were proven to be at a location of the host, or were to replace the key there.

    Any host's entry in the signing register counts, since it has only the first. ``location`` may be a successor's too,
    although a successor is archived under the location of its key.
    """
    proofs = [proof for proof in evidence.archive_proofs if proof.host == host]
    proofs += evidence.register_proofs
    return frozenset(proof.key_id for proof in proofs if proof.location and _is_same_item(proof.location, location))


def _is_same_item(first: str, second: str) -> bool:
    return _identify(first) == _identify(second) or _is_successor(first, second) or _is_successor(second, first)


def _is_successor(location: str, key: str) -> bool:
    """Return whether the successor of ``key`` would be at this location, in its directory or a ``rotation_dir``."""
    rotation_dirs = (None, os.path.dirname(location))
    successors = [KeyLocation.parse(key).locate_successor(directory) for directory in rotation_dirs]
    return _identify(location) in map(_identify, successors)


def _identify(location: str) -> str:
    return KeyLocation.parse(location).identity


def select_replaced(evidence: KeyEvidence) -> frozenset[str]:
    """Return the keys that any host claims to have replaced."""
    return frozenset(replacement.key_id for replacement in evidence.replacements)


def list_past_users(evidence: KeyEvidence) -> frozenset[str]:
    """Return the hosts that have ever claimed a certificate or a rotation of one of the keys, whatever their state."""
    rotating = [replacement.host for replacement in evidence.replacements]
    return frozenset(evidence.certified).union(rotating)


def list_hsm_hosts(vault: Vault, hsm: str, identity: str) -> frozenset[str]:
    """Return the hosts that have ever claimed a key with this identity on a shared HSM, whatever their state."""
    return shared_key_hosts.read(vault, hsm, identity)


def list_hsm_replacements(vault: Vault, hsm: str, identity: str) -> list[Replacement]:
    """Return the claims that a rotation has replaced a key with this identity on a shared HSM."""
    replacements = []
    for host in sorted(list_hsm_hosts(vault, hsm, identity)):
        replacements += key_notes.read_replacements(vault, (), host)
    return [replacement for replacement in replacements if _identify(replacement.location) == identity]


def find_token_users(evidence: KeyEvidence, inventory_hosts: Collection[str]) -> dict[str, frozenset[str]]:
    """Return, by key ID, the hosts in service that are known to have the key on a token."""
    hosts = evidence.read_in_service(evidence.find_token_candidates(inventory_hosts))
    tokens = evidence.read_tokens(hosts)
    return _group_by_key(evidence, {name: _list_token_keys(host, tokens[name]) for name, host in hosts.items()})


def _list_token_keys(host: HostEvidence, token: TokenEvidence) -> set[str]:
    """Return the keys that a host has on tokens.

    Its journal decides. Where that lacks a location, the other notes count: earlier releases wrote only those.
    """
    journal = token.journal
    held = {*journal.current.values(), *journal.incoming.values()}
    held |= _select_unrecorded(host.expected.items(), journal)

    # No later note withdraws the remaining ones, so they do not count after a rebuild or a rotation.
    if host.state.is_rebuilt:
        return held
    earlier = _select_unrecorded(token.registered, journal) | _select_unrecorded(token.observed, journal)
    earlier |= token.unlocated
    return held | earlier.difference(host.replacements)


def _select_unrecorded(keys: Collection[tuple[str, str]], journal: TokenKeys) -> set[str]:
    """Return the key IDs from those pairs of location and ID that are on a token, and not in a host's journal."""
    on_tokens = [location for location, _key_id in keys if KeyLocation.parse(location).may_have_other_users]
    unrecorded = set(on_tokens).difference(spellings.match(on_tokens, journal.current))
    return {key_id for location, key_id in keys if location in unrecorded}


def find_holders(
    evidence: KeyEvidence, inventory_hosts: Collection[str], leaving: Collection[str], hsm_identities: Mapping[str, str]
) -> dict[str, dict[str, Holding]]:
    """Return, by key ID and host, how the hosts in service hold the key.

    Args:
        leaving: The hosts that do not count.
        hsm_identities: By ID, the identity of each key on a shared HSM, which a host can give up without a rotation.
    """
    token_users_by_key = find_token_users(evidence, inventory_hosts)
    candidates = {proof.host for proof in evidence.proofs}
    candidates.update(evidence.certified, evidence.select_possible_holders(inventory_hosts))
    hosts = evidence.read_in_service(candidates.difference(leaving))
    certified = _find_certified(evidence, hosts, hsm_identities)
    locations = _find_locations(evidence, hosts, certified)

    unlocated = {
        key_id: names.difference(locations[key_id], token_users_by_key[key_id]) for key_id, names in certified.items()
    }
    erased = evidence.read_erased(set().union(*unlocated.values()))

    found: dict[str, dict[str, Holding]] = {}
    for key_id in evidence.key_ids:
        on_token = token_users_by_key[key_id].difference(leaving)
        names = on_token.union(certified[key_id], locations[key_id])
        found[key_id] = {}
        for name in names:
            files = [path for path in locations[key_id].get(name, ()) if not can_be_shared(path)]
            is_unlocated = name in unlocated[key_id] and key_id not in erased[name]
            found[key_id][name] = Holding(frozenset(files), name in on_token, is_unlocated)
    return found


def _find_certified(
    evidence: KeyEvidence, hosts: Mapping[str, HostEvidence], hsm_identities: Mapping[str, str]
) -> dict[str, frozenset[str]]:
    """Return, by key ID, those of the hosts that have had a certificate for it, and have not moved on to another."""
    certified = {name: set(evidence.certified.get(name, ())) - host.replacements.keys() for name, host in hosts.items()}
    on_hsms = [name for name, key_ids in certified.items() if not key_ids.isdisjoint(hsm_identities)]
    for name, journal in evidence.read_journals(on_hsms).items():
        certified[name] -= {key_id for key_id, identity in hsm_identities.items() if journal.has_given_up(identity)}
    return _group_by_key(evidence, certified)


def _find_locations(
    evidence: KeyEvidence, hosts: Mapping[str, HostEvidence], certified: Mapping[str, frozenset[str]]
) -> dict[str, dict[str, set[str]]]:
    """Return, by key ID and host, where a host should have the archived key, or has the key in a file."""
    notes = _list_registered_files(evidence, hosts)
    for name, host in hosts.items():
        notes += [(key_id, name, location) for location, key_id in host.expected.items()]
    for name, observed in evidence.read_observed(set().union(*certified.values())).items():
        for location, key_id in observed.items():
            if name in certified.get(key_id, ()):
                notes.append((key_id, name, location))

    locations: dict[str, dict[str, set[str]]] = {key_id: {} for key_id in evidence.key_ids}
    for key_id, name, location in notes:
        if key_id in locations:
            locations[key_id].setdefault(name, set()).add(location)
    return locations


def _list_registered_files(evidence: KeyEvidence, hosts: Mapping[str, HostEvidence]) -> list[tuple[str, str, str]]:
    """Return the key ID, host and path of each signing key that one of the hosts has registered, and still has."""
    proofs = []
    for proof in evidence.register_proofs:
        host = hosts.get(proof.host)
        if host is None or can_be_shared(proof.location):
            continue
        # No later note withdraws an entry of the register, so it does not count after a rebuild or a rotation.
        is_outdated = host.state.is_rebuilt and evidence.registered_at[proof.key_id] < host.state.created
        if not is_outdated and proof.key_id not in host.replacements:
            proofs.append(proof)
    erased = evidence.read_erased({proof.host for proof in proofs})
    return [(proof.key_id, proof.host, proof.location) for proof in proofs if proof.key_id not in erased[proof.host]]


def select_known(evidence: KeyEvidence, host: str) -> frozenset[str]:
    """Return the keys that a host has ever proven or claimed to have, whatever its state."""
    known = set(select_proven(evidence, host))
    known.update(evidence.certified.get(host, ()))
    known.update(evidence.read_expected(host).values())
    known.update(key_id for key_id, hosts in evidence.token_claimants.items() if host in hosts)
    for replacement in evidence.replacements:
        if replacement.host == host:
            known.update((replacement.key_id, replacement.successor))
    return frozenset(known.intersection(evidence.key_ids))


def find_sharers(evidence: KeyEvidence, host: str, inventory_hosts: Collection[str]) -> dict[str, Sharers]:
    """Return, by key ID, the other hosts that use one of a host's keys, or have replaced it.

    Keys without such hosts are omitted, and only an archived key has hosts that use it. A host that has removed the key
    without rotating it does not count.
    """
    if not evidence.key_ids:
        return {}

    others = evidence.read_all_involved(inventory_hosts, skipped=host)
    found = presence.classify({name: other.state for name, other in others.items()}, RunHosts(inventory_hosts))
    using = _group_by_key(evidence, {name: _list_current_keys(other) for name, other in others.items()})
    replaced = _group_by_key(evidence, {name: _list_replaced_keys(other) for name, other in others.items()})

    sharers = {}
    for key_id, users in using.items():
        hosts = (users | replaced[key_id]) - found.gone
        if hosts:
            sharers[key_id] = Sharers(
                using=tuple(sorted(users & found.known)),
                replaced=tuple(sorted((hosts - users) & found.known)),
                unknown=tuple(sorted(hosts & found.unknown)),
            )
    return sharers


def _list_current_keys(host: HostEvidence) -> set[str]:
    """Return the archived keys that a host has, other than predecessors."""
    expected = host.expected.items()
    current = {key_id for location, key_id in expected if not KeyLocation.parse(location).is_predecessor(key_id)}
    for rotation in _list_rotations_since_rebuild(host):
        if age_locations.locate(location_notes.normalize(rotation.location), rotation.key_id) in host.expected:
            current.discard(rotation.key_id)  # an age identity keeps its location when it is replaced
    return current


def _list_replaced_keys(host: HostEvidence) -> set[str]:
    """Return the keys that a rotation has replaced on a host, whether or not it still keeps them."""
    kept = {key_id for location, key_id in host.expected.items() if KeyLocation.parse(location).is_predecessor(key_id)}
    return kept.union(rotation.key_id for rotation in _list_rotations_since_rebuild(host))


def _list_rotations_since_rebuild(host: HostEvidence) -> list[Replacement]:
    if not host.state.is_rebuilt:
        return list(host.replacements.values())
    return [rotation for rotation in host.replacements.values() if rotation.created > host.state.created]


def _group_by_key(evidence: KeyEvidence, key_ids_by_host: Mapping[str, set[str]]) -> dict[str, frozenset[str]]:
    """Return the hosts of each key in question."""
    hosts: dict[str, list[str]] = {key_id: [] for key_id in evidence.key_ids}
    for host, key_ids in key_ids_by_host.items():
        for key_id in hosts.keys() & key_ids:
            hosts[key_id].append(host)
    return {key_id: frozenset(names) for key_id, names in hosts.items()}
