# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Advise revoking the valid certificates for names that a host has given up.

A host gives names up if an item has ``state: absent``, or if its new certificate lacks a name of the former one. The
earlier certificates of that location have those names too. An ordinary renewal gives up none, so it causes no advice.

The command is that of _workflows/incidents/unused_revocation.py, which checks again that no certificate is in use.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, OptionError, VaultError
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.formats.names import escape_controls, join_first
from ...module_utils._base.locations import spellings
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._pki.usage.csr_profiles import list_alt_names
from .._ansible import late_warnings
from .._state.ledger import (
    certificate_uses,
    commands,
    holdings,
    revocable_certificates,
    standing,
    unexpired_certificates,
)
from .._state.ledger.certificate_uses import Reason, Use
from .._state.ledger.entries.observed_keys import Certificate as ObservedCertificate
from .._state.ledger.entries.observed_keys import CertificateChange
from .._state.ledger.unexpired_certificates import Certificate
from .._state.vault.contract import Vault
from .issuer_kinds import registry

_MAX_NAMED = 3


@dataclass(frozen=True)
class Context:
    """A host and its items.

    Attributes:
        issuers: By location, the unvalidated option ``issuer`` that applies to each item.
        absent: The locations of the items with ``state: absent``.
    """

    vault: Vault
    host: str
    inventory: Sequence[str]
    playbook_dir: str
    issuers: Mapping[str, object]
    absent: Set[str]


def report(context: Context, changes: Iterable[CertificateChange]) -> None:
    """Report the certificates that these changes have left unused, if their issuer can revoke them."""
    for change in changes:
        location = spellings.choose(change.location, context.issuers)
        if location is None or not (change.present or location in context.absent):
            continue
        try:
            unused = find(context, location, change)
        except VaultError as error:  # the host's services must still get their new files
            cause = f"{context.host} may have left a certificate valid that it no longer uses: {error.cause}"
            messages.report(Message("vault-not-updated", cause, error.remedy))
            return
        if unused:
            late_warnings.report_in_summary(context.host, _explain(location, unused, context.inventory))


def find(context: Context, location: str, change: CertificateChange) -> list[Certificate]:
    """Return the certificates of a location that are unused and revocable, and have a name that it has given up."""
    vault = context.vault
    if not context.issuers[location] or change.former.is_self_signed:
        return []
    kept_names = _read_names(context, change.present) if change.present else frozenset()
    if change.present and (not kept_names or _read_names(context, change.former) <= kept_names):
        return []

    key_ids = holdings.list_lineage(vault, context.host, change.former.key_id)
    key_ids -= standing.find_banned(vault, key_ids)  # the incident has its own steps
    ders = [der for key_id in key_ids for der in holdings.list_key_certificates(vault, context.host, key_id)]
    unexpired = unexpired_certificates.parse_unexpired(der for der in ders if not _list_names(der) <= kept_names)
    valid = revocable_certificates.select(vault, unexpired)
    candidates = [found for found in valid if _may_revoke(context, location, found)]

    uses = certificate_uses.find(vault, candidates)
    reloading = Use(Reason.SERVED, context.host)  # this run is about to end that
    return [found for found in candidates if all(use == reloading for use in uses[found.digest])]


def _may_revoke(context: Context, location: str, certificate: Certificate) -> bool:
    try:
        issuer = registry.load(context.issuers[location])
        issuer.validate(location)
        return issuer.may_revoke(certificate.der, context.playbook_dir, context.vault)
    except OptionError:  # an absent item needs no valid issuer, and an invalid one revokes nothing
        return False


def _read_names(context: Context, certificate: ObservedCertificate) -> frozenset[str]:
    """Return the names of a recorded certificate; none if the vault lacks it."""
    der = holdings.read_certificate(context.vault, context.host, certificate)
    return _list_names(der) if der else frozenset()


def _list_names(der: bytes) -> frozenset[str]:
    """Return a certificate's alternative names, or else its subject; none if it is malformed, as no client takes it."""
    try:
        with x509_loading.translate_errors():
            certificate = x509_loading.load_certificate(der)
            names = list_alt_names(certificate) or [f"subject:{certificate.subject.rfc4514_string()}"]
    except FormatError:
        return frozenset()
    return frozenset(name.lower() for name in names)


def _explain(location: str, unused: Sequence[Certificate], inventory: Sequence[str]) -> Message:
    place = location if KeyLocation.parse(location).file else location.partition("?")[0]  # a query may have a PIN
    descriptions = [certificate.description for certificate in unused]
    names = [f"{found['subject']} (serial {found['serial']}, until {found['not_after']})" for found in descriptions]
    cause = f"{place}: certificates that the host has given up stay valid: {join_first(names, _MAX_NAMED, '; ')}"
    digests = commands.format_variable("keyops_unused_certificates", sorted(found.digest for found in unused))
    command = commands.format_command(inventory, "compromise", digests, "keyops_reason=unused")
    # It has no step for a program: only a person knows whether a copy is in use, and a revocation is permanent.
    remedy = Remedy(f"Unless they are in use elsewhere, revoke them, which bans no key: {command}")
    return Message("unused-certificates-valid", escape_controls(cause), remedy, place=place)
