# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find evidence that an archived key signs, and determine whether an attacker could have forged that evidence.

A key is frozen only on evidence that a trusted CA or the key itself must have created:

1. A certificate that allows signing and chains to a configured trust anchor, with every link verified.
2. A certificate or CSR that allows signing and that the key itself has signed. A root certificate needs an explicit
   signing bit: hosts do not send the content of other roots.
3. An entry in the signing register with the key's own proof.

Anything else, such as a certificate from an unknown issuer or a line in an ``authorized_keys`` file, raises an alarm
but freezes nothing. Otherwise, an attacker who can write a file on any host could block the recovery of any key.
Dates do not matter: an expired certificate shows the key's purpose just as well.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import chain, islice, zip_longest
from typing import Any

from ....module_utils._base.errors import AlgorithmUnavailable, OptionError, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._custody.sealing.agent_certificate import read_certificates
from ....module_utils._pki.keys import identity, post_quantum
from ....module_utils._pki.keys.certificate_signature import is_signed_by
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._pki.usage.usages import SIGNING
from ....module_utils._pki.usage.vouched_certificates import VARIABLE
from ..host_survey.survey import ObservedCertificate, ObservedKey
from . import declared_usage

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

#: The most intermediate CAs between a certificate and its trust anchor.
_MAX_CHAIN_DEPTH = 8
#: The most CA keys that are trusted under one subject name.
_MAX_KEYS_PER_SUBJECT = 20
#: The most CA certificates from hosts that are considered.
_MAX_CA_CERTIFICATES = 5000


@dataclass(frozen=True)
class Evidence:
    """One piece of evidence that a key signs.

    Attributes:
        text: A description of the evidence and its location. An alarm is written only once for the same texts, so a
            change of wording would repeat the alarms in every vault.
        proof: The reason why only a CA or the key's holder can have created the evidence. If it is None, the evidence
            only raises an alarm.
        attachments: The DER objects with which the evidence can be verified later: the certificate or CSR, then each
            CA certificate up to the trust anchor.
        is_ssh_use: Whether the evidence is an SSH file that contains the public key.
        original_id: The ID of the Ed25519 key that the evidence is about, if the archived key was converted from it.
    """

    text: str
    proof: str | None = None
    attachments: tuple[bytes, ...] = ()
    is_ssh_use: bool = False
    original_id: str | None = None

    def describe(self) -> str:
        """Describe this evidence that a key signs, followed by the reason why it cannot be forged, if there is one."""
        if self.proof:
            return f"{self.text} ({self.proof})"
        return self.text


@dataclass(frozen=True)
class Chain:
    """A verified chain of CA certificates.

    Attributes:
        anchor: The subject name of the trust anchor.
        certificates: The DER certificates, from the issuing CA up to the trust anchor.
    """

    anchor: str
    certificates: tuple[bytes, ...]


class TrustStore:
    """The configured trust anchors, and the intermediate CAs below them whose certificates the hosts sent.

    An attacker can craft certificates whose chains are expensive to follow. CAs are therefore verified in a few rounds
    from the anchors downwards, and issuers are never followed upwards. Only verified CAs count towards the limit for a
    subject name, once per key, so no number of forged or renewed certificates can displace a genuine CA.
    """

    def __init__(self, pems: Iterable[str], certificates: Iterable[ObservedCertificate] = ()) -> None:
        """Load the PEM trust anchors, and trust each CA among ``certificates`` that chains to one of them."""
        # By subject name and encoded public key, each trusted CA's public key and chain.
        self._trusted: dict[x509.Name, dict[bytes, tuple[Any, Chain]]] = {}

        anchors = [_load_anchor(der) for der in read_certificates(pems, "trust_anchors")]
        for anchor, name in anchors:
            self._trust(anchor, Chain(name, (_encode_certificate(anchor),)))
        if not anchors:
            return

        pending = _load_ca_certificates(certificates)
        for _round in range(_MAX_CHAIN_DEPTH):
            unverified = self._trust_next_level(pending)
            if len(unverified) == len(pending):
                break
            pending = unverified

    def find_chain(self, certificate: x509.Certificate) -> Chain | None:
        """Return the verified chain from a certificate's issuer to a trust anchor, or None if there is none."""
        issuers = self._trusted.get(certificate.issuer, {})
        for public_key, issuer_chain in issuers.values():
            if is_signed_by(certificate, public_key):
                return issuer_chain
        return None

    def _trust_next_level(self, candidates: Sequence[x509.Certificate]) -> list[x509.Certificate]:
        """Trust the CA certificates that an already trusted CA has issued, and return the remaining ones."""
        # All chains are looked up before any candidate is trusted, so that one call descends exactly one level.
        issuer_chains = [self.find_chain(candidate) for candidate in candidates]

        unverified = []
        for candidate, issuer_chain in zip(candidates, issuer_chains):
            if issuer_chain:
                chain_certificates = (_encode_certificate(candidate), *issuer_chain.certificates)
                self._trust(candidate, Chain(issuer_chain.anchor, chain_certificates))
            else:
                unverified.append(candidate)
        return unverified

    def _trust(self, certificate: x509.Certificate, ca_chain: Chain) -> None:
        """Add a verified CA, unless its key is already trusted under its subject name or that name has too many."""
        public_key = certificate.public_key()
        encoded_key = _encode_public_key(public_key)
        same_subject = self._trusted.setdefault(certificate.subject, {})
        if encoded_key not in same_subject and len(same_subject) < _MAX_KEYS_PER_SUBJECT:
            same_subject[encoded_key] = (public_key, ca_chain)


def _load_ca_certificates(certificates: Iterable[ObservedCertificate]) -> list[x509.Certificate]:
    """Parse a bounded number of the distinct CA certificates that the hosts sent.

    They are taken in turns, the first of every host, then the second of every host, and so on. A host that sends very
    many therefore cannot displace those of other hosts.
    """
    by_host: dict[str, list[bytes]] = {}
    for certificate in certificates:
        if certificate.ca and certificate.der:
            by_host.setdefault(certificate.host, []).append(certificate.der)

    interleaved = chain.from_iterable(zip_longest(*by_host.values()))
    distinct = dict.fromkeys(der for der in interleaved if der)

    ca_certificates = []
    for der in islice(distinct, _MAX_CA_CERTIFICATES):
        parsed = _parse_or_none(x509_loading.load_certificate, der)
        if parsed is not None and _is_usable_ca(parsed):
            ca_certificates.append(parsed)
    return ca_certificates


def find_evidence(
    copies: Sequence[ObservedKey], certificates: Iterable[ObservedCertificate], anchors: TrustStore
) -> list[Evidence]:
    """Return all evidence on the hosts that an archived key signs, starting with what cannot be forged.

    Args:
        copies: Every copy of the private key.
        certificates: Every certificate and CSR for the key, on any host.
    """
    evidence: dict[str, Evidence] = {}
    for certificate in certificates:
        signing_uses = declared_usage.list_signing_uses(certificate)
        if signing_uses:
            piece = _build_certificate_evidence(certificate, signing_uses, anchors)
            content = certificate.content or piece.text.encode()
            evidence.setdefault(hashlib.sha256(content).hexdigest(), piece)

    for key in copies:
        if key.usage in SIGNING and not key.allows_everything:
            piece = Evidence(f"{key.host}:{key.location} carries the usage {key.usage}")
            evidence[f"usage {key.host} {key.location}"] = piece
        for ssh_location in key.ssh_uses:
            evidence[f"ssh {key.host} {ssh_location}"] = build_ssh_evidence(key.host, ssh_location)

    return sorted(evidence.values(), key=lambda piece: (piece.proof is None, piece.text))


def attribute_to_converted_key(
    original_id: str, evidence: Iterable[Evidence], copies: Iterable[ObservedKey]
) -> list[Evidence]:
    """Turn the evidence and the copies of an Ed25519 key into evidence against the X25519 key with the same secret."""
    pieces = list(evidence)
    pieces += [Evidence(f"it is stored in {key.host}:{key.location}") for key in copies]
    prefix = f"converted from the Ed25519 key {original_id[:16]}, and "
    return [replace(piece, text=prefix + piece.text, original_id=original_id) for piece in pieces]


def build_ssh_evidence(host: str, location: str) -> Evidence:
    """Build the evidence that a key signs because an SSH file on this host contains its public key."""
    return Evidence(f"it stands for SSH in {host}:{location}", is_ssh_use=True)


def _build_certificate_evidence(
    certificate: ObservedCertificate, signing_uses: Sequence[str], anchors: TrustStore
) -> Evidence:
    """Describe a certificate or CSR that allows signing, as evidence that its key signs.

    If the key itself or a trusted CA has signed it, the result says so in ``proof`` and includes the DER certificates.
    """
    text = f"{certificate.kind} {certificate.host}:{certificate.source} allows {', '.join(signing_uses)}"
    if certificate.objection:
        return Evidence(f"{text}. It is listed in {VARIABLE}, but {certificate.objection}")
    if not certificate.content:
        return Evidence(text)
    parsed = _parse_certificate_or_csr(certificate)
    if parsed is None:
        return Evidence(text)

    proof, ca_certificates = _try_reading(lambda: _find_proof(parsed, certificate, anchors), (None, ()))
    if not proof:
        return Evidence(text)
    return Evidence(text, proof, (certificate.content, *ca_certificates))


def _find_proof(
    parsed: Any, certificate: ObservedCertificate, anchors: TrustStore
) -> tuple[str | None, tuple[bytes, ...]]:
    """Verify that a certificate or CSR allows signing, and that the key itself or a trusted CA has signed it.

    Returns:
        The reason why it cannot be forged, or None; and the CA certificates up to the trust anchor, if any.
    """
    # The host's description is not trusted, so the key and the key usage are read from the DER content.
    if identity.key_id_of_public_key(parsed.public_key()) != certificate.key_id:
        return None, ()
    if not _allows_signing(parsed, certificate.kind):
        return None, ()

    if is_signed_by(parsed, parsed.public_key()):
        return "the key itself has signed it", ()
    if certificate.kind == "certificate":
        issuer_chain = anchors.find_chain(parsed)
        if issuer_chain:
            return f"it chains to the trust anchor {issuer_chain.anchor}", issuer_chain.certificates
    return None, ()


def _allows_signing(parsed: Any, kind: str) -> bool:
    """Return whether the extensions of a parsed certificate or CSR allow signing."""
    try:
        key_usage = parsed.extensions.get_extension_for_class(x509.KeyUsage).value
    except x509.ExtensionNotFound:
        if kind != "certificate":
            return False
        facts = certificate_reading.read_tolerantly(_encode_certificate(parsed), kind)
        return not facts.is_for_efs
    return key_usage.digital_signature or key_usage.content_commitment or key_usage.key_cert_sign or key_usage.crl_sign


def _parse_certificate_or_csr(certificate: ObservedCertificate) -> Any:
    """Parse the DER content of a certificate or CSR, or return None if it is malformed."""
    if certificate.kind == "certificate":
        return _parse_or_none(x509_loading.load_certificate, certificate.content)
    return _parse_or_none(x509.load_der_x509_csr, certificate.der)


def _parse_or_none(parse: Callable[[bytes], Any], der: bytes) -> Any:
    """Return ``parse(der)``, or None if the content is malformed."""
    return _try_reading(lambda: parse(der), None)


def _try_reading(read: Callable[[], Any], default: Any) -> Any:
    """Call a function that reads an untrusted certificate, and return ``default`` if it raises any exception."""
    try:
        return read()
    # The library's exceptions for malformed certificates have no common class: some derive only from Exception.
    # Catching all is safe: the certificate then proves nothing, so it freezes nothing, and the alarm is raised anyway.
    except Exception:  # noqa: BLE001
        return default


def _load_anchor(der: bytes) -> tuple[x509.Certificate, str]:
    """Parse a trust anchor, and return its certificate and subject name.

    Raises:
        OptionError: The public key or the name cannot be read, so no chain could ever end at this anchor.
        AlgorithmUnavailable: It has an ML-DSA key, and the controller's library is too old.
    """
    algorithm = _try_reading(lambda: identity.read_algorithm_name(identity.public_key_of_certificate(der)), "")
    try:
        post_quantum.require_library(algorithm)
    except AlgorithmUnavailable as error:
        raise AlgorithmUnavailable(f"trust_anchors: {error}") from error

    certificate = _parse_or_none(x509_loading.load_certificate, der)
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


def _encode_certificate(certificate: x509.Certificate) -> bytes:
    """Return the DER encoding of a certificate."""
    return certificate.public_bytes(serialization.Encoding.DER)


def _encode_public_key(key: Any) -> bytes:
    """Return the DER SubjectPublicKeyInfo of a public key."""
    return key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def _is_usable_ca(certificate: x509.Certificate) -> bool:
    """Return whether this is a CA certificate in which every field needed for chain building can be parsed."""
    return bool(_try_reading(lambda: _is_ca(certificate), False))


def _is_ca(certificate: x509.Certificate) -> bool:
    """Return whether a certificate may issue others. The library raises an exception for a malformed field."""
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
