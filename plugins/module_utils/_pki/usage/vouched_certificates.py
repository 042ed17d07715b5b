# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_vouched_certificates``, and decide whether that list covers a certificate (ADR 0026).

Many applications write a self-signed certificate that does not state what their key is for. A covered certificate is
no evidence of usage, neither against its key nor for it. It remains the key's certificate for every other purpose.

Invariant: whatever the list contains, a certificate is covered only if it is self-signed, has readable extensions and
no extended key usage, and either has no key usage or is for an RSA key and allows only encipherOnly.

These rules concern one certificate. Other evidence about its key may still forbid archiving (eligibility.py).
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from ..._base.errors import FormatError, OptionError
from ..keys import certificate_parts, identity, root_certificates
from . import certificate_reading
from .key_evidence import CertificateFacts

VARIABLE = "keyops_vouched_certificates"
#: The entry that covers every certificate like those of Sealed Secrets, which creates a new one each month.
ENCIPHER_ONLY = "encipherOnly"

#: What openssl ("sha256 Fingerprint=") and keytool ("SHA256:") print before a fingerprint, in lower case.
_LABEL = re.compile(r"\Asha-?256( fingerprint)? ?[=:]")
_SEPARATORS = re.compile(r"[:\s]")
_FINGERPRINT = re.compile(r"[0-9a-f]{64}")


@dataclass(frozen=True)
class Traits:
    """What decides whether a certificate can be vouched for. The audit knows this without the certificate's content.

    Attributes:
        fingerprint: The SHA-256 of the DER, in lower-case hexadecimal.
        algorithm: The name of the key's algorithm, such as ``rsa-2048``; None if it is unknown.
        key_usage: The names of the set bits, or None without the extension.
        has_extended_key_usage: Whether it has that extension, even an empty one.
        has_readable_extensions: If False, the certificate may have usages that the other attributes do not show.
    """

    fingerprint: str
    algorithm: str | None
    is_self_signed: bool
    key_usage: Collection[str] | None
    has_extended_key_usage: bool
    has_readable_extensions: bool


def parse(entries: Iterable[object] | None) -> frozenset[str]:
    """Return the list's entries in the form that ``covers`` needs; raise OptionError for an invalid entry."""
    return frozenset(_parse_entry(entry, number) for number, entry in enumerate(entries or (), start=1))


def _parse_entry(entry: object, number: int) -> str:
    """Return ``ENCIPHER_ONLY``, or a fingerprint in lower case without separators."""
    text = str(entry).strip().lower()
    if text == ENCIPHER_ONLY.lower():
        return ENCIPHER_ONLY
    digits = _SEPARATORS.sub("", _LABEL.sub("", text))
    if _FINGERPRINT.fullmatch(digits):
        return digits

    # The entry is not quoted: it may be the content of a file with a private key.
    start = f"vouched_certificates: entry {number} of {VARIABLE}"
    if text.isdigit():
        # YAML reads digits after a zero as octal, and digits with colons as base 60.
        raise OptionError(f"{start} is a number that does not have 64 digits. Put the fingerprint in quotes.")
    raise OptionError(
        f"{start} is neither a SHA-256 fingerprint (64 hexadecimal digits) nor the word {ENCIPHER_ONLY}. "
        "Give, in quotes, the output of: openssl x509 -noout -fingerprint -sha256 -in CERTIFICATE"
    )


def covers(vouched: Collection[str], certificate: Traits) -> bool:
    """Return whether a certificate is ignored as evidence of usage. ``vouched`` is the result of ``parse``."""
    return any(entry in vouched for entry in list_covering_entries(certificate))


def list_covering_entries(certificate: Traits) -> tuple[str, ...]:
    """Return the entries of which each would cover a certificate; none if it cannot be vouched for."""
    if not certificate.is_self_signed or not certificate.has_readable_extensions or certificate.has_extended_key_usage:
        return ()
    if certificate.key_usage is None:
        return (certificate.fingerprint,)
    is_rsa = (certificate.algorithm or "").startswith("rsa-")
    if is_rsa and set(certificate.key_usage) == {ENCIPHER_ONLY}:
        return (certificate.fingerprint, ENCIPHER_ONLY)
    return ()


def read_covering_entries(certificate: CertificateFacts) -> tuple[str, ...]:
    """Return ``list_covering_entries`` for any certificate or CSR, and verify its signature only if that matters."""
    if certificate.key_usage not in (None, (ENCIPHER_ONLY,)) or certificate.extended_key_usage is not None:
        return ()
    try:
        return list_covering_entries(read_traits(certificate))
    except FormatError:  # the algorithm of its key is malformed
        return ()


def read_traits(certificate: CertificateFacts) -> Traits:
    """Return the traits of a certificate whose content is known. A CSR is not self-signed in this sense."""
    parts = certificate_parts.read(certificate.der, tolerant=True)
    has_application_policies = certificate_reading.APPLICATION_POLICIES in (parts.extensions or {})
    return Traits(
        fingerprint=hashlib.sha256(certificate.der).hexdigest(),
        algorithm=identity.read_algorithm_name(parts.public_key),
        is_self_signed=_is_self_signed(parts),
        key_usage=certificate.key_usage,
        has_extended_key_usage=certificate.extended_key_usage is not None or has_application_policies,
        has_readable_extensions=has_readable_extensions(certificate),
    )


def has_readable_extensions(certificate: CertificateFacts) -> bool:
    """Return whether a certificate's usages could be read. A search reports unreadable ones as absent."""
    try:
        certificate_reading.read_der(certificate.der, certificate.source)
    except FormatError:
        return False
    return True


def _is_self_signed(parts: certificate_parts.Parts) -> bool:
    """Return whether a certificate is proven to be self-signed. A signature that cannot be checked is not enough."""
    if not root_certificates.is_root(parts.der):
        return False
    # Imported lazily: few tasks meet such a certificate.
    from ..keys import certificate_signature

    return certificate_signature.is_issued_with(parts.der, parts.public_key)
