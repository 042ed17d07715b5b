# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive keys from a passphrase with the PKCS#12 KDF (RFC 7292 appendix B.2).

Neither hashlib nor cryptography provides it. Only the legacy ciphers and the classic MAC of PKCS#12 use it.
"""

from __future__ import annotations

import functools
import hashlib
from typing import Any

from ...._base import call_memory

#: The purposes of derived bytes (appendix B.3).
KEY = 1
IV = 2
MAC = 3


def list_encodings(passphrase: str) -> list[bytes]:
    """Return the encodings of a passphrase that programs use, starting with the standard BMPString (appendix B.1)."""
    encodings = [(passphrase + "\0").encode("utf-16-be")]
    # OpenSSL before 1.1 widened each byte of the UTF-8.
    widened = passphrase.encode("utf-8").decode("latin-1")
    if widened != passphrase:
        encodings.append((widened + "\0").encode("utf-16-be"))
    # Windows uses no bytes at all for a file without a password.
    if not passphrase:
        encodings.append(b"")
    return encodings


class Derivation:
    """The KDF for one passphrase (text, or bytes from ``list_encodings``), salt and iteration count."""

    def __init__(self, passphrase: str | bytes, salt: bytes, iterations: int, hash_name: str) -> None:
        """Prepare the PKCS#12 KDF; a passphrase in bytes is already encoded."""
        self._hash_name = hash_name
        self._iterations = iterations
        self._block_size = hashlib.new(hash_name, usedforsecurity=False).block_size
        password = list_encodings(passphrase)[0] if isinstance(passphrase, str) else passphrase
        self._input = self._repeat_to_block_size(salt) + self._repeat_to_block_size(password)

    def __call__(self, purpose: int, size: int) -> bytes:
        """Derive ``size`` bytes with the PKCS#12 KDF for a purpose: ``KEY``, ``IV`` or ``MAC``."""
        block_size = self._block_size
        derived = b""
        current = self._input
        while len(derived) < size:
            data = bytes([purpose]) * block_size + current
            digest = call_memory.compute_once(hash_repeatedly, self._hash_name, self._iterations, data)
            derived += digest

            addend = int.from_bytes(self._repeat_to_block_size(digest), "big") + 1
            blocks = []
            for start in range(0, len(current), block_size):
                block = int.from_bytes(current[start : start + block_size], "big")
                total = (block + addend) % (1 << 8 * block_size)
                blocks.append(total.to_bytes(block_size, "big"))
            current = b"".join(blocks)
        return derived[:size]

    def _repeat_to_block_size(self, data: bytes) -> bytes:
        """Repeat the data up to the next multiple of the hash's block size."""
        if not data:
            return b""
        size = len(data) + -len(data) % self._block_size
        return (data * (size // len(data) + 1))[:size]


def hash_repeatedly(hash_name: str, iterations: int, data: bytes) -> bytes:
    """Hash the data, and then each digest in turn. This is also PBKDF1 (RFC 8018 section 5.1)."""
    # The named constructors are faster, but SHA-512/224 and SHA-512/256 have none.
    function: Any = getattr(hashlib, hash_name, functools.partial(hashlib.new, hash_name))
    digest: bytes = function(data, usedforsecurity=False).digest()
    for _round in range(1, iterations):
        digest = function(digest, usedforsecurity=False).digest()
    return digest
