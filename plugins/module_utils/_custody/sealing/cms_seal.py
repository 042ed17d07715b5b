# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypt CMS messages to key-encryption keys, to a certificate or to an ephemeral public key (docs/formats.md).

Every message has its own random content key and nonce, so a nonce never repeats under a key. This file neither contains
nor imports decryption code, so a host that only archives never receives any.
"""

from __future__ import annotations

import os

from ..._base.errors import FormatError, record_missing_library
from . import cms_parts

try:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.keywrap import aes_key_wrap
except ImportError as error:
    record_missing_library(error)


def seal_with_keks(content: bytes, keks: list[tuple[str, bytes]], content_type: bytes = cms_parts.DATA) -> bytes:
    """Encrypt content as a DER CMS message that any one of the key-encryption keys (KEKs) can decrypt.

    Args:
        keks: Pairs of a 16-byte identifier in hex and a 32-byte KEK. DER sorts the recipients by identifier.
        content_type: ``cms_parts.DATA`` or ``cms_parts.TOKEN_KEY``.

    Raises:
        FormatError: There is no KEK, a size is wrong, or two identifiers are equal (OpenSSL would try only one).
    """
    keks_by_id = {bytes.fromhex(kek_id): kek for kek_id, kek in keks}
    if not keks or len(keks_by_id) != len(keks):
        raise FormatError("a sealed key needs one or more key-encryption keys with different identifiers")
    for identifier, kek in keks_by_id.items():
        if len(identifier) != cms_parts.KEK_ID_SIZE or len(kek) != cms_parts.KEY_SIZE:
            raise FormatError("a KEK must have 32 bytes, and its identifier 16")

    content_key = os.urandom(cms_parts.KEY_SIZE)
    recipients = []
    for identifier, kek in keks_by_id.items():
        recipients.append(cms_parts.encode_kek_recipient(identifier, aes_key_wrap(kek, content_key)))
    return _encrypt_content(content, content_key, recipients, content_type)


def seal_to_certificate(content: bytes, certificate: bytes) -> bytes:
    """Encrypt content as a DER CMS message to a DER certificate.

    Raises:
        FormatError: The certificate is malformed, or its key is not RSA of at least 2048 bits, P-256, P-384 or P-521.
    """
    return _seal_to_recipient(content, cms_parts.read_certificate_recipient(certificate))


def seal_to_public_key(content: bytes, public_key: bytes) -> bytes:
    """Encrypt content as a DER CMS message to a DER SubjectPublicKeyInfo, or raise FormatError."""
    return _seal_to_recipient(content, cms_parts.read_key_recipient(public_key))


def seal_to(content: bytes, recipient: bytes) -> bytes:
    """Encrypt content as a DER CMS message to a DER certificate or SubjectPublicKeyInfo, or raise FormatError."""
    return _seal_to_recipient(content, cms_parts.read_recipient(recipient))


def _seal_to_recipient(content: bytes, recipient: cms_parts.Recipient) -> bytes:
    """Encrypt content as a DER CMS message to one RSA or EC key."""
    content_key = os.urandom(cms_parts.KEY_SIZE)
    encode_recipient = _encrypt_key_with_rsa if recipient.is_rsa else wrap_key_with_ecdh
    info = encode_recipient(content_key, recipient)
    return _encrypt_content(content, content_key, [info])


def _encrypt_key_with_rsa(content_key: bytes, recipient: cms_parts.Recipient) -> bytes:
    """Encrypt a content key to an RSA key, and return the DER KeyTransRecipientInfo."""
    encrypted = recipient.public_key.encrypt(content_key, cms_parts.build_oaep_padding())
    return cms_parts.encode_transport_recipient(recipient, encrypted, cms_parts.OAEP_ALGORITHMS[0])


def wrap_key_with_ecdh(content_key: bytes, recipient: cms_parts.Recipient) -> bytes:
    """Wrap a content key for an EC key with ephemeral ECDH, and return the DER KeyAgreeRecipientInfo."""
    ephemeral = ec.generate_private_key(recipient.public_key.curve)
    shared_secret = ephemeral.exchange(ec.ECDH(), recipient.public_key)
    wrapping_key = cms_parts.derive_wrapping_key(shared_secret)
    point = cms_parts.encode_point(ephemeral.public_key())
    wrapped = aes_key_wrap(wrapping_key, content_key)
    return cms_parts.encode_agreement_recipient(recipient, point, wrapped, cms_parts.ORIGINATOR_ALGORITHMS[0])


def _encrypt_content(
    content: bytes, key: bytes, recipients: list[bytes], content_type: bytes = cms_parts.DATA
) -> bytes:
    """Encrypt content with AES-GCM, and return the DER CMS message with these RecipientInfos."""
    nonce = os.urandom(cms_parts.NONCE_SIZE)
    sealed = AESGCM(key).encrypt(nonce, content, None)
    ciphertext = sealed[: -cms_parts.TAG_SIZE]
    tag = sealed[-cms_parts.TAG_SIZE :]
    return cms_parts.encode_message(recipients, nonce, ciphertext, tag, content_type)
