# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The proof that both halves of a private key belong together. Facts of a key file are its own claim until then.

1. The library has loaded the key, and finds the same public key in it.
2. RSA: all numbers fit together, and what is encrypted to the public half is decrypted by the private one.
   EC: the public point is computed anew from the private number, as a file may carry the point of another key, which
   the library believes. Other types: their public half is always computed and has no place of its own.

``compare_halves`` is what of that costs next to nothing: the library tests an RSA key's primes for a tenth of a second.
"""

from __future__ import annotations

import math
import os
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity, pkcs8

try:
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import padding, rsa
except ImportError as error:
    note_missing_library(error)


def check(loaded: Any, info: pkcs8.PrivateKeyInfo, public_key: bytes) -> None:
    """Raise FormatError unless the halves belong together.

    Args:
        loaded: the cryptography private key object made of ``info``.
        info: the private key.
        public_key: its canonical DER SubjectPublicKeyInfo, as the file claims it.

    Raises:
        FormatError, ValueError: they do not.
    """
    loaded_public_key = loaded.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    if identity.make_canonical(loaded_public_key) != public_key:
        raise FormatError("the public key does not match the private key")
    compare_halves(info, public_key)
    if isinstance(loaded, rsa.RSAPrivateKey):
        _check_rsa(loaded)


def compare_halves(info: pkcs8.PrivateKeyInfo, public_key: bytes) -> None:
    """Raise FormatError when the private numbers are another key's, without loading the key.

    Args:
        info: a private key that ``pkcs8.read_public_half`` accepted.
        public_key: what that returned.
    """
    if info.kind == identity.EC:
        curve, secret = pkcs8.read_ec_secret(info)
        matches = pkcs8.derive_ec(curve, secret) == public_key
    elif info.kind in (identity.RSA, identity.RSASSA_PSS):
        modulus, primes = pkcs8.read_rsa_factors(info)
        matches = modulus == math.prod(primes)
    else:
        return
    if not matches:
        raise FormatError("the public key does not match the private key")


def _check_rsa(key: Any) -> None:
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

    # Encryption and not a signature: an encryption key never signs, not even a probe. Keys below 700 bits have no room
    # for it and are refused.
    scheme = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
    probe = os.urandom(16)
    ciphertext = key.public_key().encrypt(probe, scheme)
    if key.decrypt(ciphertext, scheme) != probe:
        raise FormatError("the RSA key failed an encryption and decryption test")
