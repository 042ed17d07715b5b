# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the X25519 public key that identifies a disk key of version 1, also where FIPS mode refuses X25519.

No data is encrypted to that key, so a library outside the validated module may compute it.
"""

from __future__ import annotations

from ..._base import fips
from ..._base.errors import AlgorithmUnavailable, record_missing_library

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
except ImportError as error:
    record_missing_library(error)

_ALTERNATIVE = (
    "to verify a disk key that was enrolled outside FIPS mode, install pycryptodomex 3.21 or later, or request the "
    "key for a host that is not in FIPS mode"
)


def derive(secret: bytes) -> bytes:
    """Return the DER SubjectPublicKeyInfo for 32 private bytes, or raise AlgorithmUnavailable."""
    try:
        public_key = X25519PrivateKey.from_private_bytes(secret).public_key()
    except (UnsupportedAlgorithm, InternalError):
        return _derive_with_cryptodome(secret)
    return public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)


def _derive_with_cryptodome(secret: bytes) -> bytes:
    try:
        from Cryptodome.Protocol.DH import import_x25519_private_key
    except ImportError as error:
        raise AlgorithmUnavailable(fips.explain("X25519", _ALTERNATIVE), algorithm="x25519") from error
    public_key = import_x25519_private_key(secret).public_key()
    return bytes(public_key.export_key(format="DER"))
