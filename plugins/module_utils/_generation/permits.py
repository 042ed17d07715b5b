# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Obtain the permits for the keys that private_key is to destroy, and keep those that get none.

Retirements, rotations and deliveries remove keys through items with ``state: absent`` that no operator has written.
The controller therefore names the occasion, and only ``request`` makes an item the operator's request.
"""

from __future__ import annotations

from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.store import PlannedAction
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal, removal_reasons
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.removal_reasons import Circumstances
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key import ProvisionRequest


def depends_on_vault(removal: key_removal.Removal, request: ProvisionRequest) -> bool:
    """Return whether a ban, or a note that the key was in use, may decide about its permit."""
    occasion = request.get("occasion")
    return occasion == "discarding" or (removal.is_ca and occasion in ("retirement", "retention"))


def add_permit(decision: PlannedAction, request: ProvisionRequest) -> PlannedAction:
    """Return a planned action with the permit that it needs, or an action that leaves the key and warns.

    Raises:
        NotArchivedRefused: The key must be archived first.
    """
    removal = decision.removal
    if removal is None:
        return decision

    permit = key_removal.authorize(removal, _describe(decision, removal, request), request.get("confirmed", {}))
    if permit is None:
        warning = removal_reasons.explain_kept(removal.key, removal.key_id, removal.is_ca)
        return PlannedAction(decision.spec, decision.existing, "leave", warning)
    return replace(decision, permit=permit)


def _describe(decision: PlannedAction, removal: key_removal.Removal, request: ProvisionRequest) -> Circumstances:
    """Return what the occasion and the controller's answer establish about a key."""
    occasion = request.get("occasion", "request")
    was_used = removal.key_id in request.get("used", ())
    return Circumstances(
        is_banned=removal.key_id in request.get("banned", ()),
        # A retirement passes on a waiver for a CA's key only from that key's own item (retiring_cas.py).
        is_named=occasion == "request" or (occasion == "retirement" and removal.is_waived),
        has_verified_copy=occasion == "delivery",
        is_superseded=occasion in ("retirement", "retention"),
        is_unused=occasion == "discarding" and not was_used and _is_own_successor(decision, removal),
    )


def _is_own_successor(decision: PlannedAction, removal: key_removal.Removal) -> bool:
    """Return whether more than its name shows that this collection generated a key as this item's successor."""
    if removal.is_ca and decision.spec.usage != "certificate_signing":
        return False
    key = decision.required_key
    if "object_id" in key.details:  # other programs do not derive a token's ID from the key ID
        return key.details["object_id"] == key.facts.key_id[:40]
    return key.facts.bound_usage is not None
