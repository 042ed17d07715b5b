# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of key_rotation: rotate keys in files. rotation_files.py defines the file names.

- The step ``look`` inspects each key, its successor, its predecessors and their certificates. It changes nothing, and
  is the only step of key_rotation_info.
- The step ``switch`` activates a successor. The successor must be a valid key. If the key has a certificate, the
  successor must have a valid one of its own. A nonsigning successor must have the archive that the controller has
  confirmed and that this host's receipt names. In this order:

  0. Rewrite the successor and its certificate in the form of the old files (key_formats.py, rotation_certificates.py).
     What cannot be kept is refused beforehand (switch_obstacles.py).
  1. Set the successor's mode, owner, group and extended attributes; copy those of the old certificate and CSR to the
     new ones. Record that the old key is replaced, and that the switch is pending.
  2. Link the old key, certificate and CSR to the names under which they are kept.
  3. Rename the successor to the key's name, and then its certificate and CSR likewise.

- The step ``announced`` follows the notification of the services. It removes an old signing key with its CSR, and then
  the record of the pending switch. The new key must be active and valid. Only a key that this host has recorded as
  replaced (replaced_keys.py) is removed, and a declared usage alone destroys no key: the key must be known to sign,
  and no evidence (key_removal.py) may show that it could have encrypted. The old certificate is always kept.

After a kill in 3, the successor is already active; the next run sees that from the pending switch, and continues. While
a switch is pending, the step ``switch`` reports "changed", so that the services are notified.

The steps ``switch`` and ``announced`` hold the rotation lock. Between them, key_restore.py can undo the switch. Keys on
tokens have the same steps (rotation_on_tokens.py), and so do age identities (rotation_in_age_files.py).
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING, can_only_sign
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    KeyExists,
    NotArchivedRefused,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles, key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    MAX_KEY_FILE_SIZE,
    choose_next_protection,
    load_validated,
    read_facts,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, usage_attribute
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import (
    predecessors,
    replaced_keys,
    rotation_certificates,
    rotation_files,
    rotation_relay,
    switch_files,
    switch_obstacles,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    build_predecessor_name,
    build_successor_name,
)


@dataclass(frozen=True)
class _ObservedKey:
    """One item of ``keys``, and the key files that exist for it.

    Attributes:
        current: The facts of the key in use.
        successor: The facts of its successor.
        pending_switch: The recorded switch that has not been announced yet.
        problem: Why the successor's certificate cannot be used.
    """

    item: protocol.KeyItem = field(repr=False)
    path: str
    current: KeyFacts | None
    successor: KeyFacts | None
    pending_switch: rotation_files.PendingSwitch | None
    problem: str | None

    @property
    def next_path(self) -> str:
        """The path of the new key file that will replace this key in a rotation."""
        return build_successor_name(rotation_files.build_base_path(self.item, "key"))

    @property
    def is_age(self) -> bool:
        """Whether the key is the first identity of an age identity file."""
        return self.item.get("format") == "age"

    def get_predecessor_path(self, key_id: str, option: rotation_files.FileOption = "key") -> str:
        """Return the path at which a replaced key, or its certificate or CSR, is kept."""
        if self.is_age:
            return age_locations.locate(self.path, key_id)
        return build_predecessor_name(rotation_files.build_base_path(self.item, option), key_id)

    @property
    def switched(self) -> bool:
        """Whether a key rotation has already moved the new key to the old key's path, but has yet to clean up."""
        return (
            self.pending_switch is not None
            and self.current is not None
            and self.pending_switch.key_id == self.current.key_id
        )

    @property
    def state(self) -> str:
        """The state of the key's rotation: ``missing``, ``current``, ``waiting``, ``ready`` or ``switched``.

        ``current`` means that there is no new key yet. A new key is ``waiting`` for a usable certificate, ``ready`` to
        be activated, or already activated (``switched``) in an unfinished rotation.
        """
        if self.switched:
            return "switched"
        if self.successor is not None:
            return "waiting" if self.problem else "ready"
        return "current" if self.current else "missing"


def run(task: HostTask[protocol.RotationOptions]) -> AnyFlowResult:
    """Run the key rotation step that the controller requests: inspect keys, activate the new keys, or clean up."""
    return rotation_relay.run_step(_run_on_all_keys, task)


def _run_on_all_keys(task: HostTask[protocol.RotationOptions], state_dir: str) -> AnyFlowResult:
    """Run the requested key rotation step for keys on tokens, then for key files; report in the task's key order."""
    items = task.params["keys"]
    token_items = [item for item in items if reference.is_token(item["key"])]
    if not token_items:
        return _run_on_files(task, items, state_dir)
    # Not at the top: key files need no token code.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_on_tokens

    token_warnings: list[str] = []
    token_rows = rotation_on_tokens.run(token_items, task, state_dir, token_warnings)
    rows = {row["key"]: row for row in token_rows}

    file_items = [item for item in items if item["key"] not in rows]
    file_result = _run_on_files(task, file_items, state_dir)
    for row in file_result.results:
        rows[row["key"]] = row

    changed = file_result.changed
    if not changed and task.step != protocol.INSPECT.name:
        changed = any(cast(protocol.Row, row)["changed"] for row in rows.values())
    results = [rows[item["key"]] for item in items]
    return replace(file_result, changed=changed, results=results, warnings=[*token_warnings, *file_result.warnings])


def _run_on_files(
    task: HostTask[protocol.RotationOptions], items: list[protocol.KeyItem], state_dir: str
) -> AnyFlowResult:
    """Run the requested rotation step for key files: inspect them, activate the new keys, or clean up.

    All keys are checked before the first one is changed.
    """
    if any(item.get("pin") is not None for item in items):
        raise OptionError("pin: a key file has a passphrase, not a PIN: give passphrase")
    keys = [_inspect_key(item, state_dir) for item in items]
    if len({key.path for key in keys}) != len(keys):
        raise OptionError(f"keys: two items name the same file; {offer('name it once', 'correct')}")

    warnings: list[str] = []
    if task.step == protocol.INSPECT.name:
        inspection_rows = [_build_inspection_row(key, state_dir, warnings) for key in keys]
        return FlowResult(False, inspection_rows, warnings=warnings)

    if task.step == protocol.SWITCH.name:
        for key in keys:
            _check_may_switch(key, state_dir, task.read_relay(protocol.SWITCH)["confirmed"])
        rows = [_switch(key, state_dir, warnings) for key in keys]
        return FlowResult(True, rows, warnings=warnings)

    if task.step == protocol.ANNOUNCED.name:
        for key in keys:
            _require_valid_new_key(key)
        request = task.read_relay(protocol.ANNOUNCED)
        rows = [_finish_rotation(key, state_dir, request["recorded"], warnings) for key in keys]
        return FlowResult(any(row["changed"] for row in rows), rows, warnings=warnings)

    raise OptionError("step: this module is called by its action plugin only")


def _inspect_key(item: protocol.KeyItem, state_dir: str) -> _ObservedKey:
    """Read a key file and the new key that is to replace it; raise an error if the file cannot be rotated."""
    path = reference.parse_path(item["key"]).path
    if os.path.islink(path):
        raise FileError(
            f"{path}: it is a symbolic link, and only a regular file can be rotated; give the path of the file itself"
        )

    next_path = build_successor_name(rotation_files.build_base_path(item, "key"))
    current = read_facts(age_locations.get_reference({**item, "key": path}), item["passphrase"])
    successor = read_facts(next_path, item["passphrase"])
    if (
        current
        and current.container == "pkcs12"
        and (not key_bundles.is_requested(item) or _may_encrypt(current, item))
    ):
        raise OptionError(
            f"{path}: a key in a keystore can be rotated only if it signs or authenticates, and certificate is the "
            "same path"
        )

    pending = rotation_files.read_pending_switch(state_dir, path)
    if pending and current and pending.key_id == current.key_id and rotation_files.is_same_file(path, next_path):
        successor = None  # an interrupted restore has left this link
    if (
        item.get("format")
        and pending
        and current
        and successor
        and pending.key_id == current.key_id == successor.key_id
    ):
        successor = None  # an interrupted switch has left this file
    problem = rotation_certificates.find_problem(item) if successor else None
    return _ObservedKey(item, path, current, successor, pending, problem)


def _build_inspection_row(key: _ObservedKey, state_dir: str, warnings: list[str]) -> protocol.InspectionRow:
    """Describe for the controller a key in use, the new key that is to replace it, and the old keys it replaced."""
    stray_path = build_successor_name(key.path)
    if key.item["rotation_dir"] and os.path.lexists(stray_path):
        warnings.append(
            f"{stray_path}: this successor is outside rotation_dir, and is ignored. {predecessors.HOW_TO_REMOVE}"
        )

    next_key_id = None
    next_modified = None
    next_receipt = None
    if key.successor:
        next_key_id = key.successor.key_id
        next_modified = rotation_files.read_modification_time(key.next_path)
        next_receipt = _receipts.read_receipt(state_dir, next_key_id)
    archived = predecessors.read_sealed_key_digest(key.current, state_dir)

    key_id = None
    algorithm = None
    modified = None
    usage = key.item["usage"]
    if key.current:
        key_id = key.current.key_id
        algorithm = key.current.algorithm
        modified = rotation_files.read_modification_time(key.path)
        usage = _find_usage(key.current, key.item)

    return {
        "archived": archived,
        "key": key.item["key"],
        "next": key.next_path,
        "state": key.state,
        "problem": key.problem,
        "key_id": key_id,
        "algorithm": algorithm,
        "usage": usage,
        "modified": modified,
        **rotation_certificates.describe_current(key.item, key_id, state_dir),
        "foreign": _is_foreign(key, state_dir),
        "has_public_files": rotation_certificates.has_public_files(key.item),
        "begun": key.pending_switch is not None,
        "old_key_id": key.pending_switch.old_key_id if key.pending_switch and key.switched else None,
        "next_key_id": next_key_id,
        "next_algorithm": key.successor.algorithm if key.successor else None,
        "next_modified": next_modified,
        "next_issuer_id": rotation_certificates.read_successor_issuer_id(key.item, next_key_id, state_dir),
        "next_archived": next_receipt.sealed_key if next_receipt else None,
        "needs_archive": bool(key.successor and key.item["archive"] and _may_encrypt(key.successor, key.item)),
        "obstacle": switch_obstacles.find(key.item, key_id) if key_id and not key.switched else None,
        "old": _list_predecessors(key, state_dir, warnings),
    }


def _list_predecessors(key: _ObservedKey, state_dir: str, warnings: list[str]) -> list[protocol.PredecessorRow]:
    if key.is_age:
        # Not at the top: most hosts have no age identities.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_in_age_files

        return rotation_in_age_files.build_rows(key.path, state_dir)
    return list(predecessors.build_rows(key.path, key.item, state_dir, warnings))


def _is_foreign(key: _ObservedKey, state_dir: str) -> bool:
    """Return whether another program generated the key in use: it has no usage mark, and no rotation removed that."""
    if key.current is None or key.current.bound_usage is not None:
        return False
    return key.current.container != "traditional" or not replaced_keys.read(state_dir, key.path)


def _find_usage(facts: KeyFacts, item: protocol.KeyItem) -> str | None:
    """Return a key's purpose, such as ``signature``: as embedded in its file, or else its option ``usage``, or None."""
    return facts.bound_usage or item["usage"]


def _may_encrypt(facts: KeyFacts, item: protocol.KeyItem) -> bool:
    """Return whether data may be encrypted to the key, which is assumed unless it is known to be a signing key."""
    usage = _find_usage(facts, item)
    if usage in usage_attribute.USAGE_BITS:
        return usage in NONSIGNING
    return not can_only_sign(facts.algorithm)


def _check_may_switch(key: _ObservedKey, state_dir: str, confirmed: Mapping[str, str]) -> None:
    """Raise an error if replacing a key file in a rotation would fail, or could lose a certificate or encrypted data.

    Args:
        confirmed: By key ID, the digest of each new key's encrypted copy that the controller found in the key archive.
    """
    if key.switched or key.successor is None or key.problem:
        return
    if key.current is None:
        raise KeyExists(
            f"{key.path}: a successor exists, but there is no key to replace; generate one with private_key"
        )
    if key.current.key_id == key.successor.key_id:
        remedy = offer("remove this copy and run again", "remove_file", path=key.next_path)
        raise KeyExists(f"{key.next_path}: is a copy of the current key {key.path}, not a successor; {remedy}")

    switch_obstacles.check(key.item, key.current.key_id)
    load_validated(key.next_path, key.item["passphrase"])
    next_file, mode, owner, group = _choose_attributes(key)
    safe_files.needs_attribute_change(next_file, mode, owner, group)  # raises if this process may not set them

    if _may_encrypt(key.successor, key.item) and key.item["archive"]:
        receipt = _receipts.read_receipt(state_dir, key.successor.key_id)
        if receipt is None or confirmed.get(key.successor.key_id) != receipt.sealed_key:
            raise NotArchivedRefused(
                f"{key.next_path}: the new key {key.successor.key_id[:16]}... is not activated until its archive is "
                "confirmed; archive it with key_archive, or set archive: false"
            )


def _switch(key: _ObservedKey, state_dir: str, warnings: list[str]) -> protocol.Row:
    """Replace a key, its certificate and its CSR with the new ones if those are ready, or resume doing so."""
    pending = key.pending_switch
    if pending is None or not key.switched:
        if key.current is None or key.successor is None or key.problem:
            return _build_result_row(key, key.state, False)
        old_key_id = key.current.key_id
        pending = rotation_files.PendingSwitch(key.path, key.successor.key_id, old_key_id)
        if key.is_age:
            # Not at the top: most hosts have no age identities.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_in_age_files

            rotation_in_age_files.switch(key.item, key.next_path, pending, state_dir)
        else:
            warnings += _convert_successor(key, key.current, key.successor)  # 0
            _switch_files(key, pending, state_dir)

    _complete_switch(key, pending)
    return _build_result_row(key, "switched", True, pending)


def _switch_files(key: _ObservedKey, pending: rotation_files.PendingSwitch, state_dir: str) -> None:
    """Record the switch, keep the old files, and give the successor the key's name."""
    _set_successor_attributes(key)  # 1
    short_key_ids = {path[-16:] for path, _base_path in rotation_files.list_predecessor_candidates(key.item)}
    replaced_keys.add(state_dir, key.path, pending.old_key_id, short_key_ids)
    rotation_files.write_pending_switch(state_dir, pending)
    rotation_files.create_hard_link(key.path, key.get_predecessor_path(pending.old_key_id))  # 2
    switch_files.preserve_public_files(key.item, pending.old_key_id)
    rotation_files.move(key.next_path, key.path)  # 3


def _complete_switch(key: _ObservedKey, pending: rotation_files.PendingSwitch) -> None:
    """Do what remains once the successor is active."""
    if key.is_age:
        # Not at the top: most hosts have no age identities.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_in_age_files

        rotation_in_age_files.remove_successor_file(key.path, key.next_path)
    else:
        switch_files.complete_switch(key.item, pending)


def _convert_successor(key: _ObservedKey, current: KeyFacts, successor: KeyFacts) -> list[str]:
    """Rewrite the successor and its certificate in the form that the services read now, and return warnings."""
    # Not at the top: most runs switch no key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import key_formats

    warnings = rotation_certificates.convert_successor(key.item, successor.key_id)
    leaf = None
    if current.container == "traditional":
        leaf = rotation_certificates.read_successor_leaf(key.item, successor.key_id)
    warnings += key_formats.convert_successor(key.item, current, successor, key.next_path, leaf)
    if key_bundles.is_requested(key.item):
        rotation_certificates.bundle_successor(key.item, current.key_id)
    return warnings


def _choose_attributes(key: _ObservedKey) -> tuple[safe_files.ExistingFile, int, str | None, str | None]:
    """Return the file of the new key in a key rotation, and the mode, owner and group that it must get.

    These come from the task's options, or else from the old key's file.

    Raises:
        OptionError: The option ``mode`` is not valid for a key file.
        FileError: A file cannot be read, or no longer exists.
    """
    old = safe_files.read_existing(key.path, MAX_KEY_FILE_SIZE)
    new = safe_files.read_existing(key.next_path, MAX_KEY_FILE_SIZE)
    if old is None or new is None:
        raise FileError(
            f"{key.path}: another process has removed the key or its successor; {offer('run again', 'repeat')}"
        )
    mode = read_mode(key.item["mode"]) if key.item["mode"] else None
    protection = choose_next_protection(old, mode, key.item["owner"], key.item["group"])
    return new, protection["mode"], protection["owner"], protection["group"]


def _set_successor_attributes(key: _ObservedKey) -> None:
    """Set the mode, owner, group and extended attributes of the successor key, its certificate and its CSR.

    This precedes the renaming, so that a service can read its key at all times.
    """
    next_file, mode, owner, group = _choose_attributes(key)
    if safe_files.needs_attribute_change(next_file, mode, owner, group) or switch_files.may_change_attributes(
        next_file
    ):
        safe_files.set_attributes(next_file, mode, owner, group, extended_attributes_from=key.path)

    rotation_certificates.copy_attributes_to_successor(key.item)


def _build_result_row(
    key: _ObservedKey, state: str, changed: bool, pending: rotation_files.PendingSwitch | None = None
) -> protocol.Row:
    """Build a key's entry in the module's ``results`` after activating its replacement or finishing the rotation.

    ``pending`` has the IDs of the new and the old key, if the key was replaced.
    """
    key_id = None
    old_key_id = None
    old_path = None
    if pending:
        key_id = pending.key_id
        old_key_id = pending.old_key_id
        old_path = key.get_predecessor_path(old_key_id)
    elif key.current:
        key_id = key.current.key_id

    return {
        "key": key.item["key"],
        "state": state,
        "changed": changed,
        "problem": key.problem,
        "certificate": key.item["certificate"],
        "key_id": key_id,
        "old_key_id": old_key_id,
        "old": old_path,
    }


def _require_valid_new_key(key: _ObservedKey) -> None:
    """Raise KeyUnreadable if a newly activated key is invalid, so that its predecessor is not destroyed."""
    if key.switched:
        load_validated(age_locations.get_reference({**key.item, "key": key.path}), key.item["passphrase"])


def _finish_rotation(key: _ObservedKey, state_dir: str, archived_ids: list[str], warnings: list[str]) -> protocol.Row:
    """Clean up after a key rotation, once the services use the new key; return the key's entry in ``results``.

    The old key is removed if it was used only for signing. It is kept if its ID is in ``archived_ids``, because data
    may be encrypted to an archived key. Any warning is appended to ``warnings``.
    """
    if key.pending_switch is None or not key.switched:
        return _build_result_row(key, key.state, False)

    _complete_switch(key, key.pending_switch)  # a restore may have been interrupted
    old_path = key.get_predecessor_path(key.pending_switch.old_key_id)
    facts = read_facts(old_path, key.item["passphrase"])
    if facts is not None and key.item["old_keys"] != "keep":
        reason = _find_reason_to_keep(key, facts, state_dir, archived_ids)
        if reason is None:
            reason = _remove_signing_key(key, facts, state_dir)
        if reason and not _may_encrypt(facts, key.item):
            warnings.append(f"{old_path}: the old key is kept, although it is declared as a signing key: {reason}")
    rotation_files.remove_pending_switch(state_dir, key.path)

    row = _build_result_row(key, "current", True, key.pending_switch)
    is_kept = facts is not None if key.is_age else os.path.lexists(old_path)
    row["old"] = old_path if is_kept else None
    return row


def _remove_signing_key(key: _ObservedKey, facts: KeyFacts, state_dir: str) -> str | None:
    """Remove a replaced key and its CSR; or keep both, and return why the key may have encrypted data."""
    old_path = key.get_predecessor_path(facts.key_id)
    removal = predecessors.inspect_removal(facts, old_path, key.item, state_dir)
    if removal.needs_archive:
        return removal.reason

    permit = key_removal.authorize(removal, confirmed={})
    # The certificate is kept: it is public, and verifies the key's signatures.
    if key.item["request"]:
        safe_files.remove(key.get_predecessor_path(facts.key_id, "request"))
    key_removal.remove_file(permit, facts, old_path)
    return None


def _find_reason_to_keep(key: _ObservedKey, facts: KeyFacts, state_dir: str, archived_ids: list[str]) -> str | None:
    """Return why the old key (``facts``) must not be deleted after a rotation, even if it only signs; otherwise None.

    For example, it may still be in use, or be in the central key archive (``archived_ids``).
    """
    if key.pending_switch is None or key.current is None or facts.key_id != key.pending_switch.old_key_id:
        return "its file is missing or holds another key"
    if facts.key_id == key.current.key_id:
        return "it is the key that is in use"
    if facts.key_id not in replaced_keys.read(state_dir, key.path):
        return "this host has no record that it was replaced"
    if facts.key_id in archived_ids:
        return "the vault has an archive record of it, so it may have encrypted data"
    return None
