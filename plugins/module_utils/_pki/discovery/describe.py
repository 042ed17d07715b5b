# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the names, validity and constraints of certificates and CSRs, for users and for the audit.

The collection's own DER parser is used, not a library, so that every certificate with a readable key is described.
Only a self-signature is verified. Names are untrusted and end up on terminals, so they are escaped and truncated.
"""

from __future__ import annotations

import datetime
import hashlib
import re

from ..._base.errors import FormatError
from ..._base.formats.serial_numbers import SerialNumber
from ..._protocol.descriptions import (
    CertificateDescription,
    CommonDescription,
    RequestDescription,
    SubjectAndExpiry,
    UsageDescription,
)
from ..keys import certificate_parts, der, identity, root_certificates
from ..usage import usages
from ..usage.key_evidence import CertificateFacts

_MAX_TEXT_LENGTH = 512
_MAX_PURPOSES = 32
#: RFC 4514 section 3; other attributes are named by their OIDs.
_ATTRIBUTES = {
    "2.5.4.3": "CN",
    "2.5.4.7": "L",
    "2.5.4.8": "ST",
    "2.5.4.10": "O",
    "2.5.4.11": "OU",
    "2.5.4.6": "C",
    "2.5.4.9": "STREET",
    "0.9.2342.19200300.100.1.25": "DC",
    "0.9.2342.19200300.100.1.1": "UID",
}
#: The encoding of each ASN.1 string type, by tag. In practice, T61String contains Latin-1.
_STRING_ENCODINGS = {
    0x0C: "utf-8",
    0x12: "ascii",
    0x13: "ascii",
    0x14: "latin-1",
    0x16: "ascii",
    0x1A: "ascii",
    0x1C: "utf-32-be",
    0x1E: "utf-16-be",
}
_UTC_TIME = 0x17
_GENERALIZED_TIME = 0x18
_TIME = re.compile(rb"([0-9]{2})?([0-9]{2})([0-9]{2})([0-9]{2})([0-9]{2})([0-9]{2})([0-9]{2})Z\Z")


def describe_certificate(facts: CertificateFacts) -> CertificateDescription:
    """Return a certificate's names, serial number, validity, usages, fingerprint, key ID and algorithm."""
    parts = certificate_parts.read(facts.der, tolerant=True)
    serial, signature_algorithm, issuer, validity, subject = parts.fields[:5]
    not_before, not_after = _read_validity(validity)
    return {
        **_describe_key_and_fingerprint(facts, parts),
        "subject": _format_distinguished_name(subject),
        "issuer": _format_distinguished_name(issuer),
        "serial": str(SerialNumber.decode(serial.body[:64])),
        "signature_algorithm": _read_algorithm_oid(signature_algorithm),
        "not_before": not_before,
        "not_after": not_after,
        **_describe_usage_extensions(facts),
        "ca": facts.is_authority,
        "self_signed": root_certificates.is_root(facts.der),
    }


def describe_csr(facts: CertificateFacts) -> RequestDescription:
    """Return a CSR's subject, usages, fingerprint, key ID and algorithm."""
    parts = certificate_parts.read(facts.der, tolerant=True)
    return {
        **_describe_key_and_fingerprint(facts, parts),
        "subject": _format_distinguished_name(parts.fields[1]),
        **_describe_usage_extensions(facts),
    }


def describe_subject_and_expiry(facts: CertificateFacts) -> SubjectAndExpiry:
    """Return the subject and expiry time of a certificate; for a CSR, the time is None."""
    if facts.kind == certificate_parts.CSR:
        return {"subject": describe_csr(facts)["subject"], "not_after": None}
    description = describe_certificate(facts)
    return {"subject": description["subject"], "not_after": description["not_after"]}


def _describe_key_and_fingerprint(facts: CertificateFacts, parts: certificate_parts.Parts) -> CommonDescription:
    """Return the key ID, key algorithm and SHA-256 fingerprint of a certificate or CSR."""
    return {
        "key_id": facts.key_id,
        "algorithm": _find_algorithm(parts.public_key),
        "fingerprint": hashlib.sha256(facts.der).hexdigest(),
    }


def _find_algorithm(public_key: bytes) -> str | None:
    """Return the algorithm name of a DER public key, or None if it is malformed."""
    try:
        return identity.read_algorithm_name(public_key)
    except FormatError:
        return None


def _read_algorithm_oid(element: der.Element) -> str | None:
    """Return the dotted OID of an AlgorithmIdentifier, or None if it is malformed."""
    try:
        fields = element.expect(der.SEQUENCE).children()
        return der.read_oid(fields[0]) if fields else None
    except FormatError:
        return None


def _describe_usage_extensions(facts: CertificateFacts) -> UsageDescription:
    """Return the names in keyUsage and extendedKeyUsage, each None without the extension."""
    description: UsageDescription = {"key_usage": None, "extended_key_usage": None}
    if facts.key_usage is not None:
        description["key_usage"] = list(facts.key_usage)
    if facts.extended_key_usage is not None:
        oids = list(dict.fromkeys(facts.extended_key_usage))[:_MAX_PURPOSES]
        description["extended_key_usage"] = [usages.format_extended_key_usage(oid) for oid in oids]
    return description


def _read_validity(element: der.Element) -> tuple[str | None, str | None]:
    """Return notBefore and notAfter in ISO 8601, each None if it is malformed."""
    try:
        times = element.children()
    except FormatError:
        return None, None
    if len(times) != 2:
        return None, None
    return _read_time(times[0]), _read_time(times[1])


def _read_time(element: der.Element) -> str | None:
    """Return a time in ISO 8601, or None unless it is encoded as RFC 5280 section 4.1.2.5 requires."""
    match = _TIME.match(element.body)
    if match is None:
        return None
    lacks_century = match.group(1) is None
    if lacks_century != (element.tag == _UTC_TIME):
        return None

    century, year, month, day, hour, minute, second = (int(part or 0) for part in match.groups())
    if element.tag != _GENERALIZED_TIME:
        century = 20 if year < 50 else 19
    try:
        timestamp = datetime.datetime(century * 100 + year, month, day, hour, minute, second)
    except ValueError:
        return None
    return timestamp.isoformat() + "Z"


# --- names (RFC 4514) ---------------------------------------------------------------------------------------------


def escape_for_display(text: str) -> str:
    """Truncate and escape untrusted text for display."""
    if len(text) > _MAX_TEXT_LENGTH:
        text = text[:_MAX_TEXT_LENGTH] + "..."
    if text.isprintable():
        return text
    return text.encode("unicode_escape").decode("ascii")


def _format_distinguished_name(element: der.Element) -> str | None:
    """Return an X.509 name as text for display, or None if it is malformed."""
    try:
        parts = [_format_rdn(relative) for relative in element.expect(der.SEQUENCE).children()]
    except (FormatError, ValueError):
        return None
    return escape_for_display(",".join(reversed(parts)))


def _format_rdn(element: der.Element) -> str:
    pairs = [attribute.expect(der.SEQUENCE).children() for attribute in element.expect(der.SET).children()]
    if not pairs or any(len(pair) != 2 for pair in pairs):
        raise FormatError("not a name")
    return "+".join(f"{_format_rdn_attribute_type(kind)}={_format_rdn_attribute_value(value)}" for kind, value in pairs)


def _format_rdn_attribute_type(element: der.Element) -> str:
    oid = der.read_oid(element)
    return _ATTRIBUTES.get(oid, oid)


def _format_rdn_attribute_value(element: der.Element) -> str:
    if element.tag not in _STRING_ENCODINGS:
        return "#" + element.whole[:_MAX_TEXT_LENGTH].hex()
    text = element.body[: 4 * _MAX_TEXT_LENGTH].decode(_STRING_ENCODINGS[element.tag], "replace")
    escaped = re.sub(r'([\\",+;<>])', r"\\\1", text).replace("\0", r"\00")
    if escaped[:1] in ("#", " "):
        escaped = "\\" + escaped
    if len(escaped) > 2 and escaped.endswith(" "):
        escaped = escaped[:-1] + "\\ "
    return escaped
