# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the keys that a retirement removes from a host, and check that none of them would be lost."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import SIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_removal import Removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.host_retirement import OldKeyRow, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import AGE, TSS2
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    build_predecessor_name,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import uri
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import location_notes, records, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._disks import slot_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents.host_keys import (
    FoundKey,
    SearchResult,
    explain_token_access,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import explanations, removal_check
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


@dataclass(frozen=True)
class KeyToRemove:
    """A key that the retirement removes from the host.

    Attributes:
        declared: The key of keyops_keys whose options apply to it, or the key itself if there is none.
        is_waived: Whether ``destroy_unarchived`` allows its removal even if it cannot be recovered.
    """

    key: FoundKey
    declared: FoundKey
    is_waived: bool

    @property
    def is_readable(self) -> bool:
        """Whether private_key can read the key. Unlike the search, it tries only the passphrase of the key's item."""
        lacks_passphrase = bool(self.key.row.get("encrypted")) and not self.declared.is_declared
        return bool(self.key.key_id) and not lacks_passphrase

    def is_kept_predecessor(self, kept: Collection[str]) -> bool:
        """Return whether this is an old key of one of these items, and its loss is not accepted."""
        is_predecessor = self.key.key_id is not None and self.key.key_id[:16] in self.key.path
        return is_predecessor and self.declared.path in kept and not self.is_waived

    def build_row(self) -> Row:
        """Return the entry of the module's ``results`` that tells the playbook to remove this key from a retiring host.

        The filter retired_keys reads it.
        """
        location = self.key.path
        if self.key.key_id and self.key.row.get("container") == "age":
            location = age_locations.locate(location, self.key.key_id)
        old = OldKeyRow(key=location, key_id=self.key.key_id, retire=True, expendable=self.is_waived)
        return {"key": self.declared.path, "old": [old]}


def list_items_that_keep(declared: object) -> set[str]:
    """Return the locations of the items with ``old_keys: keep`` in a host's unvalidated ``keyops_keys``."""
    locations = set()
    for item in declared if isinstance(declared, list) else ():
        if isinstance(item, Mapping) and item.get("old_keys") == "keep":
            locations.add(str(item.get("key")))
    return locations


def find_keys_to_remove(
    search: SearchResult, host_key_ids: Collection[str], waived: Collection[str]
) -> list[KeyToRemove]:
    """Return the keys to remove from a host that is taken out of service.

    These are the keys that the Ansible inventory configures for it, their old and next keys from key rotations, and
    other files with one of the keys in ``host_key_ids``.

    Args:
        search: The keys that a search of the host found.
        waived: The paths or URIs of the keys that the user allows to be removed even if they are not archived.
    """
    declared_keys = [key for key in search.keys if key.is_declared]
    # A waiver also covers the old keys of an item whose own file is gone.
    waived_keys = [FoundKey(path, None, is_declared=True, row={}) for path in waived]
    keys_to_remove = []
    for key in search.keys:
        if not key.is_declared and not _can_remove_alone(key):
            continue  # the report lists it among the keys that stay
        origin = key if key.is_declared else _find_rotated(key, declared_keys + waived_keys)
        # An export or an imported file is not the host's own, and private_key removes no undeclared keystore.
        if origin is None and key.key_id in host_key_ids and key.row.get("container") != "pkcs12":
            origin = _find_original(key, declared_keys)
        if origin is not None:
            keys_to_remove.append(KeyToRemove(key, origin, origin.path in waived))
    return keys_to_remove


def _can_remove_alone(key: FoundKey) -> bool:
    """Return whether private_key can remove an undeclared key, and nothing else with it."""
    container = key.row.get("container")
    if container == AGE:  # only its line is removed
        return key.key_id is not None
    return container != TSS2 and not key.may_share_file


def _find_original(key: FoundKey, declared_keys: Sequence[FoundKey]) -> FoundKey:
    """Return the key configured in the inventory (``declared_keys``) that has the same key ID, or else ``key``."""
    for candidate in declared_keys:
        if candidate.key_id == key.key_id:
            return candidate
    return key


def _find_rotated(key: FoundKey, declared_keys: Sequence[FoundKey]) -> FoundKey | None:
    """Return the key configured in the inventory whose predecessor or successor is in the file ``key``, or None.

    A key rotation names such a file like the configured one, followed by ``.next`` or by the start of its own key ID.
    """
    short_key_id = (key.key_id or "")[:16]
    for candidate in declared_keys:
        if key.path == age_locations.locate(location_notes.normalize(candidate.path), short_key_id):
            return candidate
        name = os.path.basename(candidate.path)
        if key.path.endswith((f"{name}.next", f"{name}.{short_key_id}")):
            return candidate
    return None


def list_old_token_keys(vault: Vault, host: str, selected: Sequence[KeyToRemove]) -> list[KeyToRemove]:
    """Return the old keys that key rotations have left on the host's tokens, which a file search does not find.

    They are taken from the vault's rotation records, for the token keys in ``selected`` (the keys already chosen for
    removal). Nothing is known about their usage, so only the module private_key checks that removing them is safe.
    """
    token_keys = {}
    for item in selected:
        if item.key.is_declared and reference.is_token(item.key.path):
            token_keys[item.key.path] = item
    if not token_keys:
        return []

    rotations = [note for note in key_notes.read_replacements(vault, (), host) if note["key"] in token_keys]
    key_ids = {rotation["key_id"] for rotation in rotations}

    # A rotation destroys a signing key. An archived key that the vault no longer expects on the host was removed.
    archived = {key_id for key_id, revisions in records.read_valid(vault, key_ids).items() if revisions}
    destroyed = signing_register.find_registered(vault, key_ids)
    removed = archived - set(location_notes.find_expected(vault, host).values())
    already_selected = {item.key.key_id or "" for item in selected}
    skipped = destroyed | removed | already_selected

    old_keys = []
    for rotation in rotations:
        key_id = rotation["key_id"]
        if key_id in skipped:
            continue
        location = rotation["key"]
        current = token_keys[location]
        old_label = build_predecessor_name(reference.parse(location).uri.label, key_id)
        old_key = FoundKey(uri.rename(location, old_label), key_id, is_declared=False, row={})
        old_keys.append(KeyToRemove(old_key, current.declared, current.is_waived))
    return old_keys


def list_unrecoverable(survey: Survey, key_ids: Collection[str]) -> list[str]:
    """Return a line with cause and remedy for each given archived key that the current recovery agents cannot recover.

    ``survey`` is the assessment of all keys in the archive.
    """
    lines = []
    for key_id in sorted(survey.keys.keys() & key_ids):
        assessed = survey.keys[key_id]
        if assessed.needs_attention:
            cause = explanations.explain_obstacle(assessed, survey.roster)
            lines.append(
                f"{explanations.format_key_name(assessed.key)} (key {key_id[:16]}): {cause.text}. {cause.remedy}"
            )
    return lines


def describe_volumes(survey: Survey, host: str) -> list[str]:
    """Return a line for each of a host's volumes that has a disk key."""
    lines = []
    for note in slot_notes.find_current(survey.slot_notes.get(host, ())).values():
        state = f"is STALE: {note.problem}" if note.state == slot_notes.STALE else f"stays in keyslot {note.slot}"
        lines.append(f"{host}:{note.device} (UUID {note.uuid}): the disk key {note.key_id[:16]} {state}")
    return lines


def require_recoverable(
    vault: Vault,
    recovery_groups: Sequence[Mapping[str, Any]],
    keys: Sequence[KeyToRemove],
    unrecoverable: Sequence[str],
) -> None:
    """Raise NotArchivedRefused if removing these keys from a retiring host could lose one that is needed to decrypt.

    The module private_key repeats this check on the host, where it sees each key's file and certificates.

    Args:
        unrecoverable: A message for each of the host's archived keys that cannot be recovered and was not found on it.
            The host may have a copy that the search has missed.
    """
    removals = [_build_removal(item) for item in keys if item.key.key_id and item.key.row]
    refusals: list[KeyopsError] = list(removal_check.find_refusals(vault, recovery_groups, removals).values())
    for item in keys:
        if item.key.library_problem:
            refusals.append(NotArchivedRefused(item.key.library_problem))
        elif item.key.read_problem and reference.is_token(item.key.path):
            refusals.append(NotArchivedRefused(f"{item.key.read_problem}. {explain_token_access()}"))
        elif not item.is_readable:
            move = offer("move the file away, and keep it", "move_file", path=item.key.path)
            if item.key.support_problem:
                problem = f"{item.key.support_problem}. To retire the host, {move}"
            else:
                path = escape_controls(item.key.path)
                problem = f"{path}: it cannot be read. Give its passphrase in keyops_keys; or {move}"
            refusals.append(NotArchivedRefused(f"{problem}: it may be the only copy"))
    for line in unrecoverable:
        refusals.append(NotArchivedRefused(escape_controls(line.removesuffix("."))))

    if refusals:
        raise NotArchivedRefused(f"Nothing was changed. {removal_check.join_refusals(refusals)}.")


def _build_removal(item: KeyToRemove) -> Removal:
    """Describe a key for the check that its removal loses no encrypted data."""
    # A copy is described by the declared key, whose usage and certificate the search knows.
    described = item.declared if item.declared.key_id == item.key.key_id else item.key
    receipt = described.evidence.get("receipt")
    sealed_key = None
    if isinstance(receipt, Mapping):
        sealed_key = str(receipt.get("sealed_key"))
    return Removal(
        key=item.key.path,
        key_id=str(item.key.key_id),
        reason=described.reason_to_keep,
        sealed_key=sealed_key,
        is_signing_key=described.row.get("usage") in SIGNING,
        is_waived=item.is_waived,
    )
