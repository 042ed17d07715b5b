# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a certificate that another tool has installed with its item, before anything is ordered.

It is replaced only if its clients would accept the declared certificate: that keeps its names, and comes from a CA that
ca_moves.py allows. Otherwise it stays, due or not, and every run has a problem. If only the new certificate can show
its CA, replacements.py refuses that. A banned key, a revoked certificate and a placeholder are replaced all the same.

A certificate that this collection has installed is compared with its CSR instead (current_certificates.py). So a CA
that adds or omits names causes at most one order.
"""

from __future__ import annotations

from collections.abc import Collection

from ...module_utils._base.errors import CertificateRefused
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import offer
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.usage import usages
from ...module_utils._pki.usage.csr_profiles import Content
from .._state.ledger.commands import format_renewal_options
from . import issued, server_names
from .issued import IssuedCertificate

KEPT = "foreign-certificate-kept"


def list_missing(requested: Content, has_alt_names: bool, current: IssuedCertificate) -> list[str]:
    """Return the item's names and extended key usages that the certificate does not cover.

    An item without alternative names is identified by its common name. It does not ask for those derived from that.
    """
    try:
        _subject, certified = current.names
    except CertificateRefused:  # ``list_lost`` reports it
        return []
    if has_alt_names:
        missing = [name for name in requested.alt_names if not server_names.is_covered(name, certified)]
    else:
        names = server_names.list_uncertified_common_names(requested.subject, current.chain[0].subject, certified)
        missing = [f"the common name {name}" for name in names]
    if current.facts.extended_key_usage:  # without the extension, it allows every purpose
        missing += _format_purposes(set(requested.purposes).difference(current.facts.extended_key_usage))
    return missing


def list_lost(requested: Content, current: IssuedCertificate, may_be_public: bool) -> list[str]:
    """Return what identifies the certificate to its clients, and what the declared one would lack.

    The subject identifies a TLS client, and a certificate without other names. A public CA chooses the purposes itself.
    """
    try:
        subject, certified = current.names
    except CertificateRefused as error:
        return [f"its names, which are unknown because {error}"]
    lost = [name for name in certified if not server_names.is_covered(name, requested.alt_names)]
    is_identified_by_subject = not certified or usages.EXTENDED_KEY_USAGES["clientAuth"] in requested.purposes
    if subject and is_identified_by_subject and not issued.has_requested_subject(current, requested.subject):
        lost.append(f"the subject {subject}")
    if requested.purposes and not may_be_public:  # without any, the declared certificate allows every purpose
        lost += _format_purposes(set(current.facts.extended_key_usage or ()).difference(requested.purposes))
    return lost


def explain_lost(key: str, key_id: str, lost: Collection[str]) -> Message:
    """Return the problem of a certificate that has more than its item."""
    place = key.partition("?")[0]
    lacking = describe.escape_for_display(", ".join(lost))
    cause = f"{place}: another tool installed its certificate, which is kept because the declared one lacks {lacking}"
    remedy = offer("Add that to the item", "correct")
    remedy += f". If no client needs it, run {APPLY.playbook} with {format_renewal_options(place)}"
    return Message("foreign-certificate-kept", cause, remedy, place, key_id)


def explain_unrequested(key: str, key_id: str, lost: Collection[str]) -> Message:
    """Return the advice for a due certificate that the operator renews, with a CSR that lacks some of its names."""
    place = key.partition("?")[0]
    cause = f"{place}: unlike its certificate, its CSR lacks {describe.escape_for_display(', '.join(lost))}"
    remedy = offer("Unless no client needs that, add it to the item, and run this again before you order", "correct")
    return Message("csr-lacks-names", cause, remedy, place, key_id)


def explain_other_ca(key: str, current: IssuedCertificate) -> Message:
    """Return the problem of a certificate whose clients may not trust ``keyops_issuer``."""
    place = key.partition("?")[0]
    ca = describe.escape_for_display(str(current.description["issuer"]))
    cause = f"{place}: another tool installed its certificate from {ca}, and its clients may not trust keyops_issuer"
    remedy = offer(
        "To renew it yourself, set issuer: false in its item", "set_option", key=place, option="issuer", value="false"
    )
    remedy += ". To move it to another CA, name that in the item's own issuer"
    return Message("foreign-certificate-kept", cause, remedy, place, current.facts.key_id)


def _format_purposes(oids: Collection[str]) -> list[str]:
    return [usages.format_extended_key_usage(oid) for oid in sorted(oids)]
