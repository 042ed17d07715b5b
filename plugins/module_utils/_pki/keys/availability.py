# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that this machine's library can use a key type, before anything is changed."""

from __future__ import annotations

from ..._base import fips
from ..._base.algorithms import BY_NAME, CURVES, RFC8410_TYPES
from ..._base.errors import record_missing_library
from . import post_quantum

try:
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    record_missing_library(error)


def require(name: str, subject: str = "", usage: str = "") -> None:
    """Raise AlgorithmUnavailable if the library is too old for the named algorithm, or refuses it in FIPS mode.

    Args:
        subject: The key's location or ID, with which the message begins.
        usage: That of a new key. Some versions sign with a curve on which they refuse key agreement.
    """
    post_quantum.require_library(name, subject)
    algorithm = BY_NAME.get(name)
    if algorithm is None or not fips.is_enabled():
        return
    with fips.translate_for_key(name, subject, is_input_valid=True):
        if algorithm.oid in CURVES:
            key = ec.generate_private_key(algorithm.curve())
            if usage == "key_agreement":
                key.exchange(ec.ECDH(), key.public_key())
        elif algorithm.oid in RFC8410_TYPES:
            algorithm.get_key_class("Private").generate()
