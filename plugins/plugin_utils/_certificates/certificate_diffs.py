# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Show with ``--diff`` what changes in a certificate. Both sides have the same fields, so no other line differs."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import replace

from ...module_utils._base.errors import CertificateRefused
from ...module_utils._pki.keys import certificate_parts, pem
from ...module_utils._pki.usage import ca_limits
from ...module_utils._protocol.common import Diff
from . import issued
from .certificate_plans import CertificatePlan
from .current_certificates import HostCsr
from .issued import IssuedCertificate

_Fields = dict[str, object]

_UNKNOWN = "set by the issuer"
#: The value of basicConstraints for a CA without a path length.
_UNKNOWN_FIELDS: _Fields = dict.fromkeys(("serial", "not_before", "not_after"), _UNKNOWN)
_UNKNOWN_KEY = "of a key that is not generated yet"
_UNLIMITED_CA = bytes.fromhex("30030101ff")


def build(plan: CertificatePlan) -> Diff:
    """Return the diff from a key's current certificate to its new one, or to the one that check mode expects."""
    before = _describe(plan.current_certificate, plan.csr) if plan.current_certificate else {}
    after = _describe(plan.new_certificate, plan.csr) if plan.new_certificate else {**before, **_predict(plan)}
    path = plan.item["certificate"]
    return {"before_header": path, "after_header": path, "before": before or "", "after": after}


def build_replacement(path: str, current: bytes, successor: bytes, names: Sequence[str]) -> Diff:
    """Return the diff from one DER certificate to that of a new key. Either is empty if it does not exist yet."""
    before = _describe_der(current)
    after = _describe_der(successor)
    if not after:
        after = {**before, **_UNKNOWN_FIELDS, "key_id": _UNKNOWN_KEY}
        if names:
            after["subject_alt_name"] = sorted(names)
    return {"before_header": path, "after_header": path, "before": before or "", "after": after}


def _describe_der(der: bytes) -> _Fields:
    try:
        return _describe(issued.read(pem.write("CERTIFICATE", der).decode()), None) if der else {}
    except CertificateRefused:  # an unreadable one is still replaced
        return {}


def _describe(certificate: IssuedCertificate, csr: HostCsr | None) -> _Fields:
    description = certificate.description
    fields: _Fields = {
        "key_id": certificate.facts.key_id,
        "subject": description["subject"],
        "issuer": description["issuer"],
        "serial": description["serial"],
        "not_before": description["not_before"],
        "not_after": description["not_after"],
        "key_usage": sorted(description["key_usage"] or ()),
        "extended_key_usage": sorted(description["extended_key_usage"] or ()),
        "certificate_authority": description["ca"],
        "extensions": _read_extensions(certificate, csr),
    }
    with contextlib.suppress(CertificateRefused):  # one that the library cannot parse is still replaced
        fields["subject_alt_name"] = list(certificate.names[1])
    return fields


def _read_extensions(certificate: IssuedCertificate, csr: HostCsr | None) -> dict[str, str]:
    """Return a CA's limits and the extensions that the CSR requests, but not those that every issuer adds."""
    values = certificate_parts.read(certificate.facts.der, tolerant=True).extensions or {}
    shown = {ca_limits.NAME_CONSTRAINTS, *(csr.content.describe()["extensions"] if csr else ())}
    if certificate.facts.is_authority and values.get(ca_limits.BASIC_CONSTRAINTS) != _UNLIMITED_CA:
        shown.add(ca_limits.BASIC_CONSTRAINTS)
    return {oid: value.hex() for oid, value in values.items() if oid in shown}


def _predict(plan: CertificatePlan) -> _Fields:
    """Return the fields in which a certificate that is not issued yet may differ from the current one."""
    fields = dict(_UNKNOWN_FIELDS)
    earlier_issuer, issuer = plan.inspection["issuer_id"], plan.item["issuer_id"]
    if plan.current_certificate is None or (earlier_issuer and issuer and earlier_issuer != issuer):
        fields["issuer"] = _UNKNOWN
    if plan.csr is None:
        return {**fields, "key_id": _UNKNOWN_KEY}
    return {**fields, **_list_requested_changes(plan.csr, plan.current_certificate, plan.inspection["asked"])}


def _list_requested_changes(csr: HostCsr, current: IssuedCertificate | None, asked: str | None) -> _Fields:
    """Return the fields that the CSR requests, without those in which it is known to equal the earlier CSR.

    An issuer that has changed such a field, as by adding a purpose, will do so again.

    Args:
        asked: The digest of the current certificate's own CSR, if it is known.
    """
    content = csr.content.describe()
    requested: _Fields = {
        **content,
        "key_usage": sorted(content["key_usage"]),
        "extended_key_usage": sorted(content["extended_key_usage"]),
    }
    if current is None:
        return requested
    if asked == csr.digest:
        return {}
    try:
        _subject, names = current.names
    except CertificateRefused:
        return requested
    if asked == replace(csr, content=replace(csr.content, alt_names=names)).digest:
        return {"subject_alt_name": content["subject_alt_name"]}
    if issued.has_requested_subject(current, csr.content.subject):
        del requested["subject"]
    return requested
