# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt CMS messages, and accept only those of exactly the form in docs/formats.md.

1. The message is parsed and encoded again from its parts, and the bytes must be the same. This rejects any other
   cipher, a shorter tag, attributes, a second recipient in a share, and every alternative encoding.
2. The recipient must be the one that the caller names: a message is never tried with a key that it is not for.
3. A content key that fails to unwrap (RSA-OAEP or AES key wrap) is replaced by a random one, so that every kind of
   tampering fails at the GCM tag, with the same OpenError. A caller that reports the error is therefore not an oracle
   (compare RFC 3218 section 2.3.2).

Agents' workstations and hosts that recover a key load this file; hosts that only archive never do.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, field
from typing import Any

from ..._base.errors import FormatError, OpenError, record_missing_library
from ..._pki.keys import der
from . import cms_parts

try:
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class Envelope:
    """The variable parts of a message: DER of every RecipientInfo, then nonce, ciphertext and tag."""

    recipients: tuple[bytes, ...] = field(repr=False)
    nonce: bytes = field(repr=False)
    ciphertext: bytes = field(repr=False)
    tag: bytes = field(repr=False)


def decrypt_with_kek(message: bytes, kek_id: str, kek: bytes, content_type: bytes = cms_parts.DATA) -> bytes:
    """Decrypt a CMS message with a key-encryption key (KEK), and return the content.

    Args:
        message: A DER ContentInfo that has only KEK recipients.
        kek_id: The 16-byte KEK identifier, in hex.
        kek: The 32-byte KEK.
        content_type: The expected content type, ``cms_parts.DATA`` or ``cms_parts.TOKEN_KEY``.

    Raises:
        OpenError: The message has another form, lacks this identifier or was altered, or the KEK is wrong.
    """
    envelope = parse_envelope(message, content_type)
    wrapped_keys = dict(_parse_kek_recipient(info) for info in envelope.recipients)
    has_duplicates = len(wrapped_keys) != len(envelope.recipients)
    if has_duplicates or kek_id not in wrapped_keys:
        raise OpenError(f"the sealed key must have exactly one recipient with the KEK identifier {kek_id}")

    content_key = unwrap_key(kek, wrapped_keys[kek_id])
    return decrypt(envelope, content_key)


def decrypt_with_key(message: bytes, private_key: Any, recipient: bytes) -> bytes:
    """Decrypt a CMS message with the private key of its only recipient, and return the content.

    Args:
        message: A DER ContentInfo.
        private_key: A cryptography private key, or an object with ``public_key`` and ``decrypt`` or ``exchange``.
        recipient: The agent's DER certificate, or the DER SubjectPublicKeyInfo of an ephemeral key.

    Raises:
        OpenError: The message has another form or recipient or was altered, or the private key is wrong.
    """
    parsed_recipient = _read_matching_recipient(recipient, private_key)
    envelope = parse_envelope(message)
    if len(envelope.recipients) != 1:
        raise OpenError("a sealed share must have exactly one recipient")

    if parsed_recipient.is_rsa:
        content_key = _decrypt_transported_key(envelope.recipients[0], private_key, parsed_recipient)
    else:
        content_key = _unwrap_agreed_key(envelope.recipients[0], private_key, parsed_recipient)
    return decrypt(envelope, content_key)


# --- parsing ---------------------------------------------------------------------------------------------------------


def parse_envelope(message: bytes, content_type: bytes = cms_parts.DATA) -> Envelope:
    """Parse a CMS AuthEnvelopedData message into its RecipientInfos, nonce, ciphertext and tag.

    Raise OpenError unless it is DER with this content type, AES-256-GCM, a 16-byte tag and no attributes.
    """
    try:
        _kind, explicit = cms_parts.read_fields(der.read(message).expect(der.SEQUENCE), der.OID, 0xA0)
        (envelope,) = cms_parts.read_fields(explicit, der.SEQUENCE)
        # Only these four fields are allowed: originatorInfo would have the tag 0xA0, authAttrs 0xA1, unauthAttrs 0xA2.
        _version, infos, content, tag = cms_parts.read_fields(
            envelope, der.INTEGER, der.SET, der.SEQUENCE, der.OCTET_STRING
        )
        _type, cipher, ciphertext = cms_parts.read_fields(content, der.OID, der.SEQUENCE, 0x80)
        _oid, parameters = cms_parts.read_fields(cipher, der.OID, der.SEQUENCE)
        nonce, _size = cms_parts.read_fields(parameters, der.OCTET_STRING, der.INTEGER)
        recipients = tuple(info.whole for info in infos.children())
    except FormatError as error:
        raise build_form_error() from error

    if len(nonce.body) != cms_parts.NONCE_SIZE or len(tag.body) != cms_parts.TAG_SIZE or not recipients:
        raise build_form_error()

    reencoded = cms_parts.encode_message(list(recipients), nonce.body, ciphertext.body, tag.body, content_type)
    if reencoded != message:
        raise build_form_error()
    return Envelope(recipients, nonce.body, ciphertext.body, tag.body)


def _parse_kek_recipient(info: bytes) -> tuple[str, bytes]:
    """Return the KEK identifier, in hex, and the wrapped content key of a KEKRecipientInfo."""
    try:
        _version, identifier, _algorithm, wrapped = cms_parts.read_fields(
            der.read(info).expect(0xA2), der.INTEGER, der.SEQUENCE, der.SEQUENCE, der.OCTET_STRING
        )
        (kek_id,) = cms_parts.read_fields(identifier, der.OCTET_STRING)
    except FormatError as error:
        raise build_form_error() from error

    if len(kek_id.body) != cms_parts.KEK_ID_SIZE or cms_parts.encode_kek_recipient(kek_id.body, wrapped.body) != info:
        raise build_form_error()
    return kek_id.body.hex(), wrapped.body


def build_form_error() -> OpenError:
    """Return the error for a CMS message that is not DER with AES-256-GCM, a 16-byte tag and no attributes."""
    return OpenError("the sealed message is not in the required form: AES-256-GCM, 16-byte tag, no attributes, DER")


def _read_matching_recipient(data: bytes, private_key: Any) -> cms_parts.Recipient:
    """Parse a DER certificate or SubjectPublicKeyInfo, and raise OpenError unless it matches the private key."""
    try:
        recipient = cms_parts.read_recipient(data)
    except FormatError as error:
        raise OpenError(f"the recipient cannot be used: {error}") from error

    public_key = private_key.public_key()
    spki = public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    if spki != recipient.spki:
        raise OpenError("the private key does not belong to the recipient's certificate or public key")
    return recipient


# --- the content key -------------------------------------------------------------------------------------------------


def _decrypt_transported_key(info: bytes, private_key: Any, recipient: cms_parts.Recipient) -> bytes:
    """Return the content key of a KeyTransRecipientInfo, or a random key if RSA-OAEP decryption fails."""
    try:
        encrypted = der.read_sequence(info)[-1].body
    except (FormatError, IndexError) as error:
        raise build_form_error() from error

    accepted_encodings = [
        cms_parts.encode_transport_recipient(recipient, encrypted, algorithm) for algorithm in cms_parts.OAEP_ALGORITHMS
    ]
    if info not in accepted_encodings:
        raise _build_recipient_error(recipient)

    try:
        content_key = private_key.decrypt(encrypted, cms_parts.build_oaep_padding())
    except ValueError:
        content_key = b""
    return _choose_key_or_random(content_key)


def _unwrap_agreed_key(info: bytes, private_key: Any, recipient: cms_parts.Recipient) -> bytes:
    """Return the content key of a KeyAgreeRecipientInfo, or a random key if unwrapping fails."""
    try:
        _version, originator, _method, encrypted_keys = cms_parts.read_fields(
            der.read(info).expect(0xA1), der.INTEGER, 0xA0, der.SEQUENCE, der.SEQUENCE
        )
        _algorithm, bits = cms_parts.read_fields(originator.children()[0], der.SEQUENCE, der.BIT_STRING)
        point = bits.bits()
        wrapped = encrypted_keys.children()[0].children()[-1].body
    except (FormatError, IndexError) as error:
        raise build_form_error() from error

    accepted_encodings = [
        cms_parts.encode_agreement_recipient(recipient, point, wrapped, algorithm)
        for algorithm in cms_parts.ORIGINATOR_ALGORITHMS
    ]
    if info not in accepted_encodings:
        raise _build_recipient_error(recipient)

    shared_secret = _compute_shared_secret(point, private_key, recipient)
    wrapping_key = cms_parts.derive_wrapping_key(shared_secret)
    return unwrap_key(wrapping_key, wrapped)


def _compute_shared_secret(point: bytes, private_key: Any, recipient: cms_parts.Recipient) -> bytes:
    """Return the ECDH shared secret for the sender's ephemeral public key, which must be an uncompressed point."""
    try:
        # This rejects points that are not on the curve. The results for such points would reveal the private key.
        ephemeral = ec.EllipticCurvePublicKey.from_encoded_point(recipient.public_key.curve, point)
        if cms_parts.encode_point(ephemeral) != point:
            raise build_form_error()
        return private_key.exchange(ec.ECDH(), ephemeral)
    except ValueError as error:
        raise build_form_error() from error


def _build_recipient_error(recipient: cms_parts.Recipient) -> OpenError:
    """Return the error for a CMS message with another recipient or key encryption algorithm."""
    expected = "RSA-OAEP with SHA-256" if recipient.is_rsa else "ECDH with SHA-256 KDF and AES-256 key wrap"
    return OpenError(f"the sealed message is not for this recipient, or not sealed with {expected}")


def unwrap_key(key: bytes, wrapped: bytes) -> bytes:
    """Unwrap a content key with AES key wrap. On failure, return a random key, so that there is no oracle."""
    try:
        return _choose_key_or_random(aes_key_unwrap(key, wrapped))
    except (InvalidUnwrap, ValueError):
        return _choose_key_or_random(b"")


def _choose_key_or_random(key: bytes) -> bytes:
    """Return the key if it has the size of an AES-256 key, or else a random key, so that there is no oracle."""
    return key if len(key) == cms_parts.KEY_SIZE else os.urandom(cms_parts.KEY_SIZE)


def decrypt(envelope: Envelope, key: bytes) -> bytes:
    """Decrypt a parsed CMS message with its AES-GCM content key, and raise OpenError if the tag does not verify."""
    try:
        return AESGCM(key).decrypt(envelope.nonce, envelope.ciphertext + envelope.tag, None)
    except InvalidTag as error:
        raise OpenError("the sealed message cannot be decrypted with this key, or was altered") from error
