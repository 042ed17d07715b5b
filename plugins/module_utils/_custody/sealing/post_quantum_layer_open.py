# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remove the post-quantum layer (post_quantum_layer.py) from a CMS message.

Like cms_open.py, the reader encodes the message again from its parts and compares the bytes. The layer does not
authenticate the sender of the inner message, so it is removed only together with a check of that message's digest.
"""

from __future__ import annotations

from typing import Any

from ..._base.errors import FormatError, OpenError
from ..._base.formats import canonical
from ..._pki.keys import der
from . import cms_open, cms_parts, post_quantum_keys
from .post_quantum_layer import derive_wrapping_key, encode_recipient


def remove_layer(layered: bytes, private_key: Any, digest: str) -> bytes:
    """Decrypt the outer CMS message with an ML-KEM private key, and return the inner message.

    Args:
        digest: The expected SHA-256 of the inner message, in hex.

    Raises:
        OpenError: The outer message has another form or is for another key, or the inner one has another digest.
    """
    envelope = cms_open.parse_envelope(layered)
    if len(envelope.recipients) != 1:
        raise cms_open.build_form_error()

    hash_name, kem_ciphertext, wrapped = _read_recipient_info(envelope.recipients[0])
    try:
        shared_secret = private_key.decapsulate(kem_ciphertext)
    except ValueError as error:
        raise OpenError("the post-quantum layer is for a key of another size") from error

    try:
        wrapping_key = derive_wrapping_key(hash_name, shared_secret)
        content_key = cms_open.unwrap_key(wrapping_key, wrapped)
        message = cms_open.decrypt(envelope, content_key)
    except OpenError as error:
        raise OpenError("the post-quantum layer is for a different ML-KEM key, or was altered") from error

    if canonical.hash_bytes(message) != digest:
        raise OpenError("the message in the post-quantum layer does not match the digest that identifies it")
    return message


def has_layer(message: bytes) -> bool:
    """Return whether a CMS message is well-formed and encrypted to one ML-KEM key. The content is not inspected."""
    try:
        (info,) = cms_open.parse_envelope(message).recipients
        _read_recipient_info(info)
    except (OpenError, ValueError):
        return False
    return True


def _read_recipient_info(info: bytes) -> tuple[str, bytes, bytes]:
    """Return the name of the HKDF hash, the KEM ciphertext and the wrapped content key of a KEMRecipientInfo.

    Raises:
        OpenError: The RecipientInfo does not have exactly the required encoding.
    """
    try:
        _kind, kem_info = cms_parts.read_fields(der.read(info).expect(0xA4), der.OID, der.SEQUENCE)
        fields = kem_info.children()
        identifier = fields[1].whole
        kem_ciphertext = fields[3].body
        wrapped = fields[7].body
    except (FormatError, IndexError) as error:
        raise cms_open.build_form_error() from error

    for kem in post_quantum_keys.KEMS:
        if kem.ciphertext_size != len(kem_ciphertext):
            continue
        for kdf_oid, hash_name in kem.derivations:
            if info == encode_recipient(kem, kdf_oid, identifier, kem_ciphertext, wrapped):
                return hash_name, kem_ciphertext, wrapped
    raise OpenError("the message has no post-quantum layer in the required form (docs/formats.md)")
