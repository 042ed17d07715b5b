# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide on a valid certificate that another tool has installed, and that lacks names or purposes of its item.

It is replaced only if every client that accepts it also accepts the declared one: no name or purpose is lost, and the
item's issuer is known to have issued it. Otherwise it stays, and the run has a problem.

A certificate that this collection has installed is compared with its CSR instead (current_certificates.py). So a CA
that adds or omits names causes at most one order.
"""

from __future__ import annotations

from collections.abc import Collection

from ...module_utils._base.errors import CertificateRefused, KeyopsError
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import offer
from ...module_utils._pki.ca import trusted_cas
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys import certificate_signature
from ...module_utils._pki.usage import usages
from ...module_utils._protocol.key_certificate import InspectionRow, KeyItem
from .._state.ledger import certificate_chains
from .._state.ledger.commands import format_renewal_options, format_rotation_option
from . import issued, server_names
from .current_certificates import HostCsr
from .issued import IssuedCertificate
from .issuer_kinds import registry
from .issuer_kinds.issuer import IssuerContext


def list_missing(item: KeyItem, inspection: InspectionRow, csr: HostCsr, current: IssuedCertificate) -> list[str]:
    """Return the item's names and extended key usages that another tool's certificate does not cover.

    An item without alternative names is identified by its common name. It does not ask for those derived from that.
    """
    if inspection["asked"] or not (item["issuer"] or item["issued"]):
        return []
    try:
        _subject, certified = current.names
    except CertificateRefused:  # such a certificate has a problem of its own
        return []
    if item["subject_alt_name"]:
        missing = _list_uncovered(csr.content.alt_names, certified)
    else:
        names = server_names.list_uncertified_common_names(csr.content.subject, current.chain[0].subject, certified)
        missing = [f"the common name {name}" for name in names]
    if current.facts.extended_key_usage:  # without the extension, it allows every purpose
        purposes = set(csr.content.purposes).difference(current.facts.extended_key_usage)
        missing += map(usages.format_extended_key_usage, sorted(purposes))
    return missing


def _list_uncovered(names: Collection[str], others: Collection[str]) -> list[str]:
    """Return the alternative names that are neither among the others, nor matched by a wildcard there."""
    covering = {name.lower() for name in others}
    uncovered = []
    for name in names:
        forms = {name.lower()}
        if name.startswith("DNS:") and "." in name:
            forms.add(f"dns:*.{name.lower().partition('.')[2]}")
        if covering.isdisjoint(forms):
            uncovered.append(name)
    return uncovered


def find_obstacle(item: KeyItem, csr: HostCsr, current: IssuedCertificate, context: IssuerContext) -> str:
    """Return why the declared certificate must not replace the current one unasked, or "" if it may."""
    if item["issued"]:  # an earlier step of the run has found none, and has ordered this certificate
        return ""
    subject, certified = current.names
    lost = _list_uncovered(certified, csr.content.alt_names)
    if subject and not issued.has_requested_subject(current, csr.content.subject):
        lost.append(f"the subject {subject}")
    if csr.content.purposes:  # without any, the declared certificate allows every purpose
        purposes = set(current.facts.extended_key_usage or ()).difference(csr.content.purposes)
        lost += map(usages.format_extended_key_usage, sorted(purposes))
    if lost:
        return f"the declared certificate would lack {', '.join(lost)}"

    issuer = registry.load(item["issuer"])
    if issuer.signs_with_subject_key:
        return "" if current.description["self_signed"] else "the declared certificate would be self-signed"
    try:
        chains = [trusted_cas.load([text]) for text in issuer.fetch_ca_certificates(context)]
    except KeyopsError as error:
        return f"the certificate of the item's issuer cannot be read ({error.cause})"
    outcomes = [certificate_signature.verify_issuer(current.chain[0], chain[0]) for chain in chains if chain]
    if certificate_signature.Verification.VALID in outcomes:
        return ""

    # Of a CA on another host, the controller may know only the key identifier.
    present = issuer.find_present_ca(context.playbook_dir, context.vault) if context.vault else None
    if present and present.ca_id == certificate_chains.read_ca_id(current.facts.der):
        return ""
    return f"its issuer {current.description['issuer']} is not known to be that of the item"


def explain_kept(item: KeyItem, key_id: str, missing: Collection[str], obstacle: str) -> Message:
    """Return the problem of a certificate that stays in service without these names or purposes."""
    path = item["certificate"]
    place = (item["key"] or path).partition("?")[0]
    finding = describe.escape_for_display(f"it lacks {', '.join(missing)}. It is kept, because {obstacle}")
    remedy = (
        f"Correct the item. Or, to get the declared certificate anyway, run {APPLY.playbook} with "
        f"{format_renewal_options(place)}; "
    ) + offer(f"to replace the key too, with {format_rotation_option(key_id)}", "replace_key", key_id=key_id)
    cause = f"{path}: another tool installed this certificate, and {finding}"
    return Message("foreign-certificate-lacks-names", cause, remedy, place, key_id)
