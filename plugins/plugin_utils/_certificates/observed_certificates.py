# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extract from an installed certificate the facts that the vault records about it (observed_keys.py)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ...module_utils._base.errors import CertificateRefused, FormatError
from ...module_utils._base.formats import times
from ...module_utils._pki.ca import ca_replies
from ...module_utils._pki.usage import usages
from ...module_utils._protocol.key_certificate import Row
from .._state.ledger import certificate_chains
from .._state.ledger.entries import observed_keys
from .._state.ledger.entries.observed_keys import Certificate, ObservedKeys
from .._state.ledger.held_request import HeldRequest
from .._state.vault.contract import Vault
from . import email_addresses, issued


def read_certificate(text: str, key_id: str | None = None) -> Certificate | None:
    """Return the facts about a PEM certificate with its chain; None if it is unreadable or not that of ``key_id``."""
    try:
        installed = issued.read(text, key_id)
        not_before, not_after = installed.validity
        certificate = Certificate(
            key_id=installed.facts.key_id,
            digest=installed.description["fingerprint"],
            issuer=installed.description["issuer"] or "",
            ca_id=certificate_chains.read_ca_id(installed.facts.der)[: certificate_chains.MAX_IDENTIFIER_DIGITS],
            not_before=times.format_time(not_before),
            not_after=times.format_time(not_after),
            chain_not_after=ca_replies.find_chain_expiry(installed.parts) or "",
            recipients=_read_recipients(installed),
            is_self_signed=installed.description["self_signed"],
            chain=certificate_chains.Leaf.of(installed.parts).chain,
        )
    except CertificateRefused, FormatError:
        return None
    return certificate if key_id in (None, certificate.key_id) else None


def _read_recipients(installed: issued.IssuedCertificate) -> str:
    """Return the addresses for which mail can be encrypted to a certificate."""
    facts = installed.facts
    if usages.NONSIGNING_BITS.isdisjoint(facts.key_usage or ()):
        return ""
    is_for_mail = usages.EMAIL_PROTECTION in (facts.extended_key_usage or ())
    only_encrypts = usages.NONSIGNING_BITS.issuperset(facts.key_usage or ())
    if not is_for_mail and (facts.extended_key_usage or not only_encrypts):
        return ""  # as in a TLS certificate with its administrator's address
    return " ".join(sorted(email_addresses.parse(facts.der)))


def record_new_certificates(vault: Vault | None, host: str, texts: Mapping[str, str], rows: Iterable[Row] = ()) -> None:
    """Record the PEM certificates that were installed for recorded keys, and the held requests in ``rows``."""
    held = {row["key"]: HeldRequest.of(row["held"]) for row in rows if row["key"] and row["held"]}

    def change(keys: ObservedKeys) -> None:
        observed_keys.respell(keys, [*texts, *held])
        for key in keys.keys() & texts.keys():
            keys[key].certificate = read_certificate(texts[key])
            keys[key].is_pending = keys[key].has_services
            keys[key].held = None
        for key in keys.keys() & held.keys():
            keys[key].held = held[key]

    if texts or held:
        observed_keys.update(vault, host, change)
