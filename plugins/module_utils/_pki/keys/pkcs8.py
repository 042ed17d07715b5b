# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and encode PKCS#8, the only form in which private keys are held, written and sealed (RFC 5208, RFC 5958).

Version 1 ("v2", OneAsymmetricKey) is read, and its public key is compared, but only version 0 is written, because
OpenSSL 3.0 and cryptography refuse version 1. The public key is taken from the file wherever possible: on cryptography
38, deriving it or loading the key costs as much as generating a key.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from ..._base import fips
from ..._base.algorithms import CURVES, POST_QUANTUM_TYPES, RFC8410_TYPES
from ..._base.errors import FormatError, KeyUnreadable, record_missing_library
from . import der, identity, usage_attribute

try:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    record_missing_library(error)

#: [0] IMPLICIT SET OF Attribute, and [1] IMPLICIT BIT STRING.
_ATTRIBUTES = 0xA0
_PUBLIC_KEY = 0x81
#: [0] and [1] in an ECPrivateKey.
_CURVE = 0xA0
_EC_PUBLIC_KEY = 0xA1
_MAX_RSA_BITS = 16384
_MAX_DSA_BITS = 8192
_MAX_DSA_ORDER_BITS = 512


@dataclass(frozen=True)
class PrivateKeyInfo:
    """The fields of a PKCS#8 private key.

    Attributes:
        algorithm_oid: The algorithm's dotted OID.
        key: The content of the privateKey OCTET STRING.
        public_key: The optional public key of a OneAsymmetricKey.
    """

    algorithm_oid: str
    parameters: der.Element | None
    key: bytes = field(repr=False)
    attributes: tuple[der.Element, ...] = ()
    public_key: bytes | None = None

    @property
    def usage(self) -> str | None:
        """The single purpose that the key's keyUsage attribute states, ``conflict`` if ambiguous, or None."""
        return usage_attribute.read(self.attributes)

    @property
    def allows_everything(self) -> bool:
        """Whether keyUsage is digitalSignature and dataEncipherment, as Windows marks an unrestricted key."""
        return usage_attribute.allows_everything(self.attributes)


def parse(data: bytes) -> PrivateKeyInfo:
    """Parse a DER PrivateKeyInfo or OneAsymmetricKey; raise FormatError if it is malformed."""
    fields = der.read_sequence(data)
    if len(fields) < 3 or fields[0].integer() > 1:
        raise FormatError("not a PKCS#8 private key")
    algorithm = fields[1].expect(der.SEQUENCE).children()
    if not 1 <= len(algorithm) <= 2:
        raise FormatError("not a PKCS#8 private key")

    attributes, public_key = _read_optional_fields(fields[3:], fields[0].integer())
    oid = der.read_oid(algorithm[0])
    parameters = algorithm[1] if len(algorithm) == 2 else None
    key = fields[2].expect(der.OCTET_STRING).body
    info = PrivateKeyInfo(oid, parameters, key, attributes, public_key)
    if oid == identity.EC:
        return convert_to_named_curve(info)
    return info


def from_cryptography(private_key: Any) -> PrivateKeyInfo:
    """Return the PKCS#8 fields of a cryptography private key object."""
    encoding = serialization.Encoding.DER
    form = serialization.PrivateFormat.PKCS8
    return parse(private_key.private_bytes(encoding, form, serialization.NoEncryption()))


def _read_optional_fields(fields: list[der.Element], version: int) -> tuple[tuple[der.Element, ...], bytes | None]:
    """Return the attributes and the public key from the fields that follow the private key."""
    attributes: tuple[der.Element, ...] = ()
    public_key = None
    if fields and fields[0].tag == _ATTRIBUTES:
        attribute_set = fields.pop(0)
        attributes = tuple(attribute.expect(der.SEQUENCE) for attribute in attribute_set.children())
    if fields and fields[0].tag == _PUBLIC_KEY and version == 1:
        body = fields.pop(0).body
        if body[:1] != b"\x00":
            raise FormatError("the public key in the private key does not hold whole bytes")
        public_key = body[1:]
    if fields:
        raise FormatError("the PKCS#8 private key has unknown trailing fields")
    return attributes, public_key


def encode(info: PrivateKeyInfo) -> bytes:
    """Encode a DER PrivateKeyInfo of version 0."""
    algorithm = der.oid(info.algorithm_oid)
    if info.parameters:
        algorithm += info.parameters.whole

    fields = [der.write_integer(0), der.write(der.SEQUENCE, algorithm), der.write(der.OCTET_STRING, info.key)]
    attributes = b"".join(attribute.whole for attribute in info.attributes)
    if attributes:
        fields.append(der.write(_ATTRIBUTES, attributes))
    return der.write(der.SEQUENCE, *fields)


def bind_usage(info: PrivateKeyInfo, usage: str) -> PrivateKeyInfo:
    """Return a copy of the key whose only key usage attribute is ``usage``; other attributes are kept."""
    others = [attribute for attribute in info.attributes if not usage_attribute.is_usage_attribute(attribute)]
    return replace(info, attributes=(*others, der.read(usage_attribute.encode(usage))))


def get_algorithm_name(info: PrivateKeyInfo, public_key: bytes) -> str:
    """Return a private key's algorithm name, distinguishing RSASSA-PSS, whose canonical public key is plain RSA."""
    if info.algorithm_oid == identity.RSASSA_PSS:
        return "rsassa-pss"
    return identity.read_algorithm_name(public_key)


def extract_public_key(info: PrivateKeyInfo) -> bytes:
    """Return a private key's canonical DER SubjectPublicKeyInfo, without proving that a stored one matches.

    Raises:
        FormatError: The key is malformed, or its type is unsupported.
        KeyUnreadable: An ML-DSA or ML-KEM key cannot be used (post_quantum.py), or FIPS mode refuses the type.
    """
    public_key = _extract_public_key_by_algorithm(info)
    if info.public_key is not None:
        stated = info.public_key
        if info.algorithm_oid == identity.EC:
            stated = identity.encode_ec_public_key(_read_curve(info), info.public_key)
        if stated not in (public_key, der.read_sequence(public_key)[1].bits()):
            raise FormatError("the public key in the file does not match the private key")
    return public_key


def _extract_public_key_by_algorithm(info: PrivateKeyInfo) -> bytes:
    """Read or derive a private key's DER SubjectPublicKeyInfo; raise FormatError for an unsupported type."""
    if info.algorithm_oid in (identity.RSA, identity.RSASSA_PSS):
        return _read_rsa_public_key(info.key)
    if info.algorithm_oid == identity.EC:
        return _read_ec_public_key(info)
    if info.algorithm_oid == identity.DSA:
        return _derive_dsa_public_key(info)
    if info.algorithm_oid in RFC8410_TYPES:
        return _derive_rfc8410_public_key(info)
    if info.algorithm_oid in POST_QUANTUM_TYPES:
        # Imported lazily: most keys are of other types.
        from . import post_quantum

        return post_quantum.derive_public_key(POST_QUANTUM_TYPES[info.algorithm_oid], info.key)
    if info.algorithm_oid == identity.ML_KEM_512:
        raise KeyUnreadable(
            "ml-kem-512 keys are not supported: keep this file for the data that is encrypted to it, and generate an "
            "ml-kem-768 or ml-kem-1024 key at another path",
            algorithm="ml-kem-512",
        )
    raise FormatError(f"private keys of the type {info.algorithm_oid} are not supported")


def convert_to_seed_form(info: PrivateKeyInfo) -> PrivateKeyInfo:
    """Reduce an ML-DSA or ML-KEM key that ``extract_public_key`` has accepted to its seed; return others unchanged."""
    if info.algorithm_oid not in POST_QUANTUM_TYPES:
        return info
    # Imported lazily: most keys are of other types.
    from . import post_quantum

    return replace(info, key=post_quantum.convert_to_seed_form(POST_QUANTUM_TYPES[info.algorithm_oid], info.key))


def _read_rsa_public_key(key: bytes) -> bytes:
    """Return the SubjectPublicKeyInfo of an RSAPrivateKey (RFC 8017 appendix A.1.2)."""
    fields = der.read_sequence(key)
    # Version 1 has a tenth field, with further primes.
    if len(fields) not in (9, 10) or fields[0].integer() != len(fields) - 9:
        raise FormatError("not an RSA private key")

    numbers = [number.integer() for number in fields[1:9]]
    modulus, exponent = numbers[:2]
    if modulus.bit_length() > _MAX_RSA_BITS or exponent < 3 or not exponent & 1:
        raise FormatError("the RSA key's size or public exponent is not supported")
    return identity.encode_rsa_public_key(modulus, exponent)


def read_rsa_factors(info: PrivateKeyInfo) -> tuple[int, list[int]]:
    """Return the modulus and the primes of an RSA key that ``extract_public_key`` has accepted."""
    fields = der.read_sequence(info.key)
    modulus = fields[1].integer()
    primes = [fields[4].integer(), fields[5].integer()]
    if len(fields) == 10:
        for prime_info in fields[9].children():
            primes.append(prime_info.children()[0].integer())
    return modulus, primes


def _read_ec_public_key(info: PrivateKeyInfo) -> bytes:
    """Return the SubjectPublicKeyInfo of an ECPrivateKey (RFC 5915), deriving the point if it is not stored."""
    curve = _read_curve(info)
    fields = der.read_sequence(info.key)
    if len(fields) < 2 or fields[0].integer() != 1:
        raise FormatError("not an EC private key")
    secret = fields[1].expect(der.OCTET_STRING).body
    for extra in fields[2:]:
        if extra.tag == _CURVE and extra.body != der.oid(curve):
            raise FormatError("the EC private key names two different curves")
        if extra.tag == _EC_PUBLIC_KEY:
            return identity.encode_ec_public_key(curve, der.read(extra.body).bits())
    return derive_ec_public_key(curve, secret)


def derive_ec_public_key(curve: str, secret: bytes) -> bytes:
    """Derive the canonical SubjectPublicKeyInfo from an EC private value.

    Raises:
        FormatError: The value is out of range, or the curve is unsupported.
    """
    loaded_curve = identity.load_curve(curve)
    try:
        with fips.translate_for_key(CURVES[curve].name):
            key = ec.derive_private_key(int.from_bytes(secret, "big"), loaded_curve).public_key()
    except ValueError as error:
        raise FormatError("the EC private key is out of range") from error
    point = key.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
    return identity.encode_ec_public_key(curve, point)


def read_ec_secret(info: PrivateKeyInfo) -> tuple[str, bytes]:
    """Return the curve's OID and the private value of an EC key that ``extract_public_key`` has accepted."""
    return _read_curve(info), der.read_sequence(info.key)[1].body


def _read_curve(info: PrivateKeyInfo) -> str:
    """Return the dotted OID of an EC key's curve."""
    return identity.read_curve_oid(info.parameters)


def convert_to_named_curve(info: PrivateKeyInfo) -> PrivateKeyInfo:
    """Replace an EC key's explicit curve parameters, which libraries refuse, by the curve's OID.

    Raises:
        FormatError: The curve is unknown.
    """
    if info.parameters is None or info.parameters.tag == der.OID:
        return info
    # The ECPrivateKey may repeat the parameters; only the outer ones are kept.
    fields = [member.whole for member in der.read_sequence(info.key) if member.tag != _CURVE]
    named_curve = der.read(der.oid(_read_curve(info)))
    return replace(info, parameters=named_curve, key=der.write(der.SEQUENCE, *fields))


def _derive_dsa_public_key(info: PrivateKeyInfo) -> bytes:
    """Derive the SubjectPublicKeyInfo of a DSA private key (RFC 3279 section 2.3.2)."""
    if info.parameters is None:
        raise FormatError("not a DSA private key")
    numbers = [number.integer() for number in info.parameters.expect(der.SEQUENCE).children()]
    secret = der.read(info.key).integer()
    if len(numbers) != 3:
        raise FormatError("not a DSA private key")

    p, q, g = numbers
    if not 0 < secret < q < p or not p & 1:
        raise FormatError("not a DSA private key")
    # FIPS 186-4 allows 3072 and 256 bits. Much larger numbers would take seconds.
    if p.bit_length() > _MAX_DSA_BITS or q.bit_length() > _MAX_DSA_ORDER_BITS:
        raise FormatError("not a DSA private key")

    public = pow(g, secret, p)
    algorithm = der.oid(info.algorithm_oid) + info.parameters.whole
    return identity.encode_subject_public_key_info(algorithm, der.write_integer(public))


def _derive_rfc8410_public_key(info: PrivateKeyInfo) -> bytes:
    """Derive the SubjectPublicKeyInfo of an Ed25519, Ed448, X25519 or X448 private key (RFC 8410 section 7)."""
    algorithm = RFC8410_TYPES[info.algorithm_oid]
    try:
        with fips.translate_for_key(algorithm.name):
            key = algorithm.get_key_class("Private").from_private_bytes(
                der.read(info.key).expect(der.OCTET_STRING).body
            )
    except ValueError as error:
        raise FormatError(f"not an {algorithm.name} private key") from error
    public = key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
    return identity.encode_subject_public_key_info(der.oid(info.algorithm_oid), public)
