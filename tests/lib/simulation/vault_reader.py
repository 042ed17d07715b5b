# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and decrypt a SQLite vault as docs/formats.md specifies, without any code of the collection."""

from __future__ import annotations

import base64
import contextlib
import functools
import itertools
import json
import shutil
import sqlite3
import tempfile
from collections.abc import Collection, Iterator
from pathlib import Path

from asn1crypto import parser
from Cryptodome.Protocol.SecretSharing import Shamir
from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.kdf.x963kdf import X963KDF

from simulation import pki
from simulation.people import Agent

_AES256_WRAP = bytes.fromhex("300b060960864801650304012d")
#: ECC-CMS-SharedInfo (RFC 5753) and CMSORIforKEMOtherInfo (RFC 9629) for that algorithm.
_ECDH_INFO = b"\x30\x15" + _AES256_WRAP + bytes.fromhex("a206040400000100")
_KEM_INFO = b"\x30\x10" + _AES256_WRAP + bytes.fromhex("020120")


def copy_vault(source: Path, target: Path) -> None:
    """Copy a vault file with its write-ahead log, which a killed run leaves behind."""
    for suffix in ("-shm", "-wal", ""):
        Path(f"{target}{suffix}").unlink(missing_ok=True)
    for suffix in ("", "-wal"):
        if Path(f"{source}{suffix}").exists():
            shutil.copy(f"{source}{suffix}", f"{target}{suffix}")


class VaultContents:
    """The objects of a vault at one moment."""

    def __init__(self, path: Path) -> None:
        """Read a copy of the vault, so that the original stays exactly as the product has left it."""
        self.objects: dict[str, bytes] = {}
        #: The paths of the objects that were destroyed.
        self.destroyed: set[str] = set()
        with tempfile.TemporaryDirectory(dir=path.parents[1]) as directory:
            copy_vault(path, Path(directory, "copy.db"))
            with contextlib.closing(sqlite3.connect(f"{directory}/copy.db")) as connection:
                if connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'object'").fetchone():
                    self.objects = dict(connection.execute("SELECT path, content FROM object ORDER BY number"))
                    self.destroyed = {name for (name,) in connection.execute("SELECT path FROM condemned")}

        #: By key ID, the key's revisions.
        self.records: dict[str, list[dict]] = {}
        for name, content in self.objects.items():
            if name.startswith("records/"):
                self.records.setdefault(name.split("/")[1], []).append(_parse_json(content))

    def has(self, prefix: str) -> bool:
        """Return whether the name of any object begins with this text."""
        return any(name.startswith(prefix) for name in self.objects)

    def is_archived(self, key_id: str) -> bool:
        """Return whether any revision of a key has its sealed key."""
        return any(f"sealed/{record['sealed_key']}" in self.objects for record in self.records.get(key_id, ()))

    def is_given_up(self, key_id: str) -> bool:
        """Return whether a key's archive was destroyed, or its latest sealed key is written off."""
        if key_id not in self.records:
            return False
        prefix = f"destroyed/writeoff/{key_id}/{self.records[key_id][-1]['sealed_key']}/"
        count = sum(path.startswith(prefix) for path in self.objects)
        is_written_off = count > 0 and bool(json.loads(self.objects[f"{prefix}{count}"])["reason"])
        return is_written_off or (self.has(f"destroyed/{key_id}") and not self.is_archived(key_id))

    def list_certificates(self, key_id: str) -> set[str]:
        """Return the certificates in all revisions of a key, in base64."""
        return set().union(*(record["certificates"] for record in self.records.get(key_id, ())))

    def list_retired_sealed_keys(self, key_id: str) -> set[str]:
        """Return the digests of the sealed keys of a key's retired revisions."""
        marks = [content for name, content in self.objects.items() if name.startswith(f"destroyed/revision/{key_id}/")]
        return {_parse_json(mark)["sealed_key"] for mark in marks}

    def is_out_of_service(self, host: str) -> bool:
        """Return whether the last that the vault was told about a host is that it is compromised or retired."""
        notes = [_parse_json(content) for name, content in self.objects.items() if name.startswith("freezes/host/")]
        states = [note["state"] for note in notes if note["host"] == host]
        return bool(states) and states[-1] != "rebuilt"

    def can_open(self, key_id: str, agents: Collection[Agent]) -> bool:
        """Return whether these agents together can decrypt a revision of a key."""
        return self.decrypt(key_id, agents) is not None

    def decrypt(self, key_id: str, agents: Collection[Agent]) -> bytes | None:
        """Return a key's PKCS#8, if these agents together can decrypt a revision of it."""
        for record in self.records.get(key_id, ()):
            sealed_key = self.objects.get(f"sealed/{record['sealed_key']}")
            for index, group in enumerate(record["groups"] if sealed_key else ()):
                shares = tuple(self._decrypt_shares(group, agents))[: group["threshold"]]
                if len(shares) < group["threshold"]:
                    continue
                unwrappers = tuple(agents) if "wrapping" in record else ()
                found_id, plaintext = _open_sealed_key(sealed_key, index, shares, unwrappers)
                if found_id == key_id:
                    return plaintext
        return None

    def can_open_without_layers(self, key_id: str, agents: Collection[Agent]) -> bool:
        """Return whether these agents' shares without a post-quantum layer, from any revisions, decrypt a key."""
        pools: dict[tuple[str, int, int], set[bytes]] = {}
        for record in self.records[key_id]:
            for index, group in enumerate(record["groups"]):
                pool = pools.setdefault((f"sealed/{record['sealed_key']}", index, group["threshold"]), set())
                pool.update(self._decrypt_shares(group, agents, removes_layers=False))

        for (name, index, threshold), pool in pools.items():
            for shares in itertools.combinations(pool if name in self.objects else (), threshold):
                # Shares do not fit together if they have the same number, or if a resharing lies between them.
                with contextlib.suppress(ValueError, keywrap.InvalidUnwrap):
                    return _open_sealed_key(self.objects[name], index, shares)[0] == key_id
        return False

    def list_holders(self, key_id: str, agents: Collection[Agent]) -> frozenset[str]:
        """Return the names of those of these agents whom a revision of a key lists."""
        holders = set()
        for record in self.records[key_id]:
            for group in record["groups"]:
                holders.update(holder["agent_id"] for holder in group["agents"])
        return frozenset(agent.name for agent in agents if agent.agent_id in holders)

    def _decrypt_shares(self, group: dict, agents: Collection[Agent], removes_layers: bool = True) -> Iterator[bytes]:
        by_id = {agent.agent_id: agent for agent in agents}
        for holder in group["agents"]:
            agent = by_id.get(holder["agent_id"])
            name = f"{holder['agent_id']}/{holder['share']}"
            if agent and f"shares/{name}" in self.objects:
                yield _decrypt_share(self.objects[f"shares/{name}"], agent)
            elif agent and removes_layers and f"layered/{name}" in self.objects:
                yield _decrypt_share(_remove_layer(self.objects[f"layered/{name}"], agent), agent)


_parse_json = functools.lru_cache(maxsize=4096)(json.loads)


def _split(element: bytes) -> list[bytes]:
    """Return the members of a constructed DER element."""
    rest = _get_content(element)
    members = []
    while rest:
        length = parser.peek(rest)
        members.append(rest[:length])
        rest = rest[length:]
    return members


def _get_content(element: bytes) -> bytes:
    return parser.parse(element)[4]


def _read_envelope(message: bytes) -> list[bytes]:
    """Return the members of a ContentInfo's AuthEnvelopedData (RFC 5083)."""
    return _split(_split(_split(message)[1])[0])


def _decrypt(envelope: list[bytes], wrapping_key: bytes, wrapped_key: bytes) -> bytes:
    _content_type, algorithm, ciphertext = _split(envelope[2])
    nonce = _get_content(_split(_split(algorithm)[1])[0])
    key = keywrap.aes_key_unwrap(wrapping_key, _get_content(wrapped_key))
    return AESGCM(key).decrypt(nonce, _get_content(ciphertext) + _get_content(envelope[3]), None)


@functools.lru_cache(maxsize=4096)
def _decrypt_share(message: bytes, agent: Agent) -> bytes:
    envelope = _read_envelope(message)
    _version, originator, _algorithm, recipients = _split(_split(envelope[1])[0])
    point = _get_content(_split(_split(originator)[0])[1])[1:]
    peer = ec.EllipticCurvePublicKey.from_encoded_point(agent.encryption_key.curve, point)
    wrapping_key = X963KDF(hashes.SHA256(), 32, _ECDH_INFO).derive(agent.encryption_key.exchange(ec.ECDH(), peer))
    return _decrypt(envelope, wrapping_key, _split(_split(recipients)[0])[1])


@functools.lru_cache(maxsize=4096)
def _remove_layer(message: bytes, agent: Agent) -> bytes:
    envelope = _read_envelope(message)
    recipient = _split(_split(_split(envelope[1])[0])[1])
    secret = agent.post_quantum_key.decapsulate(_get_content(recipient[3]))
    hash_algorithm = hashes.SHA256() if _get_content(recipient[4]).endswith(b"\x1c") else hashes.SHA384()
    return _decrypt(envelope, HKDF(hash_algorithm, 32, None, _KEM_INFO).derive(secret), recipient[-1])


@functools.lru_cache(maxsize=4096)
def _open_sealed_key(
    message: bytes, group_index: int, shares: tuple[bytes, ...], unwrappers: tuple[Agent, ...] = ()
) -> tuple[str, bytes]:
    """Decrypt a sealed key with a quorum of share texts, and return the ID and the PKCS#8 of the key in it.

    For a key from a token, ``unwrappers`` must include the agent of the first share.
    """
    wrapping_key = b""
    for line_index in (-2, -1):
        points = [share.decode().splitlines()[line_index].split("-") for share in shares]
        wrapping_key += Shamir.combine([(int(x), bytes.fromhex(y)) for x, y in points], ssss=True)

    envelope = _read_envelope(message)
    plaintext = _decrypt(envelope, wrapping_key, _split(_split(envelope[1])[group_index])[-1])
    if unwrappers:
        plaintext = _unwrap(plaintext, shares[0], unwrappers)
    return pki.compute_key_id(serialization.load_der_private_key(plaintext, None).public_key()), plaintext


def _unwrap(wrapped: bytes, share: bytes, agents: Collection[Agent]) -> bytes:
    """Return the PKCS#8 of a key that SoftHSM has wrapped, with the session key in an agent's share."""
    fields = dict(line.split(": ", 1) for line in share.decode().splitlines() if ": " in line)
    assert fields["wrapping"] == "aes-kwp"
    (agent,) = [agent for agent in agents if agent.agent_id == fields["agent"]]
    algorithm = hashes.SHA1() if fields["oaep-hash"] == "sha1" else hashes.SHA256()
    oaep = padding.OAEP(padding.MGF1(algorithm), algorithm, None)
    session_key = agent.wrapping_key.decrypt(base64.b64decode(fields["wrapped-key"]), oaep)
    padded = keywrap.aes_key_unwrap_with_padding(session_key, wrapped)
    return padded[: parser.peek(padded)]
