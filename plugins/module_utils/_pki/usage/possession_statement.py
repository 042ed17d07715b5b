# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""CSRs for keys that cannot sign, signed by another key of the same owner (RFC 9883).

X25519, X448 and ML-KEM keys have no signatures. The owner states possession of such a key with a signing key that is
already certified. The CSR names that certificate in the attribute ``statementOfPossession``, and the CA decides whether
to trust the statement. Both keys have the same owner, so the CSR must have the certificate's subject.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any

from ..._base import algorithms
from ..._base.errors import FormatError, OptionError, TokenMisbehaved, record_missing_library
from ..._base.formats import x509_loading
from ..keys import der, identity, pem
from . import csr_profiles, external_csr

try:
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec, padding
except ImportError as error:
    record_missing_library(error)

#: id-at-statementOfPossession (RFC 9883, section 3).
_ATTRIBUTE = "1.3.6.1.4.1.22112.2.1"
_ATTRIBUTES_TAG = 0xA0  # [0] IMPLICIT in a CertificationRequestInfo (RFC 2986)


@dataclasses.dataclass(frozen=True)
class Signer:
    """A signing key, in a file or on a token.

    Attributes:
        public_key: A public key object of cryptography.
        sign: Signs a message with the named hash, if any, and returns the signature encoded as in a CSR.
    """

    public_key: Any = dataclasses.field(repr=False)
    sign: Callable[[bytes, str | None], bytes] = dataclasses.field(repr=False)


@dataclasses.dataclass(frozen=True)
class Statement:
    """The key and certificate that sign a CSR on behalf of a key that cannot sign.

    Attributes:
        certificate: The signer's DER certificate.
        algorithm: The name of the signer's algorithm, as in the option.
    """

    signer: Signer
    certificate: bytes
    algorithm: str

    @property
    def hash_name(self) -> str | None:
        """The name of the signature's hash, or None for Ed25519 and ML-DSA."""
        return algorithms.choose_signature_hash(self.algorithm)

    def adapt_content(self, content: csr_profiles.Content) -> csr_profiles.Content:
        """Return the CSR content with the hash algorithm of the key that signs on the requester's behalf (RFC 9883).

        Raise OptionError unless the CSR has the subject of that key's certificate.
        """
        subject = x509_loading.load_certificate(self.certificate).subject
        if content.subject != subject:
            raise OptionError(
                f"subject: the statement is signed by {subject.rfc4514_string()!r}, so the CSR must have the same "
                "subject (RFC 9883)"
            )
        return dataclasses.replace(content, signature_hash=self.hash_name)

    def write(self, content: csr_profiles.Content, public_key: bytes) -> bytes:
        """Return a PEM CSR for a key that cannot sign, signed by another key with a statement of possession (RFC 9883).

        Args:
            content: The CSR's subject and extensions, as ``adapt_content`` returns them.
            public_key: The DER SubjectPublicKeyInfo of the key that cannot sign.
        """
        version, subject, _throwaway_key, attributes = external_csr.build_template(content)
        encoded = [attribute.whole for attribute in attributes.children()]
        encoded.append(self._build_attribute())
        encoded.sort()  # DER sorts a SET OF
        info = der.write(der.SEQUENCE, version.whole, subject.whole, public_key, der.write(_ATTRIBUTES_TAG, *encoded))

        signature = der.write(der.BIT_STRING, b"\0", self.signer.sign(info, self.hash_name))
        identifier = external_csr.encode_signature_algorithm(self.algorithm, self.hash_name)
        csr_pem = pem.write("CERTIFICATE REQUEST", der.write(der.SEQUENCE, info, identifier, signature))
        if self.read(csr_pem) != content:
            raise TokenMisbehaved("the signature over the CSR does not verify")
        return csr_pem

    def read(self, data: bytes) -> csr_profiles.Content | None:
        """Verify a PEM CSR with a statement of possession (RFC 9883), and return its content.

        Return None unless this object's signing key has signed it and the statement names that key's certificate.

        Raises:
            FormatError: The data is not a PEM CSR.
        """
        csr = csr_profiles.load(data)
        try:
            info, identifier, signature = der.read_sequence(csr.public_bytes(serialization.Encoding.DER))
            attributes = info.children()[3].expect(_ATTRIBUTES_TAG).children()
            if identifier.whole != external_csr.encode_signature_algorithm(self.algorithm, self.hash_name):
                return None
            self._verify_signature(signature.bits(), info.whole)
            has_statement = self._build_attribute() in [attribute.whole for attribute in attributes]
            content = csr_profiles.extract_content(csr)
        except (FormatError, InvalidSignature, IndexError, ValueError, UnsupportedAlgorithm):
            return None

        # The extension request, the statement, and the password if there is one.
        expected_count = 3 if content.challenge_password else 2
        if not has_statement or len(attributes) != expected_count:
            return None
        return content

    def _build_attribute(self) -> bytes:
        """Return the DER attribute statementOfPossession for the signer's certificate."""
        fields = der.read_sequence(self.certificate)[0].children()
        if fields[0].tag == 0xA0:  # the optional version (RFC 5280 section 4.1)
            fields = fields[1:]
        serial = fields[0]
        issuer = fields[2]
        signer = der.write(der.SEQUENCE, issuer.whole, serial.whole)
        statement = der.write(der.SEQUENCE, signer, self.certificate)
        return der.write(der.SEQUENCE, der.oid(_ATTRIBUTE), der.write(der.SET, statement))

    def _verify_signature(self, signature: bytes, message: bytes) -> None:
        key = self.signer.public_key
        if self.hash_name is None:
            key.verify(signature, message)
        elif algorithms.find_signature_scheme(key, "Public") == algorithms.RSA_SIGNATURE:
            key.verify(signature, message, padding.PKCS1v15(), csr_profiles.get_hash_algorithm(self.hash_name))
        else:
            key.verify(signature, message, ec.ECDSA(csr_profiles.get_hash_algorithm(self.hash_name)))


def build_signer(private_key: Any) -> Signer:
    """Return the public key and a function that signs CSRs, for a private key object of cryptography."""

    def sign(message: bytes, hash_name: str | None) -> bytes:
        if hash_name is None:
            return bytes(private_key.sign(message))
        digest = csr_profiles.get_hash_algorithm(hash_name)
        if algorithms.find_signature_scheme(private_key, "Private") == algorithms.RSA_SIGNATURE:
            return bytes(private_key.sign(message, padding.PKCS1v15(), digest))
        return bytes(private_key.sign(message, ec.ECDSA(digest)))

    return Signer(private_key.public_key(), sign)


def read_statement(signer: Signer, certificate_pem: bytes) -> Statement:
    """Validate a signing key and its certificate, and return an object that signs CSRs for other keys (RFC 9883).

    Raises:
        OptionError: The certificate is for another key or does not allow signing, or the key type is unsupported.
    """
    try:
        certificate = x509_loading.load_certificate(pem.read_contents(certificate_pem, pem.CERTIFICATE)[0])
        usage = x509_loading.find_extension(certificate, x509.KeyUsage)
    except FormatError as error:
        raise OptionError(f"certificate: it is not a valid PEM certificate: {error}") from error
    algorithm = algorithms.find_by_key(signer.public_key, "Public")
    if algorithm is None or not algorithm.signs_possession_statements:
        raise OptionError(
            "key: this type of key cannot sign statements; use RSA, P-256, P-384, P-521, Ed25519 or ML-DSA"
        )
    public_key = _encode_public_key(signer.public_key)
    der_certificate = certificate.public_bytes(serialization.Encoding.DER)
    if public_key != identity.canonicalize(identity.public_key_of_certificate(der_certificate)):
        raise OptionError("certificate: it does not match the signing key")
    # Without a key usage, the certificate does not limit the key.
    if usage is not None and not usage.digital_signature:
        raise OptionError("certificate: its key usage does not allow signatures (digitalSignature)")
    return Statement(signer, der_certificate, identity.read_algorithm_name(identity.canonicalize(public_key)))


def _encode_public_key(public_key: Any) -> bytes:
    return bytes(public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo))
