# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test that a recovery agent's key decrypts data encrypted to its certificate, before any key is sealed to the agent.

Cards differ in what they decrypt: an OpenPGP card supports only PKCS#1 v1.5 padding for RSA. An agent with such a key
would approve a recovery, but could not release any share.
"""

from __future__ import annotations

import os
from typing import Any

from ..._base import fips
from ..._base.errors import FormatError, OpenError, TokenError, record_missing_library
from ..._custody.sealing import cms_open, cms_seal, wrapped_key, wrapped_key_open

try:
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_REMEDY = "No certificate was issued. Use another card, a P-256 key on an OpenPGP card, or a key in a file"


def check_share_decryption(option: str, certificate: Any, key: Any) -> None:
    """Raise OpenError unless a private key can decrypt a CMS test message that is encrypted to its certificate.

    The key belongs to a key recovery agent, whose Shamir shares will be encrypted in the same way.

    Args:
        option: The name of the option that specifies the key, for error messages.
        certificate: The key's ``x509.Certificate``.
        key: The private key object, loaded from a file or on a smart card.
    """
    recipient = certificate.public_bytes(Encoding.DER)
    plaintext = os.urandom(32)
    try:
        encrypted = cms_seal.seal_to_certificate(plaintext, recipient)
        decrypted = cms_open.decrypt_with_key(encrypted, key, recipient)
    except (OpenError, TokenError) as error:
        raise OpenError(
            f"{option}: this key cannot decrypt a test share encrypted to its certificate. {_REMEDY}"
        ) from error
    except FormatError as error:
        raise OpenError(f"{option}: no share can be encrypted to its certificate: {error}") from error
    if decrypted != plaintext:
        raise OpenError(f"{option}: this key decrypts the test data incorrectly. {_REMEDY}")


def check_session_key_decryption(option: str, certificate: Any, key: Any) -> None:
    """Test a key recovery agent's RSA key: raise OpenError unless it decrypts a random key encrypted with RSA-OAEP.

    Each hash that PKCS#11 tokens use for key wrapping is tested. ``option`` names the key in error messages.
    """
    session_key = os.urandom(32)
    public_key = certificate.public_key()
    for hash_name in wrapped_key.HASHES:
        padding: Any = wrapped_key_open.build_oaep_padding(hash_name)
        try:
            with fips.translate(f"RSA-OAEP with {hash_name}", "use this key on a machine that is not in FIPS mode"):
                encrypted = public_key.encrypt(session_key, padding)
                decrypted = key.decrypt(encrypted, padding)
        except (ValueError, TokenError) as error:
            raise OpenError(f"{option}: this key cannot unwrap a token's session key. {_REMEDY}") from error
        if decrypted != session_key:
            raise OpenError(f"{option}: this key decrypts the test data incorrectly. {_REMEDY}")
