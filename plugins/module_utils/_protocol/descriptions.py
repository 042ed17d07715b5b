# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the public facts of certificates and CSRs, as _pki/discovery/describe.py returns them."""

from __future__ import annotations

from typing import TypedDict


class CommonDescription(TypedDict):
    """The members that identify a certificate or CSR and its public key."""

    key_id: str
    algorithm: str | None
    fingerprint: str


class UsageDescription(TypedDict):
    """The usage extensions; None if the extension is absent."""

    key_usage: list[str] | None
    extended_key_usage: list[str] | None


class RequestDescription(CommonDescription, UsageDescription):
    """The public facts of a CSR."""

    subject: str | None


class CertificateDescription(RequestDescription):  # pylint: disable=duplicate-bases
    """The public facts of a certificate. A name or time that cannot be parsed is None."""

    issuer: str | None
    serial: str
    signature_algorithm: str | None
    not_before: str | None
    not_after: str | None
    ca: bool
    self_signed: bool


class SubjectAndExpiry(TypedDict):
    """The subject of a certificate or CSR, and the expiry time of a certificate."""

    subject: str | None
    not_after: str | None


class ChainLink(TypedDict):
    """A CA certificate in a chain: its SHA-256 digest, and its authority key identifier in hexadecimal or empty."""

    digest: str
    ca_id: str
