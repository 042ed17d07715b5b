# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How PKCS#12 makes keys of a passphrase: RFC 7292 appendix B.2, over the hash functions of hashlib.

Neither hashlib nor cryptography has it by itself. PKCS#12 wants it for its triple DES and for its classic MAC, and
nothing else does.
"""

from __future__ import annotations

import hashlib

#: What is derived (appendix B.3).
KEY, START, MAC = 1, 2, 3
#: Bytes of a hash function's block.
_BLOCKS = {"sha1": 64, "sha224": 64, "sha256": 64, "sha384": 128, "sha512": 128}


def list_encodings(passphrase: str) -> list[bytes]:
    """The bytes that programs derive keys from, starting with the standard's terminated BMPString (appendix B.1).

    Windows takes no bytes at all for a file without a password. OpenSSL before 1.1 widened each byte of the UTF-8.
    """
    widened = passphrase.encode("utf-8").decode("latin-1")
    encodings = [(text + "\0").encode("utf-16-be") for text in dict.fromkeys((passphrase, widened))]
    return encodings if passphrase else [*encodings, b""]


class Derivation:
    """Keys of one passphrase (a text, or one of ``list_encodings``), salt and number of iterations."""

    def __init__(self, passphrase: str | bytes, salt: bytes, iterations: int, name: str) -> None:
        self._name = name
        self._iterations = iterations
        self._block = _BLOCKS[name]
        password = list_encodings(passphrase)[0] if isinstance(passphrase, str) else passphrase
        self._input = self._fill(salt) + self._fill(password)

    def __call__(self, purpose: int, size: int) -> bytes:
        """So many bytes for one purpose."""
        width = self._block
        made = b""
        current = self._input
        while len(made) < size:
            digest = self._hash_rounds(bytes([purpose]) * width + current)
            made += digest
            adder = int.from_bytes(self._fill(digest), "big") + 1
            pieces = [current[start : start + width] for start in range(0, len(current), width)]
            sums = [(int.from_bytes(piece, "big") + adder) % (1 << 8 * width) for piece in pieces]
            current = b"".join(number.to_bytes(width, "big") for number in sums)
        return made[:size]

    def _hash_rounds(self, text: bytes) -> bytes:
        function = getattr(hashlib, self._name)
        digest: bytes = function(text, usedforsecurity=False).digest()
        for dummy in range(1, self._iterations):
            digest = function(digest, usedforsecurity=False).digest()
        return digest

    def _fill(self, text: bytes) -> bytes:
        """The text, repeated up to a multiple of the block."""
        size = -(-len(text) // self._block) * self._block
        return (text * (size // len(text) + 1))[:size] if text else b""
