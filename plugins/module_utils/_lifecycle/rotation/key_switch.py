# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Activate a key's successor, and finish the rotation once the services use it.

The successor must be a valid key, and not a copy of the key in use. If the key has a certificate, the successor must
have a valid one of its own. A nonsigning successor must have the archive that the controller has confirmed and that
this host's receipt names. What cannot be kept is refused beforehand (switch_obstacles.py). A switch has this order:

1. Give the successor, its certificate and its CSR the form and the permissions of the old ones.
2. Record that the old key is replaced, and that the switch is pending.
3. Link the old certificate and CSR to the names under which they are kept.
4. Have the store activate the successor.
5. Have the store complete that, and give the new certificate and CSR the names in use. A store that holds the
   certificate too gets the new one.

After a kill before the successor is active, the next run starts again. Later, it sees the pending switch, and repeats
5. While a switch is pending, it reports "changed", so that the services are notified.

Each host of a shared HSM first *agrees*: it takes step 1, and records the switch apart from a pending one. Once any
host has taken step 4, the others find the agreed key in use, and take steps 2 and 5. So does a host that has lost
its record of a switch which the store has noted.

To finish, the new key must be active and valid. Step 5 is repeated; then an old signing key is removed with its CSR,
and last the record of the pending switch. Only a key that this host has recorded as replaced (replaced_keys.py) is
removed, and a declared usage alone destroys no key: the key must be known to sign, and no evidence (key_removal.py) may
show that it could have encrypted. A CA's key stays unless the run names it as stolen. The old certificate is always
kept.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._base import messages, receipt_files
from ..._base.errors import KeyExists, NotArchivedRefused
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation, build_predecessor_name
from ..._base.messages import Message
from ..._base.remedies import Remedy, offer
from ..._protocol.key_rotation import HARD_LINK, AnnouncedRequest, Row
from ..key_access import key_removal, removal_reasons
from ..key_access.removal_evidence import ProvenSuccessor
from . import (
    key_inspection,
    predecessors,
    replaced_keys,
    rotation_certificates,
    rotation_files,
    switch_files,
    switch_obstacles,
)
from .rotation_files import PendingSwitch
from .store import RotatingStore, Rotation, StoredKey


def check_may_switch(store: RotatingStore, rotation: Rotation, state_dir: str, confirmed: Mapping[str, str]) -> None:
    """Raise an error if activating a successor that is ready would fail, or could lose a certificate or encrypted data.

    Args:
        confirmed: By key ID, the digest of each successor's sealed key that the controller has found in the vault.
    """
    current = rotation.current
    successor = rotation.successor
    if successor is None or rotation.state != "ready":
        return
    if current is None:
        raise KeyExists(
            f"{rotation.location}: a successor exists, but there is no key to replace; generate one with private_key"
        )
    key_id = successor.facts.key_id
    if key_id == current.facts.key_id:
        remedy = Remedy("remove this copy and run again")
        if KeyLocation.parse(successor.location).file:
            remedy = offer(remedy.text, "remove_file", path=successor.location)
        raise KeyExists(
            f"{successor.location}: is a copy of the current key {rotation.location}, not a successor", remedy
        )

    switch_obstacles.check(store, rotation, current)
    store.check_successor(rotation, successor)

    if key_inspection.needs_archive(rotation):
        receipt = receipt_files.read_receipt(state_dir, key_id)
        if receipt is None or confirmed.get(key_id) != receipt.sealed_key:
            raise NotArchivedRefused(
                f"{successor.location}: the new key {key_id[:16]}... is not activated until its archive is "
                "confirmed; archive it with key_archive, or set archive: false"
            )


def agree(store: RotatingStore, rotation: Rotation, state_dir: str, check_mode: bool) -> Row:
    """Prepare the files of a successor that is ready, so that any host of its shared HSM may activate it."""
    row = _build_unchanged_row(rotation)
    if rotation.current is None or rotation.successor is None or rotation.state != "ready":
        return row

    location = rotation.agreed_switch.key if rotation.agreed_switch else rotation.location
    agreed = PendingSwitch(location, rotation.successor.facts.key_id, rotation.current.facts.key_id)
    is_new = agreed != rotation.agreed_switch
    if not check_mode:
        _prepare_successor(store, rotation, rotation.current, rotation.successor)  # 1
        if is_new:
            rotation_files.write_agreed_switch(state_dir, agreed)
    return {**row, "changed": is_new, "key_id": agreed.key_id, "old_key_id": agreed.old_key_id}


def switch(store: RotatingStore, rotation: Rotation, state_dir: str) -> Row:
    """Replace a key, its certificate and its CSR with the new ones if those are ready, or resume doing so."""
    item = rotation.item
    pending = rotation.active_switch
    if pending is None:
        if rotation.current is None or rotation.successor is None or rotation.problem:
            return _build_unchanged_row(rotation)
        location = rotation.pending_switch.key if rotation.pending_switch else rotation.location
        pending = PendingSwitch(location, rotation.successor.facts.key_id, rotation.current.facts.key_id)
        loss = store.find_loss(rotation, rotation.current)
        linked = switch_obstacles.list_unrenamable(item, pending.old_key_id)[HARD_LINK]
        _prepare_successor(store, rotation, rotation.current, rotation.successor)  # 1
        _record_switch(store, rotation, pending, state_dir)  # 2
        switch_files.preserve_public_files(item, pending.old_key_id)  # 3
        store.activate_successor(rotation, pending)  # 4
        if loss:
            cause = f"{rotation.location} had to be replaced, although {loss.cause}"
            messages.report(Message("less-usable-key-in-use", cause, place=rotation.location, key_id=pending.key_id))
        if linked:
            messages.report(_explain_left_links(rotation, linked, pending))
    elif _has_lost_files(store, rotation, pending):
        return _end_in_store(store, rotation, pending)
    elif pending == rotation.agreed_switch:
        _record_switch(store, rotation, pending, state_dir)
    _complete_switch(store, rotation, pending)  # 5

    # An archived key that has vanished remains expected, so that it is reported as lost; unless another host of a
    # shared HSM may have removed it since the switch.
    receipt = receipt_files.read_receipt(state_dir, pending.old_key_id)
    is_expected = bool(receipt and receipt.place) and not item["shared_hsm"]
    has_old_key = is_expected or pending.old_key_id[:16] in store.list_predecessor_ids(rotation)
    return _build_changed_row(rotation, "switched", pending, has_old_key)


def _explain_left_links(rotation: Rotation, paths: Sequence[str], pending: PendingSwitch) -> Message:
    """Return the problem of a banned key whose files had other hard links."""
    cause = (
        f"{rotation.location} had to be replaced, although the other hard links of {' and '.join(paths)} keep the "
        "banned key or its certificate"
    )
    text = "Replace those links by hand with the new files, and reload the programs that read them"
    remedy = offer(text, "repair_service", key=rotation.item["key"])
    return Message("less-usable-key-in-use", cause, remedy, place=rotation.location, key_id=pending.key_id)


def _prepare_successor(store: RotatingStore, rotation: Rotation, current: StoredKey, successor: StoredKey) -> None:
    """Give the successor and its files the form and the permissions of the old ones."""
    rotation_certificates.convert_successor(rotation.item, successor.facts.key_id)
    store.prepare_successor(rotation, current, successor)
    rotation_certificates.copy_attributes_to_successor(rotation.item)


def _record_switch(store: RotatingStore, rotation: Rotation, pending: PendingSwitch, state_dir: str) -> None:
    switch_files.note_former_ca_key(rotation.item, pending)
    rotation_certificates.record_activation(rotation.item, pending.key_id, state_dir, rotation.controller_time)
    present = store.list_predecessor_ids(rotation)
    replaced_keys.add(state_dir, pending.key, pending.old_key_id, present, rotation.controller_time)
    rotation_files.write_pending_switch(state_dir, pending)
    if rotation.agreed_switch:
        rotation_files.remove_agreed_switch(state_dir, rotation.agreed_switch.key)


def _has_lost_files(store: RotatingStore, rotation: Rotation, pending: PendingSwitch) -> bool:
    """Return whether only the store knows of a switch, and the host lacks the new key's certificate too."""
    item = rotation.item
    if pending != rotation.agreed_switch or store.find_unfinished_switch(item) != pending:
        return False
    return bool(item["certificate"]) and not rotation_certificates.has_certificate(item, pending.key_id)


def _end_in_store(store: RotatingStore, rotation: Rotation, pending: PendingSwitch) -> Row:
    """Leave only the new key at the location in use. The services are not notified, because they could not load it."""
    store.complete_activation(rotation, pending)
    cause = (
        f"{rotation.location}: an interrupted rotation had put the key {pending.key_id[:16]}... in use. This host no "
        "longer has its certificate"
    )
    messages.report(Message("switched-key-lacks-certificate", cause, place=rotation.location, key_id=pending.key_id))
    has_old_key = pending.old_key_id[:16] in store.list_predecessor_ids(rotation)
    return _build_changed_row(rotation, "current", pending, has_old_key)


def _complete_switch(store: RotatingStore, rotation: Rotation, pending: PendingSwitch) -> None:
    """Do what remains once the successor is active."""
    store.complete_activation(rotation, pending)
    # If the activated key already has a successor of its own, the successor's certificate and CSR are that key's,
    # unless another host has generated it.
    has_further_successor = rotation.active_switch is not None and rotation.successor is not None
    if not has_further_successor or rotation_certificates.read_successor_leaf(rotation.item, pending.key_id):
        switch_files.activate_public_files(rotation.item, pending.old_key_id)
    store.activate_certificate(rotation, pending)


def check_may_finish(store: RotatingStore, rotation: Rotation) -> None:
    """Raise an error if a newly activated key is invalid, so that its predecessor is not destroyed."""
    if rotation.current and rotation.active_switch:
        store.validate_rotated_key(rotation, rotation.current)


def finish(keys: Sequence[tuple[RotatingStore, Rotation]], state_dir: str, request: AnnouncedRequest) -> list[Row]:
    """End the pending switches whose new keys the services use, and remove each old key that has only signed."""
    rows = {}
    completed = {}
    for index, (store, rotation) in enumerate(keys):
        pending = rotation.active_switch
        if pending is None:
            rows[index] = _build_unchanged_row(rotation)
        elif _has_lost_files(store, rotation, pending):
            rows[index] = _end_in_store(store, rotation, pending)
        else:
            if pending == rotation.agreed_switch:
                _record_switch(store, rotation, pending, state_dir)
            _complete_switch(store, rotation, pending)  # the switch or a restore may have been interrupted
            completed[index] = (pending, store.read_predecessor(rotation, pending.old_key_id))

    # All old keys are assessed together, because that reads every file in their directories.
    removable = {}
    for index, (pending, old) in completed.items():
        _store, rotation = keys[index]
        if old is not None and _may_remove(rotation, pending, old, state_dir, request):
            removable[index] = (old, rotation.item)
    removals = dict(zip(removable, predecessors.inspect_removals(list(removable.values()), state_dir)))

    for index, (pending, old) in completed.items():
        store, rotation = keys[index]
        has_old_key = old is not None
        if old is not None and index in removals:
            successor = ProvenSuccessor(pending.old_key_id, pending.key_id)  # check_may_finish has validated it
            has_old_key = not _remove_signing_key(store, rotation, old, successor, removals[index])
        rotation_files.remove_pending_switch(state_dir, pending.key)
        rows[index] = _build_changed_row(rotation, "current", pending, has_old_key)
    return [rows[index] for index in range(len(keys))]


def _may_remove(
    rotation: Rotation, pending: PendingSwitch, old: StoredKey, state_dir: str, request: AnnouncedRequest
) -> bool:
    """Return whether an old key is removed if it has only signed. Report an unexpected reason to keep it."""
    is_left_to_sharers = bool(rotation.item["shared_hsm"]) and pending.old_key_id in request.get("shared", ())
    if rotation.item["old_keys"] == "keep" or is_left_to_sharers:
        return False
    reason = _find_reason_to_keep(pending, old.facts.key_id, state_dir, request)
    if reason is not None:
        _report_kept_key(rotation, old, reason)
    return reason is None


def _find_reason_to_keep(pending: PendingSwitch, key_id: str, state_dir: str, request: AnnouncedRequest) -> str | None:
    """Return why the key at the predecessor's location must not be removed, even if it only signs; otherwise None."""
    if key_id != pending.old_key_id:
        return "its file is missing or holds another key"
    if key_id == pending.key_id:
        return "it is the key that is in use"
    if key_id in request.get("shared", ()):
        return "other hosts may use it"
    if key_id not in replaced_keys.read(state_dir, pending.key):
        return "this host has no record that it was replaced"
    if key_id in request["recorded"]:
        return "the vault has an archive record of it, so it may have encrypted data"
    return None


def _report_kept_key(rotation: Rotation, old: StoredKey, reason: str) -> None:
    """Warn that an old key stays, unless that is expected because it decrypts."""
    if not old.may_encrypt(rotation.item["usage"]):
        cause = f"{old.location}: the old key is kept, although it is declared as a signing key: {reason}"
        messages.report(Message("replaced-signing-key-kept", cause, place=old.location, key_id=old.facts.key_id))


def _remove_signing_key(
    store: RotatingStore,
    rotation: Rotation,
    old: StoredKey,
    successor: ProvenSuccessor,
    removal: key_removal.Removal,
) -> bool:
    """Remove a replaced key and its CSR if that is permitted, and return whether they are removed."""
    if removal.reason is not None:
        _report_kept_key(rotation, old, removal.reason)
        return False
    permit = rotation.authorize_removal(removal, [successor])
    if permit is None:
        if rotation.is_banned(removal.key_id):
            messages.report(removal_reasons.explain_banned_ca(old.location, removal.key_id))
        else:
            messages.report(removal_reasons.explain_kept(old.location, removal.key_id, is_ca=True))
        return False
    # The certificate is kept: it is public, and verifies the key's signatures.
    if rotation.item["request"]:
        base_path = rotation_files.build_base_path(rotation.item, "request")
        safe_files.remove(build_predecessor_name(base_path, old.facts.key_id))
    store.remove_predecessor(rotation, old, permit)
    return True


def _build_unchanged_row(rotation: Rotation) -> Row:
    return {
        "key": rotation.item["key"],
        "state": rotation.state,
        "changed": False,
        "problem": rotation.problem,
        "certificate": rotation.item["certificate"],
        "key_id": rotation.current.facts.key_id if rotation.current else None,
        "old_key_id": None,
        "old": None,
    }


def _build_changed_row(rotation: Rotation, state: str, pending: PendingSwitch, has_old_key: bool) -> Row:
    return {
        **_build_unchanged_row(rotation),
        "state": state,
        "changed": True,
        "key_id": pending.key_id,
        "old_key_id": pending.old_key_id,
        "old": rotation.locate_predecessor(pending.old_key_id) if has_old_key else None,
    }
