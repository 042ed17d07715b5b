# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""PKCS#12 (RFC 7292): what keys and certificates are in it. It is only read here, for their public facts.

Parts that are not encrypted are read without a passphrase. The integrity check is not made, because the file's
owner chooses its cost; a wrong passphrase shows in the padding and the structure of what comes out. For the same reason
the work that a file asks for is bounded far below what a key's owner may ask for (pbes2.py), and nothing is handed to a
library that would do whatever work it is asked for.

Read are PBES2 with AES (what OpenSSL 3, Java and Windows write today) and PKCS#12's own ciphers (what they wrote
before; pkcs12_ciphers.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, WrongPassphrase
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import ber, der
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pbes2, pkcs12_ciphers

_DATA = "1.2.840.113549.1.7.1"
_ENCRYPTED = "1.2.840.113549.1.7.6"
_BAGS = "1.2.840.113549.1.12.10.1."
_KEY = _BAGS + "1"
_SHROUDED = _BAGS + "2"
_CERTIFICATE = _BAGS + "3"
_NESTED = _BAGS + "6"
_X509 = "1.2.840.113549.1.9.22.1"

#: Java's default was 100,000, OpenSSL's is 2,048, Windows's 2,000. A million costs half a second.
_MOST_ITERATIONS = 1_000_000
_LIMITS = (_MOST_ITERATIONS, 64 * 1024 * 1024, 4)
_DEEPEST = 4
_MOST_BAGS = 1000


@dataclass(frozen=True)
class Contents:
    """What is in a PKCS#12 file.

    Attributes:
        keys: DER PrivateKeyInfo of each key that was opened, or was never encrypted.
        certificates: DER of each certificate.
        closed: how many parts stayed closed: encrypted keys, and encrypted rows of anything.
        key_attributes, certificate_attributes: of each of them, in the same order, DER of the values by dotted OID.
        algorithms: DER AlgorithmIdentifier of everything that is encrypted, closed parts too.
        names: DER SET of the attributes of every key whose bag is open, whether the key itself is or not.
        closed_rows: bytes in each encrypted row of anything that stayed closed; 0 where it does not show.
        other_bags: how many bags hold something else, such as a secret key or a CRL.
    """

    keys: tuple[bytes, ...] = field(default=(), repr=False)
    certificates: tuple[bytes, ...] = ()
    closed: int = 0
    key_attributes: tuple[dict[str, bytes], ...] = ()
    certificate_attributes: tuple[dict[str, bytes], ...] = ()
    algorithms: tuple[bytes, ...] = ()
    names: tuple[bytes, ...] = ()
    closed_rows: tuple[int, ...] = ()
    other_bags: int = 0


def read(data: bytes, passphrase: str | None = None, go_on: Callable[[], bool] = lambda: True) -> Contents:
    """What the file holds, as far as it can be opened.

    Args:
        data: the file; BER is read too.
        passphrase: of the encrypted parts.
        go_on: whether there is time left; asked before each part that is opened.

    Raises:
        FormatError: it is no PKCS#12.
    """
    fields = der.read_sequence(ber.to_der(data))
    if not 2 <= len(fields) <= 3 or fields[0].integer() != 3:
        raise FormatError("not PKCS#12")
    reader = _Reader(passphrase, go_on)
    kind, content = _read_content(fields[1])
    if kind != _DATA:
        raise FormatError("the PKCS#12 file is protected by a certificate, which is unsupported")
    for part in der.read_sequence(ber.to_der(_read_octets(content))):
        reader.read_part(part)
    return Contents(
        tuple(reader.keys),
        tuple(reader.certificates),
        reader.closed,
        tuple(reader.key_attributes),
        tuple(reader.certificate_attributes),
        tuple(reader.algorithms),
        tuple(reader.names),
        tuple(reader.closed_rows),
        reader.other_bags,
    )


def decrypt(data: bytes, passphrase: str) -> bytes:
    """What is encrypted in a DER EncryptedPrivateKeyInfo, by PBES2 or PKCS#12's own ciphers, with bounded work.

    Raises:
        WrongPassphrase: the passphrase does not fit.
        FormatError: it is none, is encrypted otherwise, or asks for too much work.
    """
    fields = der.read_sequence(data)
    if len(fields) != 2:
        raise FormatError("not an encrypted private key")

    scheme = fields[0].expect(der.SEQUENCE).children()
    oid = der.read_dotted(scheme[0]) if scheme else ""
    if oid in pkcs12_ciphers.SCHEMES and len(scheme) == 2:
        encrypted = fields[1].expect(der.OCTET_STRING).body
        return pkcs12_ciphers.decrypt(oid, scheme[1], encrypted, passphrase, _MOST_ITERATIONS)
    return pbes2.decrypt(data, passphrase, _LIMITS)


class _Reader:
    def __init__(self, passphrase: str | None, go_on: Callable[[], bool]) -> None:
        self._passphrase = passphrase
        self._go_on = go_on
        self._left = _MOST_BAGS
        self.keys: list[bytes] = []
        self.certificates: list[bytes] = []
        self.key_attributes: list[dict[str, bytes]] = []
        self.certificate_attributes: list[dict[str, bytes]] = []
        self.algorithms: list[bytes] = []
        self.names: list[bytes] = []
        self.closed_rows: list[int] = []
        self.closed = 0
        self.other_bags = 0

    def read_part(self, part: der.Element) -> None:
        """One ContentInfo of the AuthenticatedSafe."""
        content_type, content = _read_content(part)
        if content_type == _DATA:
            self._read_bags(_read_octets(content), 0)
        elif content_type == _ENCRYPTED:
            encrypted = _read_encrypted_content(content)
            decrypted = self._open(encrypted)
            if decrypted is not None:
                self._read_bags(decrypted, 0)
            else:
                ciphertext = _read_octets(der.read_sequence(encrypted)[1])
                self.closed_rows.append(len(ciphertext))
        else:
            self.closed += 1
            self.closed_rows.append(0)

    def _read_bags(self, data: bytes, depth: int) -> None:
        for bag in der.read_sequence(ber.to_der(data)):
            self._left -= 1
            if depth > _DEEPEST or self._left < 0:
                raise FormatError("the PKCS#12 file has too many entries")

            bag_type, value = _read_content(bag)
            attributes = _read_attributes(bag)
            if bag_type in (_KEY, _SHROUDED):
                self.names.append(b"".join(element.whole for element in bag.children()[2:]))
                key = value.whole if bag_type == _KEY else self._open(value.whole)
                if key is not None:
                    self.keys.append(key)
                    self.key_attributes.append(attributes)
            elif bag_type == _CERTIFICATE:
                for certificate in _read_certificate(value):
                    self.certificates.append(certificate)
                    self.certificate_attributes.append(attributes)
            elif bag_type == _NESTED:
                self._read_bags(value.whole, depth + 1)
            else:
                self.other_bags += 1

    def _open(self, encrypted: bytes) -> bytes | None:
        """The content of an EncryptedPrivateKeyInfo; None, and counted, when it stays closed."""
        fields = der.read_sequence(encrypted)
        if fields:
            self.algorithms.append(fields[0].whole)

        if self._passphrase is not None and self._go_on():
            with contextlib.suppress(FormatError, WrongPassphrase, ValueError, TypeError, LookupError):
                decrypted = decrypt(encrypted, self._passphrase)
                return der.read_first(decrypted).expect(der.SEQUENCE).whole
        self.closed += 1
        return None


def _read_content(element: der.Element) -> tuple[str, der.Element]:
    """ContentInfo and SafeBag both begin with an identifier and [0] with the value."""
    fields = element.expect(der.SEQUENCE).children()
    if len(fields) < 2 or fields[1].tag != 0xA0:
        raise FormatError("the PKCS#12 file is damaged")
    return der.read_dotted(fields[0]), der.read(fields[1].body)


def _read_attributes(bag: der.Element) -> dict[str, bytes]:
    """The attributes of a SafeBag; of several values the first, and of what is malformed nothing."""
    fields = bag.children()
    if len(fields) <= 2:
        return {}

    by_oid = {}
    for attribute in fields[2].children():
        with contextlib.suppress(FormatError, IndexError):
            oid, values = attribute.expect(der.SEQUENCE).children()[:2]
            by_oid[der.read_dotted(oid)] = values.expect(der.SET).children()[0].whole
    return by_oid


def _read_octets(element: der.Element) -> bytes:
    return element.expect(der.OCTET_STRING).body


def _read_encrypted_content(element: der.Element) -> bytes:
    """EncryptedData's {algorithm, [0] content}, in the form of an EncryptedPrivateKeyInfo."""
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
    kind, content = _read_content(value)
    if kind == _X509:
        yield _read_octets(content)
