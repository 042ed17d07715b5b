# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store facts about keys in the vault, apart from their archive records: certificates, rotations and revocations.

Certificates and rotations are unverified claims of a host, and are stored under its name. They never select a key for a
ban or a revocation; they only show which certificates a selected key has, and where else it may be.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._pki.keys.identity import key_id_of_certificate
from .....module_utils._protocol import key_rotation
from ...vault import paging
from ...vault.contract import Vault
from . import notes

_CERTIFICATE_FORMAT = "keyops-certificate/1"
_REPLACEMENT_FORMAT = "keyops-replacement/1"
_REVOCATION_FORMAT = "keyops-revocation/1"
#: The digits of the key ID and of the host's digest in object names, so that a listing selects objects without reads.
_KEY_DIGITS = 24
_HOST_DIGITS = 16
_MAX_CERTIFICATE_SIZE = 64 * 1024

#: The objects of up to this many keys are looked up key by key. For more, one listing of all names costs less.
_MAX_KEYS_TO_LOOK_UP = 32
#: A server sends all names for each look-up, and up to three times for a whole listing.
_MAX_KEYS_TO_LOOK_UP_ON_SERVER = 3

#: The number of names that one look-up lists.
_PAGE_SIZE = 32


@dataclass(frozen=True)
class KnownCertificate:
    """A certificate that was observed on a host."""

    key_id: str
    host: str
    der: bytes = field(repr=False)


@dataclass(frozen=True)
class Replacement:
    """A host's claim that a rotation has replaced its key ``key_id`` at ``location`` with the key ``successor``."""

    key_id: str
    host: str
    location: str
    successor: str
    created: str


def _build_object_name(key_id: str, host: str) -> str:
    """Return the vault object name for a key on a host: prefixes of the key ID and of the host name's digest."""
    return key_id[:_KEY_DIGITS] + _hash_host(host)


def _hash_host(host: str) -> str:
    return notes.hash_host(host)[:_HOST_DIGITS]


def _find_paths(vault: Vault, prefix: str, key_ids: Iterable[str], host: str | None) -> Iterator[str]:
    """Yield the sorted vault paths under a prefix whose names match one of the key IDs or the host."""
    key_parts = {key_id[:_KEY_DIGITS] for key_id in key_ids}
    max_keys = _MAX_KEYS_TO_LOOK_UP_ON_SERVER if vault.is_remote else _MAX_KEYS_TO_LOOK_UP
    if not host and len(key_parts) <= max_keys:
        for key_part in sorted(key_parts):
            yield from _find_paths_of_key(vault, prefix, key_part)
        return

    host_part = _hash_host(host) if host else None
    for path in paging.walk_paths(vault, prefix):
        name = path.removeprefix(prefix)
        if name[:_KEY_DIGITS] in key_parts or name[_KEY_DIGITS : _KEY_DIGITS + _HOST_DIGITS] == host_part:
            yield path


def _find_paths_of_key(vault: Vault, prefix: str, key_part: str) -> Iterator[str]:
    """Yield the vault paths under a prefix whose names start with these digits of a key ID. They sort together."""
    start = prefix + key_part
    after = start
    while True:
        page = vault.list(prefix, after=after, limit=_PAGE_SIZE)
        matches = [path for path in page if path.startswith(start)]
        yield from matches
        if len(matches) < _PAGE_SIZE:
            return
        after = matches[-1]


def parse_certificate(host: str, der: bytes) -> KnownCertificate | None:
    """Return a host's DER certificate with its key ID, or None if it is malformed or too large."""
    if len(der) > _MAX_CERTIFICATE_SIZE:
        return None
    try:
        return KnownCertificate(key_id_of_certificate(der), host, der)
    except FormatError:
        return None


def _decode_certificate(host: str, text: str) -> KnownCertificate | None:
    """Return a host's base64 certificate with its key ID, or None if it is malformed or too large."""
    try:
        der = canonical.decode_base64(text)
    except FormatError:
        return None
    return parse_certificate(host, der)


def decode_certificates(host: str, texts: object, key_ids: Collection[str | None]) -> list[KnownCertificate]:
    """Return the certificates of these keys from a host's list of base64 certificates, ignoring malformed input."""
    if not isinstance(texts, list):
        return []
    certificates = []
    for text in texts:
        if not isinstance(text, str):
            continue
        certificate = _decode_certificate(host, text)
        if certificate and certificate.key_id in key_ids:
            certificates.append(certificate)
    return certificates


def add_certificates(vault: Vault, certificates: Iterable[KnownCertificate], are_new: bool = False) -> None:
    """Store certificates that were observed on hosts, unless the vault already has them.

    Args:
        are_new: They were just issued, so that looking them up first would save no write.
    """
    certificates_by_path = {}
    for certificate in certificates:
        path = _build_certificate_path(certificate.key_id, certificate.host, canonical.hash_bytes(certificate.der))
        certificates_by_path[path] = certificate

    new_paths = set(certificates_by_path)
    if not are_new:
        new_paths -= vault.exists(new_paths)
    objects = {}
    for path in new_paths:
        certificate = certificates_by_path[path]
        objects[path] = notes.dump(
            _CERTIFICATE_FORMAT, host=certificate.host, certificate=canonical.encode_base64(certificate.der)
        )
    vault.create(objects)


def _build_certificate_path(key_id: str, host: str, digest: str) -> str:
    return paths.known_certificate(_build_object_name(key_id, host) + digest[:_KEY_DIGITS])


def read_certificate(vault: Vault, key_id: str, host: str, digest: str) -> KnownCertificate | None:
    """Return a host's stored certificate with this digest, if there is one, without listing the vault."""
    return next(read_certificate_notes(vault, [_build_certificate_path(key_id, host, digest)]), None)


def read_certificates(vault: Vault, key_ids: Collection[str], host: str | None = None) -> list[KnownCertificate]:
    """Return the stored certificates of these keys, and all certificates that were ever observed on ``host``."""
    note_paths = _find_paths(vault, paths.KNOWN_CERTIFICATES, key_ids, host)
    certificates = []
    for certificate in read_certificate_notes(vault, note_paths):
        if certificate.key_id in key_ids or certificate.host == host:
            certificates.append(certificate)
    return certificates


def read_other_certificates(vault: Vault, key_ids: Collection[str], digests: Iterable[str]) -> list[KnownCertificate]:
    """Return the stored certificates of these keys, except those with these digests, which are not read."""
    digest_parts = {digest[:_KEY_DIGITS] for digest in digests}
    all_paths = _find_paths(vault, paths.KNOWN_CERTIFICATES, key_ids, None)
    note_paths = [path for path in all_paths if path[-_KEY_DIGITS:] not in digest_parts]
    return [certificate for certificate in read_certificate_notes(vault, note_paths) if certificate.key_id in key_ids]


class CertificateIndex:
    """One listing of the stored certificates, which answers for any number of hosts."""

    def __init__(self, vault: Vault) -> None:
        """List the certificates, and read none."""
        self._vault = vault
        self._key_parts: set[str] = set()
        self._paths_by_host_part: dict[str, list[str]] = {}
        for path in paging.walk_paths(vault, paths.KNOWN_CERTIFICATES):
            name = path.removeprefix(paths.KNOWN_CERTIFICATES)
            self._key_parts.add(name[:_KEY_DIGITS])
            self._paths_by_host_part.setdefault(name[_KEY_DIGITS : _KEY_DIGITS + _HOST_DIGITS], []).append(path)

    def has_key(self, key_id: str) -> bool:
        """Return whether any certificate of a key is stored."""
        return key_id[:_KEY_DIGITS] in self._key_parts

    def read(self, hosts: Iterable[str]) -> dict[str, list[KnownCertificate]]:
        """Return the certificates that were ever observed on each host."""
        certificates: dict[str, list[KnownCertificate]] = {host: [] for host in hosts}
        note_paths = [path for host in certificates for path in self._paths_by_host_part.get(_hash_host(host), ())]
        for certificate in read_certificate_notes(self._vault, note_paths):
            if certificate.host in certificates:
                certificates[certificate.host].append(certificate)
        return certificates

    def find_other_hosts(self, hosts: Iterable[str]) -> set[str]:
        """Return the names of all other hosts that have had a certificate. One intact note of each is read."""
        other_parts = self._paths_by_host_part.keys() - map(_hash_host, hosts)
        unread = {part: list(self._paths_by_host_part[part]) for part in other_parts}
        names = set()
        while note_paths := [remaining.pop() for remaining in unread.values() if remaining]:
            for certificate in read_certificate_notes(self._vault, note_paths):
                if unread.pop(_hash_host(certificate.host), None) is not None:
                    names.add(certificate.host)
        return names


def iterate_certificates(vault: Vault, skipped: Iterable[str] = ()) -> Iterator[KnownCertificate]:
    """Yield every stored certificate, once for each host on which it was observed, except the ``skipped`` keys'."""
    return read_certificate_notes(vault, notes.walk_key_paths(vault, paths.KNOWN_CERTIFICATES, skipped))


def read_certificate_notes(vault: Vault, note_paths: Iterable[str]) -> Iterator[KnownCertificate]:
    """Yield the certificate of each valid note at these paths."""
    for note in notes.read(vault, note_paths, _CERTIFICATE_FORMAT, ("host", "certificate")):
        certificate = _decode_certificate(note["host"], note["certificate"])
        if certificate:
            yield certificate


def build_replacement_path(key_id: str, host: str) -> str:
    """Return the path of the vault object that exists once a rotation on this host has replaced the key."""
    return paths.replaced_key(_build_object_name(key_id, host))


def add_replacements(vault: Vault, host: str, rows: Iterable[key_rotation.Row]) -> None:
    """Record in the vault which keys a rotation has replaced on a host.

    ``rows`` are the rotation's results, each of which must have the old and the new key ID.
    """
    objects = {}
    for row in rows:
        old_key_id = str(row["old_key_id"])
        content = notes.dump(
            _REPLACEMENT_FORMAT, key_id=old_key_id, host=host, key=row["key"], successor=str(row["key_id"])
        )
        objects[build_replacement_path(old_key_id, host)] = content
    vault.create(objects)


def read_replacements(vault: Vault, key_ids: Collection[str], host: str | None = None) -> list[Replacement]:
    """Return the recorded rotations that replaced one of these keys, or any key on ``host``."""
    rotations = _read_replacement_notes(vault, _find_paths(vault, paths.REPLACED_KEYS, key_ids, host))
    return [rotation for rotation in rotations if rotation.key_id in key_ids or rotation.host == host]


def read_own_replacements(vault: Vault, host: str, key_ids: Collection[str]) -> dict[str, Replacement]:
    """Return, by key ID, the rotations on this host that replaced one of these keys, without listing the vault."""
    note_paths = [build_replacement_path(key_id, host) for key_id in key_ids]
    rotations = {}
    for rotation in _read_replacement_notes(vault, note_paths):
        if rotation.key_id in key_ids and re.fullmatch("[0-9a-f]{64}", rotation.successor):
            rotations[rotation.key_id] = rotation
    return rotations


def _read_replacement_notes(vault: Vault, note_paths: Iterable[str]) -> Iterator[Replacement]:
    for note in notes.read(vault, note_paths, _REPLACEMENT_FORMAT, ("key_id", "host", "key", "successor")):
        yield Replacement(note["key_id"], note["host"], note["key"], note["successor"], note["created"])


def read_certificates_by_digest(vault: Vault, digests: Collection[str]) -> list[bytes]:
    """Return the DER of the stored certificates with these digests. No other certificate is read."""
    if not digests:
        return []
    digest_parts = {digest[:_KEY_DIGITS] for digest in digests}
    all_paths = paging.walk_paths(vault, paths.KNOWN_CERTIFICATES)
    note_paths = (path for path in all_paths if path[-_KEY_DIGITS:] in digest_parts)
    certificates = set()
    for certificate in read_certificate_notes(vault, note_paths):
        if canonical.hash_bytes(certificate.der) in digests:
            certificates.add(certificate.der)
    return sorted(certificates)


def add_revocations(vault: Vault, revokers: Mapping[str, str], crl_times: Mapping[str, str] | None = None) -> None:
    """Record in the vault that certificates are revoked.

    ``revokers`` says, by certificate digest, who reported the revocation: ``issuer`` (the CA) or ``operator``.
    ``crl_times`` has, by digest, the thisUpdate of a CRL that lists the certificate. It becomes the note's time.
    """
    now = times.format_time(times.now())
    objects = {}
    for digest, revoker in revokers.items():
        created = (crl_times or {}).get(digest) or now
        objects[paths.revocation(digest)] = notes.dump(_REVOCATION_FORMAT, by=revoker, created=created)
    vault.create(objects)


def read_revocation_time(vault: Vault, digest: str) -> str | None:
    """Return the time from which CRLs list a revoked certificate, or None if it has no valid note."""
    for note in notes.read(vault, [paths.revocation(digest)], _REVOCATION_FORMAT, ("by",)):
        return note["created"]
    return None


def list_revoked_after(vault: Vault, time: str) -> dict[str, str]:
    """Return, by digest, the result of ``read_revocation_time`` for each certificate for which it is later."""
    found = {}
    for path, content in paging.read_each(vault, paging.walk_paths(vault, paths.REVOKED), _PAGE_SIZE):
        note = notes.load(content, _REVOCATION_FORMAT, ("by",))
        if note and note["created"] > time:
            found[path.removeprefix(paths.REVOKED)] = note["created"]
    return found
