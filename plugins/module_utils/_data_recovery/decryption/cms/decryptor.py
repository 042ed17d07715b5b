# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""One interface for decrypting content encryption keys, wherever the private key is stored.

The readers of S/MIME, CMS, EFS and other formats extract encrypted content keys from files. They never learn whether a
private key is in memory, after being loaded from a file or recovered, or on a token.

- A ``Decryptor`` matches a recipient by the issuer and serial number, key identifier or thumbprint of its certificates.
  A key whose certificates are unknown may be tried.
- A ``Decryptor`` never reports that an RSA-encrypted key was malformed. It returns a random content key instead
  (RFC 3218 section 2.3.2), so that a wrong key and a wrong padding fail in the same way, and reports cannot serve as a
  padding oracle. The outcome is the same if the library does this itself (implicit rejection in OpenSSL 3.2).
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from ...._base import fips
from ...._base.errors import DataUnsupported, FormatError, OptionError, record_missing_library
from ...._base.formats import rsa_probe
from ...._pki.keys import certificate_parts, der
from . import key_agreement, key_encapsulation

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import padding, rsa
except ImportError as error:
    record_missing_library(error)

RSA_PKCS1 = "RSA PKCS#1 v1.5"
RSA_OAEP = "RSA-OAEP"
ECDH = "ECDH"
ML_KEM = "ML-KEM"
_SUBJECT_KEY_IDENTIFIER = "2.5.29.14"


@dataclass(frozen=True)
class RecipientId:
    """The identifiers by which a message names a recipient's certificate. Those that it does not use are empty.

    Attributes:
        issuer: The certificate's issuer name in DER.
        serial: The certificate's serial number, as the content bytes of its INTEGER.
        key_identifier: The subject key identifier.
        thumbprint: The SHA-1 digest of the certificate, which EFS uses.
    """

    issuer: bytes = b""
    serial: bytes = b""
    key_identifier: bytes = b""
    thumbprint: bytes = b""


@dataclass(frozen=True)
class EncryptedKey:
    """A content encryption key, encrypted to one recipient.

    Attributes:
        recipient: The recipient identifier.
        scheme: RSA_PKCS1, RSA_OAEP, ECDH or ML_KEM.
        ciphertext: The encrypted (RSA) or wrapped (ECDH, ML-KEM) key.
        hash_name: The hash algorithm of RSA-OAEP, named as in ``hashlib``.
        mask_hash_name: The hash algorithm of RSA-OAEP's mask generation function.
        label: The label of RSA-OAEP.
        agreement: The parameters of ECDH.
        encapsulation: The parameters of ML-KEM.
    """

    recipient: RecipientId
    scheme: str
    ciphertext: bytes = field(repr=False)
    hash_name: str = "sha1"
    mask_hash_name: str = "sha1"
    label: bytes = b""
    agreement: key_agreement.AgreementParameters | None = None
    encapsulation: key_encapsulation.EncapsulationParameters | None = None


class Decryptor:
    """A private key that decrypts content keys, with the identifiers by which messages may name it.

    Attributes:
        name: The key's name in reports: its key reference, or the key ID of a recovered key.
        key_id: The SHA-256 digest of the SubjectPublicKeyInfo, in lower-case hexadecimal.
        certificates: The key's certificates in DER.
        private_key: An object like those of the cryptography library: ``decrypt``, ``exchange`` or ``decapsulate``.
        is_opaque: Whether the key's store does its operations. Only the process that has logged in can use such a key.
    """

    def __init__(self, name: str, private_key: Any, certificates: Iterable[bytes] = ()) -> None:
        """Wrap a private key for CMS decryption, and collect the identifiers by which messages may address it.

        Args:
            name: The key's name in reports.
            private_key: A key object of the cryptography library, or one with the same methods for a key on a token.
            certificates: The key's certificates in DER. A message may name any of them.

        Raises:
            OptionError: A certificate cannot be parsed, or belongs to another key.
        """
        self.name = name
        self.private_key = private_key
        self.certificates = tuple(certificates)
        self.is_opaque = bool(getattr(private_key, "is_opaque", False))
        spki = _encode_public_key(private_key.public_key())
        self.key_id = hashlib.sha256(spki).hexdigest()
        self._is_rsa = isinstance(private_key.public_key(), rsa.RSAPublicKey)
        algorithm, public_key = der.read_sequence(spki)
        self._kem_name = key_encapsulation.KEMS.get(algorithm.children()[0].whole)

        self._key_identifiers = {_hash_sha1(public_key.bits())}  # RFC 5280 section 4.2.1.2, method 1
        self._issuers_and_serials: set[tuple[bytes, bytes]] = set()
        self._thumbprints = {_hash_sha1(certificate) for certificate in self.certificates}
        for certificate in self.certificates:
            self._add_certificate(certificate, spki)

    def __repr__(self) -> str:
        return f"Decryptor({self.name!r}, {self.key_id[:16]}...)"

    def _add_certificate(self, certificate: bytes, spki: bytes) -> None:
        """Check that a certificate belongs to this key, and record its issuer, serial number and key identifier."""
        try:
            issuer, serial, certified_spki, key_identifier = _read_certificate_identifiers(certificate)
            if certified_spki != spki:  # it may be another encoding of the same key
                certified_spki = _encode_public_key(serialization.load_der_public_key(certified_spki))
        except (FormatError, ValueError, TypeError, UnsupportedAlgorithm) as error:
            raise OptionError(f"certificates: a certificate for {self.name} cannot be read") from error
        if certified_spki != spki:
            raise OptionError(f"certificates: a certificate for {self.name} belongs to another key")

        self._issuers_and_serials.add((issuer, serial))
        if key_identifier:
            self._key_identifiers.add(key_identifier)

    def matches_recipient(self, encrypted_key: EncryptedKey) -> bool | None:
        """Return whether this private key is the recipient for which a message's content key was encrypted.

        Return None if that is unknown, so that the key is worth trying: the recipient identifier does not match, but no
        certificate of this key is available to compare it with.
        """
        if not self._matches_type(encrypted_key):
            return False

        recipient = encrypted_key.recipient
        if (
            recipient.issuer,
            recipient.serial,
        ) in self._issuers_and_serials or recipient.thumbprint in self._thumbprints:
            return True
        if recipient.key_identifier in self._key_identifiers:
            return True
        if self.certificates:
            return False
        return None

    def _matches_type(self, encrypted_key: EncryptedKey) -> bool:
        """Return whether this key's type is the one that a recipient's scheme needs."""
        if encrypted_key.encapsulation:
            return encrypted_key.encapsulation.algorithm == self._kem_name
        if encrypted_key.scheme == ECDH:
            return not self._is_rsa and self._kem_name is None
        return self._is_rsa

    def matches_type_and_size(self, encrypted_key: EncryptedKey) -> bool:
        """Return whether this key has the right type and, for RSA, the right size to decrypt a content key."""
        if not self._matches_type(encrypted_key):
            return False
        if not self._is_rsa:
            return True
        modulus_size = (self.private_key.public_key().key_size + 7) // 8
        return len(encrypted_key.ciphertext) == modulus_size

    def has_serial(self, serial: bytes) -> bool:
        """Return whether one of the key's certificates has this serial number, regardless of its issuer."""
        return any(own_serial == serial for _issuer, own_serial in self._issuers_and_serials)

    def decrypt_content_key(self, encrypted_key: EncryptedKey, size: int) -> bytes:
        """Return the decrypted content key, or a random key if the decryption fails, to avoid a padding oracle.

        Args:
            size: The required size of the content key in bytes; 0 if it is variable.

        Raises:
            DataUnsupported: The library or the token does not support the scheme or its parameters.
            TokenError: The token failed.
        """
        content_key, _was_decrypted = self.try_decrypt_content_key(encrypted_key, size)
        return content_key

    def try_decrypt_content_key(self, encrypted_key: EncryptedKey, size: int) -> tuple[bytes, bool]:
        """Return the decrypted content key and True, or a random key and False if the decryption visibly fails.

        A library with implicit rejection may hide a failure. Use the flag only to choose between several keys that seem
        to decrypt the same message: reporting it would create the padding oracle that the random key prevents.

        A key wrap is no such oracle, so its failure returns an empty key: a random one might yield a valid padding.
        """
        is_wrapped = encrypted_key.scheme in (ECDH, ML_KEM)
        try:
            content_key = self._unwrap(encrypted_key) if is_wrapped else self._decrypt_with_rsa(encrypted_key)
        except UnsupportedAlgorithm as error:
            raise DataUnsupported(
                f"{encrypted_key.scheme} is used with parameters that this host does not support"
            ) from error

        has_valid_size = len(content_key) == size if size else bool(content_key)
        random_key = os.urandom(size or 16)  # generated in both cases, so that they do the same work
        if has_valid_size:
            return content_key, True
        if is_wrapped:
            return b"", False
        return random_key, False

    @cached_property
    def _is_pkcs1_permitted(self) -> bool:
        """Whether this host's crypto library permits RSA PKCS#1 v1.5 decryption, which FIPS mode may forbid.

        The library's refusal looks the same as bad padding. So a test message is decrypted instead of a real one, which
        avoids a padding oracle.
        """
        numbers = self.private_key.public_key().public_numbers()
        sample = rsa_probe.build_ciphertext(numbers.n, numbers.e)
        try:
            self.private_key.decrypt(sample, padding.PKCS1v15())
        except (ValueError, InternalError, UnsupportedAlgorithm):
            return False
        return True

    def _decrypt_with_rsa(self, encrypted_key: EncryptedKey) -> bytes:
        """Decrypt a content key with RSA PKCS#1 v1.5 or RSA-OAEP. Return empty bytes if the padding is invalid."""
        if encrypted_key.scheme == RSA_PKCS1 and not self.is_opaque and not self._is_pkcs1_permitted:
            raise DataUnsupported(fips.explain("RSA PKCS#1 v1.5 decryption", fips.DECRYPT_ELSEWHERE))

        rsa_padding: Any = padding.PKCS1v15()
        if encrypted_key.scheme == RSA_OAEP:
            mask = padding.MGF1(_build_hash_algorithm(encrypted_key.mask_hash_name))
            rsa_padding = padding.OAEP(
                mask, _build_hash_algorithm(encrypted_key.hash_name), encrypted_key.label or None
            )
        try:
            with fips.translate_for_data(f"{encrypted_key.scheme} with {encrypted_key.hash_name}"):
                return bytes(self.private_key.decrypt(encrypted_key.ciphertext, rsa_padding))
        except ValueError:
            return b""

    def _unwrap(self, encrypted_key: EncryptedKey) -> bytes:
        """Unwrap a content key with a key derived by ECDH or ML-KEM. Return empty bytes if it does not unwrap."""
        try:
            if encrypted_key.agreement:
                return key_agreement.unwrap(self.private_key, encrypted_key.agreement, encrypted_key.ciphertext)
            if encrypted_key.encapsulation:
                return key_encapsulation.unwrap(self.private_key, encrypted_key.encapsulation, encrypted_key.ciphertext)
        except ValueError:
            return b""
        raise AssertionError(f"an {encrypted_key.scheme} recipient has no parameters")


def _hash_sha1(data: bytes) -> bytes:
    return hashlib.sha1(data).digest()  # noqa: S324 - only an identifier, which the message formats prescribe


def _build_hash_algorithm(name: str) -> Any:
    """Return the cryptography library's hash algorithm object for a ``hashlib`` name."""
    return getattr(hashes, name.upper())()


def _encode_public_key(public_key: Any) -> bytes:
    """Return a public key as a DER SubjectPublicKeyInfo."""
    return bytes(public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo))


def _read_certificate_identifiers(certificate: bytes) -> tuple[bytes, bytes, bytes, bytes]:
    """Return a certificate's issuer (DER), serial number, public key (DER) and subject key identifier (or b"")."""
    parts = certificate_parts.read(certificate, tolerant=True)
    if parts.kind != certificate_parts.CERTIFICATE:
        raise FormatError("not a certificate")

    extensions = parts.extensions or {}
    extension = extensions.get(_SUBJECT_KEY_IDENTIFIER)
    key_identifier = b""
    if extension:
        key_identifier = der.read(extension).expect(der.OCTET_STRING).body

    issuer = parts.fields[2].whole
    serial = parts.fields[0].body
    return issuer, serial, parts.public_key, key_identifier
