# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The CMS structures of docs/formats.md, shared by the writer (cms_seal) and the reader (cms_open).

A message is AuthEnvelopedData (RFC 5083) with AES-256-GCM (RFC 5084). Nothing here can express another cipher, another
tag length or an attribute, so the reader checks a message by encoding it again. Nothing here decrypts, because hosts
that only archive load this file.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any

from ..._base import algorithms
from ..._base.errors import FormatError, record_missing_library
from ..._base.formats import canonical
from ..._pki.keys import der, identity, public_keys

try:
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
    from cryptography.hazmat.primitives.kdf.x963kdf import X963KDF
except ImportError as error:
    record_missing_library(error)

KEY_SIZE = 32
NONCE_SIZE = 12
TAG_SIZE = 16
KEK_ID_SIZE = 16
MINIMUM_RSA_BITS = 2048
CURVES = tuple(curve.library.lower() for curve in algorithms.CURVES.values() if curve.for_agents)


def _encode_sequence(*parts: bytes) -> bytes:
    return der.write(der.SEQUENCE, *parts)


def _encode_octets(data: bytes) -> bytes:
    return der.write(der.OCTET_STRING, data)


def read_fields(element: der.Element, *tags: int) -> list[der.Element]:
    """Return the children of a DER element, or raise FormatError unless they have exactly these tags in this order."""
    children = element.children()
    if [child.tag for child in children] != list(tags):
        raise FormatError("DER: unexpected elements")
    return children


_AUTH_ENVELOPED_DATA = der.oid("1.2.840.113549.1.9.16.1.23")
#: Content types: plain bytes, and a private key that a token has wrapped (docs/formats.md).
DATA = der.oid("1.2.840.113549.1.7.1")
TOKEN_KEY = der.oid("2.25.329186103678508685445288299680873544523")
_AES256_GCM = der.oid("2.16.840.1.101.3.4.1.46")
_AES256_WRAP = der.oid("2.16.840.1.101.3.4.1.45")
_OAEP = der.oid("1.2.840.113549.1.1.7")
_MGF1 = der.oid("1.2.840.113549.1.1.8")
_SHA256 = der.oid("2.16.840.1.101.3.4.2.1")
_EC_PUBLIC_KEY = der.oid("1.2.840.10045.2.1")
_ECDH_SHA256_KDF = der.oid("1.3.132.1.11.1")

_NULL = der.write(der.NULL)
_WRAP_ALGORITHM = _encode_sequence(_AES256_WRAP)


def _encode_oaep_algorithm(*hash_parameters: bytes) -> bytes:
    """Encode the DER AlgorithmIdentifier of RSAES-OAEP with SHA-256, whose parameters are absent or NULL."""
    sha256 = _encode_sequence(_SHA256, *hash_parameters)
    mgf1 = _encode_sequence(_MGF1, sha256)
    parameters = _encode_sequence(der.write(0xA0, sha256), der.write(0xA1, mgf1))
    return _encode_sequence(_OAEP, parameters)


#: The writer omits the parameters of SHA-256 and id-ecPublicKey, as OpenSSL does. The reader also accepts NULL, which
#: is equivalent (RFC 4055 section 2.1, RFC 5753 section 7.1.2).
OAEP_ALGORITHMS = (_encode_oaep_algorithm(), _encode_oaep_algorithm(_NULL))
ORIGINATOR_ALGORITHMS = (_encode_sequence(_EC_PUBLIC_KEY), _encode_sequence(_EC_PUBLIC_KEY, _NULL))


@dataclass(frozen=True)
class Recipient:
    """The only recipient of a CMS message.

    Attributes:
        public_key: An RSA key of at least 2048 bits, or an EC key on one of ``CURVES``.
        spki: The DER SubjectPublicKeyInfo, whose SHA-256 is the key ID.
        transport_version: The version of a KeyTransRecipientInfo: 0 with a certificate, 2 without.
        transport_id, agreement_id: The DER recipient identifier in a KeyTransRecipientInfo and a KeyAgreeRecipientInfo.
    """

    public_key: Any
    spki: bytes = field(repr=False)
    transport_version: int
    transport_id: bytes = field(repr=False)
    agreement_id: bytes = field(repr=False)

    @property
    def is_rsa(self) -> bool:
        return isinstance(self.public_key, rsa.RSAPublicKey)


def read_recipient(data: bytes) -> Recipient:
    """Return the CMS recipient for a DER certificate or SubjectPublicKeyInfo.

    Raises:
        FormatError: The data is neither, or the key is unsupported.
    """
    if [child.tag for child in der.read_sequence(data)] == [der.SEQUENCE, der.BIT_STRING]:
        return read_key_recipient(data)
    return read_certificate_recipient(data)


def read_certificate_parts(certificate: bytes) -> tuple[bytes, bytes, bytes]:
    """Return a DER certificate's issuer, serial number and SubjectPublicKeyInfo verbatim, or raise FormatError."""
    parts = der.read_sequence(certificate)
    tbs_fields = parts[0].children() if parts else []
    if tbs_fields and tbs_fields[0].tag == 0xA0:  # version; absent in version 1
        tbs_fields = tbs_fields[1:]

    expected_tags = [der.INTEGER] + [der.SEQUENCE] * 5
    if [child.tag for child in tbs_fields[:6]] != expected_tags:
        raise FormatError("not a certificate")
    serial, _signature, issuer, _validity, _subject, spki = tbs_fields[:6]
    return issuer.whole, serial.whole, spki.whole


@lru_cache(maxsize=256)  # every key of a batch has the same few agents; nothing cached is secret
def read_certificate_recipient(data: bytes) -> Recipient:
    """Return the CMS recipient for a DER certificate, identified by issuer and serial number."""
    issuer, serial, original_spki = read_certificate_parts(data)
    try:
        public_key = public_keys.load_from_certificate(data)
    except FormatError as error:
        raise FormatError("the recipient's certificate cannot be read") from error
    identifier = _encode_sequence(issuer, serial)
    spki = _validate_recipient_key(public_key, identity.convert_to_named_curve(original_spki))
    return Recipient(public_key, spki, 0, identifier, identifier)


def read_key_recipient(data: bytes) -> Recipient:
    """Return the CMS recipient for a DER SubjectPublicKeyInfo, identified by key ID."""
    try:
        public_key = public_keys.load(data)
    except FormatError as error:
        raise FormatError("the recipient's public key cannot be read") from error
    spki = _validate_recipient_key(public_key, data)
    key_id = bytes.fromhex(canonical.hash_bytes(spki))
    transport_id = der.write(0x80, key_id)
    agreement_id = der.write(0xA0, _encode_octets(key_id))
    return Recipient(public_key, spki, 2, transport_id, agreement_id)


def _validate_recipient_key(public_key: Any, original_spki: bytes) -> bytes:
    """Return the key's SubjectPublicKeyInfo, or raise FormatError if its type or original encoding is unsupported."""
    if isinstance(public_key, rsa.RSAPublicKey):
        is_supported = public_key.key_size >= MINIMUM_RSA_BITS
    else:
        is_supported = isinstance(public_key, ec.EllipticCurvePublicKey) and public_key.curve.name in CURVES

    spki = public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    # A difference means RSASSA-PSS (a signing key that cryptography may show as plain RSA) or a compressed point. Both
    # are rejected, so that one key has one key ID.
    if not is_supported or spki != original_spki:
        raise FormatError(
            "a recipient's key must be RSA (rsaEncryption) of at least 2048 bits, or on P-256, P-384 or P-521"
        )
    return spki


def encode_message(
    recipients: list[bytes], nonce: bytes, ciphertext: bytes, tag: bytes, content_type: bytes = DATA
) -> bytes:
    """Encode AuthEnvelopedData as a DER ContentInfo. The RecipientInfos are a SET OF, so they are sorted."""
    cipher = _encode_sequence(_AES256_GCM, _encode_sequence(_encode_octets(nonce), der.write_integer(TAG_SIZE)))
    content = _encode_sequence(content_type, cipher, der.write(0x80, ciphertext))
    envelope = _encode_sequence(
        der.write_integer(0), der.write(der.SET, *sorted(recipients)), content, _encode_octets(tag)
    )
    return _encode_sequence(_AUTH_ENVELOPED_DATA, der.write(0xA0, envelope))


def encode_kek_recipient(kek_id: bytes, wrapped: bytes) -> bytes:
    """Encode a KEKRecipientInfo (RFC 5652 section 6.2.3) with the tag [2]."""
    return der.write(
        0xA2, der.write_integer(4), _encode_sequence(_encode_octets(kek_id)), _WRAP_ALGORITHM, _encode_octets(wrapped)
    )


def encode_transport_recipient(recipient: Recipient, encrypted: bytes, algorithm: bytes) -> bytes:
    """Encode a KeyTransRecipientInfo (RFC 5652 section 6.2.1) with one of ``OAEP_ALGORITHMS``."""
    version = der.write_integer(recipient.transport_version)
    return _encode_sequence(version, recipient.transport_id, algorithm, _encode_octets(encrypted))


def encode_agreement_recipient(recipient: Recipient, point: bytes, wrapped: bytes, algorithm: bytes) -> bytes:
    """Encode a KeyAgreeRecipientInfo (RFC 5753 section 3.1) with the tag [1] and one of ``ORIGINATOR_ALGORITHMS``."""
    originator = der.write(0xA0, der.write(0xA1, algorithm, der.write_bits(point)))
    method = _encode_sequence(_ECDH_SHA256_KDF, _WRAP_ALGORITHM)
    keys = _encode_sequence(_encode_sequence(recipient.agreement_id, _encode_octets(wrapped)))
    return der.write(0xA1, der.write_integer(3), originator, method, keys)


def build_oaep_padding() -> Any:
    """Return RSAES-OAEP padding with SHA-256, MGF1 with SHA-256 and no label."""
    return padding.OAEP(mgf=padding.MGF1(hashes.SHA256()), algorithm=hashes.SHA256(), label=None)


def derive_wrapping_key(shared_secret: bytes) -> bytes:
    """Derive the AES-256 wrapping key from an ECDH secret: X9.63 KDF over ECC-CMS-SharedInfo (RFC 5753 section 7.2)."""
    key_bits = (KEY_SIZE * 8).to_bytes(4, "big")
    info = _encode_sequence(_WRAP_ALGORITHM, der.write(0xA2, _encode_octets(key_bits)))
    return X963KDF(algorithm=hashes.SHA256(), length=KEY_SIZE, sharedinfo=info).derive(shared_secret)


def encode_point(public_key: Any) -> bytes:
    """Encode an EC public key as an uncompressed point."""
    return public_key.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
