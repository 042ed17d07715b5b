# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open sealed messages, and only those of exactly the form of docs/formats.md.

1. The message is taken apart and built again from its parts; it must be the same bytes. So no other cipher, no shorter
   tag, no attribute, no second recipient in a share and no second encoding of anything is ever worked on.
2. The recipient must be the one that the caller names: a message is never tried with a key that it is not for.
3. A content key that does not unwrap (RSA-OAEP or AES key wrap) is replaced by a random one, so that every kind of
   tampering ends in the same place, at the tag, with the same OpenError: a caller who reports it is no oracle
   (compare RFC 3218 section 2.3.2).

Agents' workstations and a recovering owner's host load this file; hosts that only archive never do.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    OpenError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import cms_parts

try:
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap
except ImportError as error:
    note_missing_library(error)


@dataclass(frozen=True)
class Envelope:
    """The variable parts of a message: DER of every RecipientInfo, then nonce, ciphertext and tag."""

    recipients: tuple[bytes, ...] = field(repr=False)
    nonce: bytes = field(repr=False)
    ciphertext: bytes = field(repr=False)
    tag: bytes = field(repr=False)


def open_with_kek(message: bytes, kek_id: str, kek: bytes, content_type: bytes = cms_parts.DATA) -> bytes:
    """The content of a sealed key.

    Args:
        message: DER ContentInfo, all of whose recipients are key-encryption keys.
        kek_id: hex of the 16-byte identifier of the KEK.
        kek: 32 bytes.
        content_type: the one that is expected: ``cms_parts.DATA`` or ``cms_parts.TOKEN_KEY``.

    Raises:
        OpenError: for any other form, an identifier that the message does not have, a wrong KEK, an altered message.
    """
    envelope = take_apart(message, content_type)
    wrapped_keys = dict(_read_kek_parts(info) for info in envelope.recipients)
    has_duplicates = len(wrapped_keys) != len(envelope.recipients)
    if has_duplicates or kek_id not in wrapped_keys:
        raise OpenError(f"the sealed key must have exactly one recipient with the KEK identifier {kek_id}")

    content_key = unwrap_key(kek, wrapped_keys[kek_id])
    return decrypt(envelope, content_key)


def open_with_key(message: bytes, private_key: Any, recipient: bytes) -> bytes:
    """The content of a message to one agent or one-time key.

    Args:
        message: DER ContentInfo with exactly one recipient.
        private_key: cryptography private key object (or what has its ``public_key`` and ``decrypt`` or ``exchange``).
        recipient: DER of the agent's certificate, or of the one-time key's SubjectPublicKeyInfo.

    Raises:
        OpenError: for any other form, another recipient, another private key, an altered message.
    """
    parsed_recipient = _read_recipient(recipient, private_key)
    envelope = take_apart(message)
    if len(envelope.recipients) != 1:
        raise OpenError("a sealed share must have exactly one recipient")

    if parsed_recipient.is_rsa:
        content_key = _open_transport(envelope.recipients[0], private_key, parsed_recipient)
    else:
        content_key = _open_agreement(envelope.recipients[0], private_key, parsed_recipient)
    return decrypt(envelope, content_key)


# --- parsing ---------------------------------------------------------------------------------------------------------


def take_apart(message: bytes, content_type: bytes = cms_parts.DATA) -> Envelope:
    try:
        _kind, explicit = cms_parts.read_fields(der.read(message).expect(der.SEQUENCE), der.OID, 0xA0)
        (envelope,) = cms_parts.read_fields(explicit, der.SEQUENCE)
        # Only these four: originatorInfo would be a 0xA0, authAttrs a 0xA1, unauthAttrs a 0xA2.
        _version, infos, content, tag = cms_parts.read_fields(
            envelope, der.INTEGER, der.SET, der.SEQUENCE, der.OCTET_STRING
        )
        _type, cipher, ciphertext = cms_parts.read_fields(content, der.OID, der.SEQUENCE, 0x80)
        _oid, parameters = cms_parts.read_fields(cipher, der.OID, der.SEQUENCE)
        nonce, _size = cms_parts.read_fields(parameters, der.OCTET_STRING, der.INTEGER)
        recipients = tuple(info.whole for info in infos.children())
    except FormatError as error:
        raise explain_other_form() from error

    if len(nonce.body) != cms_parts.NONCE_SIZE or len(tag.body) != cms_parts.TAG_SIZE or not recipients:
        raise explain_other_form()

    reencoded = cms_parts.encode_message(list(recipients), nonce.body, ciphertext.body, tag.body, content_type)
    if reencoded != message:
        raise explain_other_form()
    return Envelope(recipients, nonce.body, ciphertext.body, tag.body)


def _read_kek_parts(info: bytes) -> tuple[str, bytes]:
    try:
        _version, identifier, _algorithm, wrapped = cms_parts.read_fields(
            der.read(info).expect(0xA2), der.INTEGER, der.SEQUENCE, der.SEQUENCE, der.OCTET_STRING
        )
        (kek_id,) = cms_parts.read_fields(identifier, der.OCTET_STRING)
    except FormatError as error:
        raise explain_other_form() from error

    if len(kek_id.body) != cms_parts.KEK_ID_SIZE or cms_parts.encode_kek_recipient(kek_id.body, wrapped.body) != info:
        raise explain_other_form()
    return kek_id.body.hex(), wrapped.body


def explain_other_form() -> OpenError:
    return OpenError("the sealed message is not in the required form: AES-256-GCM, 16-byte tag, no attributes, DER")


def _read_recipient(data: bytes, private_key: Any) -> cms_parts.Recipient:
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


def _open_transport(info: bytes, private_key: Any, recipient: cms_parts.Recipient) -> bytes:
    try:
        encrypted = der.read_sequence(info)[-1].body
    except (FormatError, IndexError) as error:
        raise explain_other_form() from error

    accepted_encodings = [
        cms_parts.encode_transport_recipient(recipient, encrypted, algorithm) for algorithm in cms_parts.OAEP_ALGORITHMS
    ]
    if info not in accepted_encodings:
        raise _explain_not_for(recipient)

    try:
        content_key = private_key.decrypt(encrypted, cms_parts.make_oaep())
    except ValueError:
        content_key = b""
    return _choose_key_or_random(content_key)


def _open_agreement(info: bytes, private_key: Any, recipient: cms_parts.Recipient) -> bytes:
    try:
        _version, originator, _method, encrypted_keys = cms_parts.read_fields(
            der.read(info).expect(0xA1), der.INTEGER, 0xA0, der.SEQUENCE, der.SEQUENCE
        )
        _algorithm, bits = cms_parts.read_fields(originator.children()[0], der.SEQUENCE, der.BIT_STRING)
        point = bits.bits()
        wrapped = encrypted_keys.children()[0].children()[-1].body
    except (FormatError, IndexError) as error:
        raise explain_other_form() from error

    accepted_encodings = [
        cms_parts.encode_agreement_recipient(recipient, point, wrapped, algorithm)
        for algorithm in cms_parts.ORIGINATOR_ALGORITHMS
    ]
    if info not in accepted_encodings:
        raise _explain_not_for(recipient)

    shared_secret = _agree_on_secret(point, private_key, recipient)
    wrapping_key = cms_parts.derive_wrapping_key(shared_secret)
    return unwrap_key(wrapping_key, wrapped)


def _agree_on_secret(point: bytes, private_key: Any, recipient: cms_parts.Recipient) -> bytes:
    try:
        # This rejects points that are not on the curve. The results for such points would reveal the private key.
        ephemeral = ec.EllipticCurvePublicKey.from_encoded_point(recipient.public_key.curve, point)
        if cms_parts.point_of(ephemeral) != point:
            raise explain_other_form()
        return private_key.exchange(ec.ECDH(), ephemeral)
    except ValueError as error:
        raise explain_other_form() from error


def _explain_not_for(recipient: cms_parts.Recipient) -> OpenError:
    expected = "RSA-OAEP with SHA-256" if recipient.is_rsa else "ECDH with SHA-256 KDF and AES-256 key wrap"
    return OpenError(f"the sealed message is not for this recipient, or not sealed with {expected}")


def unwrap_key(key: bytes, wrapped: bytes) -> bytes:
    try:
        return _choose_key_or_random(aes_key_unwrap(key, wrapped))
    except (InvalidUnwrap, ValueError):
        return _choose_key_or_random(b"")


def _choose_key_or_random(key: bytes) -> bytes:
    return key if len(key) == cms_parts.KEY_SIZE else os.urandom(cms_parts.KEY_SIZE)


def decrypt(envelope: Envelope, key: bytes) -> bytes:
    try:
        return AESGCM(key).decrypt(envelope.nonce, envelope.ciphertext + envelope.tag, None)
    except InvalidTag as error:
        raise OpenError("the sealed message cannot be decrypted with this key, or was altered") from error
