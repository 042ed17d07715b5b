# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""PKCS#12 files whose certificates are encrypted: what shows from outside that no other certificate hides in one.

1. It opens with a passphrase that everybody knows; then its certificates are read like all others.
2. It is just as large as with the certificates alone that lie beside it.
3. It was exported here, so its certificates have been judged (folder_certificates.py).

Whatever shows in none of these ways counts as hidden.
"""

from __future__ import annotations

import contextlib
import hashlib
import time
from collections.abc import Iterable
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pkcs12

#: Java's own, which its trust stores have, and an empty one.
_KNOWN_PASSPHRASES = ("changeit", "")
_CERTIFICATE_BAG = der.oid("1.2.840.113549.1.12.10.1.3")
_X509 = der.oid("1.2.840.113549.1.9.22.1")
_LOCAL_KEY_ID = "1.2.840.113549.1.9.21"
#: Padding fills up one block of a cipher. No certificate is as small.
_LARGEST_BLOCK = 16


def open_by_common_passphrases(content: bytes, deadline: float) -> tuple[bytes, ...]:
    """DER of all certificates in a file that a passphrase opens that everybody knows; none when anything stays closed.

    Args:
        content: of the file.
        deadline: by time.monotonic(); no part is tried after it.
    """
    for passphrase in _KNOWN_PASSPHRASES:
        # A wrong passphrase may give what looks right at first.
        with contextlib.suppress(FormatError):
            contents = pkcs12.read(content, passphrase, lambda: time.monotonic() < deadline)
            if contents.certificates and not contents.closed_rows:
                return contents.certificates
    return ()


@dataclass(frozen=True)
class Outline:
    """What an encrypted file shows: the attributes of its keys, and the size of each encrypted row."""

    names: tuple[bytes, ...]
    rows: tuple[int, ...]

    def has_room(self, nearby_certificates: Iterable[bytes]) -> bool:
        """Whether more may be in the file than certificates that lie beside it.

        OpenSSL and others name a key by the SHA-1 of the certificate that they put in with it, in its localKeyID, and
        give the certificate the same attributes. So the size with these certificates and no others is known.

        Args:
            beside: DER of the certificates in its folder.
        """
        by_digest: dict[bytes | None, bytes] = {}
        for certificate in nearby_certificates:
            by_digest[hashlib.sha1(certificate, usedforsecurity=False).digest()] = certificate

        bags = []
        for attributes in self.names:
            bag = _read_bag(by_digest.get(_read_local_key_id(attributes)), attributes)
            if bag is None:
                return True
            bags.append(bag)
        if not bags or len(self.rows) != 1:
            return True

        size = len(der.write(der.SEQUENCE, *bags))
        return not size < self.rows[0] <= size + _LARGEST_BLOCK


def read_outline(content: bytes) -> Outline:
    """What a PKCS#12 file shows without its passphrase."""
    contents = pkcs12.read(content)
    return Outline(contents.names, contents.closed_rows)


def _read_local_key_id(attributes: bytes) -> bytes | None:
    """What the attributes of a key name its certificate by, or None."""
    try:
        for attribute in der.read(attributes).expect(der.SET).children():
            kind, values = attribute.expect(der.SEQUENCE).children()
            if der.read_dotted(kind) == _LOCAL_KEY_ID:
                return values.children()[0].expect(der.OCTET_STRING).body
    except (FormatError, ValueError, IndexError):
        return None
    return None


def _read_bag(certificate: bytes | None, attributes: bytes) -> bytes | None:
    if certificate is None:
        return None
    value = der.write(0xA0, der.write(der.OCTET_STRING, certificate))
    bag_value = der.write(0xA0, der.write(der.SEQUENCE, _X509, value))
    return der.write(der.SEQUENCE, _CERTIFICATE_BAG, bag_value, attributes)
