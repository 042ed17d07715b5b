# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record and find the hosts that have a key on a token, whether or not it is certified or archived (docs/formats.md).

Each host has a journal of its key locations on tokens, and each key has notes that name the hosts to ask.

- A host is named in a key's notes before its journal has the key, so no reader misses it.
- Where a journal lacks a location, the other notes about that host count: earlier releases wrote only those.
- A successor has no user until it is activated, since every host of a shared token sees it. The host that
  activates it first adds it to the journals of all sharers, which have both keys until they record the new one.
- These are unverified claims. A false one keeps a key on a token, until that key is banned or the host is retired.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import spellings
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    KeyLocation,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    host_states,
    key_holders,
    key_notes,
    location_notes,
    notes,
    observed_keys,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import journal, numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import EmptyVault

_USER_FORMAT = "keyops-token-user/1"

#: Key IDs by key location. An empty ID means that the host has given the location up.
KeyIdsByLocation = dict[str, str]


def record(vault: Vault | None, host: str, keys: Mapping[str, str], others: Iterable[str] = ()) -> None:
    """Note which key a host has at each of these locations that is on a token. Only changes are written.

    ``others`` has the host's other declared locations, whose entries are not those of ``keys``.
    """
    changes = {location: key_id for location, key_id in keys.items() if is_tracked(location)}
    if vault is None or isinstance(vault, EmptyVault) or not changes:
        return

    declared = [*changes, *others]

    def revise(table: journal.Table) -> journal.Entries:
        known = _parse_table(table)
        new_ids = {key_id for key_id in changes.values() if key_id}.difference(known.values())
        _add_user(vault, host, new_ids)
        entries = dict(table.entries)
        kept = {}
        for location, recorded in spellings.match(declared, known).items():
            # An entry with another key may be that of a second token with this label.
            if changes.get(location) == known[recorded]:
                kept[location] = entries.pop(recorded)
            elif changes.get(location) == "":
                del entries[recorded]
        return entries | {location: {"key_id": key_id} for location, key_id in changes.items()} | kept

    journal.update(vault, paths.token_keys, notes.hash_host(host), revise)


def record_successor(vault: Vault, host: str, location: str, key_id: str, next_key_id: str) -> None:
    """Note that a host also has the key that is about to replace its key ``key_id`` on a shared HSM."""
    identity = KeyLocation.parse(location).identity

    def revise(table: journal.Table) -> journal.Entries:
        known = _parse_table(table)
        own_location = next((name for name in known if KeyLocation.parse(name).identity == identity), location)
        entry = table.entries.get(own_location, {"key_id": key_id})
        return {**table.entries, own_location: {**entry, "next_key_id": next_key_id}}

    _add_user(vault, host, [next_key_id])
    journal.update(vault, paths.token_keys, notes.hash_host(host), revise)


def release_all(vault: Vault, host: str) -> None:
    """Note that a host has none of its keys any longer, so that they do not count if its name is used again."""
    record(vault, host, dict.fromkeys(read_recorded(vault, [host])[host], ""))


def read_recorded(vault: Vault, hosts: Iterable[str]) -> dict[str, KeyIdsByLocation]:
    """Return the journal of each host."""
    return {host: _parse_table(table) for host, table in _read_tables(vault, hosts).items()}


def read_key_ids(vault: Vault, host: str, identity: str) -> list[str]:
    """Return the ID of the key with this identity in a host's journal, and that of a key which is replacing it."""
    key_ids = []
    for location, members in _read_tables(vault, [host])[host].entries.items():
        if KeyLocation.parse(location).identity == identity:
            key_ids += [members.get("key_id"), members.get("next_key_id")]
    return [key_id for key_id in key_ids if key_id and isinstance(key_id, str)]


def has_given_up(vault: Vault, host: str, identity: str) -> bool:
    """Return whether a host has had a key at the location with this identity, and has none there now."""
    recorded = read_recorded(vault, [host])[host]
    key_ids = {key_id for location, key_id in recorded.items() if KeyLocation.parse(location).identity == identity}
    return key_ids == {""}


def _read_tables(vault: Vault, hosts: Iterable[str]) -> dict[str, journal.Table]:
    hosts_by_digest = {notes.hash_host(host): host for host in hosts}
    tables = journal.read(vault, paths.token_keys, hosts_by_digest)
    return {hosts_by_digest[digest]: table for digest, table in tables.items()}


def find(vault: Vault, key_ids: Collection[str], inventory_hosts: Collection[str]) -> dict[str, set[str]]:
    """Return, by key ID, the hosts in service that are known to have the key on a token.

    A host that the inventory lacks counts until it is retired, because it may belong to another inventory.
    """
    registered = _read_registered(vault, key_ids)
    certified = {(note.key_id, note.host) for note in key_notes.read_certificates(vault, key_ids) if note.host}
    candidates = _list_holders(vault, key_ids, inventory_hosts)
    candidates.update(registered)
    candidates.update(host for _key_id, host in certified)
    for hosts in read_users(vault, key_ids).values():
        candidates.update(hosts)

    states = host_states.read_all(vault, candidates)
    in_service = [host for host, state in states.items() if not state.is_out_of_service]
    tables = _read_tables(vault, in_service)
    recorded = {host: _parse_table(table) for host, table in tables.items()}
    expected = location_notes.find_expected_by_host(vault, in_service) if in_service else {}
    observed = observed_keys.read_all(vault, in_service)
    replaced = {(note["key_id"], note["host"]) for note in key_notes.read_replacements(vault, key_ids)}
    signing_ids = {key_id for keys in registered.values() for key_id in keys.values()}

    users: dict[str, set[str]] = {key_id: set() for key_id in key_ids}
    for host in in_service:
        held = _list_unrecorded(expected.get(host, {}), recorded[host])
        held.update(recorded[host].values())
        held.update(str(members.get("next_key_id")) for members in tables[host].entries.values())

        # No later note withdraws these, so they do not count after a rotation or a rebuild.
        earlier = _list_unrecorded(registered.get(host, {}), recorded[host])
        earlier |= _list_unrecorded(list_certified(observed[host]), recorded[host])
        if not recorded[host] and not observed[host]:  # its locations are unknown, but a signing key stays on its token
            earlier.update(key_id for key_id in signing_ids if (key_id, host) in certified)
        if states[host].state != host_states.REBUILT:
            held.update(key_id for key_id in earlier if (key_id, host) not in replaced)

        for key_id in held.intersection(users):
            users[key_id].add(host)
    return users


def select_ever_used(vault: Vault, host: str, key_ids: Iterable[str]) -> set[str]:
    """Return those of the keys that a host has ever recorded, even if it has given them up."""
    return {key_id for key_id, hosts in read_users(vault, key_ids).items() if host in hosts}


def select_successors(keys: Iterable[str], locations: Iterable[str]) -> list[str]:
    """Return the locations of these keys' successors. A host that gives up a shared key gives up its successor too."""
    identities = {KeyLocation.parse(key).identity for key in keys}
    if not identities:
        return []
    successors = [location for location in map(KeyLocation.parse, locations) if location.is_successor]
    return [
        successor.text
        for successor in successors
        if KeyLocation.parse(successor.without_rotation_suffix).identity in identities
    ]


def can_be_shared(location: str) -> bool:
    """Return whether other hosts may use the very key at a location, as on a token."""
    return KeyLocation.parse(location).capabilities.can_be_shared_by_hosts


def is_tracked(location: str) -> bool:
    """Return whether hosts may share a key location, and it is not that of a successor."""
    return can_be_shared(location) and not KeyLocation.parse(location).is_successor


def _list_unrecorded(keys: Mapping[str, str], recorded: Collection[str]) -> set[str]:
    """Return the IDs of those keys on tokens whose locations are not in a host's journal."""
    matches = spellings.match(keys, recorded)
    return {key_id for location, key_id in keys.items() if is_tracked(location) and location not in matches}


def list_certified(observed: observed_keys.ObservedKeys) -> KeyIdsByLocation:
    """Return the IDs of the keys whose certificates a run has seen on a host."""
    return {location: key.certificate.key_id for location, key in observed.items() if key.certificate}


def _read_registered(vault: Vault, key_ids: Collection[str]) -> dict[str, KeyIdsByLocation]:
    """Return, by host, those of the keys that it has registered as signing keys on a token."""
    registered: dict[str, KeyIdsByLocation] = {}
    for key_id, host in signing_register.read_hosts(vault, key_ids).items():
        location = signing_register.find_location(vault, key_id)
        if can_be_shared(location):
            registered.setdefault(host, {})[location] = key_id
    return registered


def _list_holders(vault: Vault, key_ids: Collection[str], inventory_hosts: Collection[str]) -> set[str]:
    """Return the hosts whose location notes may name one of the keys."""
    archived = {key_id: revisions for key_id, revisions in records.read_valid(vault, key_ids).items() if revisions}
    if not archived:
        return set()
    holders = key_holders.find_candidates(vault, archived, inventory_hosts)
    for revisions in archived.values():
        holders.update(revision.host for revision in revisions)
    return holders


def read_users(vault: Vault, key_ids: Iterable[str]) -> dict[str, set[str]]:
    """Return, by key ID, the hosts that have ever recorded the key."""
    users = {}
    for key_id, contents in numbered.read(vault, paths.token_user, key_ids).items():
        loaded = [notes.load(content, _USER_FORMAT, ("host",)) for content in contents]
        users[key_id] = {note["host"] for note in loaded if note}
    return users


def _add_user(vault: Vault, host: str, key_ids: Collection[str]) -> None:
    content = notes.dump(_USER_FORMAT, host=host)
    unnoted = [key_id for key_id, hosts in read_users(vault, key_ids).items() if host not in hosts]
    numbered.add(vault, paths.token_user, dict.fromkeys(unnoted, lambda _number: content))


def _parse_table(table: journal.Table) -> KeyIdsByLocation:
    keys = {}
    for location, members in table.entries.items():
        if isinstance(members.get("key_id"), str):
            keys[location] = members["key_id"]
    return keys
