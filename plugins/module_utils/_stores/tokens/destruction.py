# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Destroy keys on a token so that a later run can finish the work, and remove what interrupted runs have left.

A complete private key with a temporary label is destroyed only if this host has noted a reason (leftover_notes.py), or
if a verified copy remains. Otherwise it stays with its public key. Other objects with such a label need no permit.
"""

from __future__ import annotations

from dataclasses import replace

from ..._base import messages
from ..._base.errors import HalvesDiffer, KeyUnreadable, TokenError
from ..._base.locations import uri
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._lifecycle.key_access import key_removal, removal_reasons
from ..._lifecycle.key_access.key_removal import Permit
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._lifecycle.key_access.removal_evidence import EarlierNote, VerifiedDuplicate
from ..._pki.keys import token_key_match
from ..._pki.tokens import key_pairs, objects
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.objects import TokenObject


def destroy_key(token: OpenToken, permit: Permit, pair: Pair) -> None:
    """Destroy a key pair. If it gets a temporary label first, note the permit's reason for a later run.

    Raises:
        TokenError: The token refuses.
        KeyUnreadable, HalvesDiffer: It is a card's half-removed entry, which may refer to another key.
    """
    if not token.capabilities.can_copy:
        token_key_match.require_safe_to_destroy(pair.private, token.objects)
    elif pair.private.attributes.get("modifiable") is False:
        key_removal.destroy_on_token(permit, pair)
        return
    with token.notes.reserve_label(objects.REMOVED, permit.reason) as label:
        key_removal.destroy_on_token(permit, pair, label)


def destroy_duplicate(pair: Pair, remaining: TokenObject) -> None:
    """Destroy a key pair once another object has proven to be the same private key. A later run needs no note.

    Raises:
        TokenError, KeyUnreadable, HalvesDiffer: The remaining copy does not work, or the token refuses.
    """
    if pair.private.handle.handle == remaining.handle.handle:
        raise TokenError(
            f"the token has merged the key {pair.private.label!r} with its copy {remaining.label!r}, so the key is "
            "kept. Keys cannot be rotated safely on this token; declare a new key with another label"
        )
    _verify(remaining)
    duplicate = VerifiedDuplicate(str(remaining.key_id), remaining.label)
    permit = key_removal.grant(duplicate.key_id, [duplicate])
    if permit is not None:
        key_removal.destroy_on_token(permit, pair)


def _verify(key: TokenObject) -> None:
    """Raise unless a private key matches its public key. It must prove that by an operation, if it has one to test."""
    flags = key.attributes
    has_test = flags.get("sign") or flags.get("decrypt") or (flags.get("derive") and key.key_type == "EC")
    if has_test and not flags.get("always_authenticate"):
        token_key_match.prove_match(key)
    else:
        token_key_match.require_match(key)


def remove_leftovers(token: OpenToken) -> None:
    """Destroy the objects whose creation or removal was interrupted, and report each that remains."""
    token.unproven_keys = []
    labels_to_retry = []
    for leftover in sorted(token.leftovers, key=lambda item: item.kind != "private_key"):
        others = [other for other in (*token.objects, *token.leftovers) if other is not leftover]
        try:
            if leftover.kind == "private_key" and not leftover.unfinished:
                _remove_private_key(token, leftover, others)
            elif not _is_needed_public_key(token, leftover):
                _remove_fragment(token, leftover, others)
        except (TokenError, HalvesDiffer, KeyUnreadable) as error:
            labels_to_retry.append(leftover.label)
            cause = (
                f"the token {token.facts.label!r} has a leftover entry {leftover.label!r} (ID "
                f"{leftover.object_id}), which happens when a card is pulled out while an object is being "
                f"removed. It is harmless, and could not be removed: {error.cause}"
            )
            messages.report(Message("leftover-token-entry", cause, error.remedy))
    token.notes.remove_all_but(labels_to_retry)


def _remove_private_key(token: OpenToken, key: TokenObject, others: list[TokenObject]) -> None:
    """Destroy a leftover private key. Without a reason, add it to ``token.unproven_keys``, and report it."""
    copies = [other for other in token.list_private_keys(None) if key.key_id and other.key_id == key.key_id]
    if copies and token.capabilities.can_copy:
        _verify(key)
        destroy_duplicate(Pair(key, None), copies[0])
        return

    noted = token.notes.read_reason(key.label)
    key_id = key.key_id or ""
    evidence = [EarlierNote(key_id, key.label, noted.name)] if noted else []
    permit = key_removal.grant(key_id, evidence)
    if permit is None:
        token.unproven_keys.append(key)
    if (
        not token.capabilities.can_copy
    ):  # A card's entry that fails this check must not be removed by the operator either.
        token_key_match.require_safe_to_destroy(key, others)
    if permit is None:
        messages.report(_explain_unproven(token, key))
    else:
        key_removal.destroy_on_token(permit, Pair(key, None))


def _remove_fragment(token: OpenToken, item: TokenObject, others: list[TokenObject]) -> None:
    """Destroy a leftover that is not a complete private key."""
    key_pairs.mark_removed(item)  # A certificate that stays must free its ID.
    is_note = item.kind == "data" and token.capabilities.can_copy  # Only a card's entry can refer to another object.
    if not is_note:
        token_key_match.require_safe_to_destroy(item, others)
    key_pairs.destroy_object(item)


def _is_needed_public_key(token: OpenToken, item: TokenObject) -> bool:
    """Return whether a leftover may be the only public key of a private key that stays."""
    if item.kind != "public_key":
        return False
    for key in token.unproven_keys:
        # A draft's two objects get their ID one after the other.
        if key.object_id == item.object_id or (key.label == item.label and key.label != objects.REMOVED):
            return True
    owners = [key for key in token.list_private_keys(None) if key.object_id == item.object_id]
    return any(token.get_pair(key).public is None for key in owners)


def _explain_unproven(token: OpenToken, key: TokenObject) -> Message:
    """Return the message for a key that has a temporary label, with the way to remove it."""
    location = uri.build_key_uri(token.library, token.facts.serial, token.facts.label, key.label, key.object_id)
    origin = "An interrupted run may have left it, or it was in use and has lost its label"
    if key.key_id is None or key.problem or not key.object_id:
        cause = f"{location}: this key is kept, because nothing proves that it is dispensable. {origin}"
        remedy = Remedy(
            "If it is dispensable, delete it with the token's own tool, since it lacks an ID or a matching public key"
        )
        return Message("key-not-proven-dispensable", cause, remedy, place=location)
    kept = removal_reasons.explain_kept(location, key.key_id, is_ca=False)
    remedy = kept.remedy + "; an unarchived key that can decrypt also needs destroy_unarchived: true"
    return replace(kept, cause=f"{kept.cause}. {origin}", remedy=remedy)
