# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load legacy ciphers, which cryptography 43 moved to another package."""

from __future__ import annotations

import contextlib
import warnings
from typing import Any

from ..._base.errors import record_missing_library

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.ciphers import algorithms
except ImportError as error:
    record_missing_library(error)


def load_triple_des(key: bytes) -> Any:
    """Return the triple DES algorithm for a key of 24 or 16 bytes."""
    if len(key) != 24:
        key = key + key[:8]
    return load_algorithm("TripleDES", key)


def load_camellia(key: bytes) -> Any:
    """Return the Camellia algorithm for a key of 16, 24 or 32 bytes."""
    return load_algorithm("Camellia", key)


def load_algorithm(name: str, key: bytes) -> Any:
    """Return the cryptography library's cipher object with this class name and key.

    Newer versions have legacy ciphers in the package ``hazmat.decrepit``, which is therefore tried first.

    Raises:
        UnsupportedAlgorithm: This version of the library lacks the cipher.
    """
    decrepit = None
    with contextlib.suppress(ImportError):
        from cryptography.hazmat.decrepit.ciphers import algorithms as moved

        decrepit = moved

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # deprecation warnings
        package = decrepit if hasattr(decrepit, name) else algorithms
        if not hasattr(package, name):
            raise UnsupportedAlgorithm(f"this version of cryptography lacks {name}")
        return getattr(package, name)(key)
