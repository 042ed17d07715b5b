# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What opens content keys: one interface, whoever holds the private key.

Sources (S/MIME, CMS, EFS, ...) take encrypted content keys out of files and never see where a private key lives: in
memory, having come from a file or out of a recovery, or on a token.

- ``Decryptor.serves`` says whether a recipient is this key's: by issuer and serial number, key identifier or
  thumbprint of the key's certificates. A key whose certificates are not known may be tried.
- ``Decryptor.open`` never says that an RSA encrypted key was malformed: it gives a random content key instead
  (RFC 3218 section 2.3.2), so that a wrong key and a wrong padding end in the same place and whoever reads reports
  is given no oracle. A library that does so itself (implicit rejection of OpenSSL 3.2) and one that does not come to
  the same.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import key_agreement
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataUnsupported,
    FormatError,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, der
from ansible_collections.keyops.lifecycle.plugins.module_utils._platform import NO_PKCS1

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import padding, rsa
except ImportError as error:
    note_missing_library(error)

RSA_PKCS1 = "RSA PKCS#1 v1.5"
RSA_OAEP = "RSA-OAEP"
ECDH = "ECDH"
_SUBJECT_KEY_IDENTIFIER = "2.5.29.14"


@dataclass(frozen=True)
class RecipientId:
    """How a message names the key that opens it; what it does not say is empty.

    Attributes:
        issuer, serial: DER of the certificate's issuer, and its serial number as the bytes of its INTEGER.
        key_identifier: subject key identifier.
        thumbprint: SHA-1 of the certificate (EFS).
    """

    issuer: bytes = b""
    serial: bytes = b""
    key_identifier: bytes = b""
    thumbprint: bytes = b""


@dataclass(frozen=True)
class EncryptedKey:
    """A content key as it is encrypted to one recipient.

    Attributes:
        recipient: whom to.
        scheme: RSA_PKCS1, RSA_OAEP or ECDH.
        encrypted: the encrypted (RSA) or wrapped (ECDH) key.
        hash_name, mask_hash_name, label: of RSA-OAEP; names as in ``hashlib``.
        agreed: of ECDH, what else goes into it.
    """

    recipient: RecipientId
    scheme: str
    encrypted: bytes = field(repr=False)
    hash_name: str = "sha1"
    mask_hash_name: str = "sha1"
    label: bytes = b""
    agreed: key_agreement.Agreed | None = None


class Decryptor:
    """One private key, and whom messages to it may name.

    Attributes:
        name: how reports call the key: its reference, or the key ID of a recovered one.
        key_id: lower-case hex SHA-256 of its SubjectPublicKeyInfo.
        certificates: its certificates in DER.
        private_key: an object like cryptography's, with ``decrypt`` (RSA) or ``exchange``.
        on_token: whether a token does the work. Such a key is used by the process that has logged in, and by no other.
    """

    def __init__(self, name: str, private_key: Any, certificates: Iterable[bytes] = ()) -> None:
        """
        Args:
            name: how reports call the key.
            private_key: cryptography's object, or one of ``_tokens.card``.
            certificates: DER; the messages may name any of them.

        Raises:
            OptionError: a certificate cannot be read, or is another key's.
        """
        self.name = name
        self.private_key = private_key
        self.certificates = tuple(certificates)
        self.on_token = bool(getattr(private_key, "on_token", False))
        spki = _encode_public_key(private_key.public_key())
        self.key_id = hashlib.sha256(spki).hexdigest()
        self._is_rsa = isinstance(private_key.public_key(), rsa.RSAPublicKey)

        public_key_bits = der.read_sequence(spki)[1].bits()
        self._identifiers = {_hash_sha1(public_key_bits)}  # RFC 5280 section 4.2.1.2, method 1
        self._names: set[tuple[bytes, bytes]] = set()
        self._thumbprints = {_hash_sha1(certificate) for certificate in self.certificates}
        for certificate in self.certificates:
            self._add(certificate, spki)

    def __repr__(self) -> str:
        return f"Decryptor({self.name!r}, {self.key_id[:16]}...)"

    def _add(self, certificate: bytes, spki: bytes) -> None:
        try:
            issuer, serial, certified_spki, key_identifier = _read_parts(certificate)
            if certified_spki != spki:  # it may be another encoding of the same key
                certified_spki = _encode_public_key(serialization.load_der_public_key(certified_spki))
        except (FormatError, ValueError, TypeError, UnsupportedAlgorithm) as error:
            raise OptionError(f"certificates: a certificate for {self.name} cannot be read") from error
        if certified_spki != spki:
            raise OptionError(f"certificates: a certificate for {self.name} belongs to another key")

        self._names.add((issuer, serial))
        if key_identifier:
            self._identifiers.add(key_identifier)

    def serves(self, encrypted_key: EncryptedKey) -> bool | None:
        """Whether this key is the recipient; None when nothing tells, and it may be tried."""
        needs_rsa = encrypted_key.scheme != ECDH
        if self._is_rsa != needs_rsa:
            return False

        recipient = encrypted_key.recipient
        if (recipient.issuer, recipient.serial) in self._names or recipient.thumbprint in self._thumbprints:
            return True
        if recipient.key_identifier in self._identifiers:
            return True
        if self.certificates:
            return False
        return None

    def fits(self, encrypted_key: EncryptedKey) -> bool:
        """Whether type and size of the key are those of the recipient's."""
        needs_rsa = encrypted_key.scheme != ECDH
        if self._is_rsa != needs_rsa:
            return False
        if not self._is_rsa:
            return True
        modulus_size = (self.private_key.public_key().key_size + 7) // 8
        return len(encrypted_key.encrypted) == modulus_size

    def has_serial(self, serial: bytes) -> bool:
        """Whether one of the key's certificates has this serial number, whoever issued it."""
        return any(own_serial == serial for _issuer, own_serial in self._names)

    def open(self, encrypted_key: EncryptedKey, size: int) -> bytes:
        """The content key, or a random one where the encrypted key is not what it should be.

        Args:
            encrypted: as it stands in the message.
            size: bytes that the content key must have; 0 when the cipher leaves that open.

        Raises:
            DataUnsupported: the scheme needs what the library or the token does not have.
            TokenError: the token fails.
        """
        content_key, _was_decrypted = self.try_open(encrypted_key, size)
        return content_key

    def try_open(self, encrypted_key: EncryptedKey, size: int) -> tuple[bytes, bool]:
        """As ``open``, and whether the key is what was encrypted, as far as the library tells, and no random one.

        For choosing between several keys that seem to open the same message, and for nothing else: whoever reported it
        would be the oracle that the random key prevents.
        """
        is_key_agreement = encrypted_key.scheme == ECDH
        try:
            content_key = self._agree(encrypted_key) if is_key_agreement else self._decrypt(encrypted_key)
        except UnsupportedAlgorithm as error:
            raise DataUnsupported(
                f"{encrypted_key.scheme} is used with parameters that this host does not support"
            ) from error

        has_valid_size = len(content_key) == size if size else bool(content_key)
        random_key = os.urandom(size or 16)  # generated in both cases, so that they do the same work
        if has_valid_size:
            return content_key, True
        return random_key, False

    @cached_property
    def _has_pkcs1(self) -> bool:
        """A refusal looks like bad padding, so this tries a message of its own, which gives nobody an oracle."""
        try:
            sample = self.private_key.public_key().encrypt(b"sample", padding.PKCS1v15())
            self.private_key.decrypt(sample, padding.PKCS1v15())
        except (ValueError, InternalError, UnsupportedAlgorithm):
            return False
        return True

    def _decrypt(self, encrypted_key: EncryptedKey) -> bytes:
        if encrypted_key.scheme == RSA_PKCS1 and not self.on_token and not self._has_pkcs1:
            raise DataUnsupported(f"{NO_PKCS1}; decrypt on a host that is not in FIPS mode")

        rsa_padding: Any = padding.PKCS1v15()
        if encrypted_key.scheme == RSA_OAEP:
            mask = padding.MGF1(_hash(encrypted_key.mask_hash_name))
            rsa_padding = padding.OAEP(mask, _hash(encrypted_key.hash_name), encrypted_key.label or None)
        try:
            return bytes(self.private_key.decrypt(encrypted_key.encrypted, rsa_padding))
        except ValueError:
            return b""

    def _agree(self, encrypted_key: EncryptedKey) -> bytes:
        if encrypted_key.agreed is None:
            raise AssertionError("an ECDH recipient has no parameters")
        try:
            return key_agreement.unwrap(self.private_key, encrypted_key.agreed, encrypted_key.encrypted)
        except ValueError:
            return b""


def _hash_sha1(data: bytes) -> bytes:
    return hashlib.sha1(data).digest()  # noqa: S324 - only an identifier, which the message formats prescribe


def _hash(name: str) -> Any:
    return getattr(hashes, name.upper())()


def _encode_public_key(public_key: Any) -> bytes:
    return bytes(public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo))


def _read_parts(certificate: bytes) -> tuple[bytes, bytes, bytes, bytes]:
    """DER of the issuer, bytes of the serial number, DER of the public key, and the key identifier (or nothing)."""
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
