# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the predecessors of a rotated key, and assess whether each may have encrypted data.

A key that no rotation on this host has recorded as replaced (replaced_keys.py) is left alone. It is reported
unless it is an overwritten key that has been recovered. On a shared HSM, the controller looks for another host's
rotation (plugin_utils/_lifecycle/rotation/inherited_keys.py).
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from ..._base import messages, receipt_files
from ..._base.errors import StateError
from ..._base.locations.location import KeyLocation, build_predecessor_name
from ..._base.messages import Message
from ..._base.model import KeyFacts
from ..._base.remedies import Remedy
from ..._pki.ca import ca_history
from ..._protocol.key_rotation import KeyItem, PredecessorRow
from ..key_access import key_removal
from . import rotation_files
from .replaced_keys import Replacement
from .store import RotatingStore, Rotation, StoredKey

HOW_TO_REMOVE = Remedy(
    "To remove it, use private_key with state: absent, which refuses if it is the only copy of a decryption key"
)
#: For a key whose store records no time, so that a rotation by date includes it once. The vault has better times.
UNKNOWN_TIME = "1970-01-01T00:00:00Z"


@dataclass(frozen=True)
class Predecessor:
    """An old key, and either the digest of its sealed key in this host's receipt or the assessment of its removal."""

    key: StoredKey
    sealed_key: str | None
    removal: key_removal.Removal | None


def inspect(keys: Sequence[tuple[RotatingStore, Rotation]], state_dir: str) -> list[list[Predecessor]]:
    """Return the predecessors of each key."""
    found = []
    unarchived = []
    for store, rotation in keys:
        listed = [(old, read_sealed_key_digest(old.facts, state_dir)) for old in store.list_predecessors(rotation)]
        found.append(listed)
        # An archived key may have encrypted data, so the evidence need not be searched for each of many.
        unarchived += [(old, rotation.item) for old, sealed_key in listed if not sealed_key]

    removals = iter(inspect_removals(unarchived, state_dir))
    inspected = []
    for listed in found:
        inspected.append([Predecessor(old, digest, None if digest else next(removals)) for old, digest in listed])
    return inspected


def build_rows(
    rotation: Rotation,
    found: Sequence[Predecessor],
    replacements: Mapping[str, Replacement],
    state_dir: str,
) -> list[PredecessorRow]:
    """Describe each predecessor. ``replacements`` has, by key ID, those that this host has recorded."""
    needs_record = not KeyLocation.of_item(rotation.item).capabilities.holds_key_history
    rows = []
    for predecessor in found:
        old, sealed_key, removal = predecessor.key, predecessor.sealed_key, predecessor.removal
        replaced = replacements.get(old.facts.key_id)
        is_ca = removal is not None and removal.is_ca
        # The host of a shared HSM may have joined later, and the controller names a CA's key.
        lacks_record = replaced is None and needs_record and not rotation.item["shared_hsm"] and not is_ca
        if lacks_record and not (sealed_key and _was_overwritten(old, rotation.location, state_dir)):
            cause = f"{old.location}: this host has no record that a rotation replaced it, so it is kept"
            messages.report(Message("unrecorded-predecessor", cause, HOW_TO_REMOVE, old.location, old.facts.key_id))
        if is_ca:
            _report_hidden_ca_key(rotation.item, old.facts.key_id)
        row = PredecessorRow(
            key=old.location,
            key_id=old.facts.key_id,
            replaced=replaced.on_host if replaced else None,
            replaced_on_controller=replaced.on_controller if replaced else None,
            signs=removal is not None and removal.reason is None,
            is_ca=is_ca,
            # Tokens report every signing usage as "signature".
            may_be_issuer=sealed_key is None and old.facts.bound_usage in (None, "signature"),
            archived=sealed_key,
            modified=old.modified or UNKNOWN_TIME,
        )
        rows.append(row)
    return rows


def _was_overwritten(old: StoredKey, location: str, state_dir: str) -> bool:
    """Return whether an old key's receipt still names the location of the key in use. A rotation would change that."""
    receipt = receipt_files.read_receipt(state_dir, old.facts.key_id)
    return receipt is not None and receipt.place == receipt_files.normalize_location(location)


def _report_hidden_ca_key(item: KeyItem, key_id: str) -> None:
    """Warn of a CA's former key in ``rotation_dir`` that lacks the note through which the CA finds it."""
    path = item["certificate"]
    if not (path and item["rotation_dir"]) or ca_history.has_kept_key(path, key_id):
        return
    if not os.path.lexists(build_predecessor_name(rotation_files.build_base_path(item, "certificate"), key_id)):
        return
    expected = KeyLocation.of_item(item).locate_predecessor(key_id)
    cause = "A CA's former key neither revokes nor signs its CRL, because the CA does not know of it"
    remedy = Remedy(
        f"Move its files out of {item['rotation_dir']}, so that the key is {expected} and its certificate "
        f"{build_predecessor_name(path, key_id)}"
    )
    messages.report(Message("hidden-former-ca-key", cause, remedy, item["key"], key_id))


def inspect_removals(old_keys: Sequence[tuple[StoredKey, KeyItem]], state_dir: str) -> list[key_removal.Removal]:
    """Check whether data may be encrypted to each replaced key, so that deleting it would lose the data.

    A result's ``reason`` says why that may be so, and is None if the key has only signed. A rotation keeps more keys
    than ``state: absent`` does, because the operator has not asked for their removal.

    Keys in the same directories share one search. Others do not, so that one directory's files cannot use up the limits
    of the search in another.
    """
    removals = {}
    by_directories: dict[tuple[str, ...], dict[int, key_removal.Candidate]] = {}
    for index, (old, item) in enumerate(old_keys):
        key_id = old.facts.key_id
        try:
            receipt_files.read_receipt(state_dir, key_id)
        except StateError as error:  # even a damaged receipt shows that the key was archived
            removals[index] = key_removal.Removal(
                old.location, key_id, str(error), None, is_signing_key=False, is_waived=False
            )
            continue
        candidate = _build_candidate(old, item)
        by_directories.setdefault(tuple(map(os.path.dirname, candidate.paths)), {})[index] = candidate

    for candidates in by_directories.values():
        for index, removal in zip(candidates, key_removal.inspect(list(candidates.values()), state_dir)):
            removals[index] = _add_reason_to_keep(removal, *old_keys[index])
    return [removals[index] for index in range(len(old_keys))]


def inspect_removal(old: StoredKey, item: KeyItem, state_dir: str) -> key_removal.Removal:
    """Do as ``inspect_removals`` does, for one key in a store that has no directory to search."""
    return inspect_removals([(old, item)], state_dir)[0]


def _build_candidate(old: StoredKey, item: KeyItem) -> key_removal.Candidate:
    certificates = rotation_files.list_old_public_files(item, old.facts.key_id)
    paths = [location for location in (old.location, item["key"]) if KeyLocation.parse(location).file]
    if not paths:
        # A store that cannot rename the key destroys it at the switch, when its certificate still has the name in use.
        certificates += [path for path in (item["certificate"], item["request"]) if path]
    return key_removal.Candidate(old.location, old.facts, item["usage"], paths, certificates)


def _add_reason_to_keep(removal: key_removal.Removal, old: StoredKey, item: KeyItem) -> key_removal.Removal:
    if removal.reason:
        return removal
    if item["old_keys"] == "keep":
        return replace(removal, reason="its item has old_keys: keep")
    return replace(removal, reason=old.reason_to_keep)


def read_sealed_key_digest(facts: KeyFacts, state_dir: str) -> str | None:
    """Return the digest of the sealed key in this host's receipt, or None if the receipt is missing or damaged.

    The digest distinguishes this host's archive record from records that others have written for the same key.
    """
    try:
        receipt = receipt_files.read_receipt(state_dir, facts.key_id)
    except StateError:  # a removal or a switch that needs the receipt reads it again, and reports the damage
        return None
    return receipt.sealed_key if receipt else None
