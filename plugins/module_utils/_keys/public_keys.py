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

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    SignatureInvalid,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import dsse
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity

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
    with _as_format_error() as x509:
        x509.load_der_x509_certificate(certificate)
    return load(identity.public_key_of_certificate(certificate))


def read_subject(certificate: bytes) -> str:
    """Return a DER certificate's subject as an RFC 4514 string; raise FormatError if it is malformed."""
    with _as_format_error() as x509:
        return str(x509.load_der_x509_certificate(certificate).subject.rfc4514_string())


@contextlib.contextmanager
def _as_format_error() -> Iterator[Any]:
    """Yield cryptography's x509 module, and translate its certificate errors to FormatError.

    Its errors for malformed certificates, versions, curves and explicit curves have no common base class.
    """
    # Imported lazily: hosts that only generate keys do not need X.509.
    from cryptography import x509

    try:
        yield x509
    except (ValueError, TypeError, NotImplementedError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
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
