# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ACME renewal information (RFC 9773), in which a CA suggests when to replace a certificate.

It can only bring a renewal forward. If the server fails, there is a warning and the expiry date alone decides.
A certificate is due from the start of the suggested window, because the time of the next run is unknown.
An order names the certificate that it replaces, also outside that window, or if the server was unavailable.
The server is not asked about a certificate again before its ``Retry-After`` has passed (renewal_answers.py).
"""

from __future__ import annotations

import contextlib
import datetime
import re
from collections.abc import Sequence
from typing import TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, IssuerUnavailable, KeyopsError, record_missing_library
from ....module_utils._base.formats import times, x509_loading
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_rotation import InspectionRow, KeyItem
from .. import json_objects
from .acme_account import encode_base64url
from .acme_connection import AcmeConnection, AcmeResponse, RetryLater
from .acme_objects import RenewalInfo, RenewalWindow
from .renewal_answers import StoredAnswer

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: In seconds. It is short, because the server is queried for every host in every run, and its response is only advice.
_TIMEOUT = 10
_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?(Z|[+-]\d\d:\d\d)")


class RenewalAdvice(TypedDict, total=False):
    """An ACME server's renewal information for a certificate; empty if the server reports none."""

    renewal_id: str | None
    renew_after: datetime.datetime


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

    serial = certificate.serial_number
    serial_bytes = serial.to_bytes(serial.bit_length() // 8 + 1, "big", signed=True)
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
    """Add the renewal time that an ACME server suggests to each key's entry in ``rows``.

    If the server is unavailable, the remaining keys are skipped.
    """
    for index, row in enumerate(rows):
        try:
            row.update(_fetch_advice(server, row, now))
        except IssuerUnavailable as error:
            for skipped_row in rows[index:]:
                skipped_row.update(_identify_own_certificate(skipped_row))
            _report_missing_advice(rows[index:], error)
            break
        except KeyopsError as error:
            _report_missing_advice([row], error)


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


def _fetch_advice(server: AcmeConnection, row: InspectionRow, now: datetime.datetime) -> RenewalAdvice:
    """Return the RFC 9773 identifier and suggested renewal time of a key's certificate, or {} if there is none.

    ``row`` is what the host has reported about the key, including its current certificate.
    """
    certificate = _load_leaf(row)
    server.restart_timeout()
    # Section 4.3 forbids querying an expired certificate.
    if not row["not_after"] or times.parse(row["not_after"]) <= now:
        return {}
    identifier = identify_certificate(certificate)
    stored = StoredAnswer(server.url, identifier or "")
    if window_start := stored.read_window_start():
        return {"renewal_id": identifier, "renew_after": window_start}

    try:
        if "renewalInfo" not in server.directory:
            return {}
        response = fetch(server, certificate)
    except RetryLater as refusal:
        raise stored.store_refusal(refusal) from refusal
    if response is None:
        if row["issuer_id"]:
            raise FormatError(f"{server.url} does not know the certificate")
        return {}  # another tool installed it, perhaps from another CA

    window_start = _read_window_start(response)
    if response.retry_after:
        stored.store_window(window_start, response.retry_after)
    return {"renewal_id": identifier, "renew_after": window_start}


def _read_window_start(response: AcmeResponse) -> datetime.datetime:
    """Return the start of the suggested renewal window, or raise FormatError if there is no valid window."""
    information = json_objects.read(response.body, RenewalInfo)
    window = json_objects.read(information.get("suggestedWindow"), RenewalWindow)
    if response.ok:
        start = _parse_timestamp(window.get("start"))
        end = _parse_timestamp(window.get("end"))
        if start and end and start < end:
            return start
    raise FormatError(f"the server suggests no valid window ({response.problem})")


def _parse_timestamp(text: object) -> datetime.datetime | None:
    """Parse an RFC 3339 timestamp to whole seconds in UTC, or return None if it is invalid."""
    match = _RFC_3339.fullmatch(str(text).upper())
    if match is None:
        return None
    offset = match[2].replace("Z", "+00:00")
    try:
        timestamp = datetime.datetime.fromisoformat(match[1] + offset)
        return timestamp.astimezone(datetime.timezone.utc)
    except (ValueError, OverflowError):
        return None
