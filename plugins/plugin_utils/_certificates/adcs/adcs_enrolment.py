# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Submit CSRs to AD CS, and collect the results of earlier submissions.

Once the CA has numbered a request, the reply is its certificate, a denial or that number, so that no run submits the
CSR again. The certificates are returned unchecked; the caller validates them.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import replace

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import IssuerRefused, IssuerUnavailable, KeyopsError
from ....module_utils._base.messages import Message
from ....module_utils._pki.ca import ca_replies
from ....module_utils._pki.keys import pem, root_certificates
from ....module_utils._pki.usage.key_evidence import CertificateFacts
from ....module_utils._protocol.common import TaskResult
from ....module_utils._protocol.issuer_types import IssuedRow
from .. import reported_chains
from ..issuer_kinds.issuer import Order
from . import certsrv_pages
from .adcs_settings import AdcsSettings
from .certsrv_client import CertsrvClient
from .certsrv_pages import Disposition, State

#: By status code, which is the same in every language, what a denial means.
_EXPLANATIONS = {
    # CERTSRV_E_TEMPLATE_DENIED
    "0x80094012": "the account may not use this template, so give it the permission Enroll",
    # CERTSRV_E_UNSUPPORTED_CERT_TYPE
    "0x80094800": "it does not offer this template, so correct issuer.adcs.template",
    # CERTSRV_E_KEY_LENGTH
    "0x80094811": (
        "the key is below the template's minimum size, so set an algorithm that it accepts, such as rsa-3072, and "
        "rotate a host's key"
    ),
}


def enrol(settings: AdcsSettings, orders: Sequence[Order]) -> TaskResult:
    """Return a module result with an ``IssuedRow`` for each order. Raise a KeyopsError if the login fails."""
    with contextlib.closing(CertsrvClient(settings)) as client:
        return _Enrolment(settings, client).process(orders)


class _Enrolment:
    """The orders of one task, in one session."""

    def __init__(self, settings: AdcsSettings, client: CertsrvClient) -> None:
        self._client = client
        self._url = settings.url
        self._template = settings.template
        self._source = f"AD CS at {settings.url}, template {settings.template}"
        self._outage: IssuerUnavailable | None = None

    def process(self, orders: Sequence[Order]) -> TaskResult:
        try:
            self._client.log_in()
        except (IssuerRefused, IssuerUnavailable) as error:
            raise type(error)(f"{self._source}: {error.cause}", error.remedy) from error

        rows = [self._process_order(order) for order in orders]
        is_changed = any(row["issued"] or row.get("pending") for row in rows)
        result: TaskResult = {"changed": is_changed, "results": rows}
        if self._outage:
            result["error_class"] = IssuerUnavailable.__name__
        return result

    def _process_order(self, order: Order) -> IssuedRow:
        if self._outage:  # each remaining CSR would wait for the whole timeout
            return self._build_failed_row(self._outage)
        try:
            if order["reference"]:
                return self._collect(order["reference"])
            return self._submit(order["request"])
        except KeyopsError as error:
            self._note_outage(error)
            return self._build_failed_row(error)

    def _build_failed_row(self, error: KeyopsError) -> IssuedRow:
        row = IssuedRow(issued=None, error=f"{self._source}: {error}")
        if error.remedy.steps:
            row["remedies"] = remedies.list_steps([error.remedy])
        return row

    def _submit(self, csr: str) -> IssuedRow:
        try:
            disposition = self._client.submit(csr, self._template)
        except IssuerUnavailable as error:
            self._outage = error
            cause = f"{error.cause}. The CA may have received the CSR; if it holds it for approval, deny it"
            return self._build_failed_row(IssuerUnavailable(cause, error.remedy))
        if disposition.state is State.DENIED and disposition.number:
            disposition = self._fetch_status(disposition)
        if disposition.state is not State.ISSUED:
            return self._build_unissued_row(disposition, disposition.number)
        try:
            return self._collect(disposition.number)
        except KeyopsError as error:
            return self._postpone_download(disposition.number, error)

    def _fetch_status(self, denial: Disposition) -> Disposition:
        """Return a denial with its status code, which only the request's own page has. It is final even without."""
        try:
            details = self._client.fetch_certificate(denial.number)
        except KeyopsError as error:
            self._note_outage(error)
            return replace(denial, reason=f"{denial.reason}; its status code could not be fetched: {error.cause}")
        if isinstance(details, Disposition) and details.state is State.DENIED and details.status:
            return replace(denial, reason=f"{denial.reason}; {details.status}", status=details.status)
        return denial

    def _collect(self, number: str) -> IssuedRow:
        if not certsrv_pages.REQUEST_NUMBER.fullmatch(number):
            raise IssuerRefused("the stored reference of the pending request is not a request number")
        certificate = self._client.fetch_certificate(number)
        if isinstance(certificate, Disposition):
            return self._build_unissued_row(certificate, number)
        try:
            chain = self._client.fetch_chain(number)
            reported_chains.add(self._url, "".join(_write_pem(ca) for ca in chain if ca.is_authority))
            return _build_issued_row(certificate, chain)
        except KeyopsError as error:
            return self._postpone_download(number, error)

    def _build_unissued_row(self, disposition: Disposition, number: str) -> IssuedRow:
        """Return the row for a pending, denied or revoked request. Raise IssuerRefused for any other."""
        if disposition.state is State.PENDING:
            return IssuedRow(issued=None, pending=number)
        if disposition.state is State.DENIED:
            reason = f"{disposition.reason} ({self._source})"
            for code, explanation in _EXPLANATIONS.items():
                if code in disposition.status or code in disposition.reason:
                    reason = f"{explanation}. {reason}"  # first, because a long reason is cut
            return IssuedRow(issued=None, is_denied=True, error=reason)
        if disposition.state is State.REVOKED:
            reason = f"it has issued the certificate, and then revoked it. {disposition.reason} ({self._source})"
            return IssuedRow(issued=None, is_denied=True, error=reason)
        request = f"request {number}" if number else "the request"
        raise IssuerRefused(f"{request} has failed: {disposition.reason}. Ask the CA's administrator")

    def _postpone_download(self, number: str, error: KeyopsError) -> IssuedRow:
        self._note_outage(error)
        cause = f"{self._source}: request {number} is issued, but was not downloaded: {error.cause}"
        messages.report(Message("certificate-not-downloaded", cause))
        return IssuedRow(issued=None, pending=number)

    def _note_outage(self, error: KeyopsError) -> None:
        if isinstance(error, IssuerUnavailable):
            self._outage = error


def _build_issued_row(certificate: CertificateFacts, chain: Sequence[CertificateFacts]) -> IssuedRow:
    """Return a certificate with its chain. That omits the root, because verifiers already have it."""
    _leaf, *cas = ca_replies.build_path([certificate, *chain], certificate.key_id)
    intermediates = [ca for ca in cas if not root_certificates.is_root(ca.der)]
    issued = "".join(_write_pem(member) for member in [certificate, *intermediates])
    return IssuedRow(issued=issued, issued_by=_write_pem(cas[0]) if cas else None)


def _write_pem(certificate: CertificateFacts) -> str:
    return pem.write("CERTIFICATE", certificate.der).decode()
