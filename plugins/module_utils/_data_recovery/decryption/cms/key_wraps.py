# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The key wraps of key agreement and KEM recipients: AES (RFC 3394), AES with padding (RFC 5649), 3DES (RFC 3217).

Each has an integrity check, so a wrong key is always detected.
"""

from __future__ import annotations

import hashlib
import hmac

from ...._base.errors import record_missing_library
from ...._pki.keys import der
from . import content_ciphers

try:
    from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap, aes_key_unwrap_with_padding
except ImportError as error:
    record_missing_library(error)

_AES_ARC = "2.16.840.1.101.3.4.1."
_AES = {der.oid(f"{_AES_ARC}5"): 16, der.oid(f"{_AES_ARC}25"): 24, der.oid(f"{_AES_ARC}45"): 32}
_PADDED_AES = {der.oid(f"{_AES_ARC}8"): 16, der.oid(f"{_AES_ARC}28"): 24, der.oid(f"{_AES_ARC}48"): 32}
#: By the DER-encoded OID of a key wrap algorithm, its key size in bytes.
KEY_SIZES = {**_AES, **_PADDED_AES, der.oid("1.2.840.113549.1.9.16.3.6"): 24}
#: The fixed initialization vector of the 3DES key wrap (RFC 3217 section 3.2).
_TRIPLE_DES_WRAP_IV = bytes.fromhex("4adda22c79e82105")


def unwrap(oid: bytes, wrapping_key: bytes, wrapped_key: bytes) -> bytes:
    """Unwrap a content key with one of the algorithms in KEY_SIZES; raise ValueError if it does not unwrap."""
    try:
        if oid in _AES:
            return aes_key_unwrap(wrapping_key, wrapped_key)
        if oid in _PADDED_AES:
            return aes_key_unwrap_with_padding(wrapping_key, wrapped_key)
    except InvalidUnwrap as error:
        raise ValueError("not wrapped with this key") from error
    return _unwrap_3des(wrapping_key, wrapped_key)


def _unwrap_3des(wrapping_key: bytes, wrapped_key: bytes) -> bytes:
    """Undo the 3DES key wrap (RFC 3217 section 3.2), which programs use for content keys of any size."""
    if len(wrapped_key) % 8 or not 24 < len(wrapped_key) <= 64:
        raise ValueError("not a wrapped 3DES key")

    reversed_inner = content_ciphers.decrypt_cbc("3des", wrapping_key, _TRIPLE_DES_WRAP_IV, wrapped_key)
    inner = reversed_inner[::-1]  # an initialization vector, followed by ciphertext
    plaintext = content_ciphers.decrypt_cbc("3des", wrapping_key, inner[:8], inner[8:])

    content_key = plaintext[:-8]
    checksum = plaintext[-8:]
    if not hmac.compare_digest(hashlib.sha1(content_key).digest()[:8], checksum):  # noqa: S324
        raise ValueError("not wrapped with this key")
    return content_key
