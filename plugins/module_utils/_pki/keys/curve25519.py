# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Relate the Ed25519 and X25519 public keys that have the same secret scalar (RFC 7748 section 4.1).

Tools such as ssh-to-age convert an Ed25519 key to an X25519 key, with which anyone can sign as the original.
All public keys here are DER SubjectPublicKeyInfo.
"""

from __future__ import annotations

import hashlib

_PRIME = 2**255 - 19
_SIGN_BIT = 1 << 255
_ED25519_PREFIX = bytes.fromhex("302a300506032b6570032100")
_X25519_PREFIX = bytes.fromhex("302a300506032b656e032100")


def find_converted_id(public_key: bytes) -> str | None:
    """Return the ID of the X25519 key that an Ed25519 key converts to; None for any other key."""
    y = _read_coordinate(public_key, _ED25519_PREFIX)
    if y is None or y == 1:  # the neutral element is no key
        return None
    u = (1 + y) * pow(1 - y, -1, _PRIME) % _PRIME
    return hashlib.sha256(_encode(_X25519_PREFIX, u)).hexdigest()


def list_original_ids(public_key: bytes) -> tuple[str, ...]:
    """Return the IDs of the two Ed25519 keys that convert to an X25519 key; none for any other key."""
    return tuple(hashlib.sha256(original).hexdigest() for original in list_originals(public_key))


def list_originals(public_key: bytes) -> tuple[bytes, ...]:
    """Return the two Ed25519 public keys that convert to an X25519 key; none for any other key."""
    u = _read_coordinate(public_key, _X25519_PREFIX)
    if u is None or u == _PRIME - 1:  # no Ed25519 point corresponds to -1
        return ()
    y = (u - 1) * pow(u + 1, -1, _PRIME) % _PRIME
    return _encode(_ED25519_PREFIX, y), _encode(_ED25519_PREFIX, y | _SIGN_BIT)


def _read_coordinate(public_key: bytes, prefix: bytes) -> int | None:
    if public_key[:-32] != prefix:
        return None
    return int.from_bytes(public_key[-32:], "little") % _SIGN_BIT % _PRIME


def _encode(prefix: bytes, encoded_point: int) -> bytes:
    return prefix + encoded_point.to_bytes(32, "little")
