# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the test message that shows whether an RSA key may decrypt with PKCS#1 v1.5.

FIPS mode refuses to encrypt with this padding, but may decrypt. The message is a public constant, so it is computed
without the library, and with fixed padding.
"""

from __future__ import annotations

PLAINTEXT = b"probe"


def build_ciphertext(modulus: int, exponent: int) -> bytes:
    """Return ``PLAINTEXT`` encrypted to a public key (RFC 8017 section 7.2.1)."""
    size = (modulus.bit_length() + 7) // 8
    padded = b"\x00\x02" + (b"\x00" + PLAINTEXT).rjust(size - 2, b"\xff")
    return pow(int.from_bytes(padded, "big"), exponent, modulus).to_bytes(size, "big")
