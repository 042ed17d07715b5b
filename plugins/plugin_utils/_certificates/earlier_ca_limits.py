# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find an intermediate CA's earlier certificates that lack one of its item's limits.

A holder of the CA's key can present any of its valid certificates, so a new limit takes effect only once the earlier
ones are revoked. Nothing is revoked unasked, because the chains of installed certificates contain them. A root's
certificate cannot be revoked, and is left out.
"""

from __future__ import annotations

import ipaddress
from typing import Any

from ...module_utils._base.errors import FormatError, record_missing_library
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import Remedy
from ...module_utils._pki.ca import name_constraints
from ...module_utils._pki.keys import root_certificates
from ...module_utils._pki.usage import ca_limits
from ...module_utils._protocol.csr_content import LimitOptions
from .._state.ledger import ca_notes, certificate_standing, unexpired_certificates
from .._state.ledger.certificate_chains import Leaf
from .._state.ledger.unexpired_certificates import Certificate
from .._state.vault.contract import Vault

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_NETWORKS = (ipaddress.IPv4Network, ipaddress.IPv6Network)


def check(vault: Vault, location: str, key_id: str, limits: LimitOptions) -> list[Message]:
    """Return a problem for each unrevoked certificate that lacks a limit, once the CA has one that lacks none."""
    if limits.get("path_length") is None and limits.get("name_constraints") is None:
        return []
    known = unexpired_certificates.read(vault, {}, [key_id])
    lacking = {}
    certificates = [certificate for certificate in known if ca_notes.is_ca(certificate.der)]
    for certificate in certificates:
        try:
            if not root_certificates.is_root(certificate.der):
                lacking[certificate.digest] = _list_lacking(certificate.der, limits)
        except FormatError:
            continue  # no verifier would accept it either
    wider = [certificate for certificate in certificates if lacking.get(certificate.digest)]
    if not wider or len(wider) == len(lacking):
        return []
    revoked = certificate_standing.find_revoked(vault, [Leaf(certificate.der) for certificate in wider])
    return [_explain(location, found, lacking[found.digest]) for found in wider if Leaf(found.der) not in revoked]


def _list_lacking(der: bytes, limits: LimitOptions) -> list[str]:
    """Return the options for which a certificate allows more than the item does."""
    with x509_loading.translate_errors():
        granted = {type(found.value): found.value for found in x509_loading.load_certificate(der).extensions}
    lacking = []
    wanted_length = ca_limits.read_path_length(limits)
    length = granted[x509.BasicConstraints].path_length if x509.BasicConstraints in granted else None
    if wanted_length is not None and (length is None or length > wanted_length):
        lacking.append("path_length")
    if limits.get("name_constraints") is not None:
        wanted = name_constraints.build(*ca_limits.list_subtrees(limits))
        if x509.NameConstraints not in granted or _allows_more(granted[x509.NameConstraints], wanted):
            lacking.append("name_constraints")
    return lacking


def _allows_more(granted: x509.NameConstraints, wanted: x509.NameConstraints) -> bool:
    """Return whether ``granted`` may allow a name that ``wanted`` forbids."""
    for excluded in wanted.excluded_subtrees or ():
        if not any(_is_within(excluded, other) for other in granted.excluded_subtrees or ()):
            return True
    permitted = wanted.permitted_subtrees or []
    for kind in {type(subtree) for subtree in permitted}:
        subtrees = [subtree for subtree in granted.permitted_subtrees or () if isinstance(subtree, kind)]
        if not subtrees:  # that type of name is unlimited
            return True
        for subtree in subtrees:
            if not any(_is_within(subtree, other) for other in permitted):
                return True
    return False


def _is_within(inner: x509.GeneralName, outer: x509.GeneralName) -> bool:
    """Return whether one subtree is part of another (RFC 5280 section 4.2.1.10)."""
    if inner == outer:
        return True
    value: Any = inner.value
    if type(inner) is not type(outer) or type(value) is not type(outer.value):
        return False
    if isinstance(value, _NETWORKS):
        return value.subnet_of(outer.value)
    if outer.value.startswith("."):
        return bool(value.endswith(outer.value))
    # Without a leading dot, only a host name includes the names below it. A mail domain includes its addresses.
    separator = "." if isinstance(outer, x509.DNSName) else "@"
    return bool(value.endswith(separator + outer.value))


def _explain(location: str, certificate: Certificate, options: list[str]) -> Message:
    cause = (
        f"{location}: the CA's earlier certificate lacks the item's {' and '.join(options)}, and is still valid: "
        f"{certificate.summary}"
    )
    remedy = Remedy(
        "Revoke it with the module revoked_certificates or issuer_revocation, and set its option vault. Then run "
        f"{APPLY.name}, which renews the certificates whose chain has it"
    )
    return Message("earlier-ca-certificate-lacks-limits", escape_controls(cause), remedy, location, certificate.key_id)
