# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the keys and certificates in a PKCS#12 file (RFC 7292).

Unencrypted parts are read without a passphrase. The MAC is not verified, because the file's author chooses its cost; a
wrong passphrase is detected by the padding and the structure of the plaintext. For the same reason, the cost limits are
far below those for key files (pbes2.py), and nothing is passed to a library that has no such limits.

Supported are PBES2 (pbes2.py), which OpenSSL 3, NSS, Java and Windows write today, and the older schemes
(pkcs12_ciphers.py).
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from ...._base.errors import AlgorithmUnavailable, FormatError, WrongPassphrase
from .. import ber, der
from . import pbe_ciphers, pbes2, pkcs12_ciphers

_DATA = "1.2.840.113549.1.7.1"
_ENCRYPTED = "1.2.840.113549.1.7.6"
_BAGS = "1.2.840.113549.1.12.10.1."
_KEY_BAG = _BAGS + "1"
_SHROUDED_KEY_BAG = _BAGS + "2"
_CERTIFICATE_BAG = _BAGS + "3"
_SAFE_CONTENTS_BAG = _BAGS + "6"
_X509 = "1.2.840.113549.1.9.22.1"

#: Java's default was 100,000, OpenSSL's is 2,048, Windows's 2,000. A million costs half a second.
_MAX_ITERATIONS = 1_000_000
_LIMITS = (_MAX_ITERATIONS, 64 * 1024 * 1024, 4)
_MAX_DEPTH = 4
_MAX_BAGS = 1000
#: After the OID of AES key wrap with padding, OpenSSL 3.0 writes four bytes that are not valid BER.
_INVALID_WRAP_PARAMETERS = re.compile(rb"(?<=\x06\x09\x60\x86\x48\x01\x65\x03\x04\x01[\x08\x1c\x30])\x3f\x80\0\0")
_UNUSED_PARAMETERS = der.write(der.OCTET_STRING, bytes(2))  # of the same size


@dataclass(frozen=True)
class Contents:
    """The contents of a PKCS#12 file.

    Attributes:
        keys: The DER PrivateKeyInfo of each key that was decrypted or unencrypted.
        certificates: The DER certificates.
        undecrypted_count: The number of keys and SafeContents that were not decrypted.
        key_attributes, certificate_attributes: For each key or certificate, its DER attribute values by dotted OID.
        algorithms: The DER AlgorithmIdentifier of every encrypted part, decrypted or not.
        key_attribute_sets: The DER attribute SET of every key bag, even if its key was not decrypted.
        undecrypted_sizes: The size in bytes of each SafeContents that was not decrypted; 0 if unknown.
        other_bags: The number of other bags, such as secret keys or CRLs.
        failure: Why the passphrase did not decrypt a part.
        has_unknown_scheme: Whether ``failure`` is an unsupported algorithm, so that no passphrase would help.
    """

    keys: tuple[bytes, ...] = field(default=(), repr=False)
    certificates: tuple[bytes, ...] = ()
    undecrypted_count: int = 0
    key_attributes: tuple[dict[str, bytes], ...] = ()
    certificate_attributes: tuple[dict[str, bytes], ...] = ()
    algorithms: tuple[bytes, ...] = ()
    key_attribute_sets: tuple[bytes, ...] = ()
    undecrypted_sizes: tuple[int, ...] = ()
    other_bags: int = 0
    failure: str = "is protected by a certificate"
    has_unknown_scheme: bool = False


def read(data: bytes, passphrase: str | None = None, has_time_left: Callable[[], bool] = lambda: True) -> Contents:
    """Parse a PKCS#12 file in BER or DER, decrypting as much as possible.

    Args:
        has_time_left: Returns whether time is left; called before each decryption.

    Raises:
        FormatError: The data is not a valid PKCS#12 file.
    """
    repaired = _INVALID_WRAP_PARAMETERS.sub(_UNUSED_PARAMETERS, data)
    fields = der.read_sequence(ber.to_der(repaired))
    if not 2 <= len(fields) <= 3 or fields[0].integer() != 3:
        raise FormatError("not PKCS#12")
    reader = _Reader(passphrase, has_time_left)
    kind, content = _read_content(fields[1])
    if kind != _DATA:
        raise FormatError("the PKCS#12 file is protected by a certificate, which is unsupported")
    for part in der.read_sequence(ber.to_der(_read_octets(content))):
        reader.read_content_info(part)
    return Contents(
        tuple(reader.keys),
        tuple(reader.certificates),
        reader.undecrypted_count,
        tuple(reader.key_attributes),
        tuple(reader.certificate_attributes),
        tuple(reader.algorithms),
        tuple(reader.key_attribute_sets),
        tuple(reader.undecrypted_sizes),
        reader.other_bags,
        reader.failure,
        reader.has_unknown_scheme,
    )


def decrypt(data: bytes, passphrase: str) -> bytes:
    """Decrypt a DER EncryptedPrivateKeyInfo that uses PBES2 or an older scheme, at a bounded cost.

    Raises:
        WrongPassphrase: The passphrase is wrong.
        FormatError: The data is malformed, uses another scheme, or exceeds the cost limits.
    """
    fields = der.read_sequence(data)
    if len(fields) != 2:
        raise FormatError("not an encrypted private key")

    scheme = fields[0].expect(der.SEQUENCE).children()
    oid = der.read_oid(scheme[0]) if scheme else ""
    if oid in pkcs12_ciphers.SCHEMES and len(scheme) == 2:
        encrypted = fields[1].expect(der.OCTET_STRING).body
        return pkcs12_ciphers.decrypt(oid, scheme[1], encrypted, passphrase, _MAX_ITERATIONS)
    return pbes2.decrypt(data, passphrase, _LIMITS)


class _Reader:
    def __init__(self, passphrase: str | None, has_time_left: Callable[[], bool]) -> None:
        """Start reading a PKCS#12 file; decrypt only with a passphrase, and while ``has_time_left()`` is true."""
        self._passphrase = passphrase
        self._has_time_left = has_time_left
        self._remaining_bags = _MAX_BAGS
        self.keys: list[bytes] = []
        self.certificates: list[bytes] = []
        self.key_attributes: list[dict[str, bytes]] = []
        self.certificate_attributes: list[dict[str, bytes]] = []
        self.algorithms: list[bytes] = []
        self.key_attribute_sets: list[bytes] = []
        self.undecrypted_sizes: list[int] = []
        self.undecrypted_count = 0
        self.other_bags = 0
        self.failure = Contents.failure
        self.has_unknown_scheme = False

    def read_content_info(self, part: der.Element) -> None:
        """Collect the bags in one ContentInfo of the AuthenticatedSafe."""
        content_type, content = _read_content(part)
        if content_type == _DATA:
            self._read_bags(_read_octets(content), 0)
        elif content_type == _ENCRYPTED:
            encrypted = _read_encrypted_content(content)
            decrypted = self._try_decrypt(encrypted)
            if decrypted is not None:
                self._read_bags(decrypted, 0)
            else:
                ciphertext = _read_octets(der.read_sequence(encrypted)[1])
                self.undecrypted_sizes.append(len(ciphertext))
        else:
            self.undecrypted_count += 1
            self.undecrypted_sizes.append(0)

    def _read_bags(self, data: bytes, depth: int) -> None:
        """Collect the keys and certificates in a SafeContents."""
        for bag in der.read_sequence(ber.to_der(data)):
            self._remaining_bags -= 1
            if depth > _MAX_DEPTH or self._remaining_bags < 0:
                raise FormatError("the PKCS#12 file has too many entries")

            bag_type, value = _read_content(bag)
            attributes = _read_attributes(bag)
            if bag_type in (_KEY_BAG, _SHROUDED_KEY_BAG):
                self.key_attribute_sets.append(b"".join(element.whole for element in bag.children()[2:]))
                key = value.whole if bag_type == _KEY_BAG else self._try_decrypt(value.whole)
                if key is not None:
                    self.keys.append(key)
                    self.key_attributes.append(attributes)
            elif bag_type == _CERTIFICATE_BAG:
                for certificate in _read_certificate(value):
                    self.certificates.append(certificate)
                    self.certificate_attributes.append(attributes)
            elif bag_type == _SAFE_CONTENTS_BAG:
                self._read_bags(value.whole, depth + 1)
            else:
                self.other_bags += 1

    def _try_decrypt(self, encrypted: bytes) -> bytes | None:
        """Decrypt an EncryptedPrivateKeyInfo; on any failure, count it as undecrypted and return None."""
        fields = der.read_sequence(encrypted)
        if fields:
            self.algorithms.append(fields[0].whole)

        if self._passphrase is not None and self._has_time_left():
            try:
                decrypted = decrypt(encrypted, self._passphrase)
                return der.read_first(decrypted).expect(der.SEQUENCE).whole
            except (FormatError, WrongPassphrase, AlgorithmUnavailable, ValueError, TypeError, LookupError) as error:
                self.failure = _explain_failure(error)
                self.has_unknown_scheme = isinstance(error, pbe_ciphers.UnknownScheme)
        self.undecrypted_count += 1
        return None


def _explain_failure(error: Exception) -> str:
    if isinstance(error, pbe_ciphers.UnknownScheme):
        return f"is encrypted with {error}, which is unsupported"
    if isinstance(error, AlgorithmUnavailable):
        return f"cannot be decrypted ({error})"
    if isinstance(error.__cause__, ImportError):
        return "requires pycryptodomex (role keyops.lifecycle.prepare)"
    return f"has another password, or more than {_MAX_ITERATIONS} iterations"


def _read_content(element: der.Element) -> tuple[str, der.Element]:
    """Return the dotted OID and the value of a ContentInfo, SafeBag or CertBag."""
    fields = element.expect(der.SEQUENCE).children()
    if len(fields) < 2 or fields[1].tag != 0xA0:
        raise FormatError("the PKCS#12 file is damaged")
    return der.read_oid(fields[0]), der.read(fields[1].body)


def _read_attributes(bag: der.Element) -> dict[str, bytes]:
    """Return the first value of each attribute of a SafeBag by dotted OID, skipping malformed attributes."""
    fields = bag.children()
    if len(fields) <= 2:
        return {}

    by_oid = {}
    for attribute in fields[2].children():
        with contextlib.suppress(FormatError, IndexError):
            oid, values = attribute.expect(der.SEQUENCE).children()[:2]
            by_oid[der.read_oid(oid)] = values.expect(der.SET).children()[0].whole
    return by_oid


def _read_octets(element: der.Element) -> bytes:
    """Return the content of an OCTET STRING."""
    return element.expect(der.OCTET_STRING).body


def _read_encrypted_content(element: der.Element) -> bytes:
    """Return the algorithm and ciphertext of an EncryptedData in the form of an EncryptedPrivateKeyInfo."""
    fields = element.expect(der.SEQUENCE).children()
    content_info = fields[1].expect(der.SEQUENCE).children() if len(fields) > 1 else []
    if len(content_info) != 3 or content_info[2].tag & 0x9F != 0x80:
        raise FormatError("the PKCS#12 file is damaged")

    _content_type, algorithm, ciphertext = content_info
    if ciphertext.tag & 0x20:  # BER allows a constructed [0] of OCTET STRINGs
        segments = [_read_octets(segment) for segment in ciphertext.children()]
    else:
        segments = [ciphertext.body]
    return der.write(der.SEQUENCE, algorithm.whole, der.write(der.OCTET_STRING, *segments))


def _read_certificate(value: der.Element) -> Iterator[bytes]:
    """Yield the DER certificate of a CertBag, if it is X.509."""
    kind, content = _read_content(value)
    if kind == _X509:
        yield _read_octets(content)
