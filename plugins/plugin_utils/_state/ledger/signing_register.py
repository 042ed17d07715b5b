# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The signing register: every key that was generated for signing, or was refused because it signs.

A registered key is never archived. Archiving checks the register before and again after it stores a record, and
registering writes before it checks the records, so whichever comes later detects the other. The entry of an Ed25519 key
also covers the X25519 key with the same secret (curve25519.py).

Entries are never removed, and any object under a key's ID counts, readable or not. An attacker therefore cannot hide a
signing key by corrupting its entry. Only keys with a proof of possession are registered, and only an entry with a valid
proof freezes an archive. An attacker therefore cannot block the recovery of another owner's key.

An ML-DSA proof is neither valid nor invalid on a controller with an old library: a query whose answer depends on it
raises AlgorithmUnavailable.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import asdict, dataclass, field

from ....module_utils._base.errors import AlgorithmUnavailable, FormatError, PossessionNotProven
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._pki.keys import curve25519, identity
from ....module_utils._pki.statements import signing_proof
from ..log import event_log
from ..log.task_log import TaskLog
from ..vault import paging
from ..vault.contract import Vault

VERSION = "keyops-signing-key/1"
_PAGE_SIZE = 1000
#: The shorter names below ``signing/`` are the prefixes of other notes.
_KEY_ID_DIGITS = 64
_TIMES_PER_REQUEST = 5000
_FIELDS = {
    "key_id": str,
    "usage": str,
    "algorithm": str,
    "host": str,
    "place": str,
    "created": str,
    "public_key": str,
    "proof": str,
}
SIGNING_USAGES = ("signature", "certificate_signing", "authentication")


@dataclass(frozen=True)
class SigningKey:
    """One entry of the signing register. Its fields are stored by name (docs/formats.md, ``signing/<key ID>``).

    Attributes:
        place: The key's path or PKCS#11 URI on the host.
        proof: The key's signature that proves possession.
    """

    key_id: str
    usage: str
    algorithm: str
    host: str
    place: str
    created: str
    public_key: bytes = field(repr=False)
    proof: bytes = field(repr=False)


def register(vault: Vault, entries: Iterable[SigningKey]) -> frozenset[str]:
    """Add keys to the vault's list of signing keys, which may never be archived, and return the IDs of the new ones.

    Existing entries are not changed.

    Raises:
        FormatError: An entry is malformed; nothing was registered.
        PossessionNotProven: An entry's proof of possession was not signed by its key; nothing was registered.
    """
    objects = {paths.signing_key(entry.key_id): _encode_entry(entry) for entry in entries}
    created_paths = vault.create(objects)
    return frozenset(_get_key_id(path) for path in created_paths)


def register_and_log(vault: Vault, log: TaskLog, entries: Sequence[SigningKey]) -> None:
    """Add keys to the vault's list of signing keys, and log one event for those that were new."""
    if not entries:
        return
    event_log.require_not_migrated(vault)
    new_key_ids = register(vault, entries)
    usages = sorted((entry.key_id, entry.usage) for entry in entries if entry.key_id in new_key_ids)
    if usages:
        log.write("register", "success", usages, new_keys=True)


def find_registered(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Return the given key IDs that have an entry in the vault's list of signing keys, whether or not it is valid."""
    existing_paths = vault.exists(paths.signing_key(key_id) for key_id in key_ids)
    return frozenset(_get_key_id(path) for path in existing_paths)


def list_ids(vault: Vault) -> list[str]:
    """Return the key IDs of all entries, whether or not they are valid."""
    return [_get_key_id(path) for path in paging.walk_paths(vault, paths.SIGNING) if path.count("/") == 1]


def list_covering_ids(key_id: str, public_key: bytes) -> tuple[str, ...]:
    """Return the IDs under which an entry forbids archiving a key: its own, and those of its Ed25519 originals."""
    return (key_id, *curve25519.list_original_ids(public_key))


def find_covering(vault: Vault, public_keys: Mapping[str, bytes]) -> dict[str, str]:
    """Return, by key ID, the ID of an entry that forbids archiving the key. ``public_keys`` is DER by key ID."""
    candidates = []
    for key_id, public_key in public_keys.items():
        candidates += [(key_id, entry_id) for entry_id in list_covering_ids(key_id, public_key)]
    registered = find_registered(vault, {entry_id for _key_id, entry_id in candidates})
    return {key_id: entry_id for key_id, entry_id in candidates if entry_id in registered}


def read_usages(vault: Vault, key_ids: Iterable[str]) -> dict[str, str | None]:
    """Return the usage of each of these keys that is in the vault's list of signing keys, by key ID.

    The usage is None if the entry's proof of possession is invalid.
    """
    usages: dict[str, str | None] = {}
    for key_id, content in _read_entries(vault, key_ids).items():
        if _has_valid_proof(key_id, content):
            usages[key_id] = str(canonical.loads(content)["usage"])
        else:
            usages[key_id] = None
    return usages


def find_proven(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Return the given key IDs whose entry in the vault's list of signing keys has a valid proof of possession."""
    entries = _read_entries(vault, key_ids)
    return frozenset(key_id for key_id, content in entries.items() if _has_valid_proof(key_id, content))


def read_proven(vault: Vault, key_ids: Iterable[str]) -> list[SigningKey]:
    """Return those entries of these keys that have a valid proof of possession."""
    entries = _read_entries(vault, key_ids)
    return [_parse_entry(key_id, content) for key_id, content in entries.items() if _has_valid_proof(key_id, content)]


def read_public_keys(vault: Vault, key_ids: Iterable[str]) -> list[bytes]:
    """Return the DER public keys in those entries of these keys that have the key of their ID. No proof is verified."""
    public_keys = []
    for key_id, content in _read_entries(vault, key_ids).items():
        with contextlib.suppress(FormatError):  # a damaged entry has no usable key
            public_key = canonical.decode_base64(_read_claim(content, "public_key"))
            if identity.key_id(public_key) == key_id:
                public_keys.append(public_key)
    return public_keys


def find_proven_by(vault: Vault, key_ids: Iterable[str], hosts: Iterable[str]) -> dict[str, set[str]]:
    """Return the given key IDs that each host has registered with a valid proof. No other proof is verified."""
    proven: dict[str, set[str]] = {host: set() for host in hosts}
    for key_id, content in _read_entries(vault, key_ids).items():
        host = _read_claim(content, "host")
        if host in proven and _has_valid_proof(key_id, content):
            proven[host].add(key_id)
    return proven


def find_hosts_with_proof(vault: Vault, key_ids: Iterable[str]) -> set[str]:
    """Return the hosts for which this controller can verify that they have registered one of these keys."""
    hosts = set()
    for key_id, content in _read_entries(vault, key_ids).items():
        with contextlib.suppress(AlgorithmUnavailable):  # a missing host only makes a retirement more careful
            if _has_valid_proof(key_id, content):
                hosts.add(str(canonical.loads(content)["host"]))
    return hosts


def read_claimed_hosts(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the host that the entry of each key names. Its proof was verified only when it was registered."""
    return {key_id: _read_claim(content, "host") for key_id, content in _read_entries(vault, key_ids).items()}


def read_claimed_algorithms(vault: Vault, key_ids: Iterable[str]) -> set[str]:
    """Return the algorithms that the entries of these keys name, without verifying them."""
    return {_read_claim(content, "algorithm") for content in _read_entries(vault, key_ids).values()}


def read_claimed_times(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the unverified creation time in the entry of each key that has one; empty if the entry names none."""
    entries = paging.read_each(vault, map(paths.signing_key, key_ids), _TIMES_PER_REQUEST)
    return {_get_key_id(path): _read_creation_time(content) for path, content in entries}


def _read_creation_time(content: bytes) -> str:
    """Return the creation time in a signing key's stored registration, or an empty string if it is malformed."""
    try:
        entry = canonical.loads(content)
    except FormatError:
        return ""
    if not isinstance(entry, dict):
        return ""

    created = entry.get("created")
    if not isinstance(created, str):
        return ""
    return created


def find_claimed_ca_keys(vault: Vault, key_ids: Iterable[str]) -> set[str]:
    """Return those of the key IDs whose entries name the usage certificate_signing, without verifying them."""
    entries = _read_entries(vault, key_ids)
    return {key_id for key_id, content in entries.items() if _read_claim(content, "usage") == "certificate_signing"}


def _read_claim(content: bytes, member: str) -> str:
    """Return a member of an unverified entry, or "" if the entry is malformed."""
    try:
        return str(canonical.load_object(content, VERSION, _FIELDS)[member])
    except FormatError:
        return ""


def iterate_proven(vault: Vault, host: str | None = None) -> Iterator[SigningKey]:
    """Yield every entry with a valid proof of possession, or only those of one host. Both read all entries."""
    return iterate_proven_of(vault, None if host is None else [host])


def iterate_proven_of(
    vault: Vault, hosts: Collection[str] | None, skipped: Set[str] = frozenset()
) -> Iterator[SigningKey]:
    """Yield the entries of these hosts that have a valid proof of possession. None stands for all hosts.

    The entries of the ``skipped`` keys are not read.
    """
    key_ids = (name for name in vault.list_level(paths.SIGNING) if len(name) == _KEY_ID_DIGITS)
    entry_paths = (paths.signing_key(key_id) for key_id in key_ids if key_id not in skipped)
    for path, content in paging.read_each(vault, entry_paths, _PAGE_SIZE):
        key_id = _get_key_id(path)
        if (hosts is None or _read_claim(content, "host") in hosts) and _has_valid_proof(key_id, content):
            yield _parse_entry(key_id, content)


def _parse_entry(key_id: str, content: bytes) -> SigningKey:
    """Parse an entry whose proof is valid."""
    entry = canonical.loads(content)
    return SigningKey(
        key_id=key_id,
        usage=entry["usage"],
        algorithm=entry["algorithm"],
        host=entry["host"],
        place=entry["place"],
        created=entry["created"],
        public_key=canonical.decode_base64(entry["public_key"]),
        proof=canonical.decode_base64(entry["proof"]),
    )


def _read_entries(vault: Vault, key_ids: Iterable[str]) -> dict[str, bytes]:
    """Return the stored, unverified entries of these keys in the vault's list of signing keys, by key ID."""
    objects = vault.read(paths.signing_key(key_id) for key_id in key_ids)
    return {_get_key_id(path): content for path, content in objects.items()}


def _get_key_id(entry_path: str) -> str:
    """Return the key ID from the vault path of an entry in the list of signing keys."""
    return entry_path.split("/")[1]


def _has_valid_proof(key_id: str, content: bytes) -> bool:
    """Return whether a signing key's stored registration is well-formed and has a valid proof of possession."""
    try:
        entry = canonical.load_object(content, VERSION, _FIELDS)
        signing_proof.verify(
            canonical.decode_base64(entry["proof"]), canonical.decode_base64(entry["public_key"]), key_id
        )
    except FormatError, PossessionNotProven:
        return False
    return True


def _encode_entry(entry: SigningKey) -> bytes:
    """Validate a signing key's registration, including its proof of possession, and serialize it for the vault."""
    check_digest(entry.key_id)
    times.parse(entry.created)
    if entry.usage not in SIGNING_USAGES:
        raise FormatError(f"the signing register accepts only signing usages, not {entry.usage}")
    signing_proof.verify(entry.proof, entry.public_key, entry.key_id)

    members = {"format": VERSION, **asdict(entry)}
    members["public_key"] = canonical.encode_base64(entry.public_key)
    members["proof"] = canonical.encode_base64(entry.proof)
    return canonical.dumps(members)
