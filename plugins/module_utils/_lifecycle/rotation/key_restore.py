# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put the previous key back in service after a switch that its services did not accept.

The new key, certificate and CSR become the successor again, so the next run generates and orders nothing. In order:

1. Give the new CSR, certificate and key the successor's names too.
2. Rename the old CSR and certificate to the names in use.
3. Have the store make the old key the key in use.
4. Forget the switch, and give the successor the form in which it was generated.

After a kill before 3, the switch is still pending, and completing it (key_switch.py) undoes 1 and 2. After 3, the
successor is ready. Each key and certificate has a name at all times. Steps 1 to 3 need no free space.

Data may already be encrypted to a new nonsigning key, so such a switch is never undone. The caller checks what only
the controller knows, such as bans and revocations.
"""

from __future__ import annotations

import os
from dataclasses import dataclass

from ..._base import receipt_files
from ..._base.algorithms import NONSIGNING
from ..._base.errors import FileError, FileMissing, StateError
from ..._base.fs import safe_files
from ..._base.locations.location import build_predecessor_name, build_successor_name, normalize
from ..._base.model import KeyFacts
from ..certification import certificate_files
from ..key_access import key_bundles
from . import full_disks, replaced_keys, rotation_files, rotation_lock, switch_files
from .rotation_files import FileOption, PendingSwitch
from .store import RestoreItem, RestoringStore


@dataclass(frozen=True)
class PreviousKey:
    """The key that a pending switch has replaced, with its DER certificates: leaf first, none without the option."""

    key_id: str
    certificates: tuple[bytes, ...]


def find_previous(store: RestoringStore, item: RestoreItem, state_dir: str) -> PreviousKey | None:
    """Return the key that ``restore`` would put back; None unless a switch is pending and its successor is active.

    Raises:
        KeyopsError: The previous key cannot be restored; the message says why.
    """
    pending = rotation_files.read_pending_switch(state_dir, normalize(item["key"]))
    keys = store.inspect_restore(item, pending) if pending else None
    if pending is None or keys is None:
        return None
    for facts in keys:
        _require_no_decryption_key(pending.key, facts, state_dir)
    return PreviousKey(pending.old_key_id, _read_previous_certificates(item, pending))


def _require_no_decryption_key(path: str, facts: KeyFacts, state_dir: str) -> None:
    """Raise StateError if a key of the switch has an archive receipt or a nonsigning usage."""
    if facts.bound_usage in NONSIGNING or receipt_files.read_receipt(state_dir, facts.key_id):
        raise StateError(
            f"{path}: the key {facts.key_id[:16]}... is archived or decrypts data, and only signing keys are restored"
        )


def _read_previous_certificates(item: RestoreItem, pending: PendingSwitch) -> tuple[bytes, ...]:
    """Return the previous key's DER certificates, or raise FileError if the item needs them and they are gone."""
    if not item["certificate"]:
        return ()
    option: FileOption = "key" if key_bundles.is_requested(item) else "certificate"
    path = get_old_path(item, option, pending)
    if not os.path.lexists(path) and os.path.lexists(get_next_path(item, option)):
        path = item["certificate"]  # an interrupted restore has moved it back

    file = certificate_files.read(path, item["passphrase"])
    if file is None:
        raise FileMissing(f"{path}: the previous key has no certificate")
    if not file.certificates or file.certificates[0].key_id != pending.old_key_id:
        raise FileError(f"{path}: it does not hold the certificate of the previous key")
    return tuple(certificate.der for certificate in file.certificates)


def restore(store: RestoringStore, item: RestoreItem, state_dir: str) -> None:
    """Put the previous key, certificate and CSR back in service; do nothing if ``find_previous`` finds none.

    Raises:
        KeyopsError: As for ``find_previous``, or a file cannot be written.
    """
    with rotation_lock.hold(state_dir, check_mode=False):
        if find_previous(store, item, state_dir) is None:
            return
        pending = rotation_files.read_pending_switch(state_dir, normalize(item["key"]))
        if pending is None:
            raise AssertionError("a previous key implies a pending switch")
        # An earlier switch or restore may have been interrupted.
        switch_files.activate_public_files(item, pending.old_key_id)
        _swap_keys(store, item, pending)

        with full_disks.tolerate():  # 4
            replaced_keys.discard(state_dir, pending.key, pending.old_key_id)
            rotation_files.remove_pending_switch(state_dir, pending.key)
            _remove_second_names(item, pending)
            store.complete_restore(item)


def _swap_keys(store: RestoringStore, item: RestoreItem, pending: PendingSwitch) -> None:
    """Give the new key and its files the successor's names, and the old ones the names in use."""
    moves = []
    for option in reversed(switch_files.list_public_file_options(item)):  # 1
        path = switch_files.resolve_public_path(item, option)
        old_path = get_old_path(item, option, pending)
        if not os.path.lexists(path) or rotation_files.is_same_file(path, old_path):
            continue  # the new key has no such file of its own
        if os.path.lexists(old_path):
            rotation_files.create_hard_link(path, get_next_path(item, option))
            moves.append((old_path, path))
        else:  # the old key had no CSR
            rotation_files.move(path, get_next_path(item, option))
    store.prepare_restore(item, pending)

    for old_path, path in moves:  # 2
        rotation_files.move(old_path, path)
    store.restore_predecessor(item, pending)  # 3


def _remove_second_names(item: RestoreItem, pending: PendingSwitch) -> None:
    """Remove the kept certificate or CSR of the restored key where the file in use has the same content."""
    if key_bundles.is_requested(item):
        safe_files.remove(get_old_path(item, "certificate", pending))
    for option in switch_files.list_public_file_options(item):
        old_path = get_old_path(item, option, pending)
        if rotation_files.is_same_file(old_path, switch_files.resolve_public_path(item, option)):
            safe_files.remove(old_path)


def get_next_path(item: RestoreItem, option: FileOption) -> str:
    """Return the path of the successor's file."""
    return build_successor_name(rotation_files.build_base_path(item, option))


def get_old_path(item: RestoreItem, option: FileOption, pending: PendingSwitch) -> str:
    """Return the path of the previous key's file."""
    return build_predecessor_name(rotation_files.build_base_path(item, option), pending.old_key_id)
