# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the certificates that are invalid because of a CA above them.

A CA's key is tainted only by a ban, or by the revocation of one of its certificates for compromise. A certificate is
invalid if:

1. a tainted key has issued it, or a certificate in its chain;
2. its chain contains a revoked certificate, whatever the reason. Other chains of the same CA are not affected; or
3. it has no chain, and all certificates that hosts have shown for its CA lead to a tainted key.

An index leads from authority key identifiers to the keys that rules 1 and 3 may concern (ca_notes.py). An entry
decides nothing, and is ignored unless the identifier is that key's. A CA without one costs no further read.
"""

from __future__ import annotations

import contextlib
import hashlib
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import ca_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, der, identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    bans,
    key_notes,
    notes,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries.key_notes import KnownCertificate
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


@dataclass(frozen=True)
class RevokedCas:
    """What the vault knows against the CAs that were looked up.

    Attributes:
        tainted: The identifiers of tainted keys.
        revoked: The digests of revoked CA certificates.
        dependent: The identifiers of the keys whose known certificates all lead to a tainted key.
    """

    tainted: frozenset[str] = frozenset()
    revoked: frozenset[str] = frozenset()
    dependent: frozenset[str] = frozenset()

    def invalidates(self, ca_id: str, chain: Chain = ()) -> bool:
        """Return whether a certificate with this authority key identifier and this chain is invalid."""
        if ca_id in self.tainted or any(link.ca_id in self.tainted for link in chain):  # 1
            return True
        if any(link.digest in self.revoked for link in chain):  # 2
            return True
        return not chain and ca_id in self.dependent  # 3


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


def read(vault: Vault, ca_ids: Iterable[str], chains: Iterable[Chain] = ()) -> RevokedCas:
    """Look up the CAs with these key identifiers, given in hexadecimal, and those in these chains."""
    links: set[Link] = set()
    for chain in chains:
        links.update(chain)
    keys = _read_keys(vault, {link.ca_id for link in links}.union(ca_ids), frozenset())
    revoked = reported_revocations.find(vault, [link.digest for link in links]) if links else set()
    return RevokedCas(keys.tainted, frozenset(revoked), keys.dependent)


def find_invalid(vault: Vault | None, leaves: Iterable[Leaf]) -> set[Leaf]:
    """Return those of the certificates that are invalid because of a CA. A self-signed one depends on none."""
    if vault is None:
        return set()
    ca_ids = {leaf: read_ca_id(leaf.der) for leaf in leaves}
    cas = read(vault, ca_ids.values(), [leaf.chain for leaf in ca_ids])
    affected = [leaf for leaf, ca_id in ca_ids.items() if cas.invalidates(ca_id, leaf.chain)]
    return {leaf for leaf in affected if _has_issuer(leaf.der)}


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


def _read_keys(vault: Vault, ca_ids: set[str], subordinate_ids: frozenset[str]) -> RevokedCas:
    """Look up CAs' keys, except those on whose behalf this is done: two CAs may have certified each other."""
    tainted = set()
    dependent = set()
    for ca_id, key_id in read_index(vault, ca_ids - subordinate_ids - {""}).items():
        known = key_notes.read_certificates(vault, [key_id])
        if ca_id not in _list_identifiers(vault, key_id, known):
            continue
        if bans.find(vault, [key_id]) or vault.exists([paths.tainted_ca(key_id)]):
            tainted.add(ca_id)
            continue
        issuer_ids = _list_issuer_ids(known)
        issuers = _read_keys(vault, issuer_ids, subordinate_ids | {ca_id})
        if issuer_ids and all(map(issuers.invalidates, issuer_ids)):
            dependent.add(ca_id)
    return RevokedCas(tainted=frozenset(tainted), dependent=frozenset(dependent))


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


def _list_identifiers(vault: Vault, key_id: str, known: Sequence[KnownCertificate]) -> list[str]:
    """Return a key's identifiers, computed from one of its certificates or else from the signing register."""
    if known:
        return compute_identifiers(identity.public_key_of_certificate(known[0].der))
    for content in vault.read([paths.signing_key(key_id)]).values():
        with contextlib.suppress(FormatError):  # a damaged entry has no usable key
            entry = canonical.loads(content)
            text = str(entry.get("public_key")) if isinstance(entry, Mapping) else ""
            public_key = canonical.decode_base64(text)
            if identity.key_id(public_key) == key_id:
                return compute_identifiers(public_key)
    return []


def _list_issuer_ids(known: Iterable[KnownCertificate]) -> set[str]:
    """Return the authority key identifiers in those certificates that a host has shown, and that are unexpired."""
    now = times.format_time(times.now())
    issuer_ids = set()
    for certificate in known:
        with contextlib.suppress(FormatError):  # no client accepts a malformed one
            description = describe.describe_certificate(certificate_reading.read_tolerantly(certificate.der, ""))
            if certificate.host and now <= (description["not_after"] or ""):
                issuer_ids.add(read_ca_id(certificate.der))
    return issuer_ids


def _has_issuer(certificate: bytes) -> bool:
    """Return whether this DER is a certificate, and is not self-signed."""
    try:
        facts = certificate_reading.read_tolerantly(certificate, "")
        return facts.kind == certificate_parts.CERTIFICATE and not describe.describe_certificate(facts)["self_signed"]
    except FormatError:
        return False


def _build_path(ca_id: str) -> str:
    return paths.affected_ca(canonical.hash_bytes(ca_id.encode("utf-8", "surrogatepass")))
