# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign X.509 objects, such as CSRs, with a private key on a token: RFC 8017, X9.62 in DER, RFC 8032."""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Mapping
from typing import Any

from ..._base.errors import TokenError, record_missing_library
from . import deviations
from .library import describe_error, expose_all_operations, get_error_name

try:
    from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
except ImportError as error:
    record_missing_library(error)

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, PKCS11Error
    from pkcs11.mechanisms import Mechanism

#: The part of DigestInfo that precedes the digest (RFC 8017 section 9.2, note 1).
_DIGEST_INFO = {
    "sha256": "3031300d060960864801650304020105000420",
    "sha384": "3041300d060960864801650304020205000430",
    "sha512": "3051300d060960864801650304020305000440",
}


def build_pin_arguments(attributes: Mapping[str, bool], pin: str | None) -> dict[str, str]:
    """Return the extra python-pkcs11 arguments for a key that requires the PIN at every use (ALWAYS_AUTHENTICATE)."""
    if pin is not None and attributes.get("always_authenticate"):
        return {"pin": pin}
    return {}


def sign(
    handle: Any, algorithm: str, hash_name: str | None, message: bytes, login: Mapping[str, str] | None = None
) -> bytes:
    """Sign ``message`` on the token, and return the signature as an X.509 object encodes it.

    Args:
        handle: The python-pkcs11 private key.
        algorithm: The key's algorithm name, such as ``rsa-2048``.
        hash_name: Such as ``sha256``; None for Ed25519.
        login: The PIN argument, if the key requires it at every use.

    Raises:
        TokenError: The token refuses to sign with this key.
    """
    key = expose_all_operations(handle)
    login = login or {}
    try:
        if hash_name is None:
            return bytes(key.sign(message, mechanism=Mechanism.EDDSA, **login))
        if algorithm.startswith("rsa-"):
            return _sign_with_rsa(key, hash_name, message, login)
        digest = hashlib.new(hash_name, message).digest()
        raw = bytes(key.sign(digest, mechanism=Mechanism.ECDSA, **login))
    except PKCS11Error as error:
        raise TokenError(f"signing a CSR: the token returned {describe_error(error)}") from error

    size = len(raw) // 2
    return encode_dss_signature(int.from_bytes(raw[:size], "big"), int.from_bytes(raw[size:], "big"))


def _sign_with_rsa(key: Any, hash_name: str, message: bytes, login: Mapping[str, str]) -> bytes:
    """Return a PKCS#1 v1.5 signature. Most tokens sign a complete DigestInfo; the others need the message itself."""
    # A TPM signs a DigestInfo by decrypting it, which its signing keys refuse.
    if not deviations.find(key.session.token).blocks_after_refused_decryption or key[Attribute.DECRYPT]:
        digest_info = bytes.fromhex(_DIGEST_INFO[hash_name]) + hashlib.new(hash_name, message).digest()
        try:
            return bytes(key.sign(digest_info, mechanism=Mechanism.RSA_PKCS, **login))
        except PKCS11Error as error:
            if get_error_name(error).startswith("Pin"):  # A rejected PIN is never tried twice.
                raise
    return bytes(key.sign(message, mechanism=Mechanism[f"{hash_name.upper()}_RSA_PKCS"], **login))
