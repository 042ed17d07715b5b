# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Unwrap the content key of a key agreement recipient: ECDH, then a key derivation function, then a key wrap.

RFC 5753 covers the NIST curves, with and without the cofactor, which is 1 for them. RFC 8418 covers X25519 and X448.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from ...._base import fips
from ...._base.algorithms import BY_NAME, can_only_agree
from ...._base.errors import DataUnsupported, record_missing_library
from ...._pki.keys import der
from . import key_wraps

try:
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF
    from cryptography.hazmat.primitives.kdf.x963kdf import X963KDF
except ImportError as error:
    record_missing_library(error)

#: By the OID of a key agreement scheme, its hash algorithm and key derivation function.
SCHEMES = {
    # Standard and cofactor ECDH with SHA-1
    der.oid("1.3.133.16.840.63.0.2"): ("sha1", "x963"),
    der.oid("1.3.133.16.840.63.0.3"): ("sha1", "x963"),
    # Standard ECDH with SHA-2
    der.oid("1.3.132.1.11.0"): ("sha224", "x963"),
    der.oid("1.3.132.1.11.1"): ("sha256", "x963"),
    der.oid("1.3.132.1.11.2"): ("sha384", "x963"),
    der.oid("1.3.132.1.11.3"): ("sha512", "x963"),
    # Cofactor ECDH with SHA-2
    der.oid("1.3.132.1.14.0"): ("sha224", "x963"),
    der.oid("1.3.132.1.14.1"): ("sha256", "x963"),
    der.oid("1.3.132.1.14.2"): ("sha384", "x963"),
    der.oid("1.3.132.1.14.3"): ("sha512", "x963"),
    # Standard ECDH with HKDF
    der.oid("1.2.840.113549.1.9.16.3.19"): ("sha256", "hkdf"),
    der.oid("1.2.840.113549.1.9.16.3.20"): ("sha384", "hkdf"),
    der.oid("1.2.840.113549.1.9.16.3.21"): ("sha512", "hkdf"),
}


@dataclass(frozen=True)
class AgreementParameters:
    """The inputs of a key agreement, other than the recipient's private key.

    Attributes:
        point: The sender's ephemeral public key: an encoded point, or the bytes of an X25519 or X448 key.
        scheme: The DER-encoded OID of the scheme; one of SCHEMES.
        wrap_algorithm: The DER-encoded AlgorithmIdentifier of the key wrap, as the message has it.
        wrap_oid: The DER-encoded OID of the key wrap; one of ``key_wraps.KEY_SIZES``.
        user_material: The user keying material (ukm), if any.
    """

    point: bytes = field(repr=False)
    scheme: bytes
    wrap_algorithm: bytes
    wrap_oid: bytes
    user_material: bytes | None = None


def unwrap(private_key: Any, parameters: AgreementParameters, wrapped_key: bytes) -> bytes:
    """Derive the key-encryption key by ECDH, and return the unwrapped content key.

    Raises:
        ValueError: The sender's point is not on the key's curve, or the content key does not unwrap.
        DataUnsupported: Key agreement is not supported for this type of private key.
    """
    key_size = key_wraps.KEY_SIZES[parameters.wrap_oid]
    secret = _compute_shared_secret(private_key, parameters.point)
    for wrapping_key in _derive_wrapping_keys(secret, parameters, key_size):
        with contextlib.suppress(ValueError):  # the wrap's integrity check rejects a wrong key
            return key_wraps.unwrap(parameters.wrap_oid, wrapping_key, wrapped_key)
    raise ValueError("not wrapped with this key")


def _compute_shared_secret(private_key: Any, point: bytes) -> bytes:
    """Return the ECDH, X25519 or X448 shared secret of a private key and the sender's encoded public key."""
    public_key = private_key.public_key()
    if isinstance(public_key, ec.EllipticCurvePublicKey):
        # This rejects points that are not on the curve, whose results would leak information about the private key.
        with fips.translate_for_data(f"ECDH on {public_key.curve.name}"):
            peer = ec.EllipticCurvePublicKey.from_encoded_point(public_key.curve, point)
            return bytes(private_key.exchange(ec.ECDH(), peer))

    for algorithm in BY_NAME:
        if not can_only_agree(algorithm):
            continue
        public_key_class = BY_NAME[algorithm].get_key_class("Public")
        if isinstance(public_key, public_key_class):
            with fips.translate_for_data(algorithm):
                return bytes(private_key.exchange(public_key_class.from_public_bytes(point)))
    raise DataUnsupported("ECDH with this key type is unsupported")


def _derive_wrapping_keys(secret: bytes, parameters: AgreementParameters, key_size: int) -> Iterator[bytes]:
    """Yield each key-encryption key that the sender of a CMS message may have derived from an ECDH shared secret.

    There is only one, except for HKDF with user keying material (ukm). Mail programs use the ukm as the salt (RFC 8418
    section 2.2), in the shared info (RFC 5753), or in both, so all three keys are yielded.
    """
    hash_name, kdf_name = SCHEMES[parameters.scheme]
    algorithm = getattr(hashes, hash_name.upper())()
    material = parameters.user_material
    if kdf_name != "hkdf":
        shared_info = _encode_shared_info(parameters, key_size, material)
        yield X963KDF(algorithm, key_size, shared_info).derive(secret)
        return

    variants = [(material, material)]
    if material is not None:
        variants += [(material, None), (None, material)]
    for salt, material_in_info in variants:
        shared_info = _encode_shared_info(parameters, key_size, material_in_info)
        yield HKDF(algorithm, key_size, salt, shared_info).derive(secret)


def _encode_shared_info(parameters: AgreementParameters, key_size: int, user_material: bytes | None) -> bytes:
    """Return the DER encoding of ECC-CMS-SharedInfo, an input of the key derivation (RFC 5753 section 7.2)."""
    fields = [parameters.wrap_algorithm]
    if user_material is not None:
        fields.append(der.write(0xA0, der.write(der.OCTET_STRING, user_material)))  # entityUInfo
    key_bits = (key_size * 8).to_bytes(4, "big")
    fields.append(der.write(0xA2, der.write(der.OCTET_STRING, key_bits)))  # suppPubInfo
    return der.write(der.SEQUENCE, *fields)
