# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Obtain the permits for the keys that private_key is to destroy, and keep those that get none.

Retirements, rotations and deliveries remove keys through items with ``state: absent`` that no operator has written.
The controller sends with each the ID of the key that it has checked, and its evidence. Any other key at that location
stays. Only an item without such a check is the operator's request.
"""

from __future__ import annotations

from dataclasses import replace

from ..._base.messages import Message
from ..._base.remedies import offer
from ..._protocol.private_key import ProvisionRequest
from ..._protocol.removal import CheckedKey
from ..key_access import key_removal, removal_evidence, removal_reasons
from ..key_access.removal_evidence import OperatorRequest, UnusedSuccessor
from .store import PlannedAction


def spare_if_unchecked(decision: PlannedAction, request: ProvisionRequest) -> PlannedAction:
    """Return a planned action, unless a derived item would destroy an unchecked key, or one that must stay."""
    removal = decision.removal
    if removal is None or "checked" not in request:
        return decision
    checked = request["checked"].get(removal.key)
    if checked and checked["key_id"] == removal.key_id:
        if checked["must_stay"]:
            return PlannedAction(decision.spec, decision.existing, "leave", _read_advice(checked))
        return decision
    cause = (
        f"{removal.key}: the key {removal.key_id[:16]}... is kept, because it is not the one that this run has checked"
    )
    remedy = "Find out what has put it there, and then " + offer("run again", "repeat")
    message = Message("kept-unchecked-key", cause, remedy, removal.key, removal.key_id)
    return PlannedAction(decision.spec, decision.existing, "leave", (message,))


def _read_advice(checked: CheckedKey) -> tuple[Message, ...]:
    return (Message.load(checked["warning"]),) if checked["warning"] else ()


def add_permit(decision: PlannedAction, request: ProvisionRequest) -> PlannedAction:
    """Return a planned action with the permit that it needs, or an action that leaves the key and explains why.

    Raises:
        NotArchivedRefused: The key must be archived first.
    """
    removal = decision.removal
    if removal is None:
        return decision

    evidence = removal_evidence.decode(request.get("confirmed", ()))
    advice: tuple[Message, ...] = ()
    if "checked" in request:
        checked = request["checked"][removal.key]
        evidence += removal_evidence.decode(checked["evidence"])
        advice = _read_advice(checked)
    else:
        evidence.append(OperatorRequest(removal.key_id, decision.spec.key))
    if not _is_own_successor(decision, removal):
        evidence = [item for item in evidence if not isinstance(item, UnusedSuccessor)]

    permit = key_removal.authorize(removal, evidence)
    if permit is None:
        advice = advice or (removal_reasons.explain_kept(removal.key, removal.key_id, removal.is_ca),)
        return PlannedAction(decision.spec, decision.existing, "leave", advice)
    return replace(decision, permit=permit)


def _is_own_successor(decision: PlannedAction, removal: key_removal.Removal) -> bool:
    """Return whether more than its name shows that this collection generated a key as this item's successor."""
    if removal.is_ca and decision.spec.usage != "certificate_signing":
        return False
    key = decision.required_key
    if "object_id" in key.details:  # other programs do not derive a token's ID from the key ID
        return key.details["object_id"] == key.facts.key_id[:40]
    return key.facts.bound_usage is not None
