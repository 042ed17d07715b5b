# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a key's new certificate with the one in the same file (replacements.py), and order again after a refusal.

A successor's certificate replaces nothing until the switch, so rotation/replacement_rows.py compares that.
"""

from __future__ import annotations

import datetime
import json
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.errors import CertificateRefused
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.rotation import rotation_files
from ..._ansible.managed_host import ManagedHost
from ..._certificates import ca_moves, due_dates, listed_roots, reorders, replacements
from ..._certificates.certificate_plans import CertificatePlan, Reorder
from ..._certificates.current_certificates import HostCsr
from ..._certificates.issued import IssuedCertificate
from ..._certificates.issuer_kinds import registry
from ..._certificates.key_facts import Criteria
from ..._certificates.replacements import Standing
from ..._state.ledger import certificate_standing
from ..._state.ledger.certificate_chains import Leaf


def compare(host: ManagedHost, plan: CertificatePlan) -> CertificatePlan:
    """Return the plan with its new certificate refused, or with the problems that its installation reports."""
    certificate = plan.new_certificate
    csr = plan.csr
    if certificate is None or csr is None:
        return plan
    item = plan.item
    findings = plan.advice
    plan = replace(plan, advice=tuple(replacements.list_advice(findings)))
    if rotation_files.is_successor_name(item["certificate"]):
        return plan

    in_use = _get_certificate_in_use(plan, csr)
    installed_issuer_id = ca_moves.find_installed_issuer(in_use, plan.inspection["issuer_id"], host.vault)
    issuer_id = item["issuer_id"] or (registry.load(plan.issuer).identify() if plan.issuer else None)
    candidate = replacements.Candidate(
        certificate,
        path=item["certificate"],
        place=item["key"] or item["certificate"],
        requested=csr.content,
        usage=csr.usage,
        issuer_id=item["issuer_id"],
        findings=findings,
        issued_by=plan.reply.issued_by if plan.reply else item["issued_by"],
        move=ca_moves.classify(installed_issuer_id, issuer_id, item["keep_ca"]),
    )
    roots = listed_roots.read_for_comparison(candidate, in_use, host.read_trusted_roots, host.vault)
    defects = replacements.compare(candidate, in_use, roots)
    has_loss = any(defect.is_loss for defect in defects)
    refusal = replacements.find_refusal(defects, True, _evaluate_pair(host, plan, csr)) if has_loss else None
    if refusal is None:
        return plan.add_advice(*replacements.list_problems(defects))

    order = _compute_order(host, plan, csr)
    note = plan.inspection["refused"]
    count = note["count"] + 1 if note["order"] == order else 1
    reorder = Reorder(order, count)
    return replace(plan, new_certificate=None, refusal=refusal, refused_certificate=certificate, reorder=reorder)


def recall(host: ManagedHost, plan: CertificatePlan, criteria: Criteria | None) -> CertificatePlan:
    """Return the plan with an earlier refusal, if it is too early to order again.

    Args:
        criteria: Those of a run that renews what is due. Otherwise the item's ``renew`` is a request to renew now.
    """
    note = plan.inspection["refused"]
    csr = plan.csr
    if not (note["count"] and csr and plan.needs_certificate) or plan.has_reply:
        return plan
    if note["order"] != _compute_order(host, plan, csr) or (criteria is None and plan.item["renew"]):
        return plan
    requested = criteria.renew_before if criteria else None
    if reorders.is_due(times.parse(note["time"]), note["count"], times.now(), requested):
        return plan
    if _is_overdue(plan, csr, criteria) or _evaluate_pair(host, plan, csr) is not Standing.CAN_STAY:
        return plan

    steps = offer("Correct the item or the issuer", "correct").steps
    refusal = CertificateRefused(escape_controls(note["problem"]), Remedy(steps=steps))
    return replace(plan, refusal=refusal, refusal_note=note, reorder=Reorder(note["order"], note["count"]))


def _get_certificate_in_use(plan: CertificatePlan, csr: HostCsr) -> IssuedCertificate | None:
    current = plan.current_certificate
    return current if current and current.facts.key_id == csr.content.key_id else None


def _evaluate_pair(host: ManagedHost, plan: CertificatePlan, csr: HostCsr) -> Standing:
    """Return whether the file's certificate can stay. It cannot if it is invalid, another key's or revoked."""
    in_use = _get_certificate_in_use(plan, csr)
    if in_use is None:
        return Standing.CANNOT_STAY if plan.is_renewal else Standing.CAN_STAY
    if certificate_standing.find_revoked(host.vault, [Leaf.of(in_use.parts)]):
        return Standing.CANNOT_STAY
    return replacements.evaluate_expiry(in_use, times.now())


def _is_overdue(plan: CertificatePlan, csr: HostCsr, criteria: Criteria | None) -> bool:
    in_use = _get_certificate_in_use(plan, csr)
    if in_use is None:
        return False
    ahead = criteria.ahead if criteria else datetime.timedelta(days=plan.item["renew_days"]) or due_dates.DEFAULT_AHEAD
    begin, _end = in_use.validity
    return due_dates.compute_overdue_time(begin, replacements.find_end(in_use), ahead) <= times.now()


def _compute_order(host: ManagedHost, plan: CertificatePlan, csr: HostCsr) -> str:
    """Return a digest of the order and of all else that can end its refusal, so that each remedy works at once."""
    roots = listed_roots.read_entries(host.read_trusted_roots)
    accepted = sorted((entry["id"], entry["place"], entry["key_id"]) for entry in messages.list_accepted())
    terms = [csr.compute_order_digest(plan.item, plan.inspection), roots.certificates, roots.host_cas, accepted]
    if plan.item["keep_ca"] and not plan.inspection["issuer_id"]:
        terms.append("keep_ca")
    return canonical.hash_bytes(json.dumps(terms).encode())
