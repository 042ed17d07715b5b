# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The session key K of a key from a token, as stored in one agent's share (docs/formats.md, "Keys from a token").

The token wraps the private key under K, and K to the agent's wrapping certificate (RSA-OAEP). An attacker could put any
OAEP value into a share, so the token adds an AES-CMAC under K. The MAC proves knowledge of K, and is valid for no other
key, owner, group or agent. Nothing here decrypts, because hosts that only archive load this file.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ..._base.errors import FormatError
from ..._base.formats import canonical
from ..._base.model import KeyFacts

#: How K wraps the private key (DER PrivateKeyInfo, which some tokens pad with zeros first).
#: ``aes-kwp``: RFC 5649. ``aes-kw``: RFC 3394. ``aes-kw-pkcs7``: PKCS#7 padding to 8 bytes, then RFC 3394.
#: ``aes-cbc-pad``: PKCS#7 padding, AES-CBC, 16 bytes of initialisation vector in front.
WRAPPINGS = ("aes-kwp", "aes-kw", "aes-kw-pkcs7", "aes-cbc-pad")
#: The hashes for RSA-OAEP and its MGF1.
HASHES = ("sha256", "sha1")
#: K is an AES-256 key.
SIZE = 32

_MAC_PREFIX = "keyops-wrapped-key/1"
_FIELDS = ("wrapping", "wrapping-key", "oaep-hash", "wrapped-key", "wrapped-key-mac")
_DIGEST = re.compile(r"[0-9a-f]{64}")
_MAC = re.compile(r"[0-9a-f]{32}")


@dataclass(frozen=True)
class WrappedKey:
    """The session key K, encrypted to one agent.

    Attributes:
        wrapping: The mechanism with which K wraps the private key, one of ``WRAPPINGS``.
        wrapping_key: The key ID of the agent's wrapping certificate.
        oaep_hash: The best of ``HASHES`` that the token supports.
        ciphertext: K, encrypted to that certificate with RSA-OAEP.
        mac: The AES-CMAC under K of the result of ``build_mac_input``, in lower-case hex.
    """

    wrapping: str
    wrapping_key: str
    oaep_hash: str
    ciphertext: bytes = field(repr=False)
    mac: str


@dataclass(frozen=True)
class TokenKey:
    """A private key that its token has wrapped under the session key K.

    Attributes:
        wrapping: One of ``WRAPPINGS``.
        blob: The wrapped private key.
        keys: K for every agent, by group name and agent ID.
    """

    facts: KeyFacts
    wrapping: str
    blob: bytes = field(repr=False)
    keys: Mapping[tuple[str, str], WrappedKey] = field(repr=False)


def build_mac_input(key_id: str, key_owner: str, group: str, agent_id: str) -> bytes:
    """Return the CMAC input that binds the AES key that wraps a private key to its ID, owner, group and agent.

    It is unambiguous, because names contain no line breaks.
    """
    return "\n".join((_MAC_PREFIX, key_id, key_owner, group, agent_id)).encode("utf-8")


def dump(wrapped: WrappedKey) -> list[str]:
    """Format the encrypted AES key that wraps a token's key as lines of a secret share, or raise FormatError."""
    _validate_fields(wrapped)
    ciphertext = canonical.encode_base64(wrapped.ciphertext)
    values = (wrapped.wrapping, wrapped.wrapping_key, wrapped.oaep_hash, ciphertext, wrapped.mac)
    return [f"{name}: {value}" for name, value in zip(_FIELDS, values)]


def parse(lines: Sequence[str]) -> WrappedKey:
    """Parse the encrypted AES key that wraps a token's key from lines of a secret share, or raise FormatError."""
    if len(lines) != len(_FIELDS):
        raise FormatError("share text: the lines of the wrapped key are not complete")
    for line, name in zip(lines, _FIELDS):
        if not line.startswith(f"{name}: "):
            raise FormatError(f"share text: a line must be {name}")

    values = [line.split(": ", 1)[1] for line in lines]
    wrapping, wrapping_key, oaep_hash, ciphertext, mac = values
    return WrappedKey(wrapping, wrapping_key, oaep_hash, canonical.decode_base64(ciphertext), mac)


#: The number of lines that a wrapped key takes in a share text.
LINE_COUNT = len(_FIELDS)


def _validate_fields(wrapped: WrappedKey) -> None:
    """Raise FormatError if an RSA-encrypted AES key has an invalid algorithm, key ID, MAC or size."""
    if wrapped.wrapping not in WRAPPINGS or wrapped.oaep_hash not in HASHES:
        raise FormatError("share text: the key wrap mechanism is unsupported")
    if not _DIGEST.fullmatch(wrapped.wrapping_key) or not _MAC.fullmatch(wrapped.mac):
        raise FormatError("share text: wrapping key or MAC is not lower-case hex of the right length")
    if not 256 <= len(wrapped.ciphertext) <= 2048:
        raise FormatError("share text: the size of the wrapped key is invalid for RSA")
