# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write age identities without the product's code, and without the program age, which is optional."""

from __future__ import annotations

import base64
import re

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey

IDENTITY = re.compile(rb"AGE-SECRET-KEY-1(\w{52})\w{6}")
_RECIPIENT = re.compile(rb"\bage1(\w{52})\w{6}\b")
_BECH32 = b"QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L"
_BASE32 = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
_GENERATOR = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)


def list_identities(content: bytes) -> list[X25519PrivateKey]:
    """Return the identities in a file, in order."""
    return [X25519PrivateKey.from_private_bytes(_decode(text)) for text in IDENTITY.findall(content)]


def list_recipients(text: str) -> list[X25519PublicKey]:
    """Return the recipients that a text mentions."""
    return [X25519PublicKey.from_public_bytes(_decode(found)) for found in set(_RECIPIENT.findall(text.encode()))]


def generate_line() -> bytes:
    """Return the line of a new identity."""
    prefix = b"age-secret-key-"
    letters = base64.b32encode(X25519PrivateKey.generate().private_bytes_raw()).rstrip(b"=")
    groups = [_BASE32.index(letter) for letter in letters]
    checksum = 1
    for value in [letter >> 5 for letter in prefix] + [0] + [letter & 31 for letter in prefix] + groups + [0] * 6:
        top, rest = divmod(checksum, 1 << 25)
        checksum = rest << 5 ^ value
        for bit, term in enumerate(_GENERATOR):
            checksum ^= term * (top >> bit & 1)
    groups += [(checksum ^ 1) >> shift & 31 for shift in range(25, -1, -5)]
    return prefix.upper() + b"1" + bytes(_BECH32[group] for group in groups) + b"\n"


def _decode(letters: bytes) -> bytes:
    return base64.b32decode(letters.upper().translate(bytes.maketrans(_BECH32, _BASE32)) + b"====")
