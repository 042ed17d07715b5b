# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""ACME renewal information (RFC 9773): when the CA wants a certificate replaced.

It can only make a certificate due earlier. If the server fails, a warning says so and the expiry date alone decides.
A certificate is due from the start of the suggested window, because the time of the next run is unknown.
"""

from __future__ import annotations

import contextlib
import datetime
import re
from collections.abc import Mapping, Sequence
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    IssuerUnavailable,
    KeyopsError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem, LookRow
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_account import encode
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_connection import (
    AcmeAnswer,
    AcmeConnection,
)

try:
    from cryptography import x509
except ImportError as error:
    note_missing_library(error)

#: Seconds. Every host of every run asks, and the answer is only advice.
_TIMEOUT = 10
_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?(Z|[+-]\d\d:\d\d)")


class RenewalAdvice(TypedDict, total=False):
    """What an ACME server reports of a certificate; empty if it reports nothing."""

    renewal_id: str | None
    renew_after: datetime.datetime


class AdvisedRow(LookRow, RenewalAdvice):
    """A key's row, with the advice on its certificate."""


def identify_certificate(certificate: Any) -> str | None:
    """Its identifier (section 4.1); None without an authority key identifier."""
    try:
        key = certificate.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value.key_identifier
    except (ValueError, x509.ExtensionNotFound, x509.UnsupportedGeneralNameType, x509.DuplicateExtension):
        return None
    serial = certificate.serial_number
    return f"{encode(key)}.{encode(serial.to_bytes(serial.bit_length() // 8 + 1, 'big', signed=True))}" if key else None


def look_up(server: AcmeConnection, certificate: Any) -> AcmeAnswer | None:
    """What a server that offers renewal information says; None if it does not know the certificate."""
    identifier = identify_certificate(certificate)
    if identifier is None:
        return None
    answer = server.get(f"{str(server.directory['renewalInfo']).rstrip('/')}/{identifier}")
    return None if answer.status in (400, 404) else answer


def add_windows(
    rows: Sequence[LookRow], items: Sequence[KeyItem], now: datetime.datetime
) -> tuple[list[AdvisedRow], list[str]]:
    """The rows of a rotation, with ``renewal_id`` and ``renew_after`` where they are known, and warnings."""
    result: list[AdvisedRow] = [{**row} for row in rows]
    warnings = []
    by_server: dict[tuple[str, str | None], list[AdvisedRow]] = {}
    for row, item in zip(result, items):
        if item["acme"] and row["leaf"] and row["issuer_id"] in (None, "", item["issuer_id"]):
            by_server.setdefault((item["acme"]["directory"], item["acme"]["ca_cert"]), []).append(row)
    for (url, ca_cert), own in by_server.items():
        with contextlib.closing(AcmeConnection(url, ca_cert, _TIMEOUT)) as server:
            for advised in own:
                try:
                    advised.update(_read_advice(server, advised, now))
                except KeyopsError as error:
                    is_outage = isinstance(error, IssuerUnavailable)
                    keys = ", ".join(each["key"] for each in own[own.index(advised) :]) if is_outage else advised["key"]
                    warnings.append(f"{keys}: no renewal information, so only the expiry date counts: {error}")
                    if is_outage:
                        break
    return result, warnings


def _read_advice(server: AcmeConnection, row: LookRow, now: datetime.datetime) -> RenewalAdvice:
    try:
        certificate = x509.load_der_x509_certificate(bytes.fromhex(row["leaf"] or ""))
    except (ValueError, x509.InvalidVersion) as error:
        raise FormatError("the host's certificate is malformed") from error
    server.restart_timeout()
    # Section 4.3 forbids asking about an expired certificate.
    if not row["not_after"] or times.parse(row["not_after"]) <= now or "renewalInfo" not in server.directory:
        return {}
    answer = look_up(server, certificate)
    if answer is None:
        if row["issuer_id"]:
            raise FormatError(f"{server.url} does not know the certificate")
        return {}  # another tool installed it, perhaps from another CA
    return {"renewal_id": identify_certificate(certificate), "renew_after": _read_window_start(answer)}


def _read_window_start(answer: AcmeAnswer) -> datetime.datetime:
    window = answer.body.get("suggestedWindow")
    if answer.ok and isinstance(window, Mapping):
        start = _read_time(window.get("start"))
        end = _read_time(window.get("end"))
        if start and end and start < end:
            return start
    raise FormatError(f"the server suggests no valid window ({answer.problem})")


def _read_time(text: object) -> datetime.datetime | None:
    match = _RFC_3339.fullmatch(str(text).upper())
    try:
        moment = datetime.datetime.fromisoformat(match[1] + match[2].replace("Z", "+00:00")) if match else None
        return moment and moment.astimezone(datetime.timezone.utc)
    except (ValueError, OverflowError):
        return None
