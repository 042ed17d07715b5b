# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which roots and CRLs a member is sent.

- A root comes from the controller, or from the host that ``keyops_trusted_roots`` names for it.
- The vault's copy of such a root counts only if it has signed itself and a declared CA that this run has reached.
- A CA that may be under the roots and has not answered leaves a gap, and the member keeps its entries.
- The gap of a CA that serves only people is optional, because a server's job need not have access to that CA.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base import remedies
from ....module_utils._base.errors import HostError, StateError, record_missing_library
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca import trusted_cas
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_services import Gap, SingleCa, SourcedCrl, TrustRequest
from ..._ansible.ca_inventory import InventoryCa
from .ca_reports import CaReport
from .trust_lists import TrustLists

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


def select_cas(lists: TrustLists, cas: Sequence[InventoryCa], needs_crls: bool) -> list[InventoryCa]:
    """Return the CAs that must be asked."""
    if not needs_crls:
        offline = {ca.name for ca in cas if ca.name in lists.root_names and ca.options.get("offline")}
        return [ca for ca in cas if ca.name in lists.root_names or ca.parent in offline]
    selected = []
    for ca in cas:
        lineage = _list_lineage(ca, cas)
        is_root_declared = lineage[-1].parent == lineage[-1].name
        may_be_trusted = lists.roots or not is_root_declared or any(above.name in lists.root_names for above in lineage)
        if may_be_trusted or ca.name in lists.single_names.values():
            selected.append(ca)
    return selected


def find_unread_for_people(
    lists: TrustLists, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport]
) -> dict[str, str]:
    """Return, by name, why a CA has no valid CRL, if it serves only people and the member does not name it."""
    named = {*lists.root_names, *lists.single_names.values()}
    unread = {}
    for ca in cas:
        report = reports[ca.name]
        if not ca.is_only_for_people or ca.name in named or report.is_excluded:
            continue
        if report.problem:
            unread[ca.name] = f"{ca.describe()}: {report.problem['message']}"
        elif report.has_expired_crl:
            unread[ca.name] = f"{ca.describe()}: its CRL has expired; run people with access to its key"
    return unread


def build(
    lists: TrustLists, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport], skipped: Sequence[str]
) -> TrustRequest:
    """Return the request for a member.

    Args:
        reports: The answer of each CA, by its name.
        skipped: Why CAs that serve only people are not among ``cas``.
    """
    declared_roots = []
    root_gaps = []
    for ca in cas:
        if ca.name in lists.root_names:
            found = _list_roots(ca, cas, reports)
            declared_roots += found
            if not found:
                root_gaps.append(ca)
    roots = trusted_cas.load(lists.roots) + declared_roots

    request = TrustRequest(
        roots=sorted({trusted_cas.encode(root) for root in roots}),
        declared_roots=[trusted_cas.encode(root) for root in declared_roots],
        cas=list(lists.signers),
        banned=[],
        crls=list(lists.crls),
        gaps={},
        single_cas=_describe_single_cas(lists, cas, reports),
        is_incident=False,
        replaced_keys=[],
        needed=None,
        explained=[],
        removable_roots=[],
        namesakes=[],
    )
    for ca in cas:
        report = reports[ca.name]
        request["cas"] += report.chains
        request["banned"] += report.banned
        for position, crl in enumerate(report.crls):
            request["crls"].append(SourcedCrl(crl=crl, source=ca.describe(), is_declared=True, is_former=position > 0))

    trusted = trusted_cas.list_under(roots, trusted_cas.load(request["cas"]))
    relevant = [ca for ca in cas if not reports[ca.name].is_excluded and _may_be_trusted(ca, cas, reports, trusted)]
    silent = root_gaps + [ca for ca in relevant if reports[ca.name].problem and ca not in root_gaps]
    if root_gaps:
        request["gaps"]["ca_file"] = _describe_gap(root_gaps, cas, reports)
    if silent:
        request["gaps"]["crl_file"] = _describe_gap(silent, cas, reports)
    elif any(reports[ca.name].is_changing for ca in relevant):
        request["gaps"]["crl_file"] = _predict_new_crl()
    elif skipped:
        error: ErrorRow = {"class": StateError.__name__, "message": ". Also, ".join(skipped)}
        request["gaps"]["crl_file"] = Gap(
            error=error, can_wait=False, is_predicted=False, is_unsigned=False, is_optional=True
        )
    return request


def _describe_single_cas(
    lists: TrustLists, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport]
) -> dict[str, SingleCa]:
    described = {key: SingleCa(certificates=[text], gap=None) for key, text in lists.single_certificates.items()}
    by_name = {ca.name: ca for ca in cas}
    for key, name in lists.single_names.items():
        report = reports[name]
        is_unproven = report.is_stored and not _list_roots(by_name[name], cas, reports)
        if report.problem or is_unproven:
            described[key] = SingleCa(certificates=[], gap=_describe_gap([by_name[name]], cas, reports))
        else:
            certificates = [trusted_cas.encode(ca) for ca in _list_own_certificates(report)]
            described[key] = SingleCa(certificates=certificates, gap=_predict_new_crl() if report.is_changing else None)
    return described


def _describe_gap(silent: Sequence[InventoryCa], cas: Sequence[InventoryCa], reports: Mapping[str, CaReport]) -> Gap:
    problems = [_explain(ca, cas, reports) for ca in silent]
    message = ". Also, ".join(dict.fromkeys(problem["message"] for problem in problems))
    return Gap(
        error={
            "class": problems[0]["class"],
            "message": message,
            "remedies": remedies.list_steps(map(remedies.read, problems)),
        },
        can_wait=all(problem["class"] == HostError.__name__ for problem in problems),
        is_predicted=all(reports[ca.name].is_predicted for ca in silent),
        is_unsigned=False,
        is_optional=False,
    )


def _predict_new_crl() -> Gap:
    """Return the gap that check mode leaves where a real run would sign a CRL."""
    return Gap(
        error={"class": StateError.__name__, "message": "a CRL is due"},
        can_wait=False,
        is_predicted=True,
        is_unsigned=True,
        is_optional=False,
    )


def _list_lineage(ca: InventoryCa, cas: Sequence[InventoryCa]) -> list[InventoryCa]:
    """Return a CA and those above it, as far as they are declared."""
    lineage = [ca]
    for below in lineage:  # also visits those that it appends
        lineage += [above for above in cas if above.name == below.parent and above not in lineage]
    return lineage


def _may_be_trusted(
    ca: InventoryCa, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport], trusted: Sequence[x509.Certificate]
) -> bool:
    """Return whether a CA may be under the roots, judging by the nearest CA of its lineage that has answered."""
    for above in _list_lineage(ca, cas):
        report = reports.get(above.name)
        if report and report.chains and not report.is_stored:
            return any(certificate in trusted for certificate in _list_own_certificates(report))
    return True


def _list_own_certificates(report: CaReport) -> list[x509.Certificate]:
    return [trusted_cas.load([chain])[0] for chain in report.chains]


def _list_children(ca: InventoryCa, cas: Sequence[InventoryCa]) -> list[InventoryCa]:
    return [child for child in cas if child.parent == ca.name and child.name != ca.name]


def _list_roots(ca: InventoryCa, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport]) -> list[x509.Certificate]:
    """Return the certificates of a trusted CA's keys, or none if they are not known for certain."""
    candidates = _list_own_certificates(reports[ca.name])
    if not reports[ca.name].is_stored:
        return candidates

    children = [reports[child.name] for child in _list_children(ca, cas)]
    reached = [_list_own_certificates(child) for child in children if child.chains and not child.is_stored]
    witnesses = [certificate for certificates in reached for certificate in certificates]
    proven = [root for root in candidates if _is_proven(root, witnesses)]
    trusted = trusted_cas.list_under(proven, witnesses)
    is_complete = all(certificates[0] in trusted for certificates in reached)
    return proven if is_complete and candidates[0] in proven else []


def _is_proven(root: x509.Certificate, witnesses: Sequence[x509.Certificate]) -> bool:
    return trusted_cas.has_issued(root, root) and trusted_cas.is_proven(root, witnesses)


def _explain(ca: InventoryCa, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport]) -> ErrorRow:
    """Return why a CA leaves a gap. A stored root may be unproven only because the CAs below it have not answered."""
    for source in (ca, *_list_children(ca, cas)):
        problem = reports.get(source.name, CaReport()).problem
        if problem:
            return {**problem, "message": f"{source.describe()}: {problem['message']}"}
    start = offer(f"Bring it online and run {APPLY.name}", "bring_ca_online")
    remedy = start + (
        ", or list its certificate in keyops_trusted_roots as a file. If it has a new key, keep it online until that "
        "has certified an intermediate, as the warning of its rotation describes"
    )
    cause = f"{ca.describe()}: it is absent, and no CA below it confirms the vault's copy"
    return StateError(cause, remedy).build_row()
