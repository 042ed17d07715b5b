# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which keys a host claims to have or to have had, and where. holders.py answers by key.

These answers may report a key as lost, or keep one. They never select a key for a ban or a revocation: that takes a
proof (proven_keys.py). Only ``release_all`` writes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ..vault.contract import Vault
from . import location_notes, records, signing_register, slot_notes, standing
from .entries import key_notes, observed_keys, token_users
from .entries.key_notes import KnownCertificate, Replacement
from .entries.token_users import TokenKeys

_CA_USAGE = "certificate_signing"


@dataclass(frozen=True)
class UnlistedHost:
    """The certificates that a host has ever had, and the number of its signing keys that have never had one."""

    certificates: Sequence[KnownCertificate] = ()
    uncertified_key_count: int = 0


def find_archived_keys(vault: Vault, hosts: Collection[str]) -> dict[str, dict[str, str]]:
    """Return, for exactly these hosts and by location, the IDs of the archived keys that they should have."""
    expected = location_notes.find_expected_by_host(vault, hosts)
    return {host: expected.get(host, {}) for host in hosts}


def find_token_keys(vault: Vault, host: str) -> TokenKeys:
    """Return the keys that a host has recorded on tokens, and the locations there that it has given up."""
    return token_users.read_journals(vault, [host])[host]


def list_current_keys(vault: Vault, host: str) -> set[str]:
    """Return the key IDs in a host's notes of its archived keys, certificates, tokens and disks. Nothing is listed."""
    key_ids = set(find_archived_keys(vault, [host])[host].values())
    observed = observed_keys.read_all(vault, [host])[host]
    key_ids.update(observed_keys.list_last_certified(observed).values())
    on_tokens = find_token_keys(vault, host)
    key_ids.update(on_tokens.current.values(), on_tokens.incoming.values())
    key_ids.update(note.key_id for note in slot_notes.read(vault, [host])[host])
    return key_ids - {""}


def find_last_seen_files(vault: Vault, hosts: Collection[str]) -> dict[str, dict[str, set[str]]]:
    """Return, by host and path, the IDs of the keys that the vault last saw in each file.

    A run that cannot read a file assumes that it has these keys, but only to wait or to stop: never to remove a file,
    and never to revoke a certificate.
    """
    if not hosts:
        return {}
    archived = find_archived_keys(vault, hosts)
    observed = observed_keys.read_all(vault, hosts)
    journals = token_users.read_journals(vault, hosts)
    files = {}
    for host in hosts:
        seen = observed_keys.list_last_certified(observed[host])
        seen.update({location: key.seen_key for location, key in observed[host].items() if key.seen_key})
        # The journal is out of date for a key that has since been archived or certified.
        uncertified = _group_by_file(journals[host].files.items())
        files[host] = uncertified | _group_by_file([*archived[host].items(), *seen.items()])
    return files


def _group_by_file(keys: Iterable[tuple[str, str]]) -> dict[str, set[str]]:
    """Return, by path, the IDs of those keys that are in files. Each is given with its location."""
    files: dict[str, set[str]] = {}
    for location, key_id in keys:
        path = KeyLocation.parse(location_notes.normalize(location)).file
        if path and key_id:
            files.setdefault(path, set()).add(key_id)
    return files


def list_certificates(vault: Vault, host: str) -> list[KnownCertificate]:
    """Return every certificate that was ever observed on a host. It need not have had their keys."""
    return key_notes.read_certificates(vault, (), host)


def list_key_certificates(vault: Vault, host: str, key_id: str) -> list[bytes]:
    """Return the DER certificates of one key that were ever observed on a host."""
    return [known.der for known in key_notes.read_certificates(vault, [key_id]) if known.host == host]


def read_certificate(vault: Vault, host: str, certificate: observed_keys.Certificate) -> bytes | None:
    """Return the DER of a certificate that a run has seen on a host, if it is stored."""
    known = key_notes.read_certificate(vault, certificate.key_id, host, certificate.digest)
    return known.der if known else None


def find_certificates(vault: Vault, hosts: Collection[str]) -> dict[str, list[KnownCertificate]]:
    """Return ``list_certificates`` for each host, from one listing."""
    return key_notes.CertificateIndex(vault).read(hosts) if hosts else {}


def find_unlisted(vault: Vault, hosts: Collection[str]) -> dict[str, UnlistedHost]:
    """Return the claims of all other hosts than these that are not retired. This lists the signing register."""
    listed = {"", *hosts}  # a certificate that an operator has supplied has no host
    index = key_notes.CertificateIndex(vault)
    uncertified = [key_id for key_id in signing_register.list_ids(vault) if not index.has_key(key_id)]
    key_counts = Counter(signing_register.read_claimed_hosts(vault, uncertified).values())
    names = index.find_other_hosts(listed).union(key_counts) - listed
    names -= standing.find_retired(vault, names)
    return {host: UnlistedHost(certificates, key_counts[host]) for host, certificates in index.read(names).items()}


def find_rotations(vault: Vault, host: str, key_ids: Collection[str]) -> dict[str, Replacement]:
    """Return, by key ID, the rotations that have replaced any of these keys on a host."""
    return key_notes.read_own_replacements(vault, host, key_ids)


def follow_rotations(vault: Vault, host: str, key_id: str) -> str:
    """Follow a host's rotations from a key, and return the ID of the key to which they lead."""
    visited = set()
    while key_id not in visited:
        visited.add(key_id)
        rotations = find_rotations(vault, host, [key_id])
        if rotations:
            key_id = rotations[key_id].successor
    return key_id


def list_lineage(vault: Vault, host: str, key_id: str) -> set[str]:
    """Return the ID of a key, and those of all keys whose rotations on a host lead to it. This lists all rotations."""
    rotations = key_notes.read_replacements(vault, (), host)
    lineage = {key_id}
    while earlier := {rotation.key_id for rotation in rotations if rotation.successor in lineage} - lineage:
        lineage |= earlier
    return lineage


def find_last_token_keys(
    vault: Vault, host: str, usages: Mapping[str, str | None], declared: Collection[str]
) -> dict[str, str]:
    """Return, by location on a token, the ID of the key that the host last had there and has not given up.

    The host's journal decides. For keys that an earlier release generated, the signing register has those of CAs, and
    the recorded certificates have others.

    Args:
        usages: The declared usage of each location in question.
        declared: All declared locations of the host.
    """
    known = _select(find_token_keys(vault, host).current, declared)
    unrecorded_usages = [usage for location, usage in usages.items() if location not in known]
    if unrecorded_usages and not standing.read_host(vault, host).is_rebuilt:
        earlier = _select(_read_certified(vault, host), declared)
        if _CA_USAGE in unrecorded_usages:
            earlier.update(_select(_read_registered_keys(vault, host, [_CA_USAGE]), declared))
        known = {**earlier, **known}
    return {location: known[location] for location in usages if known.get(location)}


def find_last_file_keys(vault: Vault, host: str, key_paths: Collection[str]) -> dict[str, str]:
    """Return, by path, the ID of the key that the host last had in each file whose item has no certificate.

    The ID is empty if the key was given up, or is archived: the location notes decide where an archived key belongs.
    """
    known = _select(find_token_keys(vault, host).files, key_paths) if key_paths else {}
    revisions = records.read_revisions(vault, set(known.values()) - {""})
    return {path: "" if revisions.get(key_id) else key_id for path, key_id in known.items()}


def find_registered_file_keys(vault: Vault, host: str, key_paths: Iterable[str]) -> dict[str, str]:
    """Return, by path, the ID of the last signing key in each file, unless it was removed. Reads the whole register."""
    if standing.read_host(vault, host).is_rebuilt:
        return {}
    known = _select(_read_registered_keys(vault, host, signing_register.SIGNING_USAGES), key_paths)
    return {path: key_id for path, key_id in known.items() if key_id}


def find_last_ca_files(vault: Vault, host: str, key_paths: Iterable[str]) -> dict[str, str]:
    """Return, by path, the ID of the CA's key that the host last had in each file, unless it was removed on purpose."""
    observed = observed_keys.read_all(vault, [host])[host]
    recorded_paths = [path for path in key_paths if path in observed]
    known = observed_keys.list_certified(observed)
    # A run that finds the key missing forgets its certificate. Only then is the whole register read.
    if any(path not in known for path in recorded_paths):
        known = {**_read_registered_keys(vault, host, [_CA_USAGE]), **known}
    return {path: known[path] for path in recorded_paths if known.get(path)}


def find_registered_keys(
    vault: Vault, hosts: Collection[str], registered: Iterable[str] | None = None
) -> dict[str, dict[str, str]]:
    """Return, by host and location, the latest signing key, even if it was removed.

    Args:
        registered: The keys whose entries in the signing register name one of the hosts. Without them, the whole
            register is read.
    """
    if not hosts:
        return {}
    entries: Iterable[signing_register.SigningKey]
    if registered is None:
        entries = signing_register.iterate_proven_of(vault, hosts)
    else:
        entries = signing_register.read_proven(vault, registered)

    keys: dict[str, dict[str, str]] = {host: {} for host in hosts}
    for entry in sorted(entries, key=lambda entry: (entry.created, entry.key_id)):
        keys[entry.host][entry.place] = entry.key_id
    for host, key_ids in keys.items():
        rotated = find_rotations(vault, host, list(key_ids.values()))
        for location, key_id in key_ids.items():
            if key_id in rotated:
                key_ids[location] = follow_rotations(vault, host, key_id)
    return keys


def list_key_locations(vault: Vault, host: str, expected: Iterable[str]) -> set[str]:
    """Return the locations at which a host should have keys. ``expected`` locates the archived ones."""
    on_tokens = [location for location, key_id in find_token_keys(vault, host).current.items() if key_id]
    return {*on_tokens, *expected, *_read_certified(vault, host)}


def release_all(vault: Vault, host: str) -> None:
    """Empty the vault's lists of the keys that a host should have, so that none is later reported as lost or in use."""
    token_users.release_all(vault, host)
    expected = location_notes.find_expected(vault, host)
    location_notes.record_changes(vault, host, dict.fromkeys(expected, ""), expected)


def _read_certified(vault: Vault, host: str) -> dict[str, str]:
    return observed_keys.list_certified(observed_keys.read_all(vault, [host])[host])


def _select(key_ids: Mapping[str, str], declared: Iterable[str]) -> dict[str, str]:
    """Return the key IDs of the declared locations, from those by stored location."""
    return {location: key_ids[stored] for location, stored in spellings.match(declared, key_ids).items()}


def _read_registered_keys(vault: Vault, host: str, usages: Collection[str]) -> dict[str, str]:
    """Return, by location, the ID of the host's latest key with such a usage; empty if it was removed on purpose."""
    key_ids = {}
    for entry in sorted(signing_register.iterate_proven(vault, host), key=lambda entry: entry.created):
        if entry.usage in usages:
            key_ids[entry.place] = entry.key_id
    if not key_ids:
        return {}

    successors = {note.key_id: note.successor for note in key_notes.read_replacements(vault, (), host)}
    removed = location_notes.find_removed_keys(vault)
    latest = {}
    for location, registered_id in key_ids.items():
        key_id = registered_id
        while key_id in successors:
            key_id = successors.pop(key_id)
        latest[location] = "" if (host, key_id) in removed else key_id
    return latest
