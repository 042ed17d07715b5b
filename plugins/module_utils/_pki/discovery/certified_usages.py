# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive key usages from a certificate or CSR. This only describes a key; eligibility.py decides about archiving."""

from __future__ import annotations

from collections.abc import Collection

from ..._base import algorithms
from ..usage import usages

_SIGNING_BITS = frozenset({"digitalSignature", "nonRepudiation", "contentCommitment"})
_TRANSPORT_BITS = frozenset({"keyEncipherment", "dataEncipherment"})
_AGREEMENT_BITS = frozenset({"keyAgreement", "encipherOnly", "decipherOnly"})
_AUTHENTICATION_PURPOSES = frozenset(usages.ALLOWED_EXTENDED_KEY_USAGES["authentication"])


def derive(
    key_usage: Collection[str] | None, purposes: Collection[str] | None, algorithm: str | None, is_for_efs: bool
) -> frozenset[str]:
    """Translate keyUsage and extendedKeyUsage to this collection's usages, such as ``signature`` or ``key_transport``.

    The result is empty if the extensions allow everything.

    Args:
        key_usage: The names of the keyUsage bits, or None without the extension.
        purposes: The extended key usages as names or dotted OIDs, or None without the extension.
        is_for_efs: Whether it is a certificate for Windows' Encrypting File System; false for a CSR.
    """
    if is_for_efs:
        return usages.NONSIGNING & frozenset(algorithms.get_usages(algorithm or ""))
    if usages.is_for_tls(key_usage, purposes):
        return frozenset({"authentication"})

    bits = frozenset(key_usage or ())
    authenticates = any(
        usages.format_extended_key_usage(purpose) in _AUTHENTICATION_PURPOSES for purpose in purposes or ()
    )

    indicated = set()
    if bits & {"keyCertSign", "cRLSign"}:
        indicated.add("certificate_signing")
    elif bits & _SIGNING_BITS:
        indicated.add("authentication" if authenticates else "signature")
    if bits & _TRANSPORT_BITS:
        indicated.add("key_transport")
    if bits & _AGREEMENT_BITS:
        indicated.add("key_agreement")
    if not bits and authenticates:
        indicated.add("authentication")
    return frozenset(indicated)
