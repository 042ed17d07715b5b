# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encode the options ``path_length`` and ``name_constraints`` of a CA (RFC 5280 sections 4.2.1.9 and 4.2.1.10).

Names are normalized and sorted, so that another order or spelling does not replace a certificate.
"""

from __future__ import annotations

import ipaddress
import re

from ..._base.errors import OptionError
from ..._protocol.csr_content import LimitOptions
from ..keys import certificate_parts, der
from . import alternative_names
from .additional_extensions import Extension
from .host_names import encode_host_name

BASIC_CONSTRAINTS = "2.5.29.19"
NAME_CONSTRAINTS = "2.5.29.30"
_MAX_PATH_LENGTH = 255
_TRUE = b"\x01\x01\xff"
_PERMITTED_TAG = 0xA0
_EXCLUDED_TAG = 0xA1
#: The tag of each supported type of GeneralName, by its prefix.
_NAME_TAGS = {"email": 0x81, "dns": 0x82, "uri": 0x86, "ip": 0x87}


def read_path_length(options: LimitOptions) -> int | None:
    """Return the option ``path_length``, or raise OptionError."""
    length = options.get("path_length")
    if length is not None and not 0 <= length <= _MAX_PATH_LENGTH:
        raise OptionError(f"path_length: it must be 0 to {_MAX_PATH_LENGTH}; omit it for no limit")
    return length


def encode_path_length(length: int) -> str:
    """Return the basic constraints of a CA with this path length, as hexadecimal DER."""
    return der.write(der.SEQUENCE, _TRUE, der.write_integer(length)).hex()


def read_name_constraints(options: LimitOptions) -> Extension | None:
    """Return the extension for the option ``name_constraints``, or None if it is unset. Raise OptionError."""
    option = options.get("name_constraints")
    if option is None:
        return None
    members = []
    for tag, names in ((_PERMITTED_TAG, option.get("permitted")), (_EXCLUDED_TAG, option.get("excluded"))):
        if names:
            subtrees = {_encode_subtree(name.strip()) for name in names}
            members.append(der.write(tag, *sorted(subtrees)))
    if not members:
        raise OptionError("name_constraints: without names, it limits nothing; fill permitted or excluded, or omit it")
    return Extension(NAME_CONSTRAINTS, der.write(der.SEQUENCE, *members).hex(), critical=True)


def list_subtrees(options: LimitOptions) -> tuple[list[tuple[str, str]], list[tuple[str, str]]]:
    """Return the permitted and the excluded names, each with its type and in its normal form. Raise OptionError."""
    read_name_constraints(options)
    option = options.get("name_constraints")
    if option is None:
        return [], []
    return list(map(_normalize, option.get("permitted") or ())), list(map(_normalize, option.get("excluded") or ()))


def list_unlimited_types(options: LimitOptions) -> list[str]:
    """Return the types of name that ``permitted`` leaves unlimited, because neither list mentions them."""
    permitted, excluded = list_subtrees(options)
    mentioned = {kind for kind, _value in (*permitted, *excluded)}
    return [kind for kind in _NAME_TAGS if kind not in mentioned] if permitted else []


def _normalize(text: str) -> tuple[str, str]:
    kind, value = _classify(text.strip())
    return kind, value if kind == "ip" else _encode_name(kind, value).decode("ascii")


def _encode_subtree(text: str) -> bytes:
    kind, value = _classify(text)
    try:
        encoded = _encode_name(kind, value)
    except ValueError as error:
        raise OptionError(
            f"name_constraints: {text!r} is not a valid constraint; write a domain as example.com, a network as "
            "10.0.0.0/8, email addresses as @example.com, and the host of URIs as URI:example.com"
        ) from error
    return der.write(der.SEQUENCE, der.write(_NAME_TAGS[kind], encoded))


def _classify(text: str) -> tuple[str, str]:
    """Return a name's type, from its prefix or else its form, and its value."""
    prefix, colon, value = text.partition(":")
    if colon and prefix.lower() in _NAME_TAGS:
        return prefix.lower(), value.strip()
    if "://" in text:
        return "uri", text
    if "@" in text:
        return "email", text
    if colon or re.fullmatch(r"[0-9./]+", text):
        return "ip", text
    return "dns", text


def _encode_name(kind: str, value: str) -> bytes:
    """Return the content of a GeneralName in a constraint, or raise ValueError."""
    if kind == "ip":
        network = ipaddress.ip_network(value)
        return network.network_address.packed + network.netmask.packed
    if kind == "uri":
        return _encode_domain(value.split("://", 1)[-1])
    if kind == "dns":
        return _encode_domain(value)
    mailbox, _at, domain = value.rpartition("@")
    if mailbox in ("", "*"):
        return _encode_domain(domain)
    return mailbox.encode("ascii") + b"@" + _encode_domain(domain)


def _encode_domain(text: str) -> bytes:
    """Encode a domain, with a leading dot if only its subdomains are meant. Raise ValueError if it is invalid."""
    bare = re.sub(r"^\*?\.", "", text)
    domain = encode_host_name(bare)
    if "*" in domain or not alternative_names.DNS_NAME.fullmatch(domain):
        raise ValueError("not a domain")
    dot = b"" if bare == text else b"."
    return dot + domain.encode("ascii")


def list_unmet(options: LimitOptions, certificate_der: bytes) -> list[str]:
    """Return the names of the options that are set, and that a certificate does not have exactly."""
    values = certificate_parts.read(certificate_der, tolerant=True).extensions or {}
    unmet = []
    length = read_path_length(options)
    if length is not None and values.get(BASIC_CONSTRAINTS, b"").hex() != encode_path_length(length):
        unmet.append("path_length")
    constraints = read_name_constraints(options)
    if constraints and values.get(NAME_CONSTRAINTS, b"").hex() != constraints.value:
        unmet.append("name_constraints")
    return unmet
