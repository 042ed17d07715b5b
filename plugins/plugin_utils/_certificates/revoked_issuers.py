# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install no new certificate from a banned or revoked CA: the next rotation would replace it again.

Unlike a certificate that fails validation, it is not kept on the host, so the next run orders another. The CA may have
a new key or chain by then, although its settings are the same.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ...module_utils._base.errors import CertificateRefused
from ...module_utils._base.playbook_names import choose
from ...module_utils._base.remedies import offer
from .._state.ledger import certificate_standing
from .._state.ledger.certificate_chains import Leaf
from .._state.ledger.entries import key_notes
from .._state.vault.contract import Vault
from .certificate_plans import CertificatePlan
from .issued import IssuedCertificate


def refuse(vault: Vault | None, host: str, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans, with an error in place of each new certificate that is invalid because of its CA."""
    if vault is None:
        return list(plans)
    certificates = [plan.new_certificate for plan in plans if plan.new_certificate]
    with_chains = [Leaf.of(certificate.parts) for certificate in certificates]
    without_chains = [Leaf(certificate.facts.der) for certificate in certificates]
    invalid = certificate_standing.find_from_revoked_cas(vault, with_chains + without_chains)
    if not invalid:
        return list(plans)

    checked = []
    for plan in plans:
        certificate = plan.new_certificate
        if certificate and Leaf.of(certificate.parts) in invalid:
            checked.append(_drop_certificate(plan))
            continue
        if certificate and Leaf(certificate.facts.der) in invalid:
            # Its CA was certified again by other means. The vault must know, because a DER file drops the chain.
            _record_chain(vault, host, certificate)
        checked.append(plan)
    return checked


def _record_chain(vault: Vault, host: str, certificate: IssuedCertificate) -> None:
    known = [key_notes.parse_certificate(host, part.der) for part in certificate.parts[1:]]
    key_notes.add_certificates(vault, filter(None, known))


def _drop_certificate(plan: CertificatePlan) -> CertificatePlan:
    rotate = offer(
        f"If the CA is in keyops_keys, run {choose('apply', 'the play that declares it')} for its host and then "
        "repeat this run",
        "investigate",
    )
    error = CertificateRefused(
        f"{plan.item['certificate']}: the new certificate is not installed, because it is from a banned or revoked CA",
        rotate + ". Otherwise replace or remove the revoked certificate in the CA's chain, give the CA a new key if "
        "its key is compromised, or configure another issuer",
    )
    return replace(plan, new_certificate=None, error=error.build_row())
