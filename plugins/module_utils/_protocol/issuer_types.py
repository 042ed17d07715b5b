# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows that the modules for issuing and revoking certificates share."""

from __future__ import annotations

from typing import TypedDict

from .common import MessageRow


class AcmeSettings(TypedDict):
    """The option ``acme``."""

    directory: str
    ca_cert: str | None
    account_key: str
    account_key_passphrase: str | None
    terms_agreed: bool
    contact: list[str]
    eab_key_id: str | None
    eab_hmac_key: str | None
    webroot: str | None
    dns_tasks: str | None
    profile: str | None
    preferred_chain: str | None
    timeout: int


class CaOptions(TypedDict):
    """A CA whose key is in a file or on a token."""

    key: str
    key_passphrase: str | None
    key_pin: str | None
    certificate: str
    records: str | None
    crl_days: int
    offline: bool


class _OptionalIssued(TypedDict, total=False):
    #: The issuer's certificate in PEM. ACME does not report it.
    issued_by: str | None
    #: Present only if this CSR failed.
    error: str
    #: The steps of the remedy in ``error``, if it has any.
    remedies: list[dict[str, str]]
    #: The CA's reference for a request that it holds, such as its number. A later order has it as ``reference``.
    pending: str
    #: Whether the CA has denied the request for the reason in ``error``. It is then not submitted again.
    is_denied: bool


class IssuedRow(_OptionalIssued):
    """An issuer's reply to one CSR."""

    #: The certificate and its chain in PEM; None in check mode and after an error.
    issued: str | None


class _RecordedRevocation(TypedDict, total=False):
    #: Whether the CA has recorded the revocation. Present only if it withholds its CRL.
    recorded: bool
    #: The path of the CRL that lists the certificate, on the CA's machine. Merged rows and a former key's have it.
    crl: str
    #: The problems of the published CRLs after the revocation. Only the routine revoke adds them.
    stale_crls: list[MessageRow]
    #: The paths of further CRLs to publish, such as those that list other certificates of a stolen key.
    other_crls: list[str]
    #: The steps of the remedy in ``problem``, if it has any.
    remedies: list[dict[str, str]]


class RevocationRow(_RecordedRevocation):
    """What an issuer did with one certificate that was to be revoked."""

    #: SHA-256 of the certificate's DER.
    digest: str
    #: ``revoked``, ``failed`` or ``unknown``.
    state: str
    changed: bool
    problem: str | None
