# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Unwrap the content key of an ML-KEM recipient: decapsulation, key derivation, then a key wrap (RFC 9629).

Decapsulation with a wrong key does not fail, but yields another secret. The key wrap's integrity check detects that.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from ...._base.algorithms import BY_NAME, is_kem
from ...._base.errors import record_missing_library
from ...._pki.keys import der
from . import key_wraps

try:
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.kdf.concatkdf import ConcatKDFHash
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF
except ImportError as error:
    record_missing_library(error)

#: The names of the supported parameter sets, by DER-encoded OID.
KEMS = {der.oid(algorithm.oid): name for name, algorithm in BY_NAME.items() if is_kem(name)}
#: The hash algorithms of HKDF, by its DER-encoded OID (RFC 8619).
HKDF_HASHES = {
    der.oid("1.2.840.113549.1.9.16.3.28"): "sha256",
    der.oid("1.2.840.113549.1.9.16.3.29"): "sha384",
    der.oid("1.2.840.113549.1.9.16.3.30"): "sha512",
}
#: KDF3 of ANS X9.44, whose parameter names its hash algorithm (RFC 9690). It is Bouncy Castle's default.
KDF3 = der.oid("1.3.133.16.840.9.44.1.2")
KDF3_HASHES = {
    der.oid("2.16.840.1.101.3.4.2.1"): "sha256",
    der.oid("2.16.840.1.101.3.4.2.2"): "sha384",
    der.oid("2.16.840.1.101.3.4.2.3"): "sha512",
}
KDFS = {*HKDF_HASHES, KDF3}


@dataclass(frozen=True)
class EncapsulationParameters:
    """The inputs from which a recipient's private key derives the key-encryption key.

    Attributes:
        algorithm: The name of the parameter set, such as ``ml-kem-768``.
        ciphertext: The encapsulated secret.
        kdf_oid: The DER-encoded OID of the key derivation function; one of KDFS.
        hash_name: The hash algorithm of that function.
        wrap_oid: The DER-encoded OID of the key wrap; one of ``key_wraps.KEY_SIZES``.
        other_info: The DER-encoded CMSORIforKEMOtherInfo (RFC 9629 section 5).
    """

    algorithm: str
    ciphertext: bytes = field(repr=False)
    kdf_oid: bytes
    hash_name: str
    wrap_oid: bytes
    other_info: bytes


def unwrap(private_key: Any, parameters: EncapsulationParameters, wrapped_key: bytes) -> bytes:
    """Derive the key-encryption key with an ML-KEM private key, and return the unwrapped content key.

    Raises:
        ValueError: The ciphertext has the wrong size, or the content key does not unwrap.
    """
    secret = private_key.decapsulate(parameters.ciphertext)
    hash_algorithm = getattr(hashes, parameters.hash_name.upper())()
    key_size = key_wraps.KEY_SIZES[parameters.wrap_oid]
    if parameters.kdf_oid == KDF3:  # the same function as the one-step KDF of NIST SP 800-56C
        wrapping_key = ConcatKDFHash(hash_algorithm, key_size, parameters.other_info).derive(secret)
    else:
        wrapping_key = HKDF(hash_algorithm, key_size, None, parameters.other_info).derive(secret)
    return key_wraps.unwrap(parameters.wrap_oid, wrapping_key, wrapped_key)
