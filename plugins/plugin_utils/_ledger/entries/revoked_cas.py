# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the notes about tainted CAs, and identify the CAs above a certificate.

A taint notes that a CA's certificate was revoked for compromise. The index leads from key identifiers to the keys of
the CAs that a ban or a taint may concern. certificate_standing.py evaluates both.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import ca_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, der
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_INDEX_FORMAT = "keyops-affected-ca/1"
_TAINT_FORMAT = "keyops-tainted-ca/1"
_KEY_ID = re.compile("[0-9a-f]{64}")
_IDENTIFIER_SIZE = 20
#: These limit what a host can have stored and looked up for one certificate.
MAX_IDENTIFIER_DIGITS = 128
_MAX_CHAIN_LENGTH = 16


@dataclass(frozen=True)
class Link:
    """A CA certificate in a chain. ``ca_id`` is its authority key identifier in hexadecimal, or empty."""

    digest: str
    ca_id: str


Chain = tuple[Link, ...]


@dataclass(frozen=True)
class Leaf:
    """A certificate, and the chain that is installed or was issued with it."""

    der: bytes = field(repr=False)
    chain: Chain = ()

    @classmethod
    def of(cls, parts: Sequence[CertificateFacts]) -> Leaf:
        """Return the first of these certificates, with its issuers among the others."""
        return cls(parts[0].der, parse_chain(ca_replies.describe_chain(parts)))

    @property
    def digest(self) -> str:
        """The SHA-256 fingerprint."""
        return canonical.hash_bytes(self.der)

    @property
    def ca_id(self) -> str:
        """The authority key identifier in hexadecimal, or empty."""
        return read_ca_id(self.der)

    @property
    def is_self_signed(self) -> bool:
        """Whether no CA has issued it. That includes a CSR, and malformed input."""
        return not _has_issuer(self.der)


def parse_chain(rows: object) -> Chain:
    """Return the chain that a host or a note describes, or raise FormatError."""
    if not isinstance(rows, list):
        raise FormatError("a chain is not a list")
    links = []
    for row in rows[:_MAX_CHAIN_LENGTH]:
        canonical.check_fields(row, {"digest": str, "ca_id": str}, "a CA certificate")
        canonical.check_digest(row["digest"])
        links.append(Link(row["digest"], row["ca_id"][:MAX_IDENTIFIER_DIGITS]))
    return tuple(links)


def add_to_index(vault: Vault, key_ids: Mapping[str, str]) -> None:
    """Add CAs to the index. ``key_ids`` has the ID of each CA's key, by key identifier."""
    vault.create({_build_path(ca_id): notes.dump(_INDEX_FORMAT, key_id=key_id) for ca_id, key_id in key_ids.items()})


def add_taints(vault: Vault, key_ids: Iterable[str]) -> None:
    """Note that a certificate of each of these CA keys was revoked for compromise."""
    vault.create({paths.tainted_ca(key_id): notes.dump(_TAINT_FORMAT) for key_id in key_ids})


def read_ca_id(certificate: bytes) -> str:
    """Return a DER certificate's authority key identifier in hexadecimal, or "" if it has none or is malformed."""
    try:
        _own, identifier = certificate_parts.read_key_identifiers(certificate)
    except FormatError:
        return ""
    return identifier.hex()


def compute_identifiers(public_key: bytes) -> list[str]:
    """Return the usual key identifiers of a DER public key, in hexadecimal."""
    _algorithm, subject_public_key = der.read_sequence(public_key)
    bits = subject_public_key.bits()
    return [
        hashlib.sha1(bits, usedforsecurity=False).hexdigest(),  # RFC 5280 section 4.2.1.2, method 1
        hashlib.sha256(bits).digest()[:_IDENTIFIER_SIZE].hex(),  # RFC 7093 section 2, method 1
    ]


def read_index(vault: Vault, ca_ids: Collection[str]) -> dict[str, str]:
    """Return the key ID of each CA that has a well-formed entry, by key identifier."""
    if not ca_ids:
        return {}
    ca_ids_by_path = {_build_path(ca_id): ca_id for ca_id in ca_ids}
    key_ids = {}
    for path, content in vault.read(ca_ids_by_path).items():
        note = notes.load(content, _INDEX_FORMAT, ("key_id",))
        if note and _KEY_ID.fullmatch(note["key_id"]):
            key_ids[ca_ids_by_path[path]] = note["key_id"]
    return key_ids


def _has_issuer(certificate: bytes) -> bool:
    """Return whether this DER is a certificate, and is not self-signed."""
    try:
        facts = certificate_reading.read_tolerantly(certificate, "")
        return facts.kind == certificate_parts.CERTIFICATE and not describe.describe_certificate(facts)["self_signed"]
    except FormatError:
        return False


def _build_path(ca_id: str) -> str:
    return paths.affected_ca(canonical.hash_bytes(ca_id.encode("utf-8", "surrogatepass")))
