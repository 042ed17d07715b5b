# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether certificates count as revoked, and why.

A certificate is revoked itself if an incident or its issuer has noted that. This cause prevails over that of a CA,
because it may call for a new key, and not only a new certificate.

A CA's key is tainted only by a ban, or by the revocation of one of its certificates for compromise. A certificate is
invalid if:

1. a tainted key has issued it, or a certificate in its chain;
2. its chain contains a revoked certificate, whatever the reason. Other chains of the same CA are not affected; or
3. it has no chain, and all certificates that hosts have shown for its CA lead to a tainted key.

An index leads from authority key identifiers to the keys that rules 1 and 3 may concern (ca_notes.py). An entry
decides nothing, and is ignored unless the identifier is that key's. A CA without one costs no further read.

The notes are under ``signing/``, which the archiver, the auditor and the migrator may read and list. A restorer's or
destroyer's credential raises VaultForbidden.
"""

from __future__ import annotations

import contextlib
import enum
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from ....module_utils._base.errors import FormatError, VaultError
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.keys import identity
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.issuer_types import RevocationRow
from ..vault import paging
from ..vault.contract import Vault
from ..vault.open import EmptyVault
from . import standing, unexpired_certificates
from .certificate_chains import Chain, Link, compute_identifiers, read_ca_id
from .entries import key_notes, reported_revocations, revoked_cas
from .entries.key_notes import KnownCertificate

#: The notes of incidents and those of issuers. A CA signs no CRL that lacks the revocation in either kind.
_NOTE_PREFIXES = (paths.REVOKED, paths.REPORTED_REVOCATIONS)


class RevocationCause(enum.Enum):
    """Why a certificate counts as revoked. The value is the reason that a rotation gives."""

    OWN = "its certificate is revoked"
    OF_CA = "its certificate is from a banned or revoked CA"


class Certificate(Protocol):
    """A certificate itself (``Leaf``), or the facts that a run has recorded about one."""

    @property
    def digest(self) -> str:
        """The SHA-256 fingerprint."""

    @property
    def ca_id(self) -> str:
        """The authority key identifier in hexadecimal, or empty."""

    @property
    def chain(self) -> Chain:
        """The CA certificates that are installed or were issued with it."""

    @property
    def is_self_signed(self) -> bool:
        """Whether it depends on no CA."""


def find_revoked[CertificateT: Certificate](
    vault: Vault | None, certificates: Collection[CertificateT]
) -> dict[CertificateT, RevocationCause]:
    """Return the cause for each of the certificates that counts as revoked; none without a vault."""
    if vault is None or not certificates:
        return {}
    own = find_directly_revoked(vault, certificates)
    of_cas = find_from_revoked_cas(vault, set(certificates) - own)
    return dict.fromkeys(own, RevocationCause.OWN) | dict.fromkeys(of_cas, RevocationCause.OF_CA)


def find_directly_revoked[CertificateT: Certificate](
    vault: Vault, certificates: Collection[CertificateT]
) -> set[CertificateT]:
    """Return those of the certificates that are revoked themselves.

    This is for warnings of what clients may still accept: they trust a banned root until it is removed. It also
    shows which certificates need no further revocation.
    """
    noted = reported_revocations.find(vault, [certificate.digest for certificate in certificates])
    return {certificate for certificate in certificates if certificate.digest in noted}


def find_from_revoked_cas[CertificateT: Certificate](
    vault: Vault, certificates: Iterable[CertificateT]
) -> set[CertificateT]:
    """Return those of the certificates that are invalid because of a CA. This suffices only for newly issued ones."""
    ca_ids = {certificate: certificate.ca_id for certificate in certificates}
    cas = read_cas(vault, ca_ids.values(), [certificate.chain for certificate in ca_ids])
    affected = [certificate for certificate, ca_id in ca_ids.items() if cas.invalidates(ca_id, certificate.chain)]
    return {certificate for certificate in affected if not certificate.is_self_signed}


def find_revoked_in_incidents(vault: Vault, digests: Iterable[str]) -> set[str]:
    """Return those of the certificate digests whose revocation an incident has logged.

    If it was killed before that, the run that publishes the revocation notes it instead (late_revocations.py).

    An incident must still revoke and log a certificate that counts as revoked for another cause.
    To decide whether a certificate may be used, call ``find_revoked``.
    """
    existing = vault.exists(paths.revocation(digest) for digest in digests)
    return {path.removeprefix(paths.REVOKED) for path in existing}


def confirms_withheld(vault: Vault | None, rows: Collection[RevocationRow]) -> bool:
    """Return whether noting an issuer's answer ends a withheld revocation, which another run has published."""
    confirmed = {row["digest"] for row in rows if row["state"] == "revoked"}
    if not confirmed or vault is None or isinstance(vault, EmptyVault):
        return False
    try:
        return bool(find_withheld(vault, confirmed))
    except VaultError:  # noting the answer warns of it
        return False


def find_withheld(vault: Vault, digests: Collection[str]) -> set[str]:
    """Return those of the digests of revoked certificates that no CRL is known to list, since their CA withheld it."""
    if not digests:
        return set()
    return reported_revocations.read_withheld(vault).intersection(digests)


def has_revocations(vault: Vault) -> bool:
    """Return whether the vault notes any revocation."""
    return any(vault.list(prefix, limit=1) for prefix in _NOTE_PREFIXES)


def compute_revocations_digest(vault: Vault) -> str:
    """Return a digest that changes with each new note of a revocation, or "" if there is none. No note is read."""
    note_paths = sorted(map(paths.revocation, _list_noted_digests(vault)))
    return canonical.hash_bytes("\n".join(note_paths).encode()) if note_paths else ""


def list_noted_as_revoked(vault: Vault) -> list[bytes]:
    """Return the DER of the unexpired certificates that an incident or an issuer has noted as revoked."""
    revoked = key_notes.read_certificates_by_digest(vault, _list_noted_digests(vault))
    return [certificate.der for certificate in unexpired_certificates.parse_unexpired(revoked)]


def _list_noted_digests(vault: Vault) -> set[str]:
    digests: set[str] = set()
    for prefix in _NOTE_PREFIXES:
        digests.update(path.removeprefix(prefix) for path in paging.walk_paths(vault, prefix))
    return digests


@dataclass(frozen=True)
class RevokedCas:
    """The bans and revocations that the vault records for the CAs that were looked up.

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


def read_cas(vault: Vault, ca_ids: Iterable[str], chains: Iterable[Chain] = ()) -> RevokedCas:
    """Look up the CAs with these key identifiers, given in hexadecimal, and those in these chains."""
    links: set[Link] = set()
    for chain in chains:
        links.update(chain)
    keys = _read_keys(vault, {link.ca_id for link in links}.union(ca_ids), frozenset())
    revoked = reported_revocations.find(vault, [link.digest for link in links]) if links else set()
    return RevokedCas(keys.tainted, frozenset(revoked), keys.dependent)


def _read_keys(vault: Vault, ca_ids: set[str], subordinate_ids: frozenset[str]) -> RevokedCas:
    """Look up CAs' keys, except those on whose behalf this is done: two CAs may have certified each other."""
    tainted = set()
    dependent = set()
    for ca_id, key_id in revoked_cas.read_index(vault, ca_ids - subordinate_ids - {""}).items():
        known = key_notes.read_certificates(vault, [key_id])
        if ca_id not in _list_identifiers(vault, key_id, known):
            continue
        if standing.find_banned(vault, [key_id]) or vault.exists([paths.tainted_ca(key_id)]):
            tainted.add(ca_id)
            continue
        issuer_ids = _list_issuer_ids(known)
        issuers = _read_keys(vault, issuer_ids, subordinate_ids | {ca_id})
        if issuer_ids and all(map(issuers.invalidates, issuer_ids)):
            dependent.add(ca_id)
    return RevokedCas(tainted=frozenset(tainted), dependent=frozenset(dependent))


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
