# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the predecessors of a rotated key: files whose names end in the first digits of their own key ID.

A file that merely has such a name, for example a backup with a date, is not a predecessor: it is reported and left
alone. So is a key that no rotation on this host has recorded as replaced (replaced_keys.py).
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyUnreadable, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem, PredecessorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import replaced_keys, rotation_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    build_predecessor_name,
)

HOW_TO_REMOVE = (
    "To remove it, use private_key with state: absent, which refuses if it is the only copy of a decryption key"
)


def build_rows(path: str, item: KeyItem, state_dir: str, warnings: list[str]) -> Iterator[PredecessorRow]:
    """Yield the path, ID, replacement time and archive state of each old key that rotations of a key file have kept.

    ``path`` is the current key file, and ``item`` has its options. If this host has no record of replacing an old key,
    its ``replaced`` is None and a warning is added to ``warnings``.
    """
    replacement_times = replaced_keys.read(state_dir, path)
    for old_path, base_path in rotation_files.list_predecessor_candidates(item):
        facts = _try_read_facts(old_path, item["passphrase"])
        if facts is None or old_path != build_predecessor_name(base_path, facts.key_id):
            warnings.append(
                f"{old_path}: it is named like an old key of {path}, but {_explain_mismatch(facts)}; it is left alone"
            )
            continue

        if facts.key_id not in replacement_times:
            warnings.append(
                f"{old_path}: this host has no record that a rotation replaced it, so it is kept. {HOW_TO_REMOVE}"
            )
        sealed_key = read_sealed_key_digest(facts, state_dir)
        yield {
            "key": old_path,
            "key_id": facts.key_id,
            "replaced": replacement_times.get(facts.key_id),
            # An archived key may have encrypted data, so the evidence need not be searched for each of many.
            "signs": sealed_key is None and inspect_removal(facts, old_path, item, state_dir).reason is None,
            "archived": sealed_key,
            "modified": rotation_files.read_modification_time(old_path),
        }


def inspect_removal(facts: KeyFacts, key_location: str, item: KeyItem, state_dir: str) -> key_removal.Removal:
    """Check whether data may be encrypted to a key that a rotation replaced, so that deleting it would lose the data.

    The result's ``reason`` says why that may be so, and is None if the key has only signed. A rotation keeps more keys
    than ``state: absent`` does, because the operator has not asked for their removal.

    Args:
        facts: The public properties of the replaced key.
        key_location: The current path or URI of the replaced key.
        item: The options of the key that replaces it.
    """
    certificates = rotation_files.list_old_public_files(item, facts.key_id)
    if reference.is_token(key_location):
        # On a token, an old signing key may be destroyed at the switch, before its certificate is renamed.
        certificates += [path for path in (item["certificate"], item["request"]) if path]
        paths = []
    else:
        paths = [key_location, item["key"]]

    candidate = key_removal.Candidate(key_location, facts, item["usage"], paths, certificates)
    try:
        removal = key_removal.inspect([candidate], state_dir)[0]
    except StateError as error:  # even a damaged receipt shows that the key was archived
        return key_removal.Removal(key_location, facts.key_id, str(error), None, is_signing_key=False, is_waived=False)

    if removal.reason:
        return removal
    if item["old_keys"] == "keep":
        return replace(removal, reason="its item has old_keys: keep")
    if facts.algorithm.startswith("rsa-") and not reference.is_token(key_location) and _is_for_ssh(item):
        return replace(removal, reason="it is an RSA key for SSH, to which age may have encrypted data")
    return removal


def _is_for_ssh(item: KeyItem) -> bool:
    """Return whether a key file has an SSH public key file for RSA, or a predecessor in OpenSSH format.

    A key's own format is not enough: its successors are in PKCS#8, which ssh and age read too.
    """
    if _file_contains(f"{item['key']}.pub", b"ssh-rsa "):
        return True
    candidates = rotation_files.list_predecessor_candidates(item)
    return any(_file_contains(path, b"BEGIN OPENSSH PRIVATE KEY") for path, _base_path in candidates)


def _file_contains(path: str, marker: bytes) -> bool:
    """Return whether a file can be read and contains these bytes."""
    try:
        return marker in safe_files.read_file(path, follow_links=True)
    except FileError:
        return False


def read_sealed_key_digest(facts: KeyFacts | None, state_dir: str) -> str | None:
    """Return the digest of a key's encrypted copy in the archive, from the file that this host wrote on archiving it.

    ``facts`` has the key's ID. Return None if it is None, or if that file is missing or damaged.

    The digest distinguishes this host's archive record from records that others have written for the same key.
    """
    if facts is None:
        return None
    try:
        receipt = _receipts.read_receipt(state_dir, facts.key_id)
    except StateError:  # a removal or a switch that needs the receipt reads it again, and reports the damage
        return None
    return receipt.sealed_key if receipt else None


def _try_read_facts(path: str, passphrase: str | None) -> KeyFacts | None:
    """Return a key file's public properties; None if it is not a file, is not a key, or has another passphrase."""
    try:
        return read_facts(path, passphrase)
    except (KeyUnreadable, FileError):
        return None


def _explain_mismatch(facts: KeyFacts | None) -> str:
    """Explain why a file that is named like a replaced key is not that key; ``facts`` is None if it is unreadable."""
    if facts is None:
        return "no key can be read from it"
    return f"holds another key ({facts.key_id[:16]}...)"
