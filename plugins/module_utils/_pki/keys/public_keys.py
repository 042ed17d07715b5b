# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load public keys as cryptography objects and verify with them, identically on every version of the library.

The key is extracted from its certificate here, because versions before 38 do not return a key that they cannot use. No
version's object shows that an RSA key is signing-only (RSASSA-PSS), so code that refuses signing keys must read that
from the certificate (``identity.read_algorithm_name``, ``cms_parts``).
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from ..._base.errors import FormatError, SignatureInvalid, record_missing_library
from ..._base.formats import dsse, x509_loading
from . import identity

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


def load(public_key: bytes) -> Any:
    """Load a DER SubjectPublicKeyInfo as a cryptography object.

    Raises:
        FormatError: The key is malformed, or this host does not support its type or curve.
    """
    try:
        return serialization.load_der_public_key(identity.canonicalize(public_key))
    except (ValueError, TypeError, NotImplementedError, UnsupportedAlgorithm) as error:
        raise FormatError("the public key is damaged, or of a type that is not supported") from error


def load_from_certificate(certificate: bytes) -> Any:
    """Load a DER certificate's public key as a cryptography object.

    Raises:
        FormatError: The certificate is malformed, or ``load`` refuses its key.
    """
    # Let the library reject a malformed certificate before its key is used.
    with _refuse_unreadable():
        x509_loading.load_certificate(certificate)
    return load(identity.public_key_of_certificate(certificate))


def read_subject(certificate: bytes) -> str:
    """Return a DER certificate's subject as an RFC 4514 string; raise FormatError if it is malformed."""
    with _refuse_unreadable():
        return str(x509_loading.load_certificate(certificate).subject.rfc4514_string())


@contextlib.contextmanager
def _refuse_unreadable() -> Iterator[None]:
    """Replace the library's message about a malformed certificate with one that is the same on every version."""
    try:
        with x509_loading.translate_errors():
            yield
    except FormatError as error:
        raise FormatError("the certificate cannot be read") from error


def verify(envelope: bytes, payload_type: str, certificate: bytes) -> bytes:
    """Verify a DSSE envelope with a DER certificate's public key, and return its payload.

    Raises:
        FormatError: The envelope is not of this payload type, or does not have exactly one signature.
        SignatureInvalid: The signature does not verify, or the certificate is unreadable.
    """
    try:
        public_key = load_from_certificate(certificate)
    except FormatError as error:
        raise SignatureInvalid("the certificate to verify with cannot be read") from error
    return dsse.verify_with_key(envelope, payload_type, public_key)
