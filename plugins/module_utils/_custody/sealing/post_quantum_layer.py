# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add the post-quantum layer: an outer CMS message with one KEMRecipientInfo for ML-KEM (docs/formats.md).

The inner message is already encrypted. The machine that adds the layer therefore learns nothing, and an attacker must
break both encryptions. Hosts do not load this file, so their libraries need not support ML-KEM.

post_quantum_layer_open.py removes the layer.
"""

from __future__ import annotations

import datetime
import os
from dataclasses import dataclass, field
from functools import lru_cache

from ..._base.errors import FormatError, OptionError, record_missing_library
from ..._base.formats import canonical
from ..._pki.keys import der
from . import cms_parts, post_quantum_keys

try:
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF
    from cryptography.hazmat.primitives.keywrap import aes_key_wrap
except ImportError as error:
    record_missing_library(error)


_KEM_RECIPIENT_OID = der.oid("1.2.840.113549.1.9.16.13.3")
_WRAP_ALGORITHM = der.write(der.SEQUENCE, der.oid("2.16.840.1.101.3.4.1.45"))
_KEY_SIZE = der.write_integer(cms_parts.KEY_SIZE)
#: CMSORIforKEMOtherInfo without ukm.
_HKDF_INFO = der.write(der.SEQUENCE, _WRAP_ALGORITHM, _KEY_SIZE)


@dataclass(frozen=True)
class KemRecipient:
    """The recipient of a post-quantum layer.

    Attributes:
        identifier: The DER RecipientIdentifier: a certificate's issuer and serial number, or a bare key's key ID.
        public_key: The DER SubjectPublicKeyInfo.
    """

    kem: post_quantum_keys.Kem
    identifier: bytes = field(repr=False)
    public_key: bytes = field(repr=False)


@lru_cache(maxsize=256)  # every key of a batch has the same few agents; nothing cached is secret
def read_recipient(data: bytes) -> KemRecipient:
    """Return the ML-KEM recipient for a DER certificate or SubjectPublicKeyInfo. This needs no library with ML-KEM.

    Raises:
        FormatError: The data is neither, or the key is not ML-KEM-768 or ML-KEM-1024.
    """
    if [child.tag for child in der.read_sequence(data)] == [der.SEQUENCE, der.BIT_STRING]:
        public_key = data
        identifier = der.write(0x80, bytes.fromhex(canonical.hash_bytes(data)))
    else:
        issuer, serial, public_key = cms_parts.read_certificate_parts(data)
        identifier = der.write(der.SEQUENCE, issuer, serial)

    algorithm, bits = der.read_sequence(public_key)
    for kem in post_quantum_keys.KEMS:
        if algorithm.whole == _encode_algorithm(kem.oid) and len(bits.bits()) == kem.public_key_size:
            return KemRecipient(kem, identifier, public_key)
    raise FormatError("its key must be ML-KEM-768 or ML-KEM-1024")


def read_certificate(text: str, where: str, now: datetime.datetime | None) -> bytes:
    """Validate an agent's PEM ML-KEM certificate, and return it as DER. ``where`` prefixes error messages.

    Raises:
        OptionError: The certificate is unreadable, is not valid at ``now``, or has the wrong key type or usage.
    """
    # Imported here, because code that only removes a layer reads no certificates.
    from . import agent_certificate

    certificate = agent_certificate.read_certificate(text, where, now, load_key=False, of_agent=True)
    agent_certificate.check_can_encapsulate(certificate, where)
    try:
        read_recipient(certificate)
    except FormatError as error:
        raise OptionError(f"{where}: {error}") from error
    return certificate


def add_layer(message: bytes, recipient: KemRecipient) -> bytes:
    """Encrypt a CMS message a second time, to the recipient's ML-KEM key, and return the outer CMS message.

    Raises:
        MissingLibrary: The installed cryptography does not support ML-KEM.
        FormatError: The public key is invalid.
    """
    public_key = post_quantum_keys.load_public_key(recipient.public_key)
    shared_secret, kem_ciphertext = public_key.encapsulate()
    content_key = os.urandom(cms_parts.KEY_SIZE)
    nonce = os.urandom(cms_parts.NONCE_SIZE)

    kdf_oid, hash_name = recipient.kem.derivations[0]
    wrapping_key = derive_wrapping_key(hash_name, shared_secret)
    wrapped = aes_key_wrap(wrapping_key, content_key)
    info = encode_recipient(recipient.kem, kdf_oid, recipient.identifier, kem_ciphertext, wrapped)

    sealed = AESGCM(content_key).encrypt(nonce, message, None)
    ciphertext = sealed[: -cms_parts.TAG_SIZE]
    tag = sealed[-cms_parts.TAG_SIZE :]
    return cms_parts.encode_message([info], nonce, ciphertext, tag)


def derive_wrapping_key(hash_name: str, secret: bytes) -> bytes:
    """Derive the AES-256 key that wraps the content key from an ML-KEM shared secret, with HKDF."""
    hash_algorithm = getattr(hashes, hash_name)()
    return HKDF(algorithm=hash_algorithm, length=cms_parts.KEY_SIZE, salt=None, info=_HKDF_INFO).derive(secret)


def _encode_algorithm(dotted: str) -> bytes:
    """Encode a dotted OID as a DER AlgorithmIdentifier without parameters."""
    return der.write(der.SEQUENCE, der.oid(dotted))


def encode_recipient(
    kem: post_quantum_keys.Kem, derivation: str, identifier: bytes, ciphertext: bytes, wrapped: bytes
) -> bytes:
    """Encode a KEMRecipientInfo (RFC 9629 section 3) inside an OtherRecipientInfo with the tag [4].

    ``derivation`` is the OID of the KDF, ``identifier`` the DER RecipientIdentifier, ``ciphertext`` the KEM ciphertext,
    and ``wrapped`` the wrapped content key.
    """
    info = der.write(
        der.SEQUENCE,
        der.write_integer(0),
        identifier,
        _encode_algorithm(kem.oid),
        der.write(der.OCTET_STRING, ciphertext),
        _encode_algorithm(derivation),
        _KEY_SIZE,
        _WRAP_ALGORITHM,
        der.write(der.OCTET_STRING, wrapped),
    )
    return der.write(0xA4, _KEM_RECIPIENT_OID, info)
