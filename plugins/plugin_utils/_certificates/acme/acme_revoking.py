# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates at an ACME server with the account key (RFC 8555 section 7.6). No account is created.

ACME has no revocation by serial number: the server receives the whole certificate, and revokes it only if it has issued
it and this account is authorized. A certificate is not even sent if it has no DNS name or IP address, or if the server
offers renewal information and has none for it.

A server's internal error is a failure, although OpenBao, HashiCorp Vault and step-ca also answer that for another CA's
certificate: it cannot be told from a real one. If another issuer revokes the certificate, that outranks the failure.
"""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, KeyopsError, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._base.messages import Message
from ....module_utils._protocol.common import TaskResult
from ....module_utils._protocol.issuer_types import AcmeSettings
from .. import revocation_outcomes
from ..revocation_outcomes import Outcome
from . import renewal_information
from .acme_account import Account, encode_base64url, open_account

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

#: RFC 5280 section 5.3.1.
_REASON_CODES = {"keyCompromise": 1, "cessationOfOperation": 5}


def revoke(settings: AcmeSettings, certificates: Sequence[str], reason: str, check_mode: bool) -> TaskResult:
    """Revoke the certificates that the ACME server has issued, and return the outcome for each certificate."""
    with open_account(settings) as account:

        def revoke_one(certificate: x509.Certificate) -> Outcome:
            """Revoke one certificate if the ACME server may have issued it, or predict the outcome in check mode."""
            account.server.restart_timeout()
            if not _may_be_issued_by_server(account, certificate):
                return Outcome("unknown")
            account.server.restart_timeout()
            if not account.find():
                return Outcome("unknown", problem=f"{account.server.url} has no account for acme.account_key")
            if check_mode:
                return Outcome("revoked", changed=True)
            return _revoke(account, certificate, reason)

        return revocation_outcomes.revoke_each(certificates, revoke_one)


def _may_be_issued_by_server(account: Account, certificate: x509.Certificate) -> bool:
    """Return whether the ACME server may have issued the certificate, by its names and any renewal information."""
    try:
        names = x509_loading.find_extension(certificate, x509.SubjectAlternativeName) or ()
    except FormatError:
        return False
    if not any(isinstance(name, (x509.DNSName, x509.IPAddress)) for name in names):
        return False

    if "renewalInfo" not in account.server.directory:
        return True
    try:
        return renewal_information.fetch(account.server, certificate) is not None
    except KeyopsError:  # this optional service must not prevent a revocation, which has its own answer
        return True


def _revoke(account: Account, certificate: x509.Certificate, reason: str) -> Outcome:
    """Ask the server to revoke one certificate; without the reason, and with a warning, if it refuses the reason."""
    server = account.server.url
    serial = f"serial number {SerialNumber(certificate.serial_number)}"
    url = account.server.directory.get("revokeCert")
    payload = {"certificate": encode_base64url(certificate.public_bytes(Encoding.DER))}
    response = account.post(url, {**payload, "reason": _REASON_CODES[reason]})
    if response.error_type == "badRevocationReason":
        response = account.post(url, payload)
        if response.ok:
            cause = f"{server} refuses the reason {reason}, so {serial} was revoked without a reason"
            messages.report(Message("revoked-without-reason", cause))
    if response.ok or response.error_type == "alreadyRevoked":
        return Outcome("revoked", changed=response.ok)

    problem = f"{server} does not revoke {serial} ({response.problem})"
    # Servers differ in which of the two they use for another CA's or another account's certificate.
    if response.error_type in ("malformed", "unauthorized"):
        return Outcome("unknown", problem=problem)
    if response.status == 500:
        problem += ", which is also how some servers answer for another CA's certificate"
    return Outcome("failed", problem=f"{problem}; run again, or ask the certificate's CA to revoke it")
