# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize, without parsing them, the certificates and CSRs that rotations have left for other keys.

Old certificates are never removed, so parsing them all would make each rotation slower than the one before.

Invariant: a file is skipped only if it is nothing but complete PEM certificates or CSRs, none of which contains the
public key of a key under examination. A file's name never suffices, so it cannot hide a certificate.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Collection

from ..._base.errors import FormatError
from ..keys import curve25519, der, identity

_PEM_BLOCK = re.compile(rb"-----BEGIN (CERTIFICATE(?: REQUEST)?)-----\n([A-Za-z0-9+/=\n]+)-----END \1-----\n")

#: The bytes of a subjectPublicKey BIT STRING that every encoding of the key contains, and so does an RSA key with
#: another exponent: they are part of an RSA modulus, of an EC point's x, or of a raw key.
_FRAGMENT = slice(11, 15)

#: With more keys, searching a certificate for each of them takes longer than parsing it.
_MAX_KEYS = 256


class OldCertificates:
    """A test for the old certificates and CSRs that are not for any of some keys."""

    def __init__(self, public_keys: Collection[bytes]) -> None:
        """Prepare the test for these DER SubjectPublicKeyInfo."""
        self._is_worthwhile = len(public_keys) <= _MAX_KEYS
        self._suffixes: set[str] = set()
        self._fragments: set[bytes] = set()
        if self._is_worthwhile:
            for public_key in public_keys:
                self._suffixes.add(identity.key_id(public_key)[:16])
                for related in (public_key, *curve25519.list_originals(public_key)):
                    self._fragments.add(der.read_sequence(related)[1].body[_FRAGMENT])

    def read_unrelated(self, suffix: str, content: bytes) -> list[bytes]:
        """Return the DER of a file's certificates and CSRs if all are for other keys; otherwise an empty list.

        ``suffix`` is the start of a key ID, with which the file's name ends.
        """
        if not self._is_worthwhile or suffix in self._suffixes:
            return []
        blocks = _decode_blocks(content)
        for block in blocks:
            if any(fragment in block for fragment in self._fragments):
                return []
        return blocks


def _decode_blocks(content: bytes) -> list[bytes]:
    """Return the DER of each block if a file consists only of complete PEM certificates and CSRs; else nothing."""
    blocks = []
    offset = 0
    while offset < len(content):
        match = _PEM_BLOCK.match(content, offset)
        if not match:
            return []
        try:
            block = base64.b64decode(match[2].replace(b"\n", b""), validate=True)
            signed = der.read(block).expect(der.SEQUENCE)
        except (binascii.Error, FormatError):
            return []
        if not signed.body.startswith(bytes([der.SEQUENCE])):  # for example a PKCS#12 file with a false label
            return []
        blocks.append(block)
        offset = match.end()
    return blocks
