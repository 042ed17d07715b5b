# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the vault knows of keys in use besides their archives: their certificates, their replacement, revocations.

Certificates and replacements are a host's own word, and are noted under its name. Neither ever selects a key for a ban
or a revocation: they only say which certificates a selected key has, and where else it may be.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_CERTIFICATE = "keyops-certificate/1"
_REPLACED = "keyops-replacement/1"
_REVOKED = "keyops-revocation/1"
#: The digits of the key ID and of the host's digest in object names, so that a listing selects objects without reads.
_KEY = 24
_HOST = 16
_LARGEST = 64 * 1024


@dataclass(frozen=True)
class KnownCertificate:
    """A certificate that was seen on a host."""

    key_id: str
    host: str
    der: bytes = field(repr=False)


def _name(key_id: str, host: str) -> str:
    return key_id[:_KEY] + notes.hash_host(host)[:_HOST]


def _select(vault: Vault, prefix: str, key_ids: Iterable[str], host: str | None) -> Iterator[str]:
    key_parts = {key_id[:_KEY] for key_id in key_ids}
    host_part = notes.hash_host(host)[:_HOST] if host else None
    for path in paging.walk_paths(vault, prefix):
        name = path.removeprefix(prefix)
        if name[:_KEY] in key_parts or name[_KEY : _KEY + _HOST] == host_part:
            yield path


def parse_certificate(host: str, der: bytes) -> KnownCertificate | None:
    """None for what is not a certificate."""
    if len(der) > _LARGEST:
        return None
    try:
        return KnownCertificate(key_id_of_certificate(der), host, der)
    except FormatError:
        return None


def _decode_certificate(host: str, text: str) -> KnownCertificate | None:
    """Return a host's base64 certificate with its key ID, or None if it is malformed or too large."""
    try:
        der = canonical.decode(text)
    except FormatError:
        return None
    return parse_certificate(host, der)


def decode_certificates(host: str, texts: object, key_ids: Collection[str | None]) -> list[KnownCertificate]:
    """Those of a host's base64 texts that are certificates of these keys."""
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


def add_certificates(vault: Vault, certificates: Iterable[KnownCertificate]) -> None:
    """Note those that are new."""
    certificates_by_path = {}
    for certificate in certificates:
        name = _name(certificate.key_id, certificate.host) + canonical.hash_bytes(certificate.der)[:_KEY]
        certificates_by_path[paths.KNOWN_CERTIFICATES + name] = certificate

    new_paths = certificates_by_path.keys() - vault.exists(certificates_by_path)
    objects = {}
    for path in new_paths:
        certificate = certificates_by_path[path]
        objects[path] = notes.dump(_CERTIFICATE, host=certificate.host, certificate=canonical.encode(certificate.der))
    vault.create(objects)


def read_certificates(vault: Vault, key_ids: Collection[str], host: str | None = None) -> list[KnownCertificate]:
    """The certificates of these keys, and all that this host has had."""
    note_paths = _select(vault, paths.KNOWN_CERTIFICATES, key_ids, host)
    certificates = []
    for note in notes.read(vault, note_paths, _CERTIFICATE, ("host", "certificate")):
        certificate = _decode_certificate(note["host"], note["certificate"])
        if certificate and (certificate.key_id in key_ids or certificate.host == host):
            certificates.append(certificate)
    return certificates


def locate_replacement(key_id: str, host: str) -> str:
    """The object that exists once a rotation on this host has replaced the key."""
    return paths.REPLACED_KEYS + _name(key_id, host)


def add_replacements(vault: Vault, host: str, rows: Iterable[key_rotation.Row]) -> None:
    """Note the changed rows of a switch, which have both key IDs."""
    objects = {}
    for row in rows:
        old_key_id = str(row["old_key_id"])
        content = notes.dump(_REPLACED, key_id=old_key_id, host=host, key=row["key"], successor=str(row["key_id"]))
        objects[locate_replacement(old_key_id, host)] = content
    vault.create(objects)


def read_replacements(vault: Vault, key_ids: Collection[str], host: str | None = None) -> list[dict[str, str]]:
    """``key_id``, ``host``, ``key`` and ``successor`` of each rotation of one of these keys, or on this host."""
    note_paths = _select(vault, paths.REPLACED_KEYS, key_ids, host)
    rotations = notes.read(vault, note_paths, _REPLACED, ("key_id", "host", "key", "successor"))
    return [rotation for rotation in rotations if rotation["key_id"] in key_ids or rotation["host"] == host]


def is_kept_for_reading(key: str, key_id: str) -> bool:
    """Whether the path has the key's ID in it, as that of a predecessor or of a recovered key of a history."""
    return key_id[:16] in key


def warn_of_returned(vault: Vault, host: str, keys: Mapping[str, str]) -> list[str]:
    """A warning for each key that a rotation on this host has replaced; ``keys`` has key IDs by path."""
    locations_by_path = {}
    for location, key_id in keys.items():
        if not is_kept_for_reading(location, key_id):
            locations_by_path[locate_replacement(key_id, host)] = location

    warnings = []
    for path in sorted(vault.exists(locations_by_path)):
        location = locations_by_path[path]
        warnings.append(
            f"{location}: this key was replaced by a rotation and has reappeared, probably from a backup. Replace it "
            f"again with the playbook rotate and -e keyops_rotate_key_ids={keys[location]}"
        )
    return warnings


def find_revoked(vault: Vault, digests: Iterable[str]) -> set[str]:
    """Those of these certificates that were revoked."""
    existing = vault.exists(paths.REVOKED + digest for digest in digests)
    return {path.removeprefix(paths.REVOKED) for path in existing}


def add_revocations(vault: Vault, revokers: Mapping[str, str]) -> None:
    """Note certificates as revoked; ``by`` has ``issuer`` or ``operator`` by digest."""
    objects = {paths.REVOKED + digest: notes.dump(_REVOKED, by=revoker) for digest, revoker in revokers.items()}
    vault.create(objects)
