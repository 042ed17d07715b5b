# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search the vault's whole history during an incident, and read each object for that at most once in a run.

The vault has no index by host. This one keeps a few public facts from each object, which a task can hand to the next.

- A prefix is read only if a question needs it. Every task lists it afresh, and reads the names that are new.
- An entry of the signing register is verified only if its host is in question.
- An archived key is indexed once. If a host archives it again during the run, only that host's notes reveal it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import TypedDict

from ....module_utils._base.formats import canonical, paths
from ....module_utils._pki.disks.locations import is_disk
from ..vault.contract import Vault
from . import ca_notes, destroyed_archives, proven_keys, records, signing_register
from .entries import key_notes, token_users
from .entries.key_notes import KnownCertificate

_NAMES_PER_BATCH = 500

#: The kinds of facts. The subject of the first two is a host, and that of the third a recovery agent.
_HOST = "host"
_DISK = "disk"
_AGENTS = "agents"
_CA = "ca"

#: A fact's kind, its subject, and the ID of its key.
_Fact = tuple[str, str, str]


class Section(TypedDict):
    """The names below one prefix that were read, and the key IDs that they gave, by kind of fact and subject."""

    names: list[str]
    key_ids: dict[str, dict[str, list[str]]]


class HistoryIndex:
    """One task's index. ``sections`` is JSON, by prefix, with which the run's next task can start."""

    def __init__(self, vault: Vault, sections: dict[str, Section] | None = None) -> None:
        self.sections = sections or {}
        self._vault = vault
        self._current_prefixes: set[str] = set()

    def list_proven(self, host: str) -> set[str]:
        """Return the keys that a host has archived, registered as signing keys, or signed recovery requests with."""
        archived = self._find(paths.RECORDS, _HOST).get(host, [])
        registered = self._find(paths.SIGNING, _HOST).get(host, [])
        requesters = self._find(paths.REQUESTS, _HOST).get(host, [])
        return proven_keys.find_noted(self._vault, host, archived + registered).union(requesters)

    def list_claimed_on_tokens(self, host: str) -> set[str]:
        """Return the archived or registered keys of any host that this one has ever claimed to have on a token."""
        id_starts = set(self._find(paths.TOKEN_USERS, _HOST).get(host, []))
        if not id_starts:
            return set()
        known = [*self._vault.list_level(paths.RECORDS), *proven_keys.list_ids(self._vault, paths.SIGNING)]
        return {key_id for key_id in known if key_id[: paths.TOKEN_USER_DIGITS] in id_starts}

    def list_disk_hosts(self) -> list[str]:
        """Return the hosts that have archived a disk key."""
        return list(self._find(paths.RECORDS, _DISK))

    def list_agent_samples(self) -> set[str]:
        """Return a few keys whose latest records name the agents of all keys that are not destroyed."""
        return {min(key_ids) for key_ids in self._find(paths.RECORDS, _AGENTS).values()}

    def list_ca_certificates(self) -> list[KnownCertificate]:
        """Return the stored certificates of all keys that have a CA certificate."""
        key_ids = self._find(paths.KNOWN_CERTIFICATES, _CA).get("", [])
        return key_notes.read_certificates(self._vault, set(key_ids))

    def _find(self, prefix: str, kind: str) -> dict[str, list[str]]:
        """Return, by subject, the key IDs in the facts of one kind."""
        section = self.sections.setdefault(prefix, Section(names=[], key_ids={}))
        if prefix not in self._current_prefixes:
            self._add_new_names(prefix, section)
            self._current_prefixes.add(prefix)
        return section["key_ids"].get(kind, {})

    def _add_new_names(self, prefix: str, section: Section) -> None:
        known = set(section["names"])
        new_names = (name for name in self._vault.list_level(prefix) if name not in known)
        while batch := list(islice(new_names, _NAMES_PER_BATCH)):
            for kind, subject, key_id in _READERS[prefix](self._vault, batch):
                by_subject = section["key_ids"].setdefault(kind, {})
                by_subject.setdefault(subject, []).append(key_id)
            section["names"] += batch


def _read_records(vault: Vault, key_ids: list[str]) -> Iterator[_Fact]:
    destroyed = destroyed_archives.find(vault, key_ids)
    for key_id, revisions in records.read_valid(vault, key_ids).items():
        if not revisions:
            continue
        for host in {revision.host for revision in revisions}:
            yield _HOST, host, key_id
        if is_disk(revisions[0].place):
            yield _DISK, revisions[0].host, key_id
        if key_id not in destroyed:
            for agent in records.list_agents(revisions[-1:]):
                certificates = canonical.hash_bytes(agent.encryption_certificate + agent.signing_certificate)
                yield _AGENTS, f"{agent.name} {certificates}", key_id


def _read_register(vault: Vault, names: list[str]) -> Iterator[_Fact]:
    for key_id, host in signing_register.read_claimed_hosts(vault, proven_keys.select_ids(names)).items():
        yield _HOST, host, key_id


def _read_requests(vault: Vault, names: list[str]) -> Iterator[_Fact]:
    for host, key_id in proven_keys.iterate_requester_keys(vault, proven_keys.select_ids(names)):
        yield _HOST, host, key_id


def _read_token_users(vault: Vault, names: list[str]) -> Iterator[_Fact]:
    """Yield facts with only the start of each key ID, because these notes have no more."""
    id_starts = {name[: paths.TOKEN_USER_DIGITS] for name in names}
    for id_start, hosts in token_users.read_users(vault, id_starts).items():
        for host in hosts:
            yield _HOST, host, id_start


def _read_certificates(vault: Vault, names: list[str]) -> Iterator[_Fact]:
    for certificate in key_notes.read_certificate_notes(vault, map(paths.known_certificate, names)):
        if ca_notes.is_ca(certificate.der):
            yield _CA, "", certificate.key_id


_READERS: dict[str, Callable[[Vault, list[str]], Iterable[_Fact]]] = {
    paths.RECORDS: _read_records,
    paths.SIGNING: _read_register,
    paths.REQUESTS: _read_requests,
    paths.TOKEN_USERS: _read_token_users,
    paths.KNOWN_CERTIFICATES: _read_certificates,
}
