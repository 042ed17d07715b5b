# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the option ``subject``: a distinguished name as a dictionary, or as a string in RFC 4514 or OpenSSL form.

The string is parsed here because cryptography cannot do so before version 37, and later versions differ in the
attribute names that they know.

RFC 4514 writes the last RDN first, and OpenSSL the first. Spaces around a separator or an equals sign, semicolons and
quoted values come from RFC 4514's predecessors (RFC 2253 section 4).

An unescaped separator is an error. The text after it that has no attribute type (``stray``) is joined to the preceding
value, so that the message can show how to write the subject.
"""

from __future__ import annotations

import re
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from ..._base.errors import OptionError, record_missing_library
from ..._base.formats import key_id_placeholder
from ..keys import der

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: Names of attributes: RFC 4514's and OpenSSL's (RFC 4519, RFC 2985).
_ATTRIBUTES = {
    "CN": "2.5.4.3",
    "commonName": "2.5.4.3",
    "C": "2.5.4.6",
    "countryName": "2.5.4.6",
    "ST": "2.5.4.8",
    "stateOrProvinceName": "2.5.4.8",
    "S": "2.5.4.8",
    "L": "2.5.4.7",
    "localityName": "2.5.4.7",
    "O": "2.5.4.10",
    "organizationName": "2.5.4.10",
    "OU": "2.5.4.11",
    "organizationalUnitName": "2.5.4.11",
    "STREET": "2.5.4.9",
    "streetAddress": "2.5.4.9",
    "serialNumber": "2.5.4.5",
    "title": "2.5.4.12",
    "SN": "2.5.4.4",
    "surname": "2.5.4.4",
    "GN": "2.5.4.42",
    "givenName": "2.5.4.42",
    "DC": "0.9.2342.19200300.100.1.25",
    "domainComponent": "0.9.2342.19200300.100.1.25",
    "UID": "0.9.2342.19200300.100.1.1",
    "userId": "0.9.2342.19200300.100.1.1",
    "E": "1.2.840.113549.1.9.1",
    "emailAddress": "1.2.840.113549.1.9.1",
}
_COMMON_NAME = "2.5.4.3"
_UTF8_STRING = 0x0C
_CSR_ATTRIBUTES_TAG = 0xA0
_ED25519 = "1.3.101.112"
#: The longest common name that every version of cryptography accepts.
_MAX_COMMON_NAME_BYTES = 64
_OID = re.compile(r"[012](\.(0|[1-9][0-9]*))+")


def read(value: object) -> x509.Name:
    """Parse the option ``subject``, a distinguished name as a dictionary or string, or raise OptionError.

    None gives the empty name.
    """
    if value is None:
        return x509.Name([])
    if isinstance(value, dict):
        attributes = []
        for name, texts in value.items():
            for text in _ensure_list(texts):
                attributes.append(_build_attribute(name, text))
        return x509.Name(attributes)
    if isinstance(value, str):
        return _parse_string(value)
    raise OptionError(
        "subject: must be a dictionary like {CN: mail.example.com} or a string like 'CN=mail.example.com'"
    )


def read_for_ca(value: object, key_id: str) -> x509.Name:
    """Parse a CA's option ``subject``, in which ``{key_id}`` is replaced. ``key_id`` is empty if it is not known."""
    filled = _fill_key_id(value, key_id)
    try:
        return read(filled)
    except OptionError as error:
        if filled == value:
            raise
        note = f"{key_id_placeholder.PLACEHOLDER} becomes {key_id_placeholder.DIGITS} digits"
        raise OptionError(f"{error} ({note})") from error


def _fill_key_id(value: object, key_id: str) -> object:
    if isinstance(value, dict):
        return {name: _fill_key_id(texts, key_id) for name, texts in value.items()}
    if isinstance(value, list):
        return [_fill_key_id(text, key_id) for text in value]
    return key_id_placeholder.fill(value, key_id) if isinstance(value, str) else value


def _parse_string(text: str) -> x509.Name:
    """Parse a distinguished name in RFC 4514 or OpenSSL form."""
    parts, stray = _split_rdns(text)
    problem = f"subject: {stray[:80]!r} has no attribute type, such as CN= or O=" if stray else ""
    rdns = []
    try:
        for part in parts:
            attributes = [_build_attribute(attribute.name, attribute.value) for attribute in part]
            rdns.append(_build_rdn(attributes))
    except OptionError as error:
        if not problem:
            raise
        raise OptionError(f"{problem}; and {error}") from error

    if problem:
        suggestion = _format_as_yaml(list(chain.from_iterable(parts)))
        raise OptionError(f"{problem}. If it is part of a value, write the subject as a dictionary: {suggestion}")
    return x509.Name(rdns)


def _format_as_yaml(attributes: Sequence[_RawAttribute]) -> str:
    """Format subject attributes as a YAML dictionary, quoted so that the country NO is not a boolean."""
    values: dict[str, list[str]] = {}
    for attribute in attributes:
        quoted = "'" + attribute.value.replace("'", "''") + "'"
        values.setdefault(_find_known_name(attribute.name), []).append(quoted)

    entries = []
    for name, texts in values.items():
        value = texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
        entries.append(f"{name}: {value}")
    return "{" + ", ".join(entries) + "}"


def _build_rdn(attributes: list[x509.NameAttribute[Any]]) -> x509.RelativeDistinguishedName:
    try:
        return x509.RelativeDistinguishedName(attributes)
    except ValueError as error:
        raise OptionError(
            "subject: an attribute appears twice in a multi-valued RDN (joined with a plus sign)"
        ) from error


def _find_known_name(name: str) -> str:
    """Return the standard spelling of a case-insensitive attribute type (RFC 4512 section 2.5), if it is known."""
    for known in _ATTRIBUTES:
        if known.lower() == str(name).lower():
            return known
    return name


def _ensure_list(value: object) -> list[object]:
    return value if isinstance(value, list) else [value]


def _build_attribute(name: str, value: object) -> x509.NameAttribute[Any]:
    """Return the subject attribute for a type (a name or dotted OID) and value, or raise OptionError."""
    oid = _ATTRIBUTES.get(_find_known_name(name), name)
    if not isinstance(oid, str) or not _OID.fullmatch(oid):
        raise OptionError(f"subject: {name!r} is unknown; use one of {', '.join(_ATTRIBUTES)}, or a dotted OID")
    if not isinstance(value, (str, int)) or isinstance(value, bool):
        raise OptionError(
            f"subject: the value of {name} is {str(value)[:80]}, which is not a string; put it in quotes, like 'NO'"
        )
    _check_limit(name, oid, str(value))
    try:
        if oid == _COMMON_NAME and len(str(value).encode("utf-8")) > _MAX_COMMON_NAME_BYTES:
            return _build_long_common_name(str(value))
        return x509.NameAttribute(x509.ObjectIdentifier(oid), str(value))
    except ValueError as error:
        raise OptionError(f"subject: {name} cannot be {str(value)[:80]!r}; leave it out") from error


def _build_long_common_name(value: str) -> x509.NameAttribute[Any]:
    """Return a common name of up to 64 characters that has more than 64 bytes in UTF-8, as Cyrillic names may.

    X.520 counts characters. New versions of cryptography count bytes when they build a name, but only warn when they
    parse one, so the name is parsed from a dummy CSR.
    """
    text = der.write(_UTF8_STRING, value.encode("utf-8"))
    attribute = der.write(der.SEQUENCE, der.oid(_COMMON_NAME), text)
    algorithm = der.write(der.SEQUENCE, der.oid(_ED25519))
    key = der.write(der.SEQUENCE, algorithm, der.write_bits(bytes(32)))
    name = der.write(der.SEQUENCE, der.write(der.SET, attribute))
    content = der.write(der.SEQUENCE, der.write_integer(0), name, key, der.write(_CSR_ATTRIBUTES_TAG))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        csr = x509.load_der_x509_csr(der.write(der.SEQUENCE, content, algorithm, der.write_bits(bytes(64))))
        return next(iter(csr.subject))


# --- the text forms ---

#: RFC 4514 section 3, and a slash for openssl's form.
_PAIR = r"\\(?:[\\ #=\"+,;<>/]|[0-9A-Fa-f]{2})"
_ESCAPED = re.compile(rb"\\(?:([0-9A-Fa-f]{2})|(.))", re.DOTALL)
_HEXADECIMAL = re.compile("#((?:[0-9A-Fa-f]{2})+)")


@dataclass(frozen=True)
class _RawAttribute:
    """An attribute as the user wrote it. ``joined`` means that a plus sign joins it to the previous one."""

    name: str
    value: str
    joined: bool = False


def _compile_attribute_pattern(separators: str) -> re.Pattern[str]:
    """Return a regular expression for one attribute of a distinguished name and the separator after it."""
    plain = rf"[^\\\0{separators}]"
    value = rf"(?:(?:{_PAIR}|{plain})*(?:{_PAIR}|(?!\s){plain}))?"
    quoted = rf'"(?P<quoted>(?:[^\\"\0]|\\.)*)"(?=\s*(?:[{separators}]|\Z))'
    name = r"(?:(?P<name>[A-Za-z0-9.-]+)\s*=\s*)?"
    return re.compile(rf"\s*{name}(?P<whole>{quoted}|(?P<value>{value}))\s*(?P<end>[{separators}]|\Z)")


_RFC_4514 = _compile_attribute_pattern(",;+")
_OPENSSL = _compile_attribute_pattern("/+")


def _split_rdns(text: str) -> tuple[list[list[_RawAttribute]], str | None]:
    """Return the RDNs of a distinguished name in certificate order, and the first value that lacks a type, if any.

    Raises:
        OptionError: An escape sequence is invalid, or a component is empty.
    """
    is_openssl = text.startswith("/")
    if is_openssl:
        attributes, stray = _split_attributes(text[1:], _OPENSSL)
    else:
        attributes, stray = _split_attributes(text, _RFC_4514)

    rdns: list[list[_RawAttribute]] = []
    for attribute in attributes:
        if attribute.joined:
            rdns[-1].append(attribute)
        else:
            rdns.append([attribute])
    if not is_openssl:
        rdns.reverse()
    return rdns, stray


def _split_attributes(text: str, pattern: re.Pattern[str]) -> tuple[list[_RawAttribute], str | None]:
    """Return the attributes of a distinguished name as written, and the first value that lacks a type, if any."""
    attributes: list[_RawAttribute] = []
    stray = None
    offset = 0
    separator = "," if text else ""
    while separator:
        match = pattern.match(text, offset)
        if match is None:
            raise OptionError(
                f"subject: cannot be parsed at {text[offset:][:40]!r}; a backslash must be followed by a comma, plus "
                "sign, quote or two hexadecimal digits; write a literal backslash as two"
            )

        value = _unescape(match)
        if match["name"]:
            attributes.append(_RawAttribute(match["name"], value, joined=separator == "+"))
        elif not value:
            raise OptionError(f"subject: {text[:80]!r} has an empty component; remove the extra separator")
        else:
            if stray is None:
                stray = value
            if not attributes:
                attributes.append(_RawAttribute("CN", ""))
            previous = attributes[-1]
            between = text[offset - 1 : match.start("whole")] if offset else ""
            attributes[-1] = replace(previous, value=f"{previous.value}{between}{value}")
        offset = match.end()
        separator = match["end"]
    return attributes, stray


def _unescape(match: re.Match[str]) -> str:
    """Decode the quoted, escaped or hexadecimal value of a matched subject attribute."""
    is_quoted = match["quoted"] is not None
    value = match["quoted"] if is_quoted else match["value"]
    hexadecimal = _HEXADECIMAL.fullmatch(value)
    try:
        if hexadecimal and not is_quoted:
            return bytes.fromhex(hexadecimal[1]).decode("utf-8")
        return _ESCAPED.sub(_decode_escape_sequence, value.encode("utf-8")).decode("utf-8")
    except ValueError as error:
        raise OptionError(f"subject: {value[:40]!r} is not hexadecimal UTF-8") from error


def _decode_escape_sequence(pair: re.Match[bytes]) -> bytes:
    """Return the byte for a backslash escape in a distinguished name."""
    return bytes.fromhex(pair[1].decode("ascii")) if pair[1] else pair[2]


# --- limits of values ---


@dataclass(frozen=True)
class _Limit:
    """The allowed length of an attribute value, a pattern for one character, and the texts for the error message."""

    min_length: int
    max_length: int
    description: str
    remedy: str
    character: str = r"[^\0]"


def _build_length_limit(max_length: int) -> _Limit:
    """Return the rule that a subject attribute has 1 to ``max_length`` characters."""
    return _Limit(1, max_length, f"1 to {max_length} characters", "shorten it, or omit it if it is empty")


_COUNTRY = _Limit(2, 2, "two letters", "use the ISO 3166 code, such as DE for Germany", "[A-Za-z]")
_PRINTABLE = _Limit(
    1,
    64,
    "1 to 64 characters from A to Z, digits, spaces and '()+,-./:=?",
    "use only these characters",
    r"[A-Za-z0-9 '()+,./:=?-]",
)
#: RFC 5280, appendix A.1, whose bounds are mandatory. Each version of cryptography checks other ones, and writes the
#: rest as a malformed name that CAs refuse. So all are checked here.
_LIMITS = {
    "2.5.4.3": _Limit(1, 64, "1 to 64 characters", "put long names into subject_alt_name, and a short one here"),
    "2.5.4.6": _COUNTRY,
    "1.3.6.1.4.1.311.60.2.1.3": _COUNTRY,  # jurisdictionCountryName
    "2.5.4.5": _PRINTABLE,
    "2.5.4.46": _PRINTABLE,  # dnQualifier
    "2.5.4.7": _build_length_limit(128),
    "2.5.4.8": _build_length_limit(128),
    "2.5.4.65": _build_length_limit(128),  # pseudonym
    "2.5.4.10": _build_length_limit(64),
    "2.5.4.11": _build_length_limit(64),
    "2.5.4.12": _build_length_limit(64),
    "1.2.840.113549.1.9.1": _Limit(
        1,
        255,
        "1 to 255 ASCII characters",
        "write its domain in the xn-- form, and omit an address with non-ASCII characters before the @",
        r"[\x01-\x7f]",
    ),
    "0.9.2342.19200300.100.1.25": _Limit(
        1, 63, "1 to 63 ASCII characters", "write it in the xn-- form", r"[\x01-\x7f]"
    ),
}


def _check_limit(name: str, oid: str, value: str) -> None:
    """Raise OptionError if a subject attribute's value has an invalid length or character."""
    limit = _LIMITS.get(oid)
    if limit and not re.fullmatch(f"{limit.character}{{{limit.min_length},{limit.max_length}}}", value):
        raise OptionError(f"subject: {name} cannot be {value[:80]!r}; it must have {limit.description}: {limit.remedy}")
