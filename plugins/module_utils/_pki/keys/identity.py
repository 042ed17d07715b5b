# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Identify public keys: the canonical SubjectPublicKeyInfo, its SHA-256 (the key ID), and the algorithm's name.

A key has one key ID, regardless of its location and encoding. RSA is always ``rsaEncryption`` with NULL, so an
RSASSA-PSS key and an RSA key with the same numbers are the same key. EC points are always uncompressed, on a named
curve.

Functions that parse a SubjectPublicKeyInfo raise FormatError if it is malformed or cannot be canonicalized.
"""

from __future__ import annotations

import functools
import hashlib
from typing import Any, NamedTuple

from ..._base import fips
from ..._base.algorithms import CURVES, POST_QUANTUM_TYPES, RFC8410_TYPES
from ..._base.errors import FormatError, record_missing_library
from . import der

try:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    record_missing_library(error)

RSA = "1.2.840.113549.1.1.1"
RSASSA_PSS = "1.2.840.113549.1.1.10"
EC = "1.2.840.10045.2.1"
DSA = "1.2.840.10040.4.1"
#: cryptography lacks this parameter set, so its keys are only named.
ML_KEM_512 = "2.16.840.1.101.3.4.4.1"
_ED25519 = "1.3.101.112"

#: How an operator gets the ID of a post-quantum key that the collection cannot read. If openssl fails, sha256sum still
#: prints a digest, which could be mistaken for the ID of another key.
KEY_ID_BY_HAND = (
    "with OpenSSL 3.5 or later, 'openssl pkey -in FILE -pubout -outform DER | sha256sum' prints its key ID "
    "(e3b0c442... means that openssl could not read the file; of several keys it reads only the first, so give it "
    "each PEM block alone)"
)


def key_id(public_key: bytes) -> str:
    """Return the key ID of a DER SubjectPublicKeyInfo: the SHA-256 of its canonical form, in hex."""
    return hashlib.sha256(canonicalize(public_key)).hexdigest()


def identify(public_key: bytes) -> tuple[str, str]:
    """Return the key ID and the algorithm name of a DER SubjectPublicKeyInfo, parsing it only once."""
    parts = _parse_public_key(public_key)
    canonical = _encode_canonical(public_key, parts)
    return hashlib.sha256(canonical).hexdigest(), _get_algorithm_name(parts)


def secret_id(public_key: bytes) -> str:
    """Return an ID that is equal for all public keys that stem from the same private secret.

    It is the key ID, but for RSA with the exponent set to 65537: the primes yield a private key for any exponent.
    For an Ed25519 key, it is the ID of the X25519 key with the same scalar.
    """
    parts = _parse_public_key(public_key)
    if parts.oid == _ED25519:
        # Imported lazily: most keys are of other types.
        from . import curve25519

        return curve25519.find_converted_id(public_key) or key_id(public_key)
    if parts.oid not in (RSA, RSASSA_PSS):
        return key_id(public_key)
    return key_id(encode_rsa_public_key(parts.numbers[0], 65537))


def key_id_of_certificate(certificate: bytes) -> str:
    """Return the key ID of a DER certificate's public key; raise FormatError if the certificate is malformed."""
    return key_id(public_key_of_certificate(certificate))


def public_key_of_certificate(certificate: bytes) -> bytes:
    """Return the SubjectPublicKeyInfo exactly as encoded in a DER certificate (RFC 5280 section 4.1).

    Raises:
        FormatError: The certificate is malformed.
    """
    parts = der.read_sequence(certificate)
    to_be_signed = parts[0].expect(der.SEQUENCE).children() if parts else []
    # The version is [0] and optional; then follow serial number, signature, issuer, validity, subject, public key.
    index = 6 if to_be_signed and to_be_signed[0].tag == 0xA0 else 5
    if len(to_be_signed) <= index:
        raise FormatError("not a certificate")
    return to_be_signed[index].whole


def key_id_of_public_key(public_key: Any) -> str:
    """Return the key ID of a cryptography public key object."""
    return key_id(public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo))


def key_id_of_private_key(private_key: Any) -> str:
    """Return the key ID of a cryptography private key object."""
    return key_id_of_public_key(private_key.public_key())


def canonicalize(public_key: bytes) -> bytes:
    """Re-encode a DER SubjectPublicKeyInfo: RSA as rsaEncryption, EC as an uncompressed point on a named curve.

    See docs/formats.md, "Names".
    """
    return _encode_canonical(public_key, _parse_public_key(public_key))


def _encode_canonical(public_key: bytes, parts: _PublicKeyInfo) -> bytes:
    """Return a parsed public key's DER with RSA as rsaEncryption, or EC uncompressed on a named curve."""
    # der.py accepts only one encoding of a value, so a key with the canonical algorithm is already canonical.
    if parts.oid in (RSA, RSASSA_PSS):
        if parts.is_canonical:
            return public_key
        return encode_rsa_public_key(*parts.numbers)
    if parts.oid == EC:
        if parts.is_canonical and parts.key[:1] == b"\x04" and len(parts.key) % 2:
            return public_key
        return encode_ec_public_key(read_curve_oid(parts.parameters), parts.key)
    return public_key


def convert_to_named_curve(public_key: bytes) -> bytes:
    """Return a DER SubjectPublicKeyInfo with any explicit curve parameters replaced by the curve's OID."""
    parts = _parse_public_key(public_key)
    if parts.oid != EC or parts.parameters is None or parts.parameters.tag == der.OID:
        return public_key
    return encode_subject_public_key_info(der.oid(EC) + der.oid(read_curve_oid(parts.parameters)), parts.key)


def read_algorithm_name(public_key: bytes) -> str:
    """Return the algorithm name of a DER SubjectPublicKeyInfo, such as ``rsa-2048`` (see ``KeyFacts.algorithm``)."""
    return _get_algorithm_name(_parse_public_key(public_key))


def _get_algorithm_name(parts: _PublicKeyInfo) -> str:
    """Return a parsed public key's algorithm name, such as ``rsa-2048``, or its OID if unknown."""
    oid = parts.oid
    if oid == RSASSA_PSS:
        return "rsassa-pss"
    if oid == RSA:
        return f"rsa-{parts.numbers[0].bit_length()}"
    if oid == EC:
        curve = read_curve_oid(parts.parameters)
        if curve in CURVES:
            return CURVES[curve].name
        return f"ec-{curve}"
    if oid in RFC8410_TYPES:
        return RFC8410_TYPES[oid].name
    if oid == DSA:
        return "dsa"
    if oid == ML_KEM_512:
        return "ml-kem-512"
    if oid in POST_QUANTUM_TYPES:
        return POST_QUANTUM_TYPES[oid].name
    return oid


def read_curve_oid(parameters: der.Element | None) -> str:
    """Return the dotted OID of the curve in a key's named or explicit parameters.

    Raises:
        FormatError: The parameters are missing, or explicit ones match no known curve.
    """
    if parameters is None:
        raise FormatError("the key does not specify its elliptic curve")
    if parameters.tag == der.OID:
        return der.read_oid(parameters)
    # Imported lazily: nearly every key names its curve.
    from . import explicit_curve

    curve, generator = explicit_curve.read(parameters)
    if encode_ec_public_key(curve, generator) != _compute_generator(curve):
        raise FormatError("the elliptic curve has a non-standard generator")
    return curve


@functools.lru_cache(maxsize=len(CURVES))
def _compute_generator(curve: str) -> bytes:
    """Return a curve's generator as a SubjectPublicKeyInfo; it is the public key of the private value 1."""
    with fips.translate(f"the elliptic curve {curve}", fips.OTHER_KEY, FormatError):
        key = ec.derive_private_key(1, load_curve(curve)).public_key()
    point = key.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
    return encode_ec_public_key(curve, point)


def encode_rsa_public_key(modulus: int, exponent: int) -> bytes:
    """Return the canonical SubjectPublicKeyInfo of an RSA key (RFC 3279 section 2.3.1)."""
    key = der.write(der.SEQUENCE, der.write_integer(modulus), der.write_integer(exponent))
    return encode_subject_public_key_info(der.oid(RSA) + der.write(der.NULL), key)


def encode_ec_public_key(curve: str, point: bytes) -> bytes:
    """Return the canonical SubjectPublicKeyInfo of a point, in any encoding, on a named curve (RFC 5480).

    Raises:
        FormatError: The point is malformed, or compressed on an unknown curve.
    """
    if point[:1] in (b"\x02", b"\x03"):
        point = _uncompress_point(curve, point)
    elif point[:1] in (b"\x06", b"\x07"):
        point = b"\x04" + point[1:]
    if point[:1] != b"\x04" or len(point) % 2 == 0:
        raise FormatError("not a point on an elliptic curve")
    return encode_subject_public_key_info(der.oid(EC) + der.oid(curve), point)


def encode_subject_public_key_info(algorithm: bytes, key: bytes) -> bytes:
    """Encode a SubjectPublicKeyInfo from the content of its AlgorithmIdentifier and the key's bytes."""
    return der.write(der.SEQUENCE, der.write(der.SEQUENCE, algorithm), der.write_bits(key))


def load_curve(curve: str) -> Any:
    """Return the cryptography curve object for a dotted OID; raise FormatError if it is unsupported."""
    if curve not in CURVES:
        raise FormatError(f"the elliptic curve {curve} is not supported")
    return CURVES[curve].curve()


def _uncompress_point(curve: str, point: bytes) -> bytes:
    """Uncompress an EC point on the curve with this OID."""
    try:
        with fips.translate(f"the elliptic curve {curve}", fips.OTHER_KEY, FormatError):
            key = ec.EllipticCurvePublicKey.from_encoded_point(load_curve(curve), point)
    except ValueError as error:
        raise FormatError("not a point on the elliptic curve") from error
    return key.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)


class _PublicKeyInfo(NamedTuple):
    """The fields of a SubjectPublicKeyInfo.

    Attributes:
        oid: The algorithm's dotted OID.
        is_canonical: Whether the AlgorithmIdentifier has its canonical encoding.
        numbers: The modulus and exponent of an RSA key.
    """

    oid: str
    parameters: der.Element | None
    is_canonical: bool
    key: bytes
    numbers: tuple[int, int] = (0, 0)


def _parse_public_key(public_key: bytes) -> _PublicKeyInfo:
    """Parse a DER SubjectPublicKeyInfo."""
    algorithm, bits = _require_two_elements(der.read_sequence(public_key))
    oid, parameters, is_canonical = _read_algorithm(algorithm)
    key = bits.bits()
    if oid not in (RSA, RSASSA_PSS):
        return _PublicKeyInfo(oid, parameters, is_canonical, key)
    modulus, exponent = _require_two_elements(der.read_sequence(key))
    return _PublicKeyInfo(oid, parameters, is_canonical, key, (modulus.integer(), exponent.integer()))


@functools.lru_cache(maxsize=64)  # most keys of a fleet are of a few types
def _read_algorithm(algorithm: der.Element) -> tuple[str, der.Element | None, bool]:
    """Return an AlgorithmIdentifier's dotted OID and parameters, and whether its encoding is canonical."""
    fields = algorithm.expect(der.SEQUENCE).children()
    if not 1 <= len(fields) <= 2:
        raise FormatError("not a public key")
    oid = der.read_oid(fields[0])
    parameters = fields[1] if len(fields) == 2 else None

    canonical = b""
    if oid == RSA:
        canonical = der.oid(RSA) + der.write(der.NULL)
    elif oid == EC and parameters is not None and parameters.tag == der.OID:
        canonical = der.oid(EC) + der.oid(der.read_oid(parameters))
    return oid, parameters, algorithm.body == canonical


def _require_two_elements(elements: list[der.Element]) -> list[der.Element]:
    """Return the list; raise FormatError unless it has two elements."""
    if len(elements) != 2:
        raise FormatError("not a public key")
    return elements
