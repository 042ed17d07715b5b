# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether a certificate may still be in use, so that it is not revoked without an incident.

A certificate is unused only on positive evidence from every host in service that has ever had it: the host's services
have a later certificate for that key or its successor, or a run has removed the key or its item's record.
The hosts' claims can only keep a certificate valid, or permit a revocation that the operator has asked for.
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Sequence
from typing import NamedTuple

from ....module_utils._base.locations.location import KeyLocation
from ..vault.contract import Vault
from . import holdings, key_movements, standing
from .entries import key_notes, managed_keys, observed_keys
from .entries.observed_keys import ObservedKeys
from .key_evidence import KeyEvidence
from .unexpired_certificates import Certificate


class Reason(enum.Enum):
    """Why a certificate must stay valid. Each value continues a sentence about it."""

    CA = "is a CA's, and other certificates depend on it"
    UNPROVEN = "is for a key whose possession no host has proven"
    DELIVERED = "is for a key that was exported or delivered"
    INSTALLED = "may still be installed"
    SERVED = "is replaced, but no run has seen its services with the new one"


class Use(NamedTuple):
    """One reason why a certificate must stay valid, and the host that it concerns, if any."""

    reason: Reason
    host: str = ""

    def describe(self) -> str:
        """Return the end of a sentence about the certificate."""
        return f"{self.reason.value} on {self.host}" if self.host else self.reason.value


def find(vault: Vault, certificates: Sequence[Certificate]) -> dict[str, list[Use]]:
    """Return the uses of each certificate, by its digest. Unless there is none, this reads the whole log."""
    if not certificates:
        return {}
    evidence = KeyEvidence(vault, [certificate.key_id for certificate in certificates])
    claims = [claim for claim in key_notes.read_certificates(vault, evidence.key_ids) if claim.host]
    hosts = {claim.host for claim in claims}
    hosts -= standing.find_retired(vault, hosts)
    observed = observed_keys.read_all(vault, hosts)
    history = key_movements.read(vault, hosts)

    uses = {}
    for certificate in certificates:
        key_id = certificate.key_id
        locations = [proof.location for proof in evidence.proofs if proof.key_id == key_id]
        users = {claim.host for claim in claims if claim.der == certificate.der}
        found = []
        if certificate.description["ca"]:
            found.append(Use(Reason.CA))
        if not (locations and users):
            found.append(Use(Reason.UNPROVEN))
        if key_id in history.exported:
            found.append(Use(Reason.DELIVERED))
        for host in sorted(users & hosts):
            removed = history.hosts[host].removed
            if reason := _find_use_on_host(vault, host, certificate, observed[host], locations, removed):
                found.append(Use(reason, host))
        uses[certificate.digest] = found
    return uses


def _find_use_on_host(
    vault: Vault,
    host: str,
    certificate: Certificate,
    keys: ObservedKeys,
    locations: Sequence[str],
    removed: Collection[str],
) -> Reason | None:
    """Return why a host that has had a certificate may still use it, or None.

    Args:
        locations: Where hosts have proven that they have its key.
        removed: The keys that runs have removed from the host.
    """
    if any(key.certificate and key.certificate.digest == certificate.digest for key in keys.values()):
        return Reason.INSTALLED

    last_id = holdings.follow_rotations(vault, host, certificate.key_id)
    lineage = {certificate.key_id, last_id}
    later = [key for key in keys.values() if key.certificate and lineage & {key.certificate.key_id, key.replaced_key}]
    if later:
        return Reason.SERVED if any(key.is_pending or key.replaced_key for key in later) else None
    if last_id in removed:
        return None
    # No removal is logged for a key that was already gone when its item became absent.
    forgotten = managed_keys.find_undeclared(vault, host, keys)
    is_forgotten = any(KeyLocation.parse(location).without_rotation_suffix in forgotten for location in locations)
    return None if is_forgotten else Reason.INSTALLED
