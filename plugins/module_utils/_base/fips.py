# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect FIPS mode, and translate the library's refusals into errors that name the algorithm and an alternative.

Invariants:

- The library decides. What it refuses depends on its version and vendor, so there is no list of forbidden algorithms.
- Outside FIPS mode, every exception passes unchanged.
- The library's message is never repeated, because it may quote content.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

from .errors import AlgorithmUnavailable, DataUnsupported, record_missing_library

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
except ImportError as error:
    record_missing_library(error)

_KERNEL_FLAG = "/proc/sys/crypto/fips_enabled"

OTHER_KEY = (
    "use an ec-p256 or rsa-3072 key instead (at a new path, if this key exists), "
    "or use this key on a machine that is not in FIPS mode"
)
DECRYPT_ELSEWHERE = "decrypt on a host that is not in FIPS mode"
REENCRYPT = "re-encrypt the key with openssl pkcs8 -topk8 -v2 aes256 on a machine that is not in FIPS mode"


def is_enabled() -> bool:
    """Return whether this process's cryptography runs in FIPS mode. PyPI's build ignores the system's mode."""
    # Imported lazily: many tasks never ask.
    from cryptography.hazmat.backends.openssl import backend

    return bool(getattr(backend, "_fips_enabled", False))  # the library has no public way to ask


def is_enabled_on_system() -> bool:
    """Return whether the kernel, or the OpenSSL that Python itself uses, is in FIPS mode."""
    with contextlib.suppress(OSError), open(_KERNEL_FLAG, "rb") as flag:  # not every kernel has it
        if flag.read().strip() == b"1":
            return True
    try:
        from _hashlib import get_fips_mode
    except ImportError:  # Python was built without OpenSSL
        return False
    return bool(get_fips_mode())


def is_refusal(error: BaseException) -> bool:
    """Return whether an exception is one with which the library refuses an algorithm in FIPS mode."""
    return isinstance(error, (UnsupportedAlgorithm, InternalError)) and is_enabled()


def explain(algorithm: str, alternative: str) -> str:
    """Return the message for a refused algorithm. Some systems refuse a few of them in any mode."""
    mode = " in FIPS mode" if is_enabled() else ", as it does in FIPS mode"
    return f"this machine's cryptography refuses {algorithm}{mode}; {alternative}"


@contextlib.contextmanager
def translate(
    algorithm: str,
    alternative: str,
    build_error: Callable[[str], Exception] = AlgorithmUnavailable,
    *,
    is_input_valid: bool = False,
) -> Iterator[None]:
    """Replace a refusal in the block with ``build_error(message)``.

    Args:
        is_input_valid: Bad input is ruled out, so a ValueError is a refusal too.
    """
    try:
        yield
    except (UnsupportedAlgorithm, InternalError, ValueError) as error:
        if is_refusal(error) or (is_input_valid and is_enabled()):
            raise build_error(explain(algorithm, alternative)) from error
        raise


def translate_for_key(
    algorithm: str, subject: str = "", *, is_input_valid: bool = False
) -> contextlib.AbstractContextManager[None]:
    """Replace the refusal of a key type with AlgorithmUnavailable, whose message begins with ``subject``."""
    prefix = f"{subject}: " if subject else ""

    def build_error(message: str) -> AlgorithmUnavailable:
        return AlgorithmUnavailable(prefix + message, algorithm=algorithm)

    return translate(f"{algorithm} keys", OTHER_KEY, build_error, is_input_valid=is_input_valid)


def translate_for_data(algorithm: str) -> contextlib.AbstractContextManager[None]:
    """Replace the refusal to decrypt one message or file with DataUnsupported."""
    return translate(algorithm, DECRYPT_ELSEWHERE, DataUnsupported)
