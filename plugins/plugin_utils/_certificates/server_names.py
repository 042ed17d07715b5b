# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a server's common name with its subject alternative names, which are all that clients check (RFC 9525)."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import replace

from ...module_utils._base.errors import record_missing_library
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._pki.usage import alternative_names, csr_profiles, usages
from ...module_utils._pki.usage.csr_profiles import Content
from ...module_utils._protocol.csr import KeyItem

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


def check_omitted_common_names(item: KeyItem) -> list[Message]:
    """Return advice for each host name in a server's subject that its option ``subject_alt_name`` does not cover."""
    is_server = not {"serverAuth", usages.SERVER_AUTH}.isdisjoint(item["extended_key_usage"])
    if not is_server or not item["subject_alt_name"] or item["certificate_authority"]:
        return []

    subject, alt_names = csr_profiles.parse_names(item)
    advice = []
    for common_name in _list_common_names(subject):
        name = csr_profiles.derive_host_name(common_name)
        if name and not is_covered(name, alt_names):
            cause = (
                f"{item['path']}: subject_alt_name omits the common name {common_name}. Clients ignore the common name"
            )
            remedy = Remedy(f"add {name} if they connect to it; otherwise use one of the listed names in subject")
            advice.append(Message("omitted-common-name", cause, remedy, place=item["key"]))
    return advice


def check_bare_host_name(content: Content, usage: str, issued_alt_names: Sequence[str], path: str) -> list[Message]:
    """Return a message if a new certificate names a host only in its common name, and has no stated purpose.

    ``content`` is that of its CSR. Only a key with the usage ``authentication`` can be a server's.
    """
    if usage != "authentication" or content.purposes or content.alt_names or issued_alt_names:
        return []
    host_names = [name for name in _list_common_names(content.subject) if csr_profiles.derive_host_name(name)]
    if not host_names:
        return []
    cause = (
        f"{path}: TLS clients reject this certificate for {host_names[0]}, because it has no subject alternative name"
    )
    remedy = offer(
        "For a server, set purpose: tls_server, or extended_key_usage: [serverAuth] in request; for a client, use "
        "clientAuth",
        "correct",
    )
    return [Message("no-alternative-name", cause, remedy, place=path, key_id=content.key_id)]


def is_covered(name: str, alt_names: Sequence[str]) -> bool:
    """Return whether a name such as ``DNS:a.example.com`` is among the alternative names, or matches a wildcard."""
    listed = {alt_name.lower() for alt_name in alt_names}
    wildcard = re.sub(r"^DNS:[^.]+", "DNS:*", name)
    return name.lower() in listed or wildcard.lower() in listed


def list_uncertified_common_names(requested: x509.Name, subject: x509.Name, alt_names: Sequence[str]) -> list[str]:
    """Return the requested common names that a certificate has neither in its subject nor as an alternative name."""
    certified = {name.lower() for name in _list_common_names(subject)}
    certified.update(name.partition(":")[2].lower() for name in alt_names)
    return [
        name
        for name in _list_common_names(requested)
        if name.lower() not in certified and not is_covered(f"DNS:{name}", alt_names)
    ]


def restore_verbatim_names(content: Content) -> Content:
    """Return a server's CSR content as release 1.0.0 derived it, which copied common names without normalizing them.

    Content whose alternative names are not the derived ones is returned unchanged.
    """
    common_names = _list_common_names(content.subject)
    derived = {csr_profiles.derive_host_name(name) for name in common_names} - {None}
    if usages.SERVER_AUTH not in content.purposes or derived != set(content.alt_names):
        return content
    verbatim = [_copy_host_name(name) for name in common_names]
    return replace(content, alt_names=tuple(sorted(set(filter(None, verbatim)))))


def list_address_subjects(content: Content, issuer_id: str | None) -> list[x509.Name]:
    """Return the subjects that release 1.2.0 may have given this CSR for ACME: an IP address as the common name."""
    if not (issuer_id or "").startswith("acme "):
        return []
    addresses = [name.removeprefix("IP:") for name in content.alt_names if name.startswith("IP:")]
    return [x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, address)]) for address in addresses]


def _copy_host_name(common_name: str) -> str | None:
    try:
        return f"IP:{ipaddress.ip_address(common_name.partition('%')[0])}"
    except ValueError:
        if alternative_names.DNS_NAME.fullmatch(common_name) and re.search(r"\.[^.]*[A-Za-z]", common_name):
            return f"DNS:{common_name}"
        return None


def _list_common_names(subject: x509.Name) -> list[str]:
    return [str(attribute.value) for attribute in subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)]
