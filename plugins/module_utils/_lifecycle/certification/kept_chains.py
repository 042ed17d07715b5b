# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a certificate's chain when a CA returns the new certificate alone, as AD CS and ``openssl x509 -req`` do."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import FormatError
from ..._base.formats import times, x509_loading
from ..._pki.discovery import describe
from ..._pki.keys import certificate_parts, certificate_signature
from ..._pki.usage import certificate_reading


def complete_chain(new_ders: Sequence[bytes], old_ders: Sequence[bytes]) -> list[bytes]:
    """Return the new certificates, followed by the old chain if the leaf came alone and that chain verifies it.

    The old chain is kept from the leaf's issuer on, up to its first expired certificate.

    Args:
        new_ders: The DER certificates from the CA, leaf first.
        old_ders: The DER certificates that they replace, with or without the old leaf.
    """
    if len(new_ders) != 1:
        return list(new_ders)
    leaf = new_ders[0]

    chain: list[bytes] = []
    for der in old_ders:
        if chain and has_expired(der):
            break
        if chain or (_has_issued(der, leaf) and not has_expired(der)):
            chain.append(der)
    return [leaf, *chain]


def _has_issued(issuer_der: bytes, leaf_der: bytes) -> bool:
    """Return whether one certificate's subject and key have issued another key's certificate."""
    try:
        issuer = x509_loading.load_certificate(issuer_der)
        leaf = x509_loading.load_certificate(leaf_der)
        with x509_loading.translate_errors():
            if issuer.subject != leaf.issuer:
                return False
    except FormatError:  # an old file may hold any kind of certificate
        return False

    # A self-signed certificate also verifies its own renewal, but is not its chain.
    if certificate_reading.read_der(issuer_der, "").key_id == certificate_reading.read_der(leaf_der, "").key_id:
        return False
    outcome = certificate_signature.verify_issuer(leaf, issuer)
    if outcome is not certificate_signature.Verification.UNSUPPORTED:
        return outcome is certificate_signature.Verification.VALID
    # This proves nothing, and need not: clients verify the chain, and would fail without it.
    issuer_identifier, _above = certificate_parts.read_key_identifiers(issuer_der)
    _own, named_identifier = certificate_parts.read_key_identifiers(leaf_der)
    return bool(named_identifier) and named_identifier == issuer_identifier


def has_expired(der: bytes) -> bool:
    """Return whether a certificate has expired, or has no readable expiry time."""
    not_after = describe.describe_certificate(certificate_reading.read_der(der, ""))["not_after"]
    return not_after is None or not_after <= times.format_time(times.now())
