# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and format subject alternative names (RFC 5280 section 4.2.1.6) in the syntax of the options.

``UPN:`` is the otherName that Windows uses for smart card logon. Any other otherName, such as the principal of a
Kerberos server (RFC 4556), is written with its OID and its value in DER.
"""

from __future__ import annotations

import contextlib
import ipaddress
import re

from ..._base.errors import FormatError, OptionError, record_missing_library
from ..keys import der

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: One label of a host name (RFC 1035 section 2.3.4).
_LABEL = r"[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?"
DNS_NAME = re.compile(rf"(?:\*\.)?{_LABEL}(?:\.{_LABEL})*")
EMAIL = re.compile(r"[!-?A-~]+@[!-?A-~]+")
_URI = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:[!-~]+")
_OTHER_NAME = re.compile(r"([0-2](?:\.(?:0|[1-9][0-9]*))+);DER:((?:[0-9A-Fa-f]{2}:?)+)")
#: szOID_NT_PRINCIPAL_NAME ([MS-WCCE]): a UTF8String like user@domain.
_UPN = "1.3.6.1.4.1.311.20.2.3"
_UTF8_STRING = 0x0C
_PRINCIPAL = re.compile(r"[^\s@]+@[^\s@]+")


def parse(text: str) -> x509.GeneralName:
    """Parse a subject alternative name such as ``DNS:example.com``, or raise OptionError."""
    kind, _colon, value = text.partition(":")
    if kind == "DNS" and len(value) <= 253 and DNS_NAME.fullmatch(value):
        return x509.DNSName(value)
    if kind == "email" and EMAIL.fullmatch(value):
        return x509.RFC822Name(value)
    if kind == "URI" and _URI.fullmatch(value):
        return x509.UniformResourceIdentifier(value)
    if kind == "UPN" and _PRINCIPAL.fullmatch(value):
        return x509.OtherName(x509.ObjectIdentifier(_UPN), der.write(_UTF8_STRING, value.encode("utf-8")))

    try:
        if kind == "IP":
            return x509.IPAddress(ipaddress.ip_address(value))
        other = _OTHER_NAME.fullmatch(value)
        if kind == "otherName" and other:
            content = bytes.fromhex(other[2].replace(":", ""))
            return x509.OtherName(x509.ObjectIdentifier(other[1]), der.read(content).whole)
    except (ValueError, FormatError):
        pass
    missing_kind = _guess_missing_kind(text)
    if missing_kind:
        raise OptionError(f"subject_alt_name: {text!r} has no type; write {missing_kind}:{text}")
    raise OptionError(
        f"subject_alt_name: {text!r} is not of the form DNS:name, email:name@domain, IP:address or URI:uri in ASCII, "
        "UPN:user@domain or otherName:OID;DER:hexadecimal (write international names in their xn-- form; a name has "
        "253 characters at most, and 63 between two dots)"
    )


def _guess_missing_kind(text: str) -> str | None:
    """Return the prefix with which a bare name or address would be valid, or None."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        if ":" in text:
            return "URI" if re.match("[a-z]+://", text) and _URI.fullmatch(text) else None
        if EMAIL.fullmatch(text):
            return "email"
        return "DNS" if len(text) <= 253 and DNS_NAME.fullmatch(text) else None
    return "IP"


def format_name(name: x509.GeneralName) -> str:
    """Format a subject alternative name like ``DNS:example.com``, or with ``repr`` if its type is unsupported."""
    if isinstance(name, x509.OtherName):
        return _format_other_name(name.type_id.dotted_string, name.value)
    kinds = {x509.DNSName: "DNS", x509.RFC822Name: "email", x509.UniformResourceIdentifier: "URI", x509.IPAddress: "IP"}
    kind = kinds.get(type(name))
    return f"{kind}:{name.value}" if kind else repr(name)


def _format_other_name(oid: str, value: bytes) -> str:
    text = ""
    if oid == _UPN:
        with contextlib.suppress(FormatError, ValueError):
            text = der.read(value).expect(_UTF8_STRING).body.decode("utf-8")
    if _PRINCIPAL.fullmatch(text):
        return f"UPN:{text}"
    return f"otherName:{oid};DER:{value.hex()}"
