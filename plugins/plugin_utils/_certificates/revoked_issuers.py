# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install no new certificate from a banned or revoked CA: the next rotation would replace its key again.

Unlike a certificate that fails validation, it is not kept on the host, so the next run orders another. The CA may have
a new key by then, although its settings are the same.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import CertificateRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.certificate_plans import CertificatePlan
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issued import IssuedCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import key_notes, revoked_cas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def refuse(vault: Vault | None, host: str, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans, with an error in place of each new certificate that is invalid because of its CA."""
    certificates = [plan.new_certificate for plan in plans if plan.new_certificate]
    invalid = revoked_cas.find_invalid(vault, [certificate.facts.der for certificate in certificates])
    if vault is None or not invalid:
        return list(plans)

    # The CA may have been certified again, by other means than this collection.
    for certificate in certificates:
        if certificate.facts.der in invalid:
            _record_chain(vault, host, certificate)
    invalid = revoked_cas.find_invalid(vault, invalid)

    checked = []
    for plan in plans:
        if plan.new_certificate and plan.new_certificate.facts.der in invalid:
            checked.append(_drop_certificate(plan))
        else:
            checked.append(plan)
    return checked


def _record_chain(vault: Vault, host: str, certificate: IssuedCertificate) -> None:
    known = [key_notes.parse_certificate(host, part.der) for part in certificate.parts[1:]]
    key_notes.add_certificates(vault, filter(None, known))


def _drop_certificate(plan: CertificatePlan) -> CertificatePlan:
    rotate = offer("If the CA is in keyops_keys, run rotate for its host and then repeat this run", "investigate")
    message = (
        f"{plan.item['certificate']}: the new certificate is not installed, because it is from a banned or revoked "
        f"CA. {rotate}. Otherwise give the CA a certificate for a new key, or configure another issuer"
    )
    return replace(plan, new_certificate=None, error={"class": CertificateRefused.__name__, "message": message})
