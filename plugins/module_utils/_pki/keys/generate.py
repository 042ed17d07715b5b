# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate private keys in batches, each bound to its usage from the start."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

from ..._base import portability
from ..._base.algorithms import BY_NAME, NONSIGNING, check_can_generate
from ..._base.errors import AlgorithmError, record_missing_library
from ..._base.model import PrivateKey
from . import availability
from . import file as key_file

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
except ImportError as error:
    record_missing_library(error)

#: NIST SP 800-56B section 6.2: the usual exponent, which every peer accepts.
_EXPONENT = 65537


def generate(specs: Sequence[tuple[str, str]]) -> list[PrivateKey]:
    """Generate one key for each pair of algorithm and usage.

    RSA keys are generated in parallel, since cryptography releases the GIL while it searches for primes.

    Raises:
        AlgorithmError: An algorithm is unsupported, or cannot have the usage. No key is returned.
        AlgorithmUnavailable: This host's cryptography is too old for an algorithm, or refuses it.
    """
    rsa_sizes: dict[int, int] = {}
    for index, (algorithm, usage) in enumerate(specs):
        check_can_generate(algorithm, usage)
        availability.require(algorithm, usage=usage)
        if algorithm.startswith("rsa-"):
            rsa_sizes[index] = int(algorithm.split("-")[1])

    generated: dict[int, PrivateKey] = {}
    if len(rsa_sizes) > 1:
        # Start with the largest keys, so that the cores finish at about the same time.
        indexes = sorted(rsa_sizes, key=lambda index: -rsa_sizes[index])
        with ThreadPoolExecutor(min(len(indexes), portability.count_cores())) as pool:
            rsa_keys = pool.map(lambda index: _generate_key(*specs[index]), indexes)
            generated = dict(zip(indexes, rsa_keys))

    keys = []
    for index, (algorithm, usage) in enumerate(specs):
        if index in generated:
            keys.append(generated[index])
        else:
            keys.append(_generate_key(algorithm, usage))
    return keys


def _generate_ec_key(algorithm: str) -> Any:
    """Generate a cryptography private key for a name such as ``ec-p256``."""
    try:
        return ec.generate_private_key(BY_NAME[algorithm].curve())
    # Some systems' OpenSSL lacks the Brainpool curves; the exception depends on the version.
    except (UnsupportedAlgorithm, ValueError, InternalError) as error:
        raise AlgorithmError(
            f"algorithm: this host's OpenSSL does not support the curve of {algorithm}; choose ec-p256, or install "
            "cryptography from PyPI, which includes its own OpenSSL"
        ) from error


def _generate_key(algorithm: str, usage: str) -> PrivateKey:
    """Generate a private key with a keyUsage attribute; a signing key comes with a signature that proves it signs."""
    family, _separator, size = algorithm.partition("-")
    key_object: Any
    if family == "rsa":
        key_object = rsa.generate_private_key(_EXPONENT, int(size))
    elif family == "ec":
        key_object = _generate_ec_key(algorithm)
    else:
        key_object = BY_NAME[algorithm].get_key_class("Private").generate()

    key = key_file.from_cryptography(key_object, usage)
    if usage in NONSIGNING:
        return key
    # Not at the top: only a new signing key needs a proof.
    from ..statements import signing_proof

    # Sign now, because loading an RSA key again costs as much as generating it.
    return replace(key, signing_proof=signing_proof.require_proof(key_object, key.facts.key_id))
