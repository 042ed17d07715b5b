# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which roots and CRLs a member is sent.

- A root comes from the controller, or from the host that ``keyops_trusted_roots`` names for it.
- The vault's copy of such a root counts only if it has signed itself and a declared CA that this run has reached.
- A CA that may be under the roots and has not answered leaves a gap, and the member keeps its file.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import trusted_cas
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    HostError,
    StateError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ErrorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_services import SourcedCrl, TrustRequest
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ca_inventory import InventoryCa
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._trust.ca_reports import CaReport
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._trust.trust_lists import TrustLists

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import rsa
except ImportError as error:
    record_missing_library(error)

#: With a larger exponent, an attacker can construct an RSA key that verifies an existing signature.
_MAX_RSA_EXPONENT = 65537


def select_cas(lists: TrustLists, cas: Sequence[InventoryCa], needs_crls: bool) -> list[InventoryCa]:
    """Return the CAs that must be asked."""
    if not needs_crls:
        offline = {ca.name for ca in cas if ca.name in lists.root_names and ca.options.get("offline")}
        return [ca for ca in cas if ca.name in lists.root_names or ca.parent in offline]
    selected = []
    for ca in cas:
        lineage = _list_lineage(ca, cas)
        is_root_declared = lineage[-1].parent == lineage[-1].name
        if lists.roots or not is_root_declared or any(above.name in lists.root_names for above in lineage):
            selected.append(ca)
    return selected


def build(
    lists: TrustLists, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport], can_wait: bool
) -> TrustRequest:
    """Return the request for a member. ``reports`` has the answer of each CA by its name."""
    roots = trusted_cas.load(lists.roots)
    root_gaps = []
    for ca in cas:
        if ca.name in lists.root_names:
            found = _list_roots(ca, cas, reports)
            roots += found
            if not found:
                root_gaps.append(ca)

    request = TrustRequest(
        roots=sorted({trusted_cas.encode(root) for root in roots}),
        cas=list(lists.signers),
        banned=[],
        crls=list(lists.crls),
        gaps={},
        can_wait=False,
        are_gaps_predicted=False,
        replaced_keys=[],
    )
    for ca in cas:
        report = reports[ca.name]
        request["cas"] += report.chains
        request["banned"] += report.banned
        request["crls"] += [SourcedCrl(crl=crl, source=ca.describe(), is_declared=True) for crl in report.crls]

    trusted = trusted_cas.list_under(roots, trusted_cas.load(request["cas"]))
    relevant = [ca for ca in cas if not reports[ca.name].is_excluded and _may_be_trusted(ca, cas, reports, trusted)]
    gaps = root_gaps + [ca for ca in relevant if reports[ca.name].problem and ca not in root_gaps]
    problems = [_explain(ca, cas, reports) for ca in gaps]
    if root_gaps:
        request["gaps"]["ca_file"] = problems[0]
    if problems:
        message = ". Also, ".join(dict.fromkeys(problem["message"] for problem in problems))
        request["gaps"]["crl_file"] = {"class": problems[0]["class"], "message": message}
    elif any(reports[ca.name].is_changing for ca in relevant):
        request["gaps"]["crl_file"] = {"class": StateError.__name__, "message": "a CRL is due"}
    request["can_wait"] = can_wait and all(problem["class"] == HostError.__name__ for problem in problems)
    request["are_gaps_predicted"] = all(reports[ca.name].is_predicted for ca in gaps)
    return request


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
    if not trusted_cas.has_issued(root, root):
        return False
    key = root.public_key()
    if isinstance(key, rsa.RSAPublicKey) and key.public_numbers().e > _MAX_RSA_EXPONENT:
        return False
    return any(trusted_cas.has_issued(root, witness) for witness in witnesses)


def _explain(ca: InventoryCa, cas: Sequence[InventoryCa], reports: Mapping[str, CaReport]) -> ErrorRow:
    """Return why a CA leaves a gap. A stored root may be unproven only because the CAs below it have not answered."""
    for source in (ca, *_list_children(ca, cas)):
        problem = reports.get(source.name, CaReport()).problem
        if problem:
            return {"class": problem["class"], "message": f"{source.describe()}: {problem['message']}"}
    start = offer("Bring it online and run rotate", "bring_ca_online")
    message = (
        f"{ca.describe()}: it is absent, and no CA below it confirms the vault's copy. {start}, or list its "
        "certificate in keyops_trusted_roots as a file. If it has a new key, keep it online until that has certified "
        "an intermediate, as the warning of rotate describes"
    )
    return {"class": StateError.__name__, "message": message}
