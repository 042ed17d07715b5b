# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the evidence for the predecessors and the unusable successors that a rotation removes."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._lifecycle.key_access import removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import AcceptedLoss, Ban, RemovalEvidence, UnusedSuccessor
from ....module_utils._protocol.private_key import KeyItem
from ..._state.ledger import holders, signing_register
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.contract import Vault
from ..removal import derived_removals
from ..removal.derived_removals import DerivedRemoval


def collect(
    vault: Vault | None,
    stolen: Collection[str],
    items: Sequence[KeyItem],
    key_ids: Mapping[str, str],
    known: Iterable[RemovalEvidence],
) -> dict[str, DerivedRemoval]:
    """Return, by location, the removal of each derived item's key, with its ban and its item's waiver.

    Args:
        key_ids: By location, the key that the rotation has inspected.
        known: The evidence that the caller has about these keys.
    """
    bans = derived_removals.find_bans(vault, set(key_ids.values()), stolen)
    by_key: dict[str, list[RemovalEvidence]] = {}
    for found in (*bans, *known):
        by_key.setdefault(found.key_id, []).append(found)

    removals = {}
    for item in items:
        location = item["key"]
        key_id = key_ids[location]
        evidence = list(by_key.get(key_id, ()))
        if item["destroy_unarchived"]:
            evidence.append(AcceptedLoss(key_id, location))
        warning = None
        if any(isinstance(found, Ban) for found in evidence):
            # The ban suffices for any key but a CA's, which it must not destroy as an unusable successor either.
            evidence = [found for found in evidence if not isinstance(found, UnusedSuccessor)]
            warning = removal_reasons.explain_banned_ca(location, key_id)
        removals[location] = DerivedRemoval(key_id, tuple(evidence), warning)
    return removals


def find_unused(vault: Vault | None, successors: Mapping[str, str]) -> list[UnusedSuccessor]:
    """Return the evidence for each successor of which the vault knows no use. ``successors`` is by location."""
    used = _select_used(vault, sorted(successors.values())) if vault and successors else set()
    return [UnusedSuccessor(key_id, location) for location, key_id in successors.items() if key_id not in used]


def _select_used(vault: Vault, key_ids: Sequence[str]) -> set[str]:
    """Return those of the keys that a rotation has replaced, or that were not registered as successors."""
    registered = signing_register.find_registered(vault, key_ids)
    proofs = KeyEvidence(vault, registered).register_proofs
    successors = {proof.key_id for proof in proofs if KeyLocation.parse(proof.location).is_successor}
    return {*holders.select_replaced(KeyEvidence(vault, key_ids)), *(registered - successors)}
