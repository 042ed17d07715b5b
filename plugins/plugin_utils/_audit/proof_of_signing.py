# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evidence that an archived key signs, and whether an adversary could have forged it (retroactive detection).

Only evidence that a trusted authority or the key itself must have made freezes a key (docs/reference/audit.md):

1. A certificate whose usage signs and which chains to a configured trust anchor, each link verified.
2. A certificate or request whose usage signs and which the key itself has signed.
3. An entry of the signing register with the key's own proof.

Anything else, such as a certificate that anybody may have made, or a line in somebody's ``authorized_keys``, raises the
alarm and freezes nothing: otherwise whoever can write a file on any host could block the recovery of another's key.
Dates do not matter: an expired certificate shows just as well what the key was for.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.certificate_signature import is_signed_by
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.agent_certificate import read_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.usages import SIGNING
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import declared_usage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import CertificateSeen, KeySeen

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)

#: The most intermediate CAs between a certificate and its trust anchor.
_DEPTH = 8
#: The most CA keys that are trusted under one subject name.
_WIDTH = 20
#: The most CA certificates from hosts that are considered.
_AUTHORITIES = 5000


@dataclass(frozen=True)
class Evidence:
    """One piece of evidence that a key signs.

    Attributes:
        text: what it is and where it is. An alarm is written once for the same texts, so another wording would repeat
            the alarms of every vault.
        proof: why nobody but an authority or the key's holder can have made it, or None: then it only raises the alarm.
        attachments: what a later reader verifies it with (DER): the certificate or request, then each authority's
            certificate up to the anchor.
    """

    text: str
    proof: str | None = None
    attachments: tuple[bytes, ...] = ()
    is_ssh_use: bool = False

    def describe(self) -> str:
        """Return the description of the evidence, followed by the reason why it cannot be forged, if there is one."""
        if self.proof:
            return f"{self.text} ({self.proof})"
        return self.text


@dataclass(frozen=True)
class Chain:
    """The authorities above a certificate: name of the anchor, and their certificates (DER), the anchor's last."""

    anchor: str
    certificates: tuple[bytes, ...]


class Anchors:
    """The configured trust anchors, and the authorities below them of which the hosts sent certificates.

    An adversary may craft certificates that are expensive to follow. So authorities are verified in a few rounds from
    the anchors downwards, and issuers are never followed upwards. Only verified authorities take a place under their
    name, one for each key, so no number of false or renewed certificates displaces a true authority.
    """

    def __init__(self, pems: Iterable[str], certificates: Iterable[CertificateSeen] = ()) -> None:
        # By subject name and encoded public key, each trusted CA's public key and chain.
        self._trusted: dict[x509.Name, dict[bytes, tuple[Any, Chain]]] = {}

        anchors = [_load_anchor(der) for der in read_certificates(pems, "trust_anchors")]
        for anchor, name in anchors:
            self._trust(anchor, Chain(name, (_decode(anchor),)))
        if not anchors:
            return

        pending = _list_authorities(certificates)
        for _round in range(_DEPTH):
            unverified = self._trust_next_level(pending)
            if len(unverified) == len(pending):
                break
            pending = unverified

    def chain_of(self, certificate: x509.Certificate) -> Chain | None:
        """The authorities above the certificate up to an anchor, or None."""
        issuers = self._trusted.get(certificate.issuer, {})
        for public_key, issuer_chain in issuers.values():
            if is_signed_by(certificate, public_key):
                return issuer_chain
        return None

    def _trust_next_level(self, candidates: Sequence[x509.Certificate]) -> list[x509.Certificate]:
        """Trust the CA certificates that an already trusted CA has issued, and return the remaining ones."""
        # All chains are looked up before any candidate is trusted, so that one call descends exactly one level.
        issuer_chains = [self.chain_of(candidate) for candidate in candidates]

        unverified = []
        for candidate, issuer_chain in zip(candidates, issuer_chains):
            if issuer_chain:
                chain_certificates = (_decode(candidate), *issuer_chain.certificates)
                self._trust(candidate, Chain(issuer_chain.anchor, chain_certificates))
            else:
                unverified.append(candidate)
        return unverified

    def _trust(self, certificate: x509.Certificate, ca_chain: Chain) -> None:
        public_key = certificate.public_key()
        encoded_key = _encode_public_key(public_key)
        same_subject = self._trusted.setdefault(certificate.subject, {})
        if encoded_key not in same_subject and len(same_subject) < _WIDTH:
            same_subject[encoded_key] = (public_key, ca_chain)


def _list_authorities(certificates: Iterable[CertificateSeen]) -> list[x509.Certificate]:
    """Certificates of authorities, each once: the first of every host, then the second of every host, and so on.

    So a host that sends very many takes no place from the others.
    """
    by_host: dict[str, list[bytes]] = {}
    for certificate in certificates:
        if certificate.ca and certificate.der:
            by_host.setdefault(certificate.host, []).append(certificate.der)

    interleaved = chain.from_iterable(zip_longest(*by_host.values()))
    distinct = dict.fromkeys(der for der in interleaved if der)

    ca_certificates = []
    for der in islice(distinct, _AUTHORITIES):
        parsed = _load(x509.load_der_x509_certificate, der)
        if parsed is not None and _may_issue(parsed):
            ca_certificates.append(parsed)
    return ca_certificates


def find_evidence(
    copies: Sequence[KeySeen], certificates: Iterable[CertificateSeen], anchors: Anchors
) -> list[Evidence]:
    """All evidence on the hosts that this archived key signs; what cannot be forged comes first.

    Args:
        places: where the private key is.
        certificates: every certificate and request for the key, on whatever host.
    """
    evidence: dict[str, Evidence] = {}
    for certificate in certificates:
        signing_uses = declared_usage.list_signing_uses(certificate)
        if signing_uses:
            piece = _make_from_certificate(certificate, signing_uses, anchors)
            content = certificate.der or piece.text.encode()
            evidence.setdefault(hashlib.sha256(content).hexdigest(), piece)

    for key in copies:
        if key.usage in SIGNING and not key.allows_everything:
            piece = Evidence(f"{key.host}:{key.place} carries the usage {key.usage}")
            evidence[f"usage {key.host} {key.place}"] = piece
        for ssh_location in key.ssh_uses:
            evidence[f"ssh {key.host} {ssh_location}"] = build_ssh_evidence(key.host, ssh_location)

    return sorted(evidence.values(), key=lambda piece: (piece.proof is None, piece.text))


def build_ssh_evidence(host: str, location: str) -> Evidence:
    """Build the evidence that a key signs because an SSH file on this host contains its public key."""
    return Evidence(f"it stands for SSH in {host}:{location}", is_ssh_use=True)


def _make_from_certificate(certificate: CertificateSeen, signing_uses: Sequence[str], anchors: Anchors) -> Evidence:
    text = f"{certificate.kind} {certificate.host}:{certificate.source} allows {', '.join(signing_uses)}"
    if not certificate.der:
        return Evidence(text)
    parsed = _load_or_none(certificate)
    if parsed is None:
        return Evidence(text)

    proof, ca_certificates = _try_reading(lambda: _find_proof(parsed, certificate, anchors), (None, ()))
    if not proof:
        return Evidence(text)
    return Evidence(text, proof, (certificate.der, *ca_certificates))


def _find_proof(parsed: Any, certificate: CertificateSeen, anchors: Anchors) -> tuple[str | None, tuple[bytes, ...]]:
    """Why nobody but an authority or the key's holder can have made it, and the authorities' certificates."""
    # The host's description is not trusted, so the key and the key usage are read from the DER content.
    if identity.key_id_of_public_key(parsed.public_key()) != certificate.key_id:
        return None, ()
    if not _really_signs(parsed, certificate.kind):
        return None, ()

    if is_signed_by(parsed, parsed.public_key()):
        return "the key itself has signed it", ()
    if certificate.kind == "certificate":
        issuer_chain = anchors.chain_of(parsed)
        if issuer_chain:
            return f"it chains to the trust anchor {issuer_chain.anchor}", issuer_chain.certificates
    return None, ()


def _really_signs(parsed: Any, kind: str) -> bool:
    """Whether the certificate's or request's own bytes allow signing."""
    try:
        key_usage = parsed.extensions.get_extension_for_class(x509.KeyUsage).value
    except x509.ExtensionNotFound:
        if kind != "certificate":
            return False
        facts = certificate_reading.read_tolerantly(_decode(parsed), kind)
        return not facts.is_for_efs
    return key_usage.digital_signature or key_usage.content_commitment or key_usage.key_cert_sign or key_usage.crl_sign


def _load_or_none(certificate: CertificateSeen) -> Any:
    """The certificate or request, or None when the library cannot read it."""
    if certificate.kind == "certificate":
        return _load(x509.load_der_x509_certificate, certificate.der)
    return _load(x509.load_der_x509_csr, certificate.der)


def _load(parse: Callable[[bytes], Any], der: bytes) -> Any:
    return _try_reading(lambda: parse(der), None)


def _try_reading(read: Callable[[], Any], default: Any) -> Any:
    """What ``read`` returns, or ``otherwise`` when the library cannot parse somebody's certificate."""
    try:
        return read()
    # The library's exceptions for malformed certificates have no common class: some derive from Exception alone.
    # Catching all is safe: the certificate then proves nothing, so it freezes nothing, and the alarm is raised anyway.
    except Exception:  # noqa: BLE001
        return default


def _load_anchor(der: bytes) -> tuple[x509.Certificate, str]:
    """The certificate and its name."""
    certificate = _load(x509.load_der_x509_certificate, der)
    name = None
    if certificate:
        name = _try_reading(lambda: _read_anchor_name(certificate), None)
    if name is None:
        raise OptionError("trust_anchors: the key or the name of a certificate cannot be read; remove that certificate")
    return certificate, name


def _read_anchor_name(certificate: x509.Certificate) -> str:
    """Return a trust anchor's subject name. The library raises an exception if the name or key is unreadable."""
    _encode_public_key(certificate.public_key())
    return certificate.subject.rfc4514_string()


def _decode(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.DER)


def _encode_public_key(key: Any) -> bytes:
    return key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def _may_issue(certificate: x509.Certificate) -> bool:
    """Whether it is an authority's, and can be parsed as far as it is needed later."""
    return bool(_try_reading(lambda: _is_authority(certificate), False))


def _is_authority(certificate: x509.Certificate) -> bool:
    _encode_public_key(certificate.public_key())  # only to detect an unreadable key
    subject = certificate.subject
    issuer = certificate.issuer
    extensions = {extension.oid: extension.value for extension in certificate.extensions}
    key_usage = extensions.get(x509.KeyUsage.oid)
    constraints = extensions.get(x509.BasicConstraints.oid)

    if not subject or not issuer:
        return False
    if constraints is None or not constraints.ca:
        return False
    return key_usage is None or key_usage.key_cert_sign
