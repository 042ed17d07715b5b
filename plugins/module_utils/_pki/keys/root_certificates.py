# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a certificate is a root, that is, self-signed (RFC 5280 section 3.2).

Equal names are not enough. When a CA gets a new key under its old name, the old key certifies the new one. That link
certificate is self-issued, but no root: without it, clients that trust only the old key cannot verify a chain.

The answer is no reason to trust a certificate. Whether it may act as a CA is a separate question.
"""

from __future__ import annotations

import functools
import importlib.util
import warnings
from typing import TYPE_CHECKING

from ..._base.errors import FormatError
from ..._base.formats import x509_loading
from . import certificate_parts, der

if TYPE_CHECKING:
    from cryptography import x509


@functools.lru_cache(maxsize=256)  # one run asks about the same few CAs for every key
def is_root(certificate: bytes) -> bool:
    """Return whether a DER certificate names itself as its issuer, and its own key has signed it.

    If the signature cannot be checked here, as with SHA-1 or an unknown algorithm, the key identifiers decide.
    A CSR is no root.

    Raises:
        FormatError: The data is neither a certificate nor a CSR.
    """
    parts = certificate_parts.read(certificate, tolerant=True)
    if parts.kind != certificate_parts.CERTIFICATE:
        return False
    issuer, _validity, subject = parts.fields[2:5]
    if not _is_same_name(issuer, subject):
        return False

    has_own_signature = _check_own_signature(parts.der)
    if has_own_signature is not None:
        return has_own_signature
    own_key, issuer_key = certificate_parts.read_key_identifiers(parts.der)
    return not own_key or not issuer_key or own_key == issuer_key


def is_loaded_root(certificate: x509.Certificate) -> bool:
    """Return ``is_root`` for a certificate that the library has loaded."""
    from cryptography.hazmat.primitives.serialization import Encoding

    return is_root(certificate.public_bytes(Encoding.DER))


def _is_same_name(first: der.Element, second: der.Element) -> bool:
    """Return whether two distinguished names differ at most in their string types."""
    if first.whole == second.whole:
        return True
    try:
        return certificate_parts.normalize_name(first) == certificate_parts.normalize_name(second)
    except FormatError:  # a search also describes certificates with a malformed name
        return False


def _check_own_signature(certificate: bytes) -> bool | None:
    """Return whether a DER certificate's own key has signed it, or None if this host cannot tell."""
    if importlib.util.find_spec("cryptography") is None:  # a search works without the library
        return None
    # Imported here, because X.509 support takes up to 100 ms to load, and most certificates are not self-issued.
    from . import certificate_signature

    try:
        with warnings.catch_warnings(), x509_loading.translate_errors():
            warnings.simplefilter("ignore")  # the library warns of public roots that have the serial number 0
            loaded = x509_loading.load_certificate(certificate)
            outcome = certificate_signature.verify_issuer(loaded, loaded)
    except FormatError:
        return None
    if outcome is certificate_signature.Verification.VALID:
        return True
    return False if outcome is certificate_signature.Verification.INVALID else None
