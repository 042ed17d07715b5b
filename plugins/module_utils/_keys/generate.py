# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Making private keys: a batch at a time, each bound to its usage from the first moment."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _platform
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import BY_WORD, NONSIGNING, check_new
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AlgorithmError, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import signing_proof

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
except ImportError as error:
    note_missing_library(error)

#: NIST SP 800-56B section 6.2: the usual exponent, which every peer accepts.
_EXPONENT = 65537


def generate(wanted: Sequence[tuple[str, str]]) -> list[PrivateKey]:
    """One new key for each pair of algorithm and usage.

    RSA uses every core: the library releases the interpreter's lock while it looks for primes.

    Raises:
        AlgorithmError: an algorithm cannot be made, or cannot have the usage; nothing was generated.
    """
    for algorithm, usage in wanted:
        check_new(algorithm, usage)
    slow = [number for number, (algorithm, _usage) in enumerate(wanted) if algorithm.startswith("rsa-")]
    made: dict[int, PrivateKey] = {}
    if len(slow) > 1:
        # The longest first, so that no core ends up with one alone.
        slow.sort(key=lambda number: -int(wanted[number][0].split("-")[1]))
        with ThreadPoolExecutor(min(len(slow), _platform.count_cores())) as pool:
            made = dict(zip(slow, pool.map(lambda number: _generate(*wanted[number]), slow)))
    return [made.get(number) or _generate(*pair) for number, pair in enumerate(wanted)]


def _generate_on_curve(algorithm: str) -> Any:
    try:
        return ec.generate_private_key(BY_WORD[algorithm].curve())
    # Some systems' OpenSSL lacks brainpool's curves; which exception says it depends on the version.
    except (UnsupportedAlgorithm, ValueError, InternalError) as error:
        raise AlgorithmError(
            f"algorithm: this host's OpenSSL does not support the curve of {algorithm}; choose ec-p256, or install "
            "cryptography from PyPI, which includes its own OpenSSL"
        ) from error


def _generate(algorithm: str, usage: str) -> PrivateKey:
    family, dummy, size = algorithm.partition("-")
    key: Any
    if family == "rsa":
        key = rsa.generate_private_key(_EXPONENT, int(size))
    elif family == "ec":
        key = _generate_on_curve(algorithm)
    else:
        key = BY_WORD[algorithm].keys("Private").generate()
    made = key_file.from_cryptography(key, usage)
    if usage in NONSIGNING:
        return made
    # Here, where the library's object is at hand: to load an RSA key again would cost as much as to make it.
    return replace(made, signing_proof=signing_proof.require_proof(key, made.facts.key_id))
