# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prove that a private key matches its public key. Until then, the facts of a key file are only its claim.

1. cryptography has loaded the key, and finds the same public key in it.
2. RSA: all numbers are consistent, and the private key decrypts what is encrypted to the public key.
   EC: the public point is derived from the private value, because a file may store another key's point, which the
   library trusts. Other types: the public key is always derived, not stored.

``check_public_key_matches`` is the cheap part of this; the library takes a tenth of a second to test an RSA key's
primes.
"""

from __future__ import annotations

import math
import os
from typing import Any

from ..._base import fips
from ..._base.errors import FormatError, record_missing_library
from . import identity, pkcs8

try:
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import padding, rsa
except ImportError as error:
    record_missing_library(error)


def check(loaded: Any, info: pkcs8.PrivateKeyInfo, public_key: bytes) -> None:
    """Raise FormatError or ValueError unless a private key is consistent and matches the public key.

    Args:
        loaded: The cryptography object of ``info``.
        public_key: The canonical DER SubjectPublicKeyInfo that the file claims.
    """
    loaded_public_key = loaded.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    if identity.canonicalize(loaded_public_key) != public_key:
        raise FormatError("the public key does not match the private key")
    check_public_key_matches(info, public_key)
    if isinstance(loaded, rsa.RSAPrivateKey):
        _check_rsa(loaded)


def check_public_key_matches(info: pkcs8.PrivateKeyInfo, public_key: bytes) -> None:
    """Raise FormatError if the private numbers do not match the public key, without loading the key.

    Args:
        public_key: The result of ``pkcs8.extract_public_key`` for ``info``.
    """
    if info.algorithm_oid == identity.EC:
        curve, secret = pkcs8.read_ec_secret(info)
        matches = pkcs8.derive_ec_public_key(curve, secret) == public_key
    elif info.algorithm_oid in (identity.RSA, identity.RSASSA_PSS):
        modulus, primes = pkcs8.read_rsa_factors(info)
        matches = modulus == math.prod(primes)
    else:
        return
    if not matches:
        raise FormatError("the public key does not match the private key")


def _check_rsa(key: Any) -> None:
    """Raise FormatError unless an RSA key's numbers are consistent and it decrypts a test message."""
    numbers = key.private_numbers()
    n = numbers.public_numbers.n
    e = numbers.public_numbers.e
    d = numbers.d
    p = numbers.p
    q = numbers.q
    is_consistent = (
        p * q == n
        and d * e % (p - 1) == d * e % (q - 1) == 1
        and numbers.iqmp * q % p == 1
        and (numbers.dmp1, numbers.dmq1) == (d % (p - 1), d % (q - 1))
    )
    if not is_consistent:
        raise FormatError("the RSA key's parameters are inconsistent")

    # The test encrypts, because an encryption key must never sign. Keys below 700 bits are too small and are refused.
    scheme = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
    probe = os.urandom(16)
    with fips.translate_for_key(f"rsa-{key.key_size}", is_input_valid=True):
        ciphertext = key.public_key().encrypt(probe, scheme)
    if key.decrypt(ciphertext, scheme) != probe:
        raise FormatError("the RSA key failed an encryption and decryption test")
