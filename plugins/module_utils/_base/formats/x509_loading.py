# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load certificates as cryptography objects. Every version of the library then fails with FormatError.

The library parses a certificate's names, times, extensions and public key only when they are first read. Loading does
not read them, because a certificate with one unsupported member is still useful for the others. Code that reads such a
member of an unchecked certificate does so within ``translate_errors``.

Each function imports ``x509`` itself: that takes about 50 ms, and hosts that only generate keys do not need it.
"""

from __future__ import annotations

import contextlib
import warnings
from collections.abc import Iterator
from typing import TYPE_CHECKING, TypeVar

from ..errors import FormatError

if TYPE_CHECKING:
    from cryptography import x509

_Extension = TypeVar("_Extension", bound="x509.ExtensionType")

# Other CAs have issued such certificates, and nobody can correct them. Ansible would show this text with each run.
warnings.filterwarnings("ignore", message="Parsed a (negative )?serial number")


def load_certificate(der: bytes) -> x509.Certificate:
    """Load a DER certificate; raise FormatError if it is malformed."""
    from cryptography import x509

    with translate_errors():
        return x509.load_der_x509_certificate(der)


def load_pem_certificate(text: str) -> x509.Certificate:
    """Load the first certificate in a PEM text; raise FormatError if there is none, or if it is malformed."""
    from cryptography import x509

    with translate_errors():
        return x509.load_pem_x509_certificate(text.encode())


def find_extension(certificate: x509.Certificate, kind: type[_Extension]) -> _Extension | None:
    """Return the value of a certificate's extension, or None; raise FormatError if any extension is unreadable."""
    with translate_errors():
        values = [extension.value for extension in certificate.extensions]
    return next((value for value in values if isinstance(value, kind)), None)


@contextlib.contextmanager
def translate_errors() -> Iterator[None]:
    """Raise FormatError, with the library's message, for its errors about a malformed or unsupported certificate."""
    from cryptography import exceptions, x509

    try:
        yield
    except (
        ValueError,
        TypeError,
        KeyError,  # an unknown string type in a name
        OverflowError,
        NotImplementedError,  # an explicit curve
        exceptions.InternalError,
        exceptions.UnsupportedAlgorithm,
        x509.InvalidVersion,
        x509.DuplicateExtension,
        x509.UnsupportedGeneralNameType,
    ) as error:
        raise FormatError(str(error)) from error
