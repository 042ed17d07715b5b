# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ML-DSA and ML-KEM private keys (RFC 9881, RFC 9935), and check that the library can use them.

A key file has the seed, the expanded key, or both, which is OpenSSL's default. cryptography reads only the seed, so
keys are held, archived and written in that form. A key without its seed is refused.
"""

from __future__ import annotations

import hashlib
import platform
import sys
from functools import lru_cache

from ..._base.algorithms import BY_NAME, KEM, Algorithm, is_post_quantum
from ..._base.errors import (
    AlgorithmError,
    AlgorithmUnavailable,
    FormatError,
    HalvesDiffer,
    KeyUnreadable,
    record_missing_library,
)
from ..._base.remedies import Remedy, offer
from . import der, identity

try:
    import cryptography
    from cryptography.exceptions import UnsupportedAlgorithm
except ImportError as error:
    record_missing_library(error)

#: Release 48 reads and generates the keys, but only this one also writes all their CSRs and certificates.
MINIMUM_VERSION = 50
#: [0] IMPLICIT OCTET STRING.
_SEED_TAG = 0x80


def require_library(name: str, subject: str = "") -> None:
    """Raise AlgorithmUnavailable if the named algorithm is post-quantum, and this machine cannot fully use its keys.

    Args:
        subject: The key's location or ID, with which the message begins.
    """
    if not is_post_quantum(name):
        return
    version = int(cryptography.__version__.split(".")[0])
    if version < MINIMUM_VERSION or not _is_implemented(BY_NAME[name]):
        prefix = f"{subject}: " if subject else ""
        raise AlgorithmUnavailable(prefix + _explain_old_library(name), _offer_upgrade())


def refuse_on_token(name: str, subject: str) -> None:
    """Raise AlgorithmError if a key that is meant for a token is post-quantum. ``subject`` begins the message."""
    if is_post_quantum(name):
        remedy = offer("Keep this key in a file, or use an RSA or EC key for the token", "correct")
        raise AlgorithmError(f"{subject}: {name} keys are not supported on PKCS#11 tokens and smart cards", remedy)


def convert_to_seed_form(algorithm: Algorithm, private_key: bytes) -> bytes:
    """Return the privateKey octets of a PKCS#8 key that ``derive_public_key`` has accepted, with only the seed."""
    seed, _expanded = _split(algorithm, private_key)
    return der.write(_SEED_TAG, seed)


def derive_public_key(algorithm: Algorithm, private_key: bytes) -> bytes:
    """Derive the DER SubjectPublicKeyInfo from the privateKey octets of a PKCS#8 key.

    Raises:
        FormatError: The key is malformed.
        KeyUnreadable: The key has no seed.
        AlgorithmUnavailable: The library is too old.
        HalvesDiffer: The seed and the expanded key are different keys.
    """
    seed, expanded = _split(algorithm, private_key)
    if not _is_implemented(algorithm):
        raise AlgorithmUnavailable(_explain_old_library(algorithm.name), _offer_upgrade(), algorithm=algorithm.name)
    try:
        key = algorithm.get_key_class("Private").from_seed_bytes(seed)
    except ValueError as error:
        raise FormatError(f"the seed of the {algorithm.name} key has the wrong size") from error

    public_key = key.public_key().public_bytes_raw()
    if expanded is not None and not _is_expansion(algorithm, expanded, seed, public_key):
        raise HalvesDiffer(
            f"the seed and the expanded key of this {algorithm.name} key do not agree, so programs may use different "
            "keys; restore the file from a good copy"
        )
    return identity.encode_subject_public_key_info(der.oid(algorithm.oid), public_key)


def _split(algorithm: Algorithm, private_key: bytes) -> tuple[bytes, bytes | None]:
    """Return the seed and, if it is present, the expanded key."""
    element = der.read(private_key)
    if element.tag == _SEED_TAG:
        return element.body, None
    if element.tag == der.OCTET_STRING:
        raise KeyUnreadable(
            f"this {algorithm.name} key is in the expanded form without a seed (OpenSSL's priv-only), which is not "
            "supported. The seed cannot be computed from it: use a copy that has the seed, or keep this file and "
            "generate a new key at another path. If nothing needs the key, delete the file by hand",
            algorithm=algorithm.name,
        )
    parts = element.expect(der.SEQUENCE).children()
    if len(parts) != 2:
        raise FormatError(f"not an {algorithm.name} private key")
    return parts[0].expect(der.OCTET_STRING).body, parts[1].expect(der.OCTET_STRING).body


def _is_expansion(algorithm: Algorithm, expanded: bytes, seed: bytes, public_key: bytes) -> bool:
    """Return whether an expanded key belongs to the seed's public key.

    The library does not reveal its own expansion, so the secret vectors cannot be compared. They are never used here.
    """
    if algorithm.challenge == KEM:
        # FIPS 203, algorithm 16: the secret vector, the public key, its hash, and the second half of the seed.
        secret_size = len(public_key) - 32
        return expanded[secret_size:] == public_key + hashlib.sha3_256(public_key).digest() + seed[32:]
    # FIPS 204, algorithm 24: the public seed, a private seed, the hash of the public key, and the secret vectors.
    return expanded[:32] == public_key[:32] and expanded[64:128] == hashlib.shake_256(public_key).digest(64)


@lru_cache(maxsize=8)
def _is_implemented(algorithm: Algorithm) -> bool:
    """Return whether the library can generate such a key. Its module also exists where OpenSSL lacks the algorithm."""
    try:
        algorithm.get_key_class("Private").generate()
    except (ImportError, UnsupportedAlgorithm):
        return False
    return True


def _explain_old_library(name: str) -> str:
    return (
        f"{name} keys need cryptography {MINIMUM_VERSION} or later, built with OpenSSL 3.5 or later as on PyPI, but "
        f"{sys.executable} on {platform.node()} has {cryptography.__version__}"
    )


def _offer_upgrade() -> Remedy:
    prepare = offer("run the playbook prepare with keyops_post_quantum: true", "run", playbook="prepare")
    return (
        "If that is a managed host, " + prepare + ", and set the ansible_python_interpreter that it names. If it is "
        "the controller, run pip install --upgrade cryptography in Ansible's virtual environment"
    )
