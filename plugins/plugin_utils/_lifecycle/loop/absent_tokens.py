# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let a rotation do without an absent token, such as a card that is unplugged at night.

The vault's last facts about a key stand in for its inspection. The absence stays a failure if they show work for the
run, or cannot show that the key's certificate is current. It also does for a CA, whose CRL may be due
(absent_keys.py), for a shared HSM, whose other hosts wait for this one, and for a key whose services need the token.
"""

from __future__ import annotations

from ....module_utils._base.errors import TokenMissing
from ....module_utils._base.formats import times
from ....module_utils._base.locations import spellings
from ....module_utils._protocol.common import ErrorRow
from ..._certificates import due_reasons
from ..._certificates.key_facts import InstalledCertificate, KeyFacts
from ..._state.ledger import certificate_standing, holdings, observed_standing, standing
from ..._state.ledger.entries.observed_keys import ObservedKey
from ..._state.vault.contract import Vault
from ..rotation import key_records
from .world import World


def can_skip(world: World, key: str, error: ErrorRow) -> bool:
    """Return whether a key that cannot be inspected is on an absent token, and has nothing to renew."""
    if (
        error["class"] != TokenMissing.__name__
        or world.params["only"]
        or world.criteria.before
        or world.criteria.renew_before
    ):
        return False
    item = world.items.rotated[key]
    if item["usage"] == "certificate_signing" or item["shared_hsm"]:
        return False
    return not (_has_services(world, key) or _may_be_due(world, key))


def _has_services(world: World, key: str) -> bool:
    served = world.items.served.get(key)
    return served is not None and bool(served["reload"] or served["restart"])


def _may_be_due(world: World, key: str) -> bool:
    """Return whether the run might have work for a key that it cannot inspect."""
    vault = world.host.vault
    has_certificate = bool(world.items.rotated[key]["certificate"])
    if vault is None:
        return has_certificate or bool(world.criteria.key_ids)

    observed = observed_standing.find_key(vault, world.host.name, key)
    if observed.is_pending or observed.is_rolled_back or observed.has_former_ca:
        return True
    if has_certificate and _may_need_certificate(world, vault, observed):
        return True

    token_keys = holdings.find_token_keys(vault, world.host.name).current
    stored = spellings.match([key], token_keys).get(key)
    if stored:
        return _needs_replacement(world, vault, key, token_keys[stored])
    if observed.certificate:
        return _needs_replacement(world, vault, key, observed.certificate.key_id)
    return bool(world.criteria.key_ids)


def _may_need_certificate(world: World, vault: Vault, observed: ObservedKey) -> bool:
    """Return whether the certificate with which a run last saw a key is unknown, revoked or due."""
    certificate = observed.certificate
    if certificate is None or certificate_standing.find_revoked(vault, [certificate]):
        return True
    installed = InstalledCertificate(
        not_before=times.parse(certificate.not_before),
        not_after=times.parse(certificate.not_after),
        chain_not_after=times.parse(certificate.chain_not_after) if certificate.chain_not_after else None,
    )
    return any(due_reasons.find(KeyFacts(certificate=installed), world.criteria))


def _needs_replacement(world: World, vault: Vault, key: str, key_id: str) -> bool:
    """Return whether a key is banned, named, or at the end of its usage period."""
    if standing.find_banned(vault, [key_id]):
        return True
    generated = key_records.read_first_time(vault, key_id)
    facts = KeyFacts(key_id=key_id, usage=world.items.rotated[key]["usage"], generated=generated)
    return any(due_reasons.find(facts, world.criteria))
