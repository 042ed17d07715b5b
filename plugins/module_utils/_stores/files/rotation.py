# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate key files: PEM, DER, combined files and keystores. _lifecycle/rotation/rotation_files.py defines the names.

The old key is linked to its predecessor's name before the successor is renamed over it, so each key has a name at all
times. A file that merely has a predecessor's name, such as a backup with a date, is reported and left alone.
"""

from __future__ import annotations

import os
from dataclasses import replace

from ..._base import messages
from ..._base.errors import FileError, KeyUnreadable, OptionError, WrongPassphrase
from ..._base.fs import extended_attributes, safe_files
from ..._base.locations.batches import StoreContext
from ..._base.locations.location import KeyLocation, build_predecessor_name, build_successor_name
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._lifecycle.certification import certificate_files
from ..._lifecycle.key_access import key_bundles, key_removal, unreadable_old_keys
from ..._lifecycle.key_access.key_files import (
    MAX_KEY_FILE_SIZE,
    choose_next_protection,
    explain_passphrase_change,
    load_validated,
    path_in_errors,
    read_facts,
    read_mode,
)
from ..._lifecycle.rotation import replaced_keys, rotation_certificates, rotation_files, switch_files
from ..._lifecycle.rotation.rotation_files import PendingSwitch
from ..._lifecycle.rotation.store import Loss, RotatingStore, Rotation, StoredKey
from ..._pki.keys import file as key_file
from ..._pki.keys import reference
from ..._protocol.key_rotation import KeyItem
from . import rotation_obstacles, ssh_keys


class FileRotation(RotatingStore):
    """The key files of one call."""

    def __init__(self, context: StoreContext) -> None:
        """Raise OptionError if an item has a PIN."""
        if any(item.get("pin") is not None for item in context.items):
            raise OptionError("pin: a key file has a passphrase, not a PIN: give passphrase")
        self._state_dir = context.state_dir
        self._old_files = rotation_files.PredecessorFiles()

    def inspect_rotation(
        self, item: KeyItem, pending: PendingSwitch | None
    ) -> tuple[StoredKey | None, StoredKey | None]:
        """Read the key file and its successor; raise an error if such a file cannot be rotated."""
        path = reference.parse_path(item["key"]).path
        if os.path.islink(path):
            raise FileError(
                f"{path}: it is a symbolic link, and only a regular file can be rotated; give the path of the "
                "file itself"
            )

        with explain_passphrase_change(item["passphrase"]):
            current = read_key(KeyLocation.of_item(item).normal_form, item["passphrase"])
            successor = read_key(KeyLocation.of_item(item).locate_successor(item["rotation_dir"]), item["passphrase"])
        if current is None:
            return None, successor
        is_keystore = current.facts.container == "pkcs12"
        if is_keystore:
            _check_keystore_item(path, item, current)
        is_foreign = self._is_foreign(current)
        has_other_protection = _has_other_protection(path, item, is_keystore)
        return replace(current, is_foreign=is_foreign, has_other_protection=has_other_protection), successor

    def _is_foreign(self, current: StoredKey) -> bool:
        """Return whether another program generated the key: it has no usage mark, and no rotation removed that."""
        if current.facts.bound_usage is not None:
            return False
        is_unmarkable = current.facts.container in ("traditional", "openssh")
        return not (is_unmarkable and replaced_keys.read(self._state_dir, current.location))

    def list_predecessors(self, rotation: Rotation) -> list[StoredKey]:
        """Return the files whose names end in the first digits of their own key ID, and report similar files."""
        keys = []
        for path, base_path in self._old_files.list_candidates(rotation.item):
            try:
                with explain_passphrase_change(rotation.item["passphrase"]):
                    key = read_key(path, rotation.item["passphrase"])
            except WrongPassphrase as error:
                unreadable_old_keys.report(path, rotation.location, error)
                continue
            except (KeyUnreadable, FileError):
                key = None
            if key and path == build_predecessor_name(base_path, key.facts.key_id):
                keys.append(key)
                continue
            mismatch = f"holds another key ({key.facts.key_id[:16]}...)" if key else "no key can be read from it"
            cause = f"{path}: it is named like an old key of {rotation.location}, but {mismatch}; it is left alone"
            messages.report(Message("file-named-like-old-key", cause, place=path))
        return _mark_ssh_keys(keys, rotation.item, self._old_files)

    def list_predecessor_ids(self, rotation: Rotation) -> set[str]:
        """Take the IDs from the file names, so that no key is decrypted."""
        return {path[-16:] for path, _base_path in self._old_files.list_candidates(rotation.item)}

    def read_predecessor(self, rotation: Rotation, key_id: str) -> StoredKey | None:
        """Read only this predecessor's file."""
        key = read_key(rotation.locate_predecessor(key_id), rotation.item["passphrase"])
        return _mark_ssh_keys([key], rotation.item, self._old_files)[0] if key else None

    def validate_rotated_key(self, rotation: Rotation, key: StoredKey) -> None:
        """Load the key with full validation."""
        load_validated(key.location, rotation.item["passphrase"])

    def check_replaceable(self, rotation: Rotation, current: StoredKey) -> None:
        """Check that the file can be replaced without losing its access or a certificate."""
        rotation_obstacles.check_key_file(rotation.item, current.facts.key_id)

    def find_loss(self, rotation: Rotation, current: StoredKey) -> Loss | None:
        """Compare what SSH needs of the two keys, and their extended attributes."""
        item = rotation.item
        algorithm = (rotation.successor or current).facts.algorithm
        loss = ssh_keys.find_loss(item, current.facts, item["algorithm"] or algorithm)
        return loss or _find_attribute_loss(rotation)

    def check_successor(self, rotation: Rotation, successor: StoredKey) -> None:
        """Check that the successor is valid, and that this process may set its attributes."""
        self.validate_rotated_key(rotation, successor)
        safe_files.needs_attribute_change(*_choose_attributes(rotation))  # raises if this process may not

    def prepare_successor(self, rotation: Rotation, current: StoredKey, successor: StoredKey) -> None:
        """Give the successor the old file's format and attributes, so that a service can read its key at all times."""
        # Not at the top: most runs switch no key.
        from . import key_formats

        item = rotation.item
        leaf = None
        if current.facts.container == "traditional":
            leaf = rotation_certificates.read_successor_leaf(item, successor.facts.key_id)
        key_formats.convert_successor(item, current.facts, successor.facts, successor.location, leaf)
        if key_bundles.is_requested(item):
            _bundle_successor(item, current.facts.key_id)

        file, mode, owner, group = _choose_attributes(rotation)
        if safe_files.needs_attribute_change(file, mode, owner, group) or switch_files.may_change_attributes(file):
            source = None if _find_attribute_loss(rotation) else rotation.location  # the switch reports that loss
            safe_files.set_attributes(file, mode, owner, group, extended_attributes_from=source)

    def activate_successor(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Link the old key to its predecessor's name, and rename the successor over it."""
        old_path = rotation.locate_predecessor(switch.old_key_id)
        rotation_files.create_hard_link(rotation.location, old_path)
        self._old_files.add(old_path)
        rotation_files.move(rotation.successor_location, rotation.location)

    def complete_activation(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Remove the second name that an interrupted restore has given the key in use, and update ``.pub``."""
        if rotation_files.is_same_file(rotation.successor_location, rotation.location):
            rotation_files.move(rotation.successor_location, rotation.location)
        for key in (rotation.current, rotation.successor):
            if key and key.facts.key_id == switch.key_id:
                ssh_keys.update_public_file(rotation.location, key.facts)

    def remove_predecessor(self, rotation: Rotation, key: StoredKey, permit: key_removal.Permit) -> None:
        """Delete the file, or raise FileError if it has another key by now."""
        file = safe_files.read_key_file(key.location, MAX_KEY_FILE_SIZE)
        if file is None:
            return
        with path_in_errors(key.location):
            facts = key_bundles.read_facts(file.content, rotation.item["passphrase"])
        if facts.key_id != permit.key_id:
            raise FileError(f"{key.location}: another process changed it meanwhile", offer("run again", "repeat"))
        key_removal.remove_file(permit, facts, key.location, file)


def read_key(location: str, passphrase: str | None) -> StoredKey | None:
    """Return the key in a file, or None if there is none; raise as ``read_facts`` does."""
    facts = read_facts(location, passphrase)
    if facts is None:
        return None
    return StoredKey(
        location, facts, rotation_files.read_modification_time(KeyLocation.parse(location).file or location)
    )


def _check_keystore_item(path: str, item: KeyItem, current: StoredKey) -> None:
    """Raise OptionError unless the item's keystore can be written anew with a successor."""
    if current.may_encrypt(item["usage"]):
        directory, name = os.path.split(path)
        remedy = offer(
            f"To archive it, give it an item with key: {directory}, match: {name}, format: pkcs12, and only its usage, "
            "passphrase and owner besides (docs/reference/usage.md)",
            "correct",
        )
        raise OptionError(f"{path}: the key in this keystore may decrypt data, so it is never replaced", remedy)
    if not key_bundles.is_requested(item):
        remedy = offer(
            f"Set certificate: {path} in the item", "set_option", key=item["key"], option="certificate", value=path
        )
        raise OptionError(f"{path}: it is a keystore, which holds the key's certificate too", remedy)


def _has_other_protection(path: str, item: KeyItem, is_keystore: bool) -> bool:
    """Return whether a key file lacks the mode, owner, group or passphrase that its item declares."""
    if not (item["mode"] or item["owner"] or item["group"] or item["passphrase"]):
        return False
    file = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
    if file is None:
        return False
    if item["passphrase"] and not (is_keystore or key_file.is_encrypted(file.content)):
        return True
    try:
        rotation_obstacles.check_accounts(item)
        mode = read_mode(item["mode"]) if item["mode"] else None
        return safe_files.needs_attribute_change(file, mode, item["owner"], item["group"])
    except (OptionError, FileError):  # provisioning names the cause, which must not stop a renewal
        return True


def _find_attribute_loss(rotation: Rotation) -> Loss | None:
    """Return why an existing successor cannot get the ACL, the SELinux label or another attribute of the key in use."""
    successor = safe_files.read_existing(rotation.successor_location, MAX_KEY_FILE_SIZE) if rotation.successor else None
    if successor is None:
        return None
    may_change = switch_files.may_change_attributes(successor)
    reason = extended_attributes.find_copy_obstacle(rotation.location, successor.path, may_change)
    if reason is None:
        return None
    remedy = offer("Run as root (become), or remove that attribute from the key in use if nothing needs it", "correct")
    return Loss(f"the new key cannot get the ACL, SELinux label or other attribute of the old one ({reason})", remedy)


def _mark_ssh_keys(keys: list[StoredKey], item: KeyItem, old_files: rotation_files.PredecessorFiles) -> list[StoredKey]:
    """Return an item's predecessors, with a reason to keep each RSA or Ed25519 key if the item is for SSH."""
    age_ids = {key.facts.key_id for key in keys if key.facts.algorithm.startswith(("rsa-", "ed25519"))}
    if not age_ids or not _is_for_ssh(item, old_files):
        return keys
    reason = "it is an SSH key, to which age may have encrypted data"
    return [replace(key, reason_to_keep=reason) if key.facts.key_id in age_ids else key for key in keys]


def _is_for_ssh(item: KeyItem, old_files: rotation_files.PredecessorFiles) -> bool:
    """Return whether a key file has an SSH public key file, or a predecessor in OpenSSH format.

    A key's own format is not enough: ssh and age read PKCS#8 too.
    """
    if ssh_keys.has_public_file(item["key"]):
        return True
    candidates = old_files.list_candidates(item)
    return any(_file_contains(path, b"BEGIN OPENSSH PRIVATE KEY") for path, _base_path in candidates)


def _file_contains(path: str, marker: bytes) -> bool:
    """Return whether a file can be read and contains these bytes."""
    try:
        return marker in safe_files.read_file(path, follow_links=True)
    except FileError:
        return False


def _choose_attributes(rotation: Rotation) -> tuple[safe_files.ExistingFile, int, str | None, str | None]:
    """Return the file of the new key in a key rotation, and the mode, owner and group that it must get.

    These come from the task's options, or else from the old key's file.

    Raises:
        OptionError: The option ``mode`` is not valid for a key file.
        FileError: A file cannot be read, or no longer exists.
    """
    old = safe_files.read_existing(rotation.location, MAX_KEY_FILE_SIZE)
    new = safe_files.read_existing(rotation.successor_location, MAX_KEY_FILE_SIZE)
    if old is None or new is None:
        raise FileError(
            f"{rotation.location}: another process has removed the key or its successor", offer("run again", "repeat")
        )
    mode = read_mode(rotation.item["mode"]) if rotation.item["mode"] else None
    protection = choose_next_protection(old, mode, rotation.item["owner"], rotation.item["group"])
    return new, protection["mode"], protection["owner"], protection["group"]


def _bundle_successor(item: KeyItem, old_key_id: str) -> None:
    """Combine a rotation's new key and its certificate into one file, in the format of the current key file.

    The old certificate is saved as PEM.
    """
    next_key_path = build_successor_name(rotation_files.build_base_path(item, "key"))
    passphrase = item["passphrase"]
    old_bundle = certificate_files.read(item["key"], passphrase)
    new_chain = certificate_files.read(rotation_certificates.get_successor_path(item))
    new_key = safe_files.read_existing(next_key_path)
    if old_bundle is None or new_chain is None or new_key is None:
        raise FileError(
            f"{item['key']}: another process has removed a file of its rotation", offer("run again", "repeat")
        )

    with path_in_errors(item["key"]):
        certificates = [certificate.der for certificate in new_chain.certificates]
        content = key_bundles.replace_contents(old_bundle.file.content, new_key.content, certificates, passphrase)
    if old_bundle.certificates:
        old_certificate_path = build_predecessor_name(rotation_files.build_base_path(item, "certificate"), old_key_id)
        safe_files.replace(safe_files.NewFile(old_certificate_path, old_bundle.text.encode(), 0o644))
    safe_files.replace_all([safe_files.NewFile(next_key_path, content)], [new_key])
