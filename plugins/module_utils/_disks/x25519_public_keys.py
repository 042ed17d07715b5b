# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compute the X25519 public key that identifies a disk key of version 1, also where FIPS mode refuses X25519.

This is not constant-time, and must never get a key that protects data. It is safe for a disk key's hash, to which no
data is encrypted, and which does not reveal the disk key.
"""

from __future__ import annotations

_PRIME = 2**255 - 19
_A24 = 121665
_BASE_POINT = 9
_PREFIX = bytes.fromhex("302a300506032b656e032100")


def derive(secret: bytes) -> bytes:
    """Return the DER SubjectPublicKeyInfo for 32 private bytes. Steps and names are those of RFC 7748 section 5."""
    scalar = int.from_bytes(secret, "little") & (2**254 - 8) | 2**254
    x2, z2, x3, z3 = 1, 0, _BASE_POINT, 1
    for position in reversed(range(255)):
        if scalar >> position & 1:
            x3, z3, x2, z2 = _double_and_add(x3, z3, x2, z2)
        else:
            x2, z2, x3, z3 = _double_and_add(x2, z2, x3, z3)
    u = x2 * pow(z2, _PRIME - 2, _PRIME) % _PRIME
    return _PREFIX + u.to_bytes(32, "little")


def _double_and_add(x2: int, z2: int, x3: int, z3: int) -> tuple[int, int, int, int]:
    """Return the coordinates of twice the first point, and of the sum of both points."""
    aa = (x2 + z2) ** 2
    bb = (x2 - z2) ** 2
    e = aa - bb
    da = (x3 - z3) * (x2 + z2)
    cb = (x3 + z3) * (x2 - z2)
    doubled = (aa * bb % _PRIME, e * (aa + _A24 * e) % _PRIME)
    added = ((da + cb) ** 2 % _PRIME, _BASE_POINT * (da - cb) ** 2 % _PRIME)
    return (*doubled, *added)
