# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and check the PEM certificates of recovery agents and requesters.

They are not validated against a CA: the operator who sets the option decides whom to trust. Each option must hold
exactly one certificate that is valid now and suits its purpose, because otherwise a mistake would surface only after
the key is lost. A private key that was pasted along is rejected and never shown.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping
from typing import Any

from ..._base import algorithms
from ..._base.errors import FormatError, OptionError, record_missing_library
from ..._base.formats import x509_loading
from ..._base.remedies import Remedy, offer
from ..._pki.keys import pem, public_keys
from . import cms_parts

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


def read_certificate(
    text: pem.Text, option: str, now: datetime.datetime | None, load_key: bool = True, of_agent: bool = False
) -> bytes:
    """Return the only certificate in a PEM text as DER. Surrounding text is allowed, other PEM blocks are not.

    Args:
        option: The option's name, for error messages.
        now: The timezone-aware time at which the certificate must be valid. None skips this check.
        load_key: False if the installed cryptography need not support the key type.
        of_agent: Whether the certificate is a recovery agent's, which has other remedies.

    Raises:
        OptionError: The certificate is unusable.
    """
    if pem.has_private_key_label(text):
        raise OptionError(
            f"{option}: holds a private key; give the certificate alone, and replace that key, because it was disclosed"
        )
    try:
        content = pem.read_single_block(text, pem.CERTIFICATE)
    except FormatError as error:
        raise OptionError(f"{option}: must hold one PEM certificate and no other block; {error}") from error
    try:
        certificate = x509_loading.load_certificate(content)
        encoded: bytes = certificate.public_bytes(serialization.Encoding.DER)
        if load_key:
            public_keys.load_from_certificate(encoded)
    except FormatError as error:
        raise OptionError(f"{option}: is not a readable certificate; export it as PEM, with a named curve") from error
    if now:
        check_validity(encoded, option, now, of_agent)
    return encoded


def check_validity(encoded: bytes, option: str, now: datetime.datetime, of_agent: bool) -> None:
    """Raise OptionError unless a DER certificate is valid at ``now``. See ``read_certificate`` for the arguments."""
    certificate = x509_loading.load_certificate(encoded)
    if now < get_validity_time(certificate, "not_valid_before"):
        remedy = offer("check this machine's clock, or wait", "correct_clock")
        raise OptionError(f"{option}: is not valid yet", remedy)
    if now > get_validity_time(certificate, "not_valid_after"):
        remedy = Remedy("give the current certificate")
        if of_agent:
            replace = offer("replace the agent if their keys are lost", "replace_agent")
            remedy = offer(remedy.text, "renew_agent") + ", or " + replace
        raise OptionError(f"{option}: has expired", remedy)


def read_certificates(texts: Iterable[pem.Text], option: str) -> list[bytes]:
    """Return all certificates in PEM texts or bundles as DER, without checking their validity periods.

    Raises:
        OptionError: A text has no certificate, or an unreadable one.
    """
    certificates: list[bytes] = []
    for number, text in enumerate(texts):
        try:
            for content in pem.read_contents(text, pem.CERTIFICATE):
                certificate = x509_loading.load_certificate(content)
                certificates.append(certificate.public_bytes(serialization.Encoding.DER))
        except FormatError as error:
            raise OptionError(f"{option}[{number}]: contains no readable certificate; {error}") from error
    return certificates


def require_unexpired(certificates: Mapping[str, x509.Certificate], now: datetime.datetime) -> None:
    """Raise OptionError, naming every path, if an agent's own certificates have expired."""
    expired = []
    for path, certificate in certificates.items():
        expiry = get_validity_time(certificate, "not_valid_after")
        if now > expiry:
            expired.append(f"{path} expired on {expiry:%Y-%m-%d}")

    if expired:
        raise OptionError(
            f"{'; '.join(expired)}. No key can be archived to this agent. Keep the keys, move the expired certificates "
            "away (or replace them with new ones from your CA), run keyops-agent enrol again, and send the new "
            "agent.yml to the officer"
        )


def check_can_encrypt(certificate: bytes, option: str) -> None:
    """Raise OptionError unless the DER certificate's key type and key usage allow encryption to it."""
    try:
        recipient = cms_parts.read_certificate_recipient(certificate)
    except FormatError as error:
        raise OptionError(f"{option}: {error}") from error
    check_usage(certificate, option, "key_encipherment" if recipient.is_rsa else "key_agreement")


def check_usage(certificate: bytes, option: str, name: str) -> None:
    """Raise OptionError for ``option`` if the DER certificate has a key usage extension without the bit ``name``."""
    usage = _read_key_usage(certificate, option)
    if usage is not None and not getattr(usage, name):
        needed = {"key_encipherment": "keyEncipherment", "key_agreement": "keyAgreement"}[name]
        raise OptionError(f"{option}: its key usage does not allow {needed}; give an encryption certificate")


def check_can_encapsulate(certificate: bytes, option: str) -> None:
    """Raise OptionError unless the DER certificate's key usage, if it has one, is that of ML-KEM keys (RFC 9935)."""
    key_encipherment_only = x509.KeyUsage(False, False, True, False, False, False, False, False, False)
    if _read_key_usage(certificate, option) not in (None, key_encipherment_only):
        raise OptionError(f"{option}: its key usage must be keyEncipherment alone; give the ML-KEM certificate")


def check_can_wrap(certificate: bytes, option: str) -> None:
    """Raise OptionError unless the DER certificate is an RSA encryption certificate, to which tokens can wrap keys."""
    check_can_encrypt(certificate, option)
    if not cms_parts.read_certificate_recipient(certificate).is_rsa:
        raise OptionError(f"{option}: its key must be RSA, because tokens wrap only to RSA keys")


def check_can_sign(certificate: bytes, option: str) -> None:
    """Raise OptionError unless the DER certificate's key type and key usage allow signing DSSE statements."""
    key = public_keys.load_from_certificate(certificate)
    algorithm = algorithms.find_by_key(key, "Public")
    can_sign = algorithm is not None and algorithm.for_agents and bool(algorithm.signature_scheme)
    if algorithm is algorithms.RSA and key.key_size < cms_parts.MINIMUM_RSA_BITS:
        can_sign = False
    if not can_sign:
        raise OptionError(
            f"{option}: its key cannot sign statements; use RSA of at least 2048 bits, P-256, P-384, P-521, Ed25519 or "
            "Ed448"
        )
    usage = _read_key_usage(certificate, option)
    if usage is not None and not (usage.digital_signature or usage.content_commitment):
        raise OptionError(
            f"{option}: its key usage allows neither digitalSignature nor contentCommitment; give the signing "
            "certificate"
        )


def _read_key_usage(certificate: bytes, option: str) -> x509.KeyUsage | None:
    """Return a DER certificate's key usage extension, or None; ``option`` prefixes error messages."""
    try:
        return x509_loading.find_extension(x509_loading.load_certificate(certificate), x509.KeyUsage)
    except FormatError as error:
        raise OptionError(f"{option}: its extensions cannot be read; ask its issuer for a valid certificate") from error


def get_validity_time(certificate: Any, name: str) -> datetime.datetime:
    """Return a certificate's ``not_valid_before`` or ``not_valid_after`` as a timezone-aware time.

    Before cryptography 42, these times are naive and in UTC. Later versions warn when the naive ones are read.
    """
    if hasattr(certificate, f"{name}_utc"):
        return getattr(certificate, f"{name}_utc")
    return getattr(certificate, name).replace(tzinfo=datetime.timezone.utc)
