# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the vault knows of keys in use besides their archives: their certificates, their replacement, revocations.

Certificates and replacements are a host's own word, and are noted under its name. Neither ever selects a key for a ban
or a revocation: they only say which certificates a selected key has, and where else it may be.
"""

from __future__ import annotations

import contextlib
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
#: Digits of key ID and host digest in names, which let a listing select notes without reading them.
_KEY, _HOST = 24, 16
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
    keys = {key_id[:_KEY] for key_id in key_ids}
    own = notes.hash_host(host)[:_HOST] if host else None
    for path in paging.walk_paths(vault, prefix):
        name = path.removeprefix(prefix)
        if name[:_KEY] in keys or name[_KEY : _KEY + _HOST] == own:
            yield path


def parse_certificate(host: str, der: bytes) -> KnownCertificate | None:
    """None for what is not a certificate."""
    with contextlib.suppress(FormatError):
        return KnownCertificate(key_id_of_certificate(der), host, der) if len(der) <= _LARGEST else None
    return None


def decode_certificates(host: str, texts: object, key_ids: Collection[str | None]) -> list[KnownCertificate]:
    """Those of a host's base64 texts that are certificates of these keys."""
    found = []
    for text in texts if isinstance(texts, list) else ():
        with contextlib.suppress(FormatError):
            found.append(parse_certificate(host, canonical.decode(text)) if isinstance(text, str) else None)
    return [each for each in found if each and each.key_id in key_ids]


def add_certificates(vault: Vault, certificates: Iterable[KnownCertificate]) -> None:
    """Note those that are new."""
    named = {
        paths.KNOWN_CERTIFICATES + _name(each.key_id, each.host) + canonical.hash_bytes(each.der)[:_KEY]: each
        for each in certificates
    }
    new = named.keys() - vault.exists(named)
    vault.create(
        {
            path: notes.dump(_CERTIFICATE, host=named[path].host, certificate=canonical.encode(named[path].der))
            for path in new
        }
    )


def read_certificates(vault: Vault, key_ids: Collection[str], host: str | None = None) -> list[KnownCertificate]:
    """The certificates of these keys, and all that this host has had."""
    found = []
    for note in notes.read(
        vault, _select(vault, paths.KNOWN_CERTIFICATES, key_ids, host), _CERTIFICATE, ("host", "certificate")
    ):
        with contextlib.suppress(FormatError):
            found.append(parse_certificate(note["host"], canonical.decode(note["certificate"])))
    return [each for each in found if each and (each.key_id in key_ids or each.host == host)]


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
    found = notes.read(
        vault, _select(vault, paths.REPLACED_KEYS, key_ids, host), _REPLACED, ("key_id", "host", "key", "successor")
    )
    return [note for note in found if note["key_id"] in key_ids or note["host"] == host]


def is_kept_for_reading(key: str, key_id: str) -> bool:
    """Whether the path has the key's ID in it, as that of a predecessor or of a recovered key of a history."""
    return key_id[:16] in key


def warn_of_returned(vault: Vault, host: str, keys: Mapping[str, str]) -> list[str]:
    """A warning for each key that a rotation on this host has replaced; ``keys`` has key IDs by path."""
    names = {
        locate_replacement(key_id, host): key for key, key_id in keys.items() if not is_kept_for_reading(key, key_id)
    }
    return [
        f"{names[path]}: this key was replaced by a rotation and has reappeared, probably from a backup. Replace it "
        f"again with the playbook rotate and -e keyops_rotate_key_ids={keys[names[path]]}"
        for path in sorted(vault.exists(names))
    ]


def find_revoked(vault: Vault, digests: Iterable[str]) -> set[str]:
    """Those of these certificates that were revoked."""
    return {path.removeprefix(paths.REVOKED) for path in vault.exists(paths.REVOKED + digest for digest in digests)}


def add_revocations(vault: Vault, by: Mapping[str, str]) -> None:
    """Note certificates as revoked; ``by`` has ``issuer`` or ``operator`` by digest."""
    vault.create({paths.REVOKED + digest: notes.dump(_REVOKED, by=who) for digest, who in by.items()})
