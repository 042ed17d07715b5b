# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search the vault's whole history during an incident, and read each object for that at most once in a run.

The vault has no index by host. This one keeps a few public facts from each object, which a task can hand to the next.

- A prefix is read only if a question needs it. Every task lists it afresh, and reads the names that are new.
- An entry of the signing register is verified only if its host is in question.
- An archived key is indexed once. If a host archives it again during the run, only that host's notes reveal it.
- The log is listed for each question, and the events that concern the hosts in question are read again.
- The first pass over a large prefix may use a scan and the controller's cache (ADR 0051). The caller reads the objects
  of the keys in question outside that pass.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from itertools import islice
from typing import TypedDict

from ....module_utils._base.formats import canonical, paths
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._pki.statements import event_statement
from ..vault import paging
from ..vault.contract import Vault
from . import ca_notes, destroyed_archives, key_movements, proven_keys, records, signing_register
from .entries import key_notes, token_users
from .entries.key_notes import KnownCertificate

_NAMES_PER_BATCH = 500
#: The prefixes that grow with every rotation.
_LARGE_PREFIXES = (paths.RECORDS, paths.SIGNING, paths.EVENTS)

#: The kinds of facts. The subject of the first two is a host, and that of the third a recovery agent.
_HOST = "host"
_DISK = "disk"
_AGENTS = "agents"
_CA = "ca"
_EXPORTED = "exported"
#: These facts, and those of the kind ``_HOST`` in the log, have the path of an event instead of a key ID.
_LEFT = "left to others"
#: The subject is the path of the last event in a batch, and the value is its digest.
_DIGEST = "digest"

#: A fact's kind, its subject, and the ID of its key.
_Fact = tuple[str, str, str]


class Section(TypedDict):
    """The names below one prefix that were read, and the key IDs that they gave, by kind of fact and subject.

    In the log's section, the names are whole paths.
    """

    names: list[str]
    key_ids: dict[str, dict[str, list[str]]]


class HistoryIndex:
    """One task's index. ``sections`` is JSON, by prefix, with which the run's next task can start."""

    def __init__(
        self,
        vault: Vault,
        sections: dict[str, Section] | None = None,
        scanning: Callable[[], AbstractContextManager[None]] = nullcontext,
    ) -> None:
        """Prepare the index. ``scanning`` returns the context of a first pass; by default, that pass uses no scan."""
        self.sections = sections or {}
        self._scanning = scanning
        self._vault = vault
        self._current_prefixes: set[str] = set()

    def list_proven(self, host: str) -> set[str]:
        """Return the keys that a host has archived, registered as signing keys, or signed recovery requests with."""
        archived = self._find(paths.RECORDS, _HOST).get(host, [])
        registered = self._find(paths.SIGNING, _HOST).get(host, [])
        requesters = self._find(paths.REQUESTS, _HOST).get(host, [])
        return proven_keys.find_noted(self._vault, host, archived + registered).union(requesters)

    def list_registered(self, hosts: Iterable[str]) -> list[str]:
        """Return, sorted, the keys whose entries in the signing register name one of the hosts. None is verified."""
        registered = self._find(paths.SIGNING, _HOST)
        return sorted(key_id for host in hosts for key_id in registered.get(host, []))

    def select_proving(self, hosts: Collection[str]) -> set[str]:
        """Return those of the hosts that have archived a key or registered a signing key."""
        proving = set(hosts).intersection(self._find(paths.RECORDS, _HOST))
        registered = self._find(paths.SIGNING, _HOST)
        # One valid entry suffices, so a host's other entries are read only if its first is invalid.
        first_ids = [registered[host][0] for host in hosts if host in registered and host not in proving]
        proving |= signing_register.find_hosts_with_proof(self._vault, first_ids)
        other_ids = self.list_registered(set(hosts) - proving)
        return proving | signing_register.find_hosts_with_proof(self._vault, other_ids)

    def read_movements(self, hosts: Iterable[str]) -> key_movements.History:
        """Return what ``key_movements.read`` does, including the events that this task has written."""
        self._forget_rewritten_log()
        self._current_prefixes.discard(paths.EVENTS)
        names = list(hosts)
        paths_by_host = self._find(paths.EVENTS, _HOST)
        event_paths = set(self._find(paths.EVENTS, _LEFT).get("", []))
        for host in names:
            event_paths.update(paths_by_host.get(host, []))

        objects = paging.read_each(self._vault, sorted(event_paths), _NAMES_PER_BATCH)
        events = event_statement.parse_all(content for _path, content in objects)
        exported = frozenset(self._find(paths.EVENTS, _EXPORTED).get("", []))
        return replace(key_movements.summarize(events, names), exported=exported)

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

    def _forget_rewritten_log(self) -> None:
        """Drop the facts from the log if its last indexed event has changed. A restored vault reuses event numbers."""
        if paths.EVENTS in self._current_prefixes or paths.EVENTS not in self.sections:
            return
        digests = self.sections[paths.EVENTS]["key_ids"].get(_DIGEST)
        if not digests:
            return
        path = max(digests)
        content = self._vault.read([path]).get(path, b"")
        if canonical.hash_bytes(content) not in digests[path]:
            del self.sections[paths.EVENTS]

    def _find(self, prefix: str, kind: str) -> dict[str, list[str]]:
        """Return, by subject, the key IDs in the facts of one kind."""
        is_first_pass = prefix in _LARGE_PREFIXES and prefix not in self.sections
        section = self.sections.setdefault(prefix, Section(names=[], key_ids={}))
        if prefix not in self._current_prefixes:
            with self._scanning() if is_first_pass else nullcontext():
                self._add_new_names(prefix, section)
            self._current_prefixes.add(prefix)
        return section["key_ids"].get(kind, {})

    def _add_new_names(self, prefix: str, section: Section) -> None:
        known = set(section["names"])
        names = paging.walk_paths(self._vault, prefix) if prefix == paths.EVENTS else self._vault.list_level(prefix)
        new_names = (name for name in names if name not in known)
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
            for group in revisions[-1].groups:
                for agent in group.agents:
                    certificates = canonical.hash_bytes(agent.encryption_certificate + agent.signing_certificate)
                    yield _AGENTS, f"{group.name} {agent.name} {certificates}", key_id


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


def _read_events(vault: Vault, event_paths: list[str]) -> Iterator[_Fact]:
    contents = vault.read(event_paths)
    for path, content in contents.items():
        for event in event_statement.parse_all([content]):
            if event.outcome != "success":
                continue
            for key_id in key_movements.select_exported(event):
                yield _EXPORTED, "", key_id
            if key_movements.changes_left_keys(event):
                yield _LEFT, "", path
            host = key_movements.find_affected_host(event)
            if host is not None:
                yield _HOST, host, path
    if contents:
        last_path = max(contents)
        yield _DIGEST, last_path, canonical.hash_bytes(contents[last_path])


_READERS: dict[str, Callable[[Vault, list[str]], Iterable[_Fact]]] = {
    paths.EVENTS: _read_events,
    paths.RECORDS: _read_records,
    paths.SIGNING: _read_register,
    paths.REQUESTS: _read_requests,
    paths.TOKEN_USERS: _read_token_users,
    paths.KNOWN_CERTIFICATES: _read_certificates,
}
