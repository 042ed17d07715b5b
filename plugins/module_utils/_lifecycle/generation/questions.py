# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what private_key must ask the controller before it changes any key. Nothing here reads or writes a store."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import OptionError
from ..._base.locations.location import KeyLocation
from ..._base.model import Receipt
from ..._protocol import private_key as protocol
from ..._protocol.host_retirement import NETWORK_SHARE, SYSTEM_VOLUME
from ..key_access import key_removal
from .store import PlannedAction


def ask_for_locations(
    decisions: Sequence[PlannedAction],
    receipts: Sequence[Receipt],
    receipted: dict[str, str],
    namesakes: list[str],
    request: protocol.ProvisionRequest,
) -> protocol.ProvisionReply | None:
    """Return a question about where keys are expected, or None if it is needless or the request does not allow it.

    Args:
        receipted: By location, the ID of each missing key that the host itself expects.
        namesakes: The undeclared locations that the task's keys would have on other attached tokens.
    """
    keeps_all = all(decision.action in ("keep", "adjust") for decision in decisions)
    if namesakes and request.get("find_namesakes") and not keeps_all:
        return protocol.ProvisionReply(namesakes=namesakes)
    if not request.get("locate"):
        return None
    question = _ask_about_old_receipts(decisions, receipts) or protocol.ProvisionReply()
    missing = [decision.spec.key for decision in decisions if decision.action == "lose"]
    if missing:
        question["missing"] = missing
        question["receipted"] = receipted
    return question or None


def _ask_about_old_receipts(
    decisions: Sequence[PlannedAction], receipts: Sequence[Receipt]
) -> protocol.ProvisionReply | None:
    """Return a request that the controller look up the paths of archived keys, or None if there is no need.

    Old ``receipts`` (the host's notes of archiving) have no path, so a key to generate may hide a lost one.
    """
    usages = {decision.spec.usage for decision in decisions if decision.action == "create"}
    existing_ids = {decision.existing.facts.key_id for decision in decisions if decision.existing}
    unlocated = {}
    for receipt in receipts:
        if receipt.place is None and receipt.usage in usages and receipt.key_id not in existing_ids:
            unlocated[receipt.key_id] = receipt.usage
    return {"unlocated": unlocated} if unlocated else None


def ask_for_confirmation(
    decisions: Sequence[PlannedAction], step: str | None, request: protocol.ProvisionRequest
) -> protocol.ProvisionReply | None:
    """Return a request that the controller confirm the destruction of keys, or None if needless."""
    if step == protocol.CONFIRMED.name:
        return None
    if step is not None:
        raise OptionError("step: is internal and set by the collection only; leave it out")

    checks_users = "unshared" in request
    question = protocol.ProvisionReply()
    for decision in decisions:
        removal = decision.removal
        if removal and removal.needs_archive:
            question.setdefault("unconfirmed", []).append(_describe_removal(removal))
        if removal and checks_users and decision.spec.kind.capabilities.can_be_shared_by_hosts:
            question.setdefault("on_tokens", {})[removal.key] = removal.key_id
            if removal.is_irreplaceable:
                question.setdefault("irreplaceable", []).append(removal.key)
    if "belongs" in request and "checked" not in request:  # the task has a vault, and the operator names the keys
        on_volumes = _find_files_on_volumes(decisions)
        if on_volumes:
            question["on_volumes"] = on_volumes
    return question or None


def _find_files_on_volumes(decisions: Sequence[PlannedAction]) -> dict[str, protocol.FileOnVolume]:
    """Return, by location, the key files that ``state: absent`` removes without a waiver, outside system volumes."""
    found = {}
    for decision in decisions:
        removal = decision.removal
        path = KeyLocation.parse(decision.spec.key).file
        if removal is None or path is None or decision.action != "remove" or removal.is_waived:
            continue
        # Not at the top: few runs remove a key.
        from ..._pki.discovery import mounts

        kind = mounts.classify([path])[path]
        if kind != SYSTEM_VOLUME:
            found[removal.key] = protocol.FileOnVolume(key_id=removal.key_id, is_network_share=kind == NETWORK_SHARE)
    return found


def _describe_removal(removal: key_removal.Removal) -> protocol.UnconfirmedRemoval:
    """Describe a key to destroy, so that the controller can confirm that it is archived."""
    return protocol.UnconfirmedRemoval(
        key=removal.key,
        key_id=removal.key_id,
        reason=removal.reason,
        sealed_key=removal.sealed_key,
        is_signing_key=removal.is_signing_key,
        is_waived=removal.is_waived,
    )
