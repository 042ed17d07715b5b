# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the session key K of a key from a token, hand it on, or unwrap with it where the key may go into a file.

An agent never hands on what it decrypts unless whoever made the share knew it: anybody may put the OAEP value of
somebody else's message into a share of an own key. So:

1. The value is opened with the wrapping key that the share names, and this is the agent's.
2. What does not open, or is no AES-256 key, is replaced by a random one: every forgery ends at the next step.
3. The CMAC over key ID, key owner, group and agent must verify under what was opened. Only then K goes on.

This would break if K were used for anything before step 3, or if the MAC did not name whose key it is.
"""

from __future__ import annotations

import os
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AgentUnknown,
    FormatError,
    OpenError,
    WrappedKeyNotProven,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import cms_parts, wrapped_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share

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
    note_missing_library(error)

#: What wrap() can write, the best first.
WRITABLE = ("aes-kwp", "aes-kw-pkcs7", "aes-cbc-pad")


def make_oaep(name: str) -> Any:
    """RSAES-OAEP with this hash (of wrapped_key.HASHES) for both parts, without a label."""
    # SHA-1 is safe in OAEP, which does not rely on collision resistance.
    hash_class = {"sha256": hashes.SHA256, "sha1": hashes.SHA1}[name]
    return rsa_padding.OAEP(mgf=rsa_padding.MGF1(hash_class()), algorithm=hash_class(), label=None)


def open_proven(share: Share, wrapping_key: Any) -> bytes:
    """K of a share, 32 bytes.

    Args:
        share: of a key from a token, for this agent.
        wrapping_key: cryptography private key object of the agent (or what has its ``public_key`` and ``decrypt``), or
            None.

    Raises:
        AgentUnknown: the agent's wrapping key is missing, or is another one.
        WrappedKeyNotProven: the value was not made by who knew K, for this key, owner, group and agent.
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
        session_key = wrapping_key.decrypt(wrapped.ciphertext, make_oaep(wrapped.oaep_hash))
    except ValueError:
        session_key = b""
    if len(session_key) != wrapped_key.SIZE:  # 2
        session_key = os.urandom(wrapped_key.SIZE)

    cmac = CMAC(algorithms.AES(session_key))
    cmac.update(wrapped_key.write_statement(share.key_id, share.key_owner, share.group, share.agent_id))
    try:
        cmac.verify(bytes.fromhex(wrapped.mac))  # 3
    except InvalidSignature:
        raise WrappedKeyNotProven(
            f"the share of agent {share.agent_id} lacks proof that its creator knew the wrapped key, which may have "
            "been copied from somebody else's message: nothing is released. Find out who wrote this record"
        ) from None
    return session_key


def readdress(share: Share, session_key: bytes, agent_id: str, wrapping_certificate: bytes) -> Share:
    """The same share for another agent, with K wrapped to that agent's wrapping certificate.

    Args:
        key: what ``open_proven`` returned for this share.
        wrapping_certificate: DER, RSA; empty where the agent has none.

    Raises:
        AgentUnknown: the agent has none.
        FormatError: its key is no RSA key of at least 2048 bits.
    """
    if not wrapping_certificate:
        raise AgentUnknown("the key is from a token, and the successor has no wrapping_certificate: create one (enrol)")
    recipient = cms_parts.read_certificate_recipient(wrapping_certificate)
    if not recipient.is_rsa:
        raise FormatError("the successor's wrapping certificate is not RSA")

    cmac = CMAC(algorithms.AES(session_key))
    cmac.update(wrapped_key.write_statement(share.key_id, share.key_owner, share.group, agent_id))
    wrapped = wrapped_key.WrappedKey(
        wrapping=share.wrapped.wrapping,
        wrapping_key=key_id_of_certificate(wrapping_certificate),
        oaep_hash=share.wrapped.oaep_hash,
        ciphertext=bytes(recipient.public_key.encrypt(session_key, make_oaep(share.wrapped.oaep_hash))),
        mac=cmac.finalize().hex(),
    )
    return replace(share, agent_id=agent_id, wrapped=wrapped)


def encrypt_to_token(session_key: bytes, token_key: bytes, oaep_hash: str) -> bytes:
    """K for a request's one-time key in a token.

    Args:
        token_key: DER SubjectPublicKeyInfo, RSA.
        oaep_hash: which the token can open.

    Raises:
        FormatError: it is no RSA key of at least 2048 bits.
    """
    recipient = cms_parts.read_key_recipient(token_key)
    if not recipient.is_rsa:
        raise FormatError("the request's ephemeral key for the token is not RSA")
    return bytes(recipient.public_key.encrypt(session_key, make_oaep(oaep_hash)))


def unwrap(key: bytes, wrapping: str, blob: bytes) -> bytes:
    """DER PrivateKeyInfo that a token wrapped under K.

    Raises:
        OpenError: it does not unwrap.
    """
    try:
        content = _UNWRAP[wrapping](key, blob)
        return _cut(content)
    except (InvalidUnwrap, ValueError, FormatError, KeyError) as error:
        raise OpenError("the token's wrapped key cannot be unwrapped with this key, or is not a private key") from error


def wrap(key: bytes, wrapping: str, content: bytes) -> bytes:
    """A DER PrivateKeyInfo that was in a file, wrapped for a token; ``wrapping`` is one of WRITABLE."""
    if wrapping == "aes-kwp":
        return bytes(aes_key_wrap_with_padding(key, content))
    if wrapping == "aes-kw-pkcs7":
        return bytes(aes_key_wrap(key, _pad(content, 64)))

    iv = os.urandom(16)
    encryptor = Cipher(algorithms.AES(key), modes.CBC(iv)).encryptor()
    ciphertext = encryptor.update(_pad(content, 128)) + encryptor.finalize()
    return iv + bytes(ciphertext)


def _pad(content: bytes, bits: int) -> bytes:
    padder = padding.PKCS7(bits).padder()
    return bytes(padder.update(content) + padder.finalize())


def _cut(content: bytes) -> bytes:
    """Without the zeros that SoftHSM puts behind the DER before it wraps."""
    private_key_info = der.read_first(content).whole
    trailer = content[len(private_key_info) :]
    if trailer.strip(b"\0"):
        raise FormatError("non-zero bytes follow the private key")
    return private_key_info


def _unpad(content: bytes, bits: int) -> bytes:
    unpadder = padding.PKCS7(bits).unpadder()
    return bytes(unpadder.update(content) + unpadder.finalize())


def _open_cbc(key: bytes, blob: bytes) -> bytes:
    iv = blob[:16]
    decryptor = Cipher(algorithms.AES(key), modes.CBC(iv)).decryptor()
    padded = decryptor.update(blob[16:]) + decryptor.finalize()
    return _unpad(padded, 128)


def _open_kwp(key: bytes, blob: bytes) -> bytes:
    return aes_key_unwrap_with_padding(key, blob)


def _open_kw(key: bytes, blob: bytes) -> bytes:
    return aes_key_unwrap(key, blob)


def _unwrap_aes_kw_pkcs7(key: bytes, blob: bytes) -> bytes:
    return _unpad(aes_key_unwrap(key, blob), 64)


_UNWRAP = {
    "aes-kwp": _open_kwp,
    "aes-kw": _open_kw,
    "aes-kw-pkcs7": _unwrap_aes_kw_pkcs7,
    "aes-cbc-pad": _open_cbc,
}
