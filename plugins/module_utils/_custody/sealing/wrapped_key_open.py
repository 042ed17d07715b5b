# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the session key K of a key from a token, re-encrypt it, or use it to unwrap the key for a file.

An attacker can copy the OAEP value of another person's message into a share of the attacker's own key. An agent
therefore releases a decrypted value only if the creator of the share already knew it:

1. The value is decrypted with the wrapping key that the share names, which must be the agent's.
2. A value that fails to decrypt, or is not an AES-256 key, is replaced by a random one. Every forgery thus fails at the
   next step.
3. The CMAC over key ID, key owner, group and agent must verify under the decrypted value. Only then is K returned.

This would break if K were used for anything before step 3, or if the MAC did not identify the key and its owner.
"""

from __future__ import annotations

import os
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Any

from ..._base import fips
from ..._base.errors import AgentUnknown, FormatError, OpenError, WrappedKeyNotProven, record_missing_library
from ..._base.formats import canonical
from ..._pki.keys import der
from ..._pki.keys.identity import key_id_of_certificate
from . import cms_parts, wrapped_key
from .sealed_keys import Share

try:
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives import hashes, padding, serialization
    from cryptography.hazmat.primitives.asymmetric import padding as rsa_padding
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
    from cryptography.hazmat.primitives.cmac import CMAC
    from cryptography.hazmat.primitives.keywrap import (
        InvalidUnwrap,
        aes_key_unwrap,
        aes_key_unwrap_with_padding,
        aes_key_wrap,
        aes_key_wrap_with_padding,
    )
except ImportError as error:
    record_missing_library(error)

#: The mechanisms that wrap() supports, in order of preference.
SUPPORTED_WRAPPINGS = ("aes-kwp", "aes-kw-pkcs7", "aes-cbc-pad")


def build_oaep_padding(name: str) -> Any:
    """Return RSAES-OAEP padding without a label, with this hash (``sha256`` or ``sha1``) for both OAEP and MGF1."""
    # SHA-1 is safe in OAEP, which does not rely on collision resistance.
    hash_class = {"sha256": hashes.SHA256, "sha1": hashes.SHA1}[name]
    return rsa_padding.OAEP(mgf=rsa_padding.MGF1(hash_class()), algorithm=hash_class(), label=None)


def _translate_refusal(oaep_hash: str) -> AbstractContextManager[None]:
    alternative = "the key's token requires it, so the agent must use a machine that is not in FIPS mode"
    return fips.translate(f"RSA-OAEP with {oaep_hash}", alternative)


def _encrypt_session_key(session_key: bytes, public_key: Any, oaep_hash: str) -> bytes:
    with _translate_refusal(oaep_hash):
        return bytes(public_key.encrypt(session_key, build_oaep_padding(oaep_hash)))


def decrypt_session_key(share: Share, wrapping_key: Any) -> bytes:
    """Decrypt the AES session key under which a token wrapped an archived key, from an agent's secret share.

    The 32-byte key is returned only if the share's CMAC verifies under it.

    Args:
        share: This agent's share of a key from a token.
        wrapping_key: The agent's RSA private key (any object with ``public_key`` and ``decrypt``), or None.

    Raises:
        AgentUnknown: The wrapping key is missing, or is not the one that the share names.
        WrappedKeyNotProven: The CMAC does not prove knowledge of the session key for this key, owner, group and agent.
    """
    wrapped = share.wrapped
    if wrapping_key is None:
        raise AgentUnknown("the key is from a token, and this share needs the agent's wrapping key: give wrapping_key")

    public_key = wrapping_key.public_key()
    spki = public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    if canonical.hash_bytes(spki) != wrapped.wrapping_key:  # 1
        raise AgentUnknown(
            f"the share requires the wrapping key {wrapped.wrapping_key}, but wrapping_key is a different key"
        )

    try:
        with _translate_refusal(wrapped.oaep_hash):
            session_key = wrapping_key.decrypt(wrapped.ciphertext, build_oaep_padding(wrapped.oaep_hash))
    except ValueError:
        session_key = b""
    if len(session_key) != wrapped_key.SIZE:  # 2
        session_key = os.urandom(wrapped_key.SIZE)

    cmac = CMAC(algorithms.AES(session_key))
    cmac.update(wrapped_key.build_mac_input(share.key_id, share.key_owner, share.group, share.agent_id))
    try:
        cmac.verify(bytes.fromhex(wrapped.mac))  # 3
    except InvalidSignature:
        raise WrappedKeyNotProven(
            f"the share of agent {share.agent_id} lacks proof that its creator knew the wrapped key, which may have "
            "been copied from somebody else's message: nothing is released. Find out who wrote this record"
        ) from None
    return session_key


def rewrap_for_agent(share: Share, session_key: bytes, agent_id: str, wrapping_certificate: bytes) -> Share:
    """Return a copy of a secret share for another recovery agent, with its session key encrypted to that agent.

    The session key is the AES key under which a token wrapped the archived key.

    Args:
        session_key: The result of ``decrypt_session_key`` for this share.
        wrapping_certificate: The agent's DER RSA certificate; empty if the agent has none.

    Raises:
        AgentUnknown: The agent has no wrapping certificate.
        FormatError: The certificate's key is not RSA of at least 2048 bits.
    """
    if not wrapping_certificate:
        raise AgentUnknown("the key is from a token, and the successor has no wrapping_certificate: create one (enrol)")
    recipient = cms_parts.read_certificate_recipient(wrapping_certificate)
    if not recipient.is_rsa:
        raise FormatError("the successor's wrapping certificate is not RSA")

    cmac = CMAC(algorithms.AES(session_key))
    cmac.update(wrapped_key.build_mac_input(share.key_id, share.key_owner, share.group, agent_id))
    wrapped = wrapped_key.WrappedKey(
        wrapping=share.wrapped.wrapping,
        wrapping_key=key_id_of_certificate(wrapping_certificate),
        oaep_hash=share.wrapped.oaep_hash,
        ciphertext=_encrypt_session_key(session_key, recipient.public_key, share.wrapped.oaep_hash),
        mac=cmac.finalize().hex(),
    )
    return replace(share, agent_id=agent_id, wrapped=wrapped)


def encrypt_to_token(session_key: bytes, token_key: bytes, oaep_hash: str) -> bytes:
    """Encrypt a session key with RSA-OAEP to the ephemeral key that a token generated for a recovery request.

    Args:
        token_key: The DER SubjectPublicKeyInfo of the ephemeral key.
        oaep_hash: The name of an OAEP hash that the token supports.

    Raises:
        FormatError: The ephemeral key is not RSA of at least 2048 bits.
    """
    recipient = cms_parts.read_key_recipient(token_key)
    if not recipient.is_rsa:
        raise FormatError("the request's ephemeral key for the token is not RSA")
    return _encrypt_session_key(session_key, recipient.public_key, oaep_hash)


def unwrap(key: bytes, wrapping: str, blob: bytes) -> bytes:
    """Unwrap a private key that a token wrapped under an AES session key, and return the DER PrivateKeyInfo.

    ``wrapping`` names the AES mechanism, such as ``aes-kwp``, and ``blob`` is the wrapped private key.

    Raises:
        OpenError: The mechanism is unknown, unwrapping fails, or the result is not DER.
    """
    try:
        content = _UNWRAP[wrapping](key, blob)
        return _strip_trailing_zeros(content)
    except (InvalidUnwrap, ValueError, FormatError, KeyError) as error:
        raise OpenError("the token's wrapped key cannot be unwrapped with this key, or is not a private key") from error


def wrap(key: bytes, wrapping: str, content: bytes) -> bytes:
    """Wrap a DER PrivateKeyInfo (``content``) under an AES key, for import into a PKCS#11 token.

    ``wrapping`` names the mechanism: ``aes-kwp``, ``aes-kw-pkcs7`` or ``aes-cbc-pad``.
    """
    if wrapping == "aes-kwp":
        return bytes(aes_key_wrap_with_padding(key, content))
    if wrapping == "aes-kw-pkcs7":
        return bytes(aes_key_wrap(key, _add_pkcs7_padding(content, 64)))

    iv = os.urandom(16)
    encryptor = Cipher(algorithms.AES(key), modes.CBC(iv)).encryptor()
    ciphertext = encryptor.update(_add_pkcs7_padding(content, 128)) + encryptor.finalize()
    return iv + bytes(ciphertext)


def _add_pkcs7_padding(content: bytes, bits: int) -> bytes:
    """Add PKCS#7 padding for a block size of ``bits``."""
    padder = padding.PKCS7(bits).padder()
    return bytes(padder.update(content) + padder.finalize())


def _strip_trailing_zeros(content: bytes) -> bytes:
    """Remove the zeros that SoftHSM appends to a DER private key before wrapping it."""
    private_key_info = der.read_first(content).whole
    trailer = content[len(private_key_info) :]
    if trailer.strip(b"\0"):
        raise FormatError("non-zero bytes follow the private key")
    return private_key_info


def _remove_pkcs7_padding(content: bytes, bits: int) -> bytes:
    """Remove the PKCS#7 padding for a block size of ``bits``, or raise ValueError if it is invalid."""
    unpadder = padding.PKCS7(bits).unpadder()
    return bytes(unpadder.update(content) + unpadder.finalize())


def _unwrap_aes_cbc(key: bytes, blob: bytes) -> bytes:
    """Decrypt a wrapped key with AES-CBC, and remove its PKCS#7 padding. The first 16 bytes of ``blob`` are the IV."""
    iv = blob[:16]
    decryptor = Cipher(algorithms.AES(key), modes.CBC(iv)).decryptor()
    padded = decryptor.update(blob[16:]) + decryptor.finalize()
    return _remove_pkcs7_padding(padded, 128)


def _unwrap_aes_kwp(key: bytes, blob: bytes) -> bytes:
    return aes_key_unwrap_with_padding(key, blob)


def _unwrap_aes_kw(key: bytes, blob: bytes) -> bytes:
    return aes_key_unwrap(key, blob)


def _unwrap_aes_kw_pkcs7(key: bytes, blob: bytes) -> bytes:
    """Unwrap a key with AES key wrap (RFC 3394), and remove its PKCS#7 padding to 8-byte blocks."""
    return _remove_pkcs7_padding(aes_key_unwrap(key, blob), 64)


_UNWRAP = {
    "aes-kwp": _unwrap_aes_kwp,
    "aes-kw": _unwrap_aes_kw,
    "aes-kw-pkcs7": _unwrap_aes_kw_pkcs7,
    "aes-cbc-pad": _unwrap_aes_cbc,
}
