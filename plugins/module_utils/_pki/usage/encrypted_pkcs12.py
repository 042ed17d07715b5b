# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a PKCS#12 file with encrypted certificates hides no unknown certificate.

The file hides none in these cases:

1. The task's passphrase for it, or a well-known one, decrypts it. Its certificates are then read like all others.
2. It has exactly the size that it would have with only the certificates from its directory.
3. This host exported it, so its certificates have been evaluated (directory_certificates.py).

In any other case, it counts as hiding one.
"""

from __future__ import annotations

import contextlib
import hashlib
import time
from collections.abc import Iterable
from dataclasses import dataclass

from ..._base.errors import FormatError
from ..keys import der
from ..keys.containers import pkcs12

#: The default of Java's trust stores, and the empty passphrase.
KNOWN_PASSPHRASES = ("changeit", "")
_CERTIFICATE_BAG = der.oid("1.2.840.113549.1.12.10.1.3")
_X509 = der.oid("1.2.840.113549.1.9.22.1")
_LOCAL_KEY_ID = "1.2.840.113549.1.9.21"
#: Padding adds at most one cipher block. No certificate is that small.
_MAX_BLOCK_SIZE = 16


def decrypt(content: bytes, passphrases: Iterable[str], deadline: float) -> tuple[bytes, ...]:
    """Return the DER certificates of a PKCS#12 file if one of the passphrases decrypts all of them.

    Otherwise the result is empty. Nothing is tried after ``deadline``, a value of time.monotonic().
    """
    for passphrase in passphrases:
        # A wrong passphrase may yield data that seems valid at first.
        with contextlib.suppress(FormatError):
            contents = pkcs12.read(content, passphrase, lambda: time.monotonic() < deadline)
            if contents.certificates and not contents.undecrypted_sizes:
                return contents.certificates
    return ()


@dataclass(frozen=True)
class Outline:
    """The structure of a PKCS#12 file that is visible without its passphrase.

    Attributes:
        key_attributes: The DER attributes of each key.
        encrypted_sizes: The size of each encrypted SafeContents.
    """

    key_attributes: tuple[bytes, ...]
    encrypted_sizes: tuple[int, ...]

    def may_hide_certificates(self, nearby_certificates: Iterable[bytes]) -> bool:
        """Return whether an encrypted PKCS#12 file may contain a certificate other than the given DER certificates.

        This compares the size of the encrypted data with the size that the given certificates would have. That is
        known, because OpenSSL and others set a key's localKeyID to the SHA-1 of its certificate, and give the
        certificate the same attributes.
        """
        by_digest: dict[bytes | None, bytes] = {}
        for certificate in nearby_certificates:
            by_digest[hashlib.sha1(certificate, usedforsecurity=False).digest()] = certificate

        bags = []
        for attributes in self.key_attributes:
            bag = _encode_certificate_bag(by_digest.get(_read_local_key_id(attributes)), attributes)
            if bag is None:
                return True
            bags.append(bag)
        if not bags or len(self.encrypted_sizes) != 1:
            return True

        size = len(der.write(der.SEQUENCE, *bags))
        return not size < self.encrypted_sizes[0] <= size + _MAX_BLOCK_SIZE


def read_outline(content: bytes) -> Outline:
    """Return what a PKCS#12 file shows without its passphrase: its keys' attributes and its encrypted parts' sizes."""
    contents = pkcs12.read(content)
    return Outline(contents.key_attribute_sets, contents.undecrypted_sizes)


def _read_local_key_id(attributes: bytes) -> bytes | None:
    """Return the localKeyID from a key's DER attributes, or None."""
    try:
        for attribute in der.read(attributes).expect(der.SET).children():
            kind, values = attribute.expect(der.SEQUENCE).children()
            if der.read_oid(kind) == _LOCAL_KEY_ID:
                return values.children()[0].expect(der.OCTET_STRING).body
    except (FormatError, ValueError, IndexError):
        return None
    return None


def _encode_certificate_bag(certificate: bytes | None, attributes: bytes) -> bytes | None:
    """Return the PKCS#12 SafeBag of a DER certificate with these bag attributes, or None without a certificate."""
    if certificate is None:
        return None
    value = der.write(0xA0, der.write(der.OCTET_STRING, certificate))
    bag_value = der.write(0xA0, der.write(der.SEQUENCE, _X509, value))
    return der.write(der.SEQUENCE, _CERTIFICATE_BAG, bag_value, attributes)
