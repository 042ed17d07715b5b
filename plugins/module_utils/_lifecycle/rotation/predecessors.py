# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the predecessors of a rotated key, and assess whether each may have encrypted data.

A key that no rotation on this host has recorded as replaced (replaced_keys.py) is left alone. It is reported
unless it is an overwritten key that has been recovered. On a shared HSM, the controller looks for another host's
rotation (plugin_utils/_lifecycle/rotation/inherited_keys.py).
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import replace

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


def build_rows(
    store: RotatingStore,
    rotation: Rotation,
    replacements: Mapping[str, Replacement],
    state_dir: str,
) -> list[PredecessorRow]:
    """Describe each predecessor. ``replacements`` has, by key ID, those that this host has recorded."""
    needs_record = not KeyLocation.of_item(rotation.item).capabilities.holds_key_history
    rows = []
    for old in store.list_predecessors(rotation):
        replaced = replacements.get(old.facts.key_id)
        sealed_key = read_sealed_key_digest(old.facts, state_dir)
        # An archived key may have encrypted data, so the evidence need not be searched for each of many.
        removal = None if sealed_key else inspect_removal(old, rotation.item, state_dir)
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


def inspect_removal(old: StoredKey, item: KeyItem, state_dir: str) -> key_removal.Removal:
    """Check whether data may be encrypted to a key that a rotation replaces, so that deleting it would lose the data.

    The result's ``reason`` says why that may be so, and is None if the key has only signed. A rotation keeps more keys
    than ``state: absent`` does, because the operator has not asked for their removal.
    """
    facts = old.facts
    certificates = rotation_files.list_old_public_files(item, facts.key_id)
    paths = [location for location in (old.location, item["key"]) if KeyLocation.parse(location).file]
    if not paths:
        # A store that cannot rename the key destroys it at the switch, when its certificate still has the name in use.
        certificates += [path for path in (item["certificate"], item["request"]) if path]

    candidate = key_removal.Candidate(old.location, facts, item["usage"], paths, certificates)
    try:
        removal = key_removal.inspect([candidate], state_dir)[0]
    except StateError as error:  # even a damaged receipt shows that the key was archived
        return key_removal.Removal(old.location, facts.key_id, str(error), None, is_signing_key=False, is_waived=False)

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
