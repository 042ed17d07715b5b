# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check names against a CA's name constraints (RFC 5280 section 4.2.1.10).

If a name is ambiguous, the more restrictive interpretation applies.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Sequence
from typing import Any
from urllib.parse import urlsplit

from ..._base.errors import record_missing_library

try:
    from cryptography import x509
    from cryptography.x509.oid import NameOID
except ImportError as error:
    record_missing_library(error)

_HOST = re.compile(r"(?:\*\.)?[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)+")


def build(permitted: Sequence[tuple[str, str]], excluded: Sequence[tuple[str, str]]) -> x509.NameConstraints:
    """Return the constraints for the result of ``ca_limits.list_subtrees``."""
    return x509.NameConstraints(
        [_build_name(*name) for name in permitted] or None, [_build_name(*name) for name in excluded] or None
    )


def _build_name(kind: str, value: str) -> x509.GeneralName:
    if kind == "ip":
        return x509.IPAddress(ipaddress.ip_network(value))
    if kind == "email":
        return x509.RFC822Name(value)
    return x509.DNSName(value) if kind == "dns" else x509.UniformResourceIdentifier(value)


def choose_subject(
    subject: x509.Name, alt_names: Sequence[x509.GeneralName], constraints: x509.NameConstraints
) -> x509.Name:
    """Return the subject that an end-entity certificate can have under these constraints.

    Without a DNS name, OpenSSL and GnuTLS check even an IPv4 address in the common name as a host name. If that fails,
    the address stays only among the alternative names, where the constraints for addresses apply.
    """
    host_names = [name for name in list_constrained_names(subject, alt_names) if name[0] is x509.DNSName]
    return omit_addresses(subject, alt_names) if list_forbidden(constraints, host_names) else subject


def omit_addresses(subject: x509.Name, alt_names: Sequence[x509.GeneralName]) -> x509.Name:
    """Return a subject without the common names that are IP addresses among the alternative names."""
    addresses = [str(name.value) for name in alt_names if isinstance(name, x509.IPAddress)]
    repeated = [x509.NameAttribute(NameOID.COMMON_NAME, address) for address in addresses]
    rdns = []
    for rdn in subject.rdns:
        kept = [attribute for attribute in rdn if attribute not in repeated]
        if kept:
            rdns.append(x509.RelativeDistinguishedName(kept))
    return x509.Name(rdns)


def list_constrained_names(subject: x509.Name, alt_names: Sequence[x509.GeneralName]) -> list[tuple[type, Any]]:
    """Return the type and value of each name that constraints apply to, including names inside the subject."""
    names = [(type(name), name.value) for name in alt_names]
    if list(subject):
        names.append((x509.DirectoryName, subject))
    for address in subject.get_attributes_for_oid(NameOID.EMAIL_ADDRESS):
        names.append((x509.RFC822Name, address.value))

    if not any(name_type is x509.DNSName for name_type, _value in names):
        # Without a DNS name, clients use the common name as the host name.
        for attribute in subject.get_attributes_for_oid(NameOID.COMMON_NAME):
            common_name = str(attribute.value)
            if _HOST.fullmatch(common_name):
                names.append((x509.DNSName, common_name))
    return names


def list_forbidden(constraints: x509.NameConstraints, names: Sequence[tuple[type, Any]]) -> list[str]:
    """Return the names that the constraints forbid, formatted for a message."""
    permitted = constraints.permitted_subtrees or []
    excluded = constraints.excluded_subtrees or []
    forbidden = []
    for name_type, value in names:
        match = _MATCHERS.get(name_type.__name__, _match_unsupported)
        permitted_matches = [match(value, base.value) for base in permitted if base.__class__ is name_type]
        excluded_matches = [match(value, base.value) for base in excluded if base.__class__ is name_type]

        # An uncertain match (None) never permits a name, and always excludes it.
        is_permitted = not permitted_matches or True in permitted_matches
        is_excluded = True in excluded_matches or None in excluded_matches
        if is_excluded or not is_permitted:
            forbidden.append(value.rfc4514_string() if isinstance(value, x509.Name) else str(value))
    return forbidden


def _match_unsupported(_name: Any, _base: Any) -> None:
    """Return None, since it is unknown whether a name of an unsupported type matches a constraint."""


def _match_dns(name: str, base: str) -> bool | None:
    """Return whether a DNS name is in the subtree ``base``, or None for a wildcard that may or may not be."""
    name = name.lower()
    base = base.lower()
    if not base or name == base or name.endswith("." + base.lstrip(".")):
        return True
    if name.startswith("*.") and base.endswith(name[1:]):
        return None
    return False


def _match_host(host: str, base: str) -> bool:
    """Return whether the host of an email address or URI equals ``base``, or is under a ``base`` like ``.example``."""
    host = host.lower()
    base = base.lower()
    return host.endswith(base) if base.startswith(".") else host == base


def _match_email(name: str, base: str) -> bool:
    """Return whether an email address matches a constraint, which is a mailbox, a host or a domain."""
    mailbox, _at, host = name.rpartition("@")
    base_mailbox, at, base_host = base.rpartition("@")
    return _match_host(host, base_host) and (not at or mailbox == base_mailbox)


def _match_uri(name: str, base: str) -> bool | None:
    """Return whether a URI's host matches a constraint, or None if the URI has no host."""
    try:
        host = urlsplit(name).hostname
    except ValueError:
        host = None
    return _match_host(host, base) if host else None


def _match_directory_name(name: x509.Name, base: x509.Name) -> bool:
    """Return whether a distinguished name begins with the RDNs of ``base``."""
    rdns = [_normalize_rdn(rdn) for rdn in name.rdns]
    base_rdns = [_normalize_rdn(rdn) for rdn in base.rdns]
    return rdns[: len(base_rdns)] == base_rdns


def _normalize_rdn(rdn: x509.RelativeDistinguishedName) -> list[tuple[str, str]]:
    """Return an RDN's sorted OIDs and values, with case and white space normalized (RFC 5280 section 7.1)."""
    attributes = []
    for attribute in rdn:
        value = " ".join(str(attribute.value).casefold().split())
        attributes.append((attribute.oid.dotted_string, value))
    return sorted(attributes)


#: By name type, a function that returns whether a name is in a subtree, or None if that is uncertain.
_MATCHERS: dict[str, Callable[[Any, Any], bool | None]] = {
    "DNSName": _match_dns,
    "RFC822Name": _match_email,
    "UniformResourceIdentifier": _match_uri,
    "DirectoryName": _match_directory_name,
    "IPAddress": lambda name, base: name in base,
}
