# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert the option ``names`` of an item of ``keyops_keys`` to a subject and subject alternative names.

A name's form gives its type. Host names and the domains of addresses get the form that clients compare: lower case and
A-labels (RFC 5280 sections 7.2 and 7.5). The subject is never empty, because a self-signed certificate repeats it as
its issuer, which must not be (section 4.1.2.4).
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import key_id_placeholder
from ...module_utils._pki.usage import alternative_names, host_names

#: ub-common-name (RFC 5280 appendix A.1). Some versions of cryptography count bytes.
_MAX_COMMON_NAME_BYTES = 64
_MAX_HOST_NAME_LENGTH = 253
#: The types of subject alternative names, by their spelling in lower case.
_KINDS = {kind.lower(): kind for kind in ("DNS", "IP", "email", "URI", "UPN", "otherName")}
#: The type of the name of a person, an organization or a CA, which only the subject has.
_TEXT = "text"
#: An unquoted local part of an address (RFC 5321 section 4.1.2).
_LOCAL_PART = re.compile(r"[\w!#$%&'*+/=?^`{|}~-]+(?:\.[\w!#$%&'*+/=?^`{|}~-]+)*", re.ASCII)
#: The purposes whose first name is that of a publisher or a CA, even if it looks like a host's.
_NAMED_BY_TEXT = ("code_signing", "ca")


@dataclass(frozen=True)
class Name:
    """One name in its normal form. ``kind`` is a prefix of the option ``subject_alt_name``, or ``text``."""

    kind: str
    value: str


def read(option: object, purpose: str) -> list[Name]:
    """Parse the option ``names``, or raise OptionError if a name is invalid or they do not suit the purpose."""
    if isinstance(option, str):
        option = [option] if purpose in _NAMED_BY_TEXT else option.split(",")
    if not isinstance(option, (list, tuple)) or not all(isinstance(text, str) and text.strip() for text in option):
        raise OptionError("names: it must be a list of strings, none of them empty; put each in quotes")

    first, *others = (text.strip() for text in option)
    names = [_read_first(first, purpose), *map(_parse, others)]
    kinds = {name.kind for name in names}
    if purpose == "tls_server" and kinds.isdisjoint(("DNS", "IP", "URI")):
        raise OptionError("names: tls_server needs the host name or IP address to which clients connect; add it")
    if purpose.startswith("smime") and "email" not in kinds:
        raise OptionError(f"names: {purpose} needs an email address; add it")
    if purpose == "ca":
        _check_room_for_key_id(first)
    return names


def _check_room_for_key_id(name: str) -> None:
    """Raise OptionError if a CA's name is too long for a common name once ``{key_id}`` is replaced."""
    filled = key_id_placeholder.fill(name, "")
    if filled != name and len(filled.encode()) > _MAX_COMMON_NAME_BYTES:
        raise OptionError(
            f"names: {name!r} does not fit into a common name, which has at most {_MAX_COMMON_NAME_BYTES} bytes, "
            f"because {key_id_placeholder.PLACEHOLDER} becomes {key_id_placeholder.DIGITS} digits; shorten it"
        )


def list_alt_names(names: Sequence[Name]) -> list[str]:
    """Return the option ``subject_alt_name`` for these names."""
    return list(dict.fromkeys(f"{name.kind}:{name.value}" for name in names if name.kind != _TEXT))


def build_subject(names: Sequence[Name]) -> dict[str, object]:
    """Return the option ``subject``: the first name that fits into a common name, or else other attributes.

    A shortened common name would not do: ACME servers refuse one that is not among the alternative names.
    """
    for name in names:
        if name.kind != "otherName" and len(name.value.encode()) <= _MAX_COMMON_NAME_BYTES:
            return {"CN": name.value}
        if name.kind == _TEXT:
            break

    first = names[0]
    if first.kind == "DNS":  # RFC 4519 section 2.4
        return {"DC": first.value.removeprefix("*.").split(".")[::-1]}
    if first.kind == "email":
        return {"emailAddress": first.value}
    raise OptionError(
        f"names: {first.value!r} does not fit into a common name, which has at most {_MAX_COMMON_NAME_BYTES} bytes; "
        "put a shorter name first, or set request.subject"
    )


def omit_address_from_subject(request: Mapping[str, Any], names: Sequence[Name]) -> dict[str, Any]:
    """Return the option ``request`` with a host name, or no subject, if an IP address is the derived common name."""
    adapted = dict(request)
    if request.get("subject") not in [{"CN": name.value} for name in names if name.kind == "IP"]:
        return adapted
    del adapted["subject"]
    for name in names:
        if name.kind == "DNS" and len(name.value) <= _MAX_COMMON_NAME_BYTES:
            return {**adapted, "subject": {"CN": name.value}}
    return adapted


def _read_first(text: str, purpose: str) -> Name:
    """Parse the first name, which may be that of a person or an organization unless the key is a server's."""
    if purpose == "tls_server" or _split_prefix(text) or "@" in text or "://" in text:
        return _parse(text)
    if purpose == "tls_client":
        host = _parse_host(text)
        if host and (host.kind == "IP" or "." in host.value):  # a single word is a user's name
            return host
    return Name(_TEXT, text)


def _parse(text: str) -> Name:
    """Parse a subject alternative name, with or without its type, or raise OptionError."""
    name = _split_prefix(text)
    if name is None and "://" in text:
        name = Name("URI", text)
    if name is None:
        name = parse_address(text) if "@" in text else _parse_host(text)
    if name is None:
        raise OptionError(
            f"names: {text!r} is not a host name, a wildcard like *.example.com, an IP address, or an email address "
            "with only ASCII before the @; correct it. A host name with an underscore needs the prefix DNS:"
        )

    if name.kind == "DNS":
        name = Name("DNS", host_names.encode_host_name(name.value))
    elif name.kind == "email":
        name = parse_address(name.value) or name
    try:
        alternative_names.parse(f"{name.kind}:{name.value}")
    except OptionError as error:
        raise OptionError(f"names: {str(error).removeprefix('subject_alt_name: ')}") from error
    return name


def _split_prefix(text: str) -> Name | None:
    prefix, colon, value = text.partition(":")
    kind = _KINDS.get(prefix.lower())
    return Name(kind, value.strip()) if kind and colon else None


def parse_address(text: str) -> Name | None:
    """Parse an email address; None if a certificate cannot have it."""
    local_part, _at, domain = text.rpartition("@")
    host = _parse_host(domain)
    if not _LOCAL_PART.fullmatch(local_part) or host is None or host.kind != "DNS" or "*" in host.value:
        return None
    return Name("email", f"{local_part}@{host.value}")


def _parse_host(text: str) -> Name | None:
    """Parse an IP address, or a host name in the preferred syntax (RFC 5280 section 4.2.1.6); None if it is neither."""
    try:
        return Name("IP", str(ipaddress.ip_address(text.strip("[]").partition("%")[0])))
    except ValueError:
        host = host_names.encode_host_name(text)

    labels = host.split(".")
    if not alternative_names.DNS_NAME.fullmatch(host) or len(host) > _MAX_HOST_NAME_LENGTH or "_" in host:
        return None
    if labels[-1].isdecimal():  # a mistyped IP address
        return None
    if labels[0] == "*" and len(labels) < 3:  # clients match no wildcard for a top-level domain
        return None
    return Name("DNS", host)
