# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide from its first bytes whether a CA's CRL is fresh, at a cost that does not depend on its entries.

A CRL is due when a third of its period has passed. That is earlier than a certificate with the same lifetime
(plugin_utils/_certificates/due_dates.py), because a CRL has yet to be published, and relying parties cache it.
An offline CA's is due at most 60 days before it expires, because each one takes a ceremony.
A CRL that is not recognized here is not fresh: crl.py then reads all of it, and decides.
"""

from __future__ import annotations

import base64
import datetime
import os
from typing import TYPE_CHECKING

from ..._base.errors import FormatError, KeyopsError
from ..._base.formats import lead_times, times
from ..._protocol.revoked_certificates import CaDates, StartedRecords
from ..keys import der
from .authority import CertificateAuthority
from .ca_records import CRL_DER, CRL_PEM, Records

if TYPE_CHECKING:
    from ..._protocol.key_services import CrlDates

_OFFLINE_LEAD_TIME = datetime.timedelta(days=60)
_HEAD_SIZE = 4096
_PEM_BEGIN = b"-----BEGIN X509 CRL-----"
_UTC_TIME = 0x17
_GENERALIZED_TIME = 0x18


def compute_due_time(next_update: datetime.datetime, days: int, is_offline: bool) -> datetime.datetime:
    """Return the time from which a CRL with a period of ``days`` is due."""
    lead_time = datetime.timedelta(days=days) * 2 / 3
    return next_update - (min(lead_time, _OFFLINE_LEAD_TIME) if is_offline else lead_time)


def compute_ceremony_overdue_time(due_time: datetime.datetime, end: datetime.datetime) -> datetime.datetime:
    """Return the time by which an offline CA should have been brought online: halfway from due to end."""
    return end - min(end - due_time, _OFFLINE_LEAD_TIME) / 2


def is_overdue(dates: CaDates | CrlDates, is_offline: bool) -> bool:
    """Return whether a CA has a CRL that it should have renewed by now."""
    if not dates["next_update"]:
        return False
    start = times.parse(dates["this_update"])
    end = times.parse(dates["next_update"])
    if is_offline:
        return compute_ceremony_overdue_time(compute_due_time(end, (end - start).days, True), end) <= times.now()
    return lead_times.compute_overdue_time(start, end, lead_times.DEFAULT_AHEAD) <= times.now()


def is_fresh(next_update: datetime.datetime, days: int, is_offline: bool = False) -> bool:
    """Return whether a CRL is not due yet, and has at most ``days`` left."""
    return next_update - datetime.timedelta(days=days) <= times.now() < compute_due_time(next_update, days, is_offline)


def read_fresh_next_update(
    ca: CertificateAuthority, records: Records, days: int, is_offline: bool = False
) -> datetime.datetime | None:
    """Return the nextUpdate of the CA's CRL if it is fresh, names this CA and begins alike in both files; else None."""
    der_head = _read_head(records, CRL_DER)
    pem_head = _read_head(records, CRL_PEM)
    try:
        fields = _parse_head(der_head)
        if fields != _parse_head(_decode_pem_head(pem_head)):
            return None
        issuer, _this_update, encoded_next_update = fields
        next_update = _parse_time(encoded_next_update)
    except (FormatError, ValueError):
        return None

    if issuer.whole == ca.chain[0].subject.public_bytes() and is_fresh(next_update, days, is_offline):
        return next_update
    return None


def describe(ca: CertificateAuthority, records: Records) -> CaDates:
    """Return when a CA and its CRL expire. An unreadable CRL counts as none; signing the next one reports the cause."""
    try:
        _issuer, *encoded_times = _parse_head(_read_head(records, CRL_DER))
        this_update, next_update = (times.format_time(_parse_time(element)) for element in encoded_times)
    except (KeyopsError, OSError, ValueError):
        return describe_without_crl(ca)
    return {**describe_without_crl(ca), "this_update": this_update, "next_update": next_update}


def describe_new_records(ca: CertificateAuthority, records: Records) -> StartedRecords:
    """Describe records that this task has created, so that the controller can check whether earlier ones are lost."""
    return StartedRecords(path=records.path, dates=describe(ca, records))


def describe_without_crl(ca: CertificateAuthority) -> CaDates:
    """Return when a CA expires."""
    return CaDates(
        id=(ca.build_key_identifier().key_identifier or b"").hex(),
        not_after=times.format_time(ca.not_after),
        notice=times.format_time(ca.find_notice_time()),
        this_update="",
        next_update="",
    )


def read_issuer(head: bytes) -> bytes | None:
    """Return the DER of the issuer's name if these bytes begin a DER CRL of any version; else None."""
    try:
        signed_part = _strip_sequence_header(_strip_sequence_header(head))
        first = der.read_first(signed_part)
        offset = len(first.whole) if first.tag == der.INTEGER else 0  # version 1 omits the version
        offset += len(der.read_first(signed_part, offset).whole)
        issuer = der.read_first(signed_part, offset)
        this_update = der.read_first(signed_part, offset + len(issuer.whole))
    except FormatError:
        return None
    return issuer.whole if this_update.tag in (_UTC_TIME, _GENERALIZED_TIME) else None


def _read_head(records: Records, name: str) -> bytes:
    """Return the first bytes of a file in the CA's directory, or none if it is missing."""
    with records.open_file(name) as file:
        return b"" if file is None else os.read(file, _HEAD_SIZE)


def _decode_pem_head(head: bytes) -> bytes:
    """Decode the beginning of a PEM CRL, or raise ValueError."""
    body = head.partition(_PEM_BEGIN)[2].partition(b"-")[0]
    digits = b"".join(body.split())
    return base64.b64decode(digits[: len(digits) // 4 * 4])


def _parse_head(head: bytes) -> list[der.Element]:
    """Return the issuer, thisUpdate and nextUpdate of a version 2 CRL (RFC 5280 section 5.1), or raise FormatError."""
    certificate_list = _strip_sequence_header(head)
    signed_part = _strip_sequence_header(certificate_list)
    fields = []
    offset = 0
    for _name in ("version", "signature", "issuer", "thisUpdate", "nextUpdate"):
        element = der.read_first(signed_part, offset)
        fields.append(element)
        offset += len(element.whole)
    return fields[2:]


def _strip_sequence_header(data: bytes) -> bytes:
    """Return what follows the tag and length of a SEQUENCE, whose content may be incomplete."""
    if len(data) < 2 or data[0] != der.SEQUENCE:
        raise FormatError("it is not a CRL")
    length_size = data[1] & 0x7F if data[1] & 0x80 else 0
    return data[2 + length_size :]


def _parse_time(element: der.Element) -> datetime.datetime:
    """Parse a UTCTime or GeneralizedTime (RFC 5280 section 4.1.2.5), or raise FormatError or ValueError."""
    text = element.body.decode("ascii")
    if element.tag == _UTC_TIME:
        century = "20" if text < "50" else "19"
        text = century + text
    return times.parse(f"{text[:4]}-{text[4:6]}-{text[6:8]}T{text[8:10]}:{text[10:12]}:{text[12:]}")
