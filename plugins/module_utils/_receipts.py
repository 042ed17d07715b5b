# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Receipts: what the host keeps after archiving (docs/formats.md), one file per key ID below the state folder.

They hold public facts only, yet decide whether a key may be removed: so the folder is 0700, the files are 0600, and
a receipt that does not have its one form is an error and never "no receipt".

A receipt also says where its key belongs, so a host recognises a lost key under any inventory name and without a vault.
"""

from __future__ import annotations

import dataclasses
import os
import re
from collections.abc import Iterable, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import Receipt

_FORMAT = "keyops-receipt/1"
_WITH_PLACE = "keyops-receipt/2"
_FIELDS = {"key_id": str, "usage": str, "sealed_key": str, "log_number": int, "log_digest": str}
_DIGEST = re.compile(r"[0-9a-f]{64}")
_NAME = re.compile(r"[0-9a-f]{64}\.json")


def choose_state_dir(option: str | None) -> str:
    """Where the state lies: where the option ``state_dir`` says, or root's for the host, a user's below the home."""
    if option:
        return option
    if os.geteuid() == 0:
        return "/var/lib/keyops"
    base = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return os.path.join(base, "keyops")


def read_receipt(state_dir: str, key_id: str) -> Receipt | None:
    """This host's receipt of the key, or None when there is none.

    Raises:
        StateError: there is one and it is not valid.
        FileError: it cannot be read.
    """
    path = _make_path(state_dir, key_id)
    existing = safe_files.read_existing(path)
    if existing is None:
        return None
    try:
        receipt = _load(existing.content)
        _check(receipt)
    except FormatError as error:
        raise StateError(f"{path}: not a valid receipt ({error}); archive the key again") from error
    if receipt.key_id != key_id:
        raise StateError(f"{path}: this is the receipt of another key; archive the key again")
    return receipt


def read_all(state_dir: str) -> tuple[list[Receipt], list[str]]:
    """Every receipt of this host, also of keys that are gone; and one sentence for each that cannot be read."""
    directory = os.path.join(state_dir, "receipts")
    try:
        names = sorted(os.listdir(directory))
    except FileNotFoundError:
        return [], []
    except OSError as error:
        return [], [f"{directory}: not looked at, {error.strerror}"]

    receipts = []
    problems = []
    for name in names:
        if not _NAME.fullmatch(name):
            continue
        try:
            receipt = read_receipt(state_dir, name.removesuffix(".json"))
        except (StateError, FileError) as error:
            problems.append(f"{directory}/{name}: not looked at, {error}")
            continue
        if receipt:
            receipts.append(receipt)
    return receipts, problems


def write_receipts(state_dir: str, receipts: Sequence[Receipt]) -> None:
    """Write the receipts durably, each in place of an older one of the same key.

    Raises:
        FileError: the state folder cannot be used.
        FormatError: a receipt has a value that its format does not allow.
    """
    if not receipts:
        return
    for receipt in receipts:
        _check(receipt)

    safe_files.make_private_folder(os.path.join(state_dir, "receipts"))
    files = [safe_files.NewFile(_make_path(state_dir, receipt.key_id), _dump(receipt)) for receipt in receipts]
    safe_files.replace_all(files)


def normalize_place(key: str) -> str:
    """The canonical spelling of a key reference. A URI is left as it is."""
    if not key.startswith("/"):
        return key
    return "/" + os.path.normpath(key).lstrip("/")


def find_expected(receipts: Iterable[Receipt], keys: Iterable[str]) -> dict[str, str]:
    """For each of these key references that a receipt names, the ID of the key archived from there last."""
    oldest_first = sorted(receipts, key=lambda receipt: receipt.log_number)
    key_ids = {receipt.place: receipt.key_id for receipt in oldest_first}

    expected = {}
    for key in keys:
        if key and normalize_place(key) in key_ids:
            expected[key] = key_ids[normalize_place(key)]
    return expected


def read_expected(state_dir: str, keys: Sequence[str]) -> dict[str, str]:
    """``find_expected`` over all valid receipts, which are read only if there is a key to look up."""
    if not keys:
        return {}
    receipts, _problems = read_all(state_dir)
    return find_expected(receipts, keys)


def relocate(state_dir: str, moves: Iterable[tuple[Receipt | None, str]]) -> None:
    """Store where each receipt's key belongs from now on; an empty reference means nowhere."""
    changed = {}
    for receipt, key in moves:
        if not receipt:
            continue
        location = normalize_place(key)
        if receipt.place != location:
            changed[receipt.key_id] = dataclasses.replace(receipt, place=location)
    write_receipts(state_dir, list(changed.values()))


def _load(content: bytes) -> Receipt:
    # Canonical JSON sorts members, so the format comes first.
    if content.startswith(f'{{"format":"{_WITH_PLACE}"'.encode()):
        members = canonical.load_object(content, _WITH_PLACE, {**_FIELDS, "place": str})
    else:
        members = canonical.load_object(content, _FORMAT, _FIELDS)
    del members["format"]
    return Receipt(**members)


def _dump(receipt: Receipt) -> bytes:
    members = {"format": _FORMAT}
    if receipt.place is not None:
        members["format"] = _WITH_PLACE
        members["place"] = receipt.place
    for name in _FIELDS:
        members[name] = getattr(receipt, name)
    return canonical.dumps(members)


def _check(receipt: Receipt) -> None:
    for value in (receipt.key_id, receipt.sealed_key, receipt.log_digest):
        if not _DIGEST.fullmatch(value):
            raise FormatError("a key ID or digest in the receipt is not 64 hex digits")
    if receipt.log_number < 0:
        raise FormatError("a receipt's log number is negative")


def _make_path(state_dir: str, key_id: str) -> str:
    # The key ID becomes a file name: nothing else than a digest may.
    if not _DIGEST.fullmatch(key_id):
        raise StateError("a key ID is not 64 hex digits")
    return os.path.join(state_dir, "receipts", f"{key_id}.json")
