# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ACME renewal information (RFC 9773), in which a CA suggests when to replace a certificate.

It can only bring a renewal forward. If the server fails, there is a warning and the expiry date alone decides.
A certificate is due from the start of the suggested window, because the time of the next run is unknown.
An order names the certificate that it replaces, also outside that window, or if the server was unavailable.
The server is not asked about a certificate again before its ``Retry-After`` has passed (renewal_answers.py).
A failed query concerns one certificate, unless the server is unreachable. Scheduled jobs then back off (back_off.py).
"""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Sequence
from typing import TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, IssuerUnavailable, KeyopsError, record_missing_library
from ....module_utils._base.formats import times, x509_loading
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_rotation import InspectionRow, KeyItem
from .. import json_objects
from .acme_account import encode_base64url
from .acme_connection import AcmeConnection, AcmeResponse, RetryLater, is_web_link
from .acme_objects import RenewalInfo, RenewalWindow
from .back_off import BackOff
from .renewal_answers import StoredAnswer, Window

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: In seconds. It is short, because the server is queried for every host in every run, and its response is only advice.
_TIMEOUT = 10
#: The seconds that one host may lose to failed queries. A server that hangs would otherwise hold up all its renewals.
_MAX_LOST_TIME = 30


class RenewalAdvice(TypedDict, total=False):
    """An ACME server's renewal information for a certificate; empty if the server reports none."""

    renewal_id: str | None
    renew_after: datetime.datetime
    #: The CA's page about this window, if it names one.
    explanation_url: str


class AdvisedRow(InspectionRow, RenewalAdvice):
    """A key's inspection row, with the renewal information for its certificate."""


def identify_certificate(certificate: x509.Certificate) -> str | None:
    """Return a certificate's RFC 9773 identifier (section 4.1), or None if it has no authority key identifier."""
    try:
        authority = x509_loading.find_extension(certificate, x509.AuthorityKeyIdentifier)
    except FormatError:
        return None
    key_identifier = authority.key_identifier if authority else None
    if not key_identifier:
        return None

    serial_bytes = SerialNumber(certificate.serial_number).encode()
    return f"{encode_base64url(key_identifier)}.{encode_base64url(serial_bytes)}"


def fetch(server: AcmeConnection, certificate: x509.Certificate) -> AcmeResponse | None:
    """Fetch a certificate's ACME renewal information (RFC 9773) from a server that offers this feature.

    Return None if the certificate has no authority key identifier, or the server does not know it.
    """
    identifier = identify_certificate(certificate)
    if identifier is None:
        return None
    base_url = str(server.directory["renewalInfo"]).rstrip("/")
    response = server.get(f"{base_url}/{identifier}")
    if response.status in (400, 404):
        return None
    return response


def add_renewal_times(
    rows: Sequence[InspectionRow], items: Sequence[KeyItem], now: datetime.datetime
) -> list[AdvisedRow]:
    """Ask the ACME servers when the certificate of each key should be renewed (RFC 9773), for a key rotation.

    Args:
        rows: What the host has reported about each key and its certificate.
        items: The options of the same keys, in the same order, which name their ACME servers.

    Returns:
        Copies of ``rows``, with ``renew_after`` and ``renewal_id`` where the server suggests a time, and with
        only the latter where it is unavailable.
    """
    advised_rows: list[AdvisedRow] = [{**row} for row in rows]
    rows_by_server: dict[tuple[str, str | None], list[AdvisedRow]] = {}
    for row, item in zip(advised_rows, items):
        acme = item["acme"]
        if acme and row["leaf"] and row["issuer_id"] in (None, "", item["issuer_id"]):
            rows_by_server.setdefault((acme["directory"], acme["ca_cert"]), []).append(row)

    for (url, ca_cert), server_rows in rows_by_server.items():
        with contextlib.closing(AcmeConnection(url, ca_cert, _TIMEOUT)) as server:
            _add_advice_from_server(server, server_rows, now)
    return advised_rows


def _add_advice_from_server(server: AcmeConnection, rows: list[AdvisedRow], now: datetime.datetime) -> None:
    """Add the renewal time that an ACME server suggests to each key's entry in ``rows``, and warn once per error."""
    queries = _Queries(server)
    failures: dict[str, tuple[KeyopsError, list[AdvisedRow]]] = {}
    for row in rows:
        try:
            row.update(_find_advice(queries, row, now))
        except KeyopsError as error:
            if isinstance(error, IssuerUnavailable):
                row.update(_identify_own_certificate(row))
            _first_error, failed_rows = failures.setdefault(str(error), (error, []))
            failed_rows.append(row)
    for failure, failed_rows in failures.values():
        _report_missing_advice(failed_rows, failure)


def _identify_own_certificate(row: InspectionRow) -> RenewalAdvice:
    """Return the identifier of a certificate that this collection has installed, without asking the server."""
    if not row["issuer_id"]:
        return {}
    try:
        return {"renewal_id": identify_certificate(_load_leaf(row))}
    except FormatError:  # the warning names the key, and the order works without an identifier
        return {}


def _load_leaf(row: InspectionRow) -> x509.Certificate:
    """Return a key's current certificate, or raise FormatError."""
    try:
        return x509_loading.load_certificate(bytes.fromhex(row["leaf"] or ""))
    except (ValueError, FormatError) as error:
        raise FormatError("the host's certificate is malformed") from error


def _report_missing_advice(rows: Sequence[AdvisedRow], error: KeyopsError) -> None:
    """Warn that the ACME server's suggested renewal times for these keys' certificates are unknown.

    ``rows`` has one entry for each key, and ``error`` says why the query failed.
    """
    keys = ", ".join(row["key"] for row in rows)
    cause = f"{keys}: no renewal information, so only the expiry date counts: {error.cause}"
    messages.report(Message("no-renewal-information", cause, error.remedy, place=rows[0]["key"]))


def _find_advice(queries: _Queries, row: InspectionRow, now: datetime.datetime) -> RenewalAdvice:
    """Return the RFC 9773 identifier and suggested renewal time of a key's certificate, or {} if there is none.

    ``row`` is what the host has reported about the key, including its current certificate.
    """
    certificate = _load_leaf(row)
    # Section 4.3 forbids querying an expired certificate.
    if not row["not_after"] or times.parse(row["not_after"]) <= now:
        return {}
    window = queries.find_window(certificate, is_own=bool(row["issuer_id"]))
    if window is None:
        return {}
    advice: RenewalAdvice = {"renewal_id": identify_certificate(certificate), "renew_after": window.start}
    if window.explanation_url:
        advice["explanation_url"] = window.explanation_url
    return advice


class _Queries:
    """The queries to one server for the windows of one host's certificates."""

    def __init__(self, server: AcmeConnection) -> None:
        self._server = server
        self._server_back_off = BackOff(server.url, ["directory"])
        self._lost_time = 0.0

    def find_window(self, certificate: x509.Certificate, is_own: bool) -> Window | None:
        """Return a certificate's stored or fetched window, or None if the server has none to offer.

        Args:
            is_own: Whether this collection has installed the certificate, so that the server must know it.

        Raises:
            IssuerUnavailable: The query has failed, now or so recently that it is not repeated.
            FormatError: The answer has no valid window.
        """
        server = self._server
        identifier = identify_certificate(certificate) or ""
        stored = StoredAnswer(server.url, identifier)
        if window := stored.read_window():
            return window

        back_off = BackOff(server.url, ["window", identifier])
        if not server.is_unreachable:  # otherwise all keys get the error of this run, in one warning
            self._server_back_off.require_passed()
            back_off.require_passed()
        if self._lost_time >= _MAX_LOST_TIME:
            raise IssuerUnavailable(f"{server.url} is not asked, because other queries to it have timed out")

        server.restart_timeout()
        try:
            window = self._fetch_window(certificate, is_own, stored)
        except IssuerUnavailable as error:
            self._lost_time += server.measure_elapsed()
            (self._server_back_off if server.is_unreachable else back_off).record_failure(error)
            raise
        self._server_back_off.record_success()
        back_off.record_success()
        return window

    def _fetch_window(self, certificate: x509.Certificate, is_own: bool, stored: StoredAnswer) -> Window | None:
        """Ask the server for a window, and store the answer for as long as the server asks."""
        server = self._server
        try:
            if "renewalInfo" not in server.directory:
                return None
            response = fetch(server, certificate)
        except RetryLater as refusal:
            raise stored.store_refusal(refusal) from refusal
        if response is None:
            if is_own:
                raise FormatError(f"{server.url} does not know the certificate")
            return None  # another tool installed it, perhaps from another CA

        window = _read_window(response)
        if response.retry_after:
            stored.store_window(window, response.retry_after)
        return window


def _read_window(response: AcmeResponse) -> Window:
    """Return the suggested renewal window. Raise IssuerUnavailable for a temporary error, and otherwise FormatError."""
    information = json_objects.read(response.body, RenewalInfo)
    window = json_objects.read(information.get("suggestedWindow"), RenewalWindow)
    if response.ok:
        start = times.parse_rfc_3339(window.get("start"))
        end = times.parse_rfc_3339(window.get("end"))
        if start and end and start < end:
            link = information.get("explanationURL")
            return Window(start, str(link) if is_web_link(link) else "")
    error_class = IssuerUnavailable if response.status == 429 or response.status >= 500 else FormatError
    raise error_class(f"the server suggests no valid window ({response.problem})")
