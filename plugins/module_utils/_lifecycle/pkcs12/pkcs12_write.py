# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write PKCS#12 (RFC 7292) with several keys, their certificates and the CA certificates.

cryptography writes only one key per file, so the structure is built here, with its ciphers. As in OpenSSL, NSS and
Windows, the shrouded key bags are in an unencrypted part, and the certificates in one encrypted part. A key and its
certificate have the same localKeyID (the first 20 bytes of the key ID) and friendly name; CA certificates have neither.
The key's other certificates follow. Each has a localKeyID of its own, because Apple's importer keeps only the last
certificate of each, and OpenSSL takes one without any for a CA's. Each also has a name of its own, because NSS does not
give one name to two subjects.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ..._base import fips
from ..._base.errors import record_missing_library
from ..._base.model import PrivateKey
from ..._pki.keys import der, legacy_ciphers
from ..._pki.keys.containers import pbes2, pkcs12_kdf
from . import pkcs12_mac
from .export_profiles import TRIPLE_DES, Profile
from .pkcs12_mac import Mac

try:
    from cryptography.hazmat.primitives import padding
    from cryptography.hazmat.primitives.ciphers import Cipher, modes
except ImportError as error:
    record_missing_library(error)

_DATA = "1.2.840.113549.1.7.1"
_ENCRYPTED_DATA = "1.2.840.113549.1.7.6"
_SHROUDED_KEY_BAG = "1.2.840.113549.1.12.10.1.2"
_CERTIFICATE_BAG = "1.2.840.113549.1.12.10.1.3"
_X509 = "1.2.840.113549.1.9.22.1"
FRIENDLY_NAME = "1.2.840.113549.1.9.20"
LOCAL_KEY_ID = "1.2.840.113549.1.9.21"
#: szOID_PKCS_12_KEY_PROVIDER_NAME_ATTR: where Windows stores the key when it imports the file.
WINDOWS_PROVIDER = "1.3.6.1.4.1.311.17.1"
BMP_STRING = 0x1E


@dataclass(frozen=True)
class Entry:
    """A private key with its current DER certificate, its bag attributes, and the other certificates that it has."""

    key: PrivateKey = field(repr=False)
    certificate: bytes | None
    friendly_name: str
    windows_provider: str | None = None
    other_certificates: Sequence[bytes] = ()


def write(
    entries: Sequence[Entry],
    chain: Sequence[bytes],
    password: str,
    profile: Profile,
    mac: Mac,
    others: Sequence[tuple[bytes, Mapping[str, bytes]]] = (),
) -> bytes:
    """Return a DER PKCS#12 file (PFX) with these keys and certificates.

    Args:
        chain: DER CA certificates.
        password: Must be ASCII, because tools encode other characters differently.
        others: Further certificates with their bag attributes, such as Java's trusted entries.
    """
    certificate_bags = []
    for entry in entries:
        if entry.certificate:
            certificate_bags.append(_encode_certificate_bag(entry.certificate, _encode_bag_attributes(entry)))
        for certificate in entry.other_certificates:
            digest = hashlib.sha256(certificate).digest()
            name = der.write(BMP_STRING, f"{entry.friendly_name} {digest.hex()[:8]}".encode("utf-16-be"))
            labels = [(FRIENDLY_NAME, name), (LOCAL_KEY_ID, _encode_octet_string(digest[:20]))]
            certificate_bags.append(_encode_certificate_bag(certificate, _encode_set(labels)))
    for certificate in chain:
        certificate_bags.append(_encode_certificate_bag(certificate, b""))
    for certificate, attributes in others:
        certificate_bags.append(_encode_certificate_bag(certificate, _encode_set(attributes.items())))

    parts = []
    if certificate_bags:
        parts.append(_encode_encrypted_data(_encode_sequence(*certificate_bags), password, profile))

    key_bags = []
    for entry in entries:
        encrypted_key = encrypt(entry.key.pkcs8, password, profile)
        key_bags.append(_encode_bag(_SHROUDED_KEY_BAG, encrypted_key, _encode_bag_attributes(entry, for_key_bag=True)))
    parts.append(_encode_content_info(_DATA, _encode_octet_string(_encode_sequence(*key_bags))))

    authenticated_safe = _encode_sequence(*parts)
    content_info = _encode_content_info(_DATA, _encode_octet_string(authenticated_safe))
    mac_data = pkcs12_mac.compute(authenticated_safe, password, mac)
    return _encode_sequence(der.write_integer(3), content_info, mac_data)


def encrypt(content: bytes, password: str, profile: Profile) -> bytes:
    """Encrypt content with a password, and return it in the DER structure of an EncryptedPrivateKeyInfo."""
    if profile.scheme != "3des":
        return pbes2.encrypt(content, password, profile.iterations)

    salt = secrets.token_bytes(8)
    derive = pkcs12_kdf.Derivation(password, salt, profile.iterations, "sha1")
    cipher = legacy_ciphers.load_triple_des(derive(pkcs12_kdf.KEY, 24))
    iv = derive(pkcs12_kdf.IV, 8)
    with fips.translate("3DES encryption", "use the profile modern or windows instead of legacy"):
        encryptor = Cipher(cipher, modes.CBC(iv)).encryptor()
    padder = padding.PKCS7(64).padder()
    padded = padder.update(content) + padder.finalize()
    encrypted = encryptor.update(padded) + encryptor.finalize()

    parameters = _encode_sequence(_encode_octet_string(salt), der.write_integer(profile.iterations))
    algorithm = _encode_sequence(der.oid(TRIPLE_DES), parameters)
    return _encode_sequence(algorithm, _encode_octet_string(encrypted))


def _encode_encrypted_data(content: bytes, password: str, profile: Profile) -> bytes:
    """Encrypt content, and return a ContentInfo with EncryptedData (RFC 5652 section 8)."""
    algorithm, encrypted = der.read_sequence(encrypt(content, password, profile))
    inner = _encode_sequence(der.oid(_DATA), algorithm.whole, der.write(0x80, encrypted.body))
    return _encode_content_info(_ENCRYPTED_DATA, _encode_sequence(der.write_integer(0), inner))


def _encode_certificate_bag(certificate: bytes, attributes: bytes) -> bytes:
    value = _encode_sequence(der.oid(_X509), der.write(0xA0, _encode_octet_string(certificate)))
    return _encode_bag(_CERTIFICATE_BAG, value, attributes)


def _encode_bag(oid: str, value: bytes, attributes: bytes) -> bytes:
    """Return a DER SafeBag of the type ``oid``, with this encoded value and attributes."""
    fields = [der.oid(oid), der.write(0xA0, value)]
    if attributes:
        fields.append(der.write(der.SET, attributes))
    return _encode_sequence(*fields)


def _encode_bag_attributes(entry: Entry, for_key_bag: bool = False) -> bytes:
    """Encode a key's friendlyName and localKeyId; with ``for_key_bag``, also its Windows provider name, if any."""
    name = der.write(BMP_STRING, entry.friendly_name.encode("utf-16-be"))
    local_key_id = _encode_octet_string(bytes.fromhex(entry.key.facts.key_id)[:20])
    attributes = [(FRIENDLY_NAME, name), (LOCAL_KEY_ID, local_key_id)]
    if for_key_bag and entry.windows_provider:
        provider = der.write(BMP_STRING, entry.windows_provider.encode("utf-16-be"))
        attributes.append((WINDOWS_PROVIDER, provider))
    return _encode_set(attributes)


def _encode_set(attributes: Iterable[tuple[str, bytes]]) -> bytes:
    """Return the body of a DER SET OF attributes, which is sorted by their encodings."""
    encoded = [_encode_sequence(der.oid(oid), der.write(der.SET, value)) for oid, value in attributes]
    return b"".join(sorted(encoded))


def _encode_content_info(oid: str, content: bytes) -> bytes:
    return _encode_sequence(der.oid(oid), der.write(0xA0, content))


def _encode_octet_string(data: bytes) -> bytes:
    return der.write(der.OCTET_STRING, data)


def _encode_sequence(*parts: bytes) -> bytes:
    return der.write(der.SEQUENCE, *parts)
