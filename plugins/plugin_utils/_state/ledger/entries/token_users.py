# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the hosts that have a key on a token, whether or not it is certified or archived (docs/formats.md).

Each host has a journal of its key locations on tokens, and each key has notes that name the hosts to ask.

- A host is named in a key's notes before its journal has the key, so no reader misses it.
- A successor has no user until it is activated, since every host of a shared token sees it. The host that
  activates it first adds it to the journals of all sharers, which have both keys until they record the new one.
- The journal also has the key files whose items have no certificate, because nothing else may show that they exist.
- These are unverified claims. A false one keeps a key on a token, until that key is banned or the host is retired.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from .....module_utils._base.formats import paths
from .....module_utils._base.locations import spellings
from .....module_utils._base.locations.location import KeyLocation
from ...vault import journal, numbered
from ...vault.contract import Vault
from ...vault.open import EmptyVault
from . import notes

_USER_FORMAT = "keyops-token-user/1"
_FILE_MEMBER = "file_key_id"


@dataclass(frozen=True)
class TokenKeys:
    """A host's journal of its keys on tokens.

    Attributes:
        current: The key IDs by location. An empty ID means that the host has given the location up.
        incoming: By location, the ID of the key that is replacing the current one on a shared HSM.
        files: The same as ``current``, by path, for the key files whose items have or had no certificate.
    """

    current: Mapping[str, str] = field(default_factory=dict)
    incoming: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[str, str] = field(default_factory=dict)

    def list_key_ids(self, identity: str) -> list[str]:
        """Return the ID of the key at the location with this identity, and then that of a key which is replacing it."""
        key_ids = _select(self.current, identity) + _select(self.incoming, identity)
        return [key_id for key_id in key_ids if key_id]

    def has_given_up(self, identity: str) -> bool:
        """Return whether the host has had a key at the location with this identity, and has none there now."""
        return set(_select(self.current, identity)) == {""}


def _select(key_ids: Mapping[str, str], identity: str) -> list[str]:
    return [key_id for location, key_id in key_ids.items() if KeyLocation.parse(location).identity == identity]


def record(vault: Vault | None, host: str, keys: Mapping[str, str], others: Iterable[str] = ()) -> None:
    """Note which key a host has at each of these locations that is on a token. Only changes are written.

    ``others`` has the host's other declared locations, whose entries are not those of ``keys``.
    """
    changes = {
        location: key_id for location, key_id in keys.items() if KeyLocation.parse(location).may_have_other_users
    }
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


def record_files(vault: Vault | None, host: str, keys: Mapping[str, str]) -> None:
    """Note which key a host has at each of these locations that is a file. An empty ID gives up a noted one."""
    locations = {location: KeyLocation.parse(location) for location in keys}
    changes = {parsed.normal_form: keys[location] for location, parsed in locations.items() if parsed.file}
    if vault is None or isinstance(vault, EmptyVault) or not changes:
        return

    def revise(table: journal.Table) -> journal.Entries:
        noted = {path: key_id for path, key_id in changes.items() if key_id or path in table.entries}
        return {**table.entries, **{path: {_FILE_MEMBER: key_id} for path, key_id in noted.items()}}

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
    known = read_journals(vault, [host])[host]
    record(vault, host, dict.fromkeys(known.current, ""))
    record_files(vault, host, dict.fromkeys(known.files, ""))


def read_journals(vault: Vault, hosts: Iterable[str]) -> dict[str, TokenKeys]:
    """Return the journal of each host."""
    hosts_by_digest = {notes.hash_host(host): host for host in hosts}
    journals = {}
    for digest, table in journal.read(vault, paths.token_keys, hosts_by_digest).items():
        journals[hosts_by_digest[digest]] = TokenKeys(
            current=_parse_table(table),
            incoming=_parse_table(table, "next_key_id"),
            files=_parse_table(table, _FILE_MEMBER),
        )
    return journals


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


def _parse_table(table: journal.Table, member: str = "key_id") -> dict[str, str]:
    """Return one member of each entry, by location."""
    keys = {}
    for location, members in table.entries.items():
        if isinstance(members.get(member), str):
            keys[location] = members[member]
    return keys
