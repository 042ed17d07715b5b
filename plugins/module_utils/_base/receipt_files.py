# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Receipts: the host's evidence of archiving (docs/formats.md), one file per key ID in the state directory.

They contain only public facts, but decide whether a key may be removed. The directory therefore has mode 0700 and the
files 0600, and a malformed receipt is an error, never "no receipt".

A receipt also has its key's location, so a host recognises a lost key under any inventory name and without a vault.
"""

from __future__ import annotations

import dataclasses
import os
import re
from collections.abc import Iterable, Sequence

from .errors import FileError, FormatError, StateError
from .formats import age_locations, canonical
from .fs import safe_files
from .locations import spellings
from .locations.location import KeyLocation
from .model import Receipt

_FORMAT_V1 = "keyops-receipt/1"
_FORMAT_V2 = "keyops-receipt/2"
_FIELDS = {"key_id": str, "usage": str, "sealed_key": str, "log_number": int, "log_digest": str}
_DIGEST = re.compile(r"[0-9a-f]{64}")
_FILE_NAME = re.compile(r"[0-9a-f]{64}\.json")


def get_requests_directory(state_dir: str) -> str:
    """Return the directory in which this host stores its pending key recovery requests."""
    return os.path.join(state_dir, "requests")


def choose_state_dir(option: str | None) -> str:
    """Return the host's directory for this collection's state: the option's value, or else the user's default."""
    if option:
        return option
    if os.geteuid() == 0:
        return "/var/lib/keyops"
    base = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return os.path.join(base, "keyops")


def read_receipt(state_dir: str, key_id: str) -> Receipt | None:
    """Return this host's receipt for a key (the file that confirms its archiving), or None if it has none.

    Raises:
        StateError: The receipt is invalid.
        FileError: The receipt cannot be read.
    """
    path = _build_receipt_path(state_dir, key_id)
    existing = safe_files.read_existing(path)
    if existing is None:
        return None
    try:
        receipt = _parse_receipt(existing.content)
        _validate_receipt(receipt)
    except FormatError as error:
        raise StateError(f"{path}: not a valid receipt ({error}); archive the key again") from error
    if receipt.key_id != key_id:
        raise StateError(f"{path}: this is the receipt of another key; archive the key again")
    return receipt


def has_receipt(state_dir: str, key_id: str) -> bool:
    """Return whether this host has a receipt for a key, even a damaged one."""
    return os.path.lexists(_build_receipt_path(state_dir, key_id))


def read_all(state_dir: str) -> tuple[list[Receipt], list[str]]:
    """Return this host's valid archiving receipts, even of removed keys, and a message for each unreadable one."""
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
        if not _FILE_NAME.fullmatch(name):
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
    """Durably write the host's receipts for archived keys, replacing older receipts of the same keys.

    Raises:
        FileError: The state directory cannot be used.
        FormatError: A receipt has an invalid value.
    """
    if not receipts:
        return
    for receipt in receipts:
        _validate_receipt(receipt)

    safe_files.create_private_directory(os.path.join(state_dir, "receipts"))
    files = [
        safe_files.NewFile(_build_receipt_path(state_dir, receipt.key_id), _dump_receipt(receipt))
        for receipt in receipts
    ]
    safe_files.replace_all(files)


def normalize_location(key: str) -> str:
    """Return the canonical form of a key's path. A PKCS#11 URI is returned unchanged."""
    return KeyLocation.parse(key).normal_form


def map_locations(receipts: Iterable[Receipt]) -> dict[str, str]:
    """Return the ID of the key that was last archived from each location, as the receipts spell it."""
    oldest_first = sorted(receipts, key=lambda receipt: receipt.log_number)
    return {receipt.place: receipt.key_id for receipt in oldest_first if receipt.place}


def find_expected_keys(receipts: Iterable[Receipt], keys: Sequence[str], others: Iterable[str] = ()) -> dict[str, str]:
    """Map each path or URI in ``keys``, and each age identity there, to the key ID that its receipt records.

    ``others`` has the host's other declared locations, whose receipts are not those of ``keys``.
    """
    key_ids = map_locations(receipts)
    matches = spellings.match([*keys, *others], key_ids)

    expected = age_locations.select(key_ids, {normalize_location(key) for key in keys})
    for key in keys:
        if key in matches:
            expected[key] = key_ids[matches[key]]
    return expected


def read_expected_keys(state_dir: str, keys: Sequence[str], others: Iterable[str] = ()) -> dict[str, str]:
    """Map each path or URI in ``keys`` to the ID of the key last archived from there, by the host's receipts."""
    if not keys:
        return {}
    receipts, _problems = read_all(state_dir)
    return find_expected_keys(receipts, keys, others)


def update_locations(state_dir: str, moves: Iterable[tuple[Receipt | None, str]]) -> None:
    """Store new paths or URIs in the files that confirm keys' archiving; "" means that a key is expected nowhere."""
    changed = {}
    for receipt, key in moves:
        if not receipt:
            continue
        location = normalize_location(key)
        if receipt.place != location:
            changed[receipt.key_id] = dataclasses.replace(receipt, place=location)
    write_receipts(state_dir, list(changed.values()))


def _parse_receipt(content: bytes) -> Receipt:
    """Parse the JSON file that confirms a key's archiving, in either format version."""
    # Canonical JSON sorts members, so the format comes first.
    if content.startswith(f'{{"format":"{_FORMAT_V2}"'.encode()):
        members = canonical.load_object(content, _FORMAT_V2, {**_FIELDS, "place": str})
    else:
        members = canonical.load_object(content, _FORMAT_V1, _FIELDS)
    del members["format"]
    return Receipt(**members)


def _dump_receipt(receipt: Receipt) -> bytes:
    """Serialize the confirmation of a key's archiving as JSON, in format version 2 if it has the key's location."""
    members = {"format": _FORMAT_V1}
    if receipt.place is not None:
        members["format"] = _FORMAT_V2
        members["place"] = receipt.place
    for name in _FIELDS:
        members[name] = getattr(receipt, name)
    return canonical.dumps(members)


def _validate_receipt(receipt: Receipt) -> None:
    """Raise FormatError if an archiving receipt has a malformed digest or a negative log event number."""
    for value in (receipt.key_id, receipt.sealed_key, receipt.log_digest):
        if not _DIGEST.fullmatch(value):
            raise FormatError("a key ID or digest in the receipt is not 64 hex digits")
    if receipt.log_number < 0:
        raise FormatError("a receipt's log number is negative")


def _build_receipt_path(state_dir: str, key_id: str) -> str:
    """Return the path of the file that confirms a key's archiving."""
    # The key ID becomes a file name, so it must be a digest.
    if not _DIGEST.fullmatch(key_id):
        raise StateError("a key ID is not 64 hex digits")
    return os.path.join(state_dir, "receipts", f"{key_id}.json")
