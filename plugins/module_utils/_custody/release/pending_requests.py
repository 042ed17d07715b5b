# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store a host's pending recovery requests, with their ephemeral keys, until they are complete or have expired.

Each request has one file, ``<state directory>/requests/<request ID>.json``, which has mode 0600 and is written
atomically. It holds the only copy of the ephemeral private key.
"""

from __future__ import annotations

import datetime
import os
from dataclasses import dataclass, field
from typing import TypedDict, cast

from ..._base.errors import FormatError, KeyopsError, StateError, UnknownVersion
from ..._base.formats import canonical, times
from ..._base.fs import safe_directories, safe_files
from ..._base.messages import Message
from ..._base.receipt_files import get_requests_directory
from ..._pki.statements import request_statement as requests
from ..._pki.statements.request_statement import RecoveryRequest

_VERSION = "keyops-open-request/1"
_SECOND_VERSION = "keyops-open-request/2"
_FIELDS = {"envelope": str, "one_time_key": str, "recovered": list}
_SECOND_FIELDS = {**_FIELDS, "post_quantum_key": str}
_MAX_FILE_BYTES = 1_000_000


class _OptionalRequestFile(TypedDict, total=False):
    post_quantum_key: str


class _RequestFile(_OptionalRequestFile):
    """The content of a pending recovery request's file."""

    format: str
    envelope: str
    one_time_key: str
    recovered: list[str]


@dataclass(frozen=True)
class PendingRecovery:
    """A pending recovery request, on the host that created it.

    Attributes:
        envelope: The signed request, as it was sent to the vault.
        ephemeral_key: The request's ephemeral private key, in DER PKCS#8.
        recovered: The IDs of the keys that have already been recovered.
        post_quantum_key: The request's ML-KEM key in DER PKCS#8, which the controller uses; empty if there is none.
    """

    request_id: str
    request: RecoveryRequest
    envelope: bytes = field(repr=False)
    ephemeral_key: bytes = field(repr=False)
    recovered: tuple[str, ...] = ()
    post_quantum_key: bytes = field(default=b"", repr=False)


def save(state_dir: str, pending: PendingRecovery) -> None:
    """Store a pending key recovery request and its ephemeral private key in a file, atomically and durably."""
    value: _RequestFile = {
        "format": _VERSION,
        "envelope": canonical.encode_base64(pending.envelope),
        "one_time_key": canonical.encode_base64(pending.ephemeral_key),
        "recovered": sorted(pending.recovered),
    }
    if pending.post_quantum_key:
        value["format"] = _SECOND_VERSION
        value["post_quantum_key"] = canonical.encode_base64(pending.post_quantum_key)

    safe_directories.create_with_parents(get_requests_directory(state_dir), 0o700)
    safe_files.replace(safe_files.NewFile(_get_request_path(state_dir, pending.request_id), canonical.dumps(value)))


def load(state_dir: str, request_id: str) -> PendingRecovery:
    """Return the pending recovery request with this ID.

    Raises:
        StateError: This host has no such request: it was created elsewhere, is complete, or has expired.
    """
    pending = find(state_dir, request_id)
    if pending is None:
        raise StateError(
            f"this host has no pending recovery request {request_id}: recover on the host where it was created, with "
            "the same state_dir, or create a new request"
        )
    return pending


def find(state_dir: str, request_id: str) -> PendingRecovery | None:
    """Return the pending recovery request with this ID, or None if this host has none.

    Raises:
        StateError: The request's file is damaged.
    """
    path = _get_request_path(state_dir, request_id)
    existing = safe_files.read_existing(path, _MAX_FILE_BYTES)
    if existing is None:
        return None

    try:
        value = _parse_request_file(existing.content)
        envelope = canonical.decode_base64(value["envelope"])
        request = requests.verify(envelope, request_id)
        return PendingRecovery(
            request_id,
            request,
            envelope,
            canonical.decode_base64(value["one_time_key"]),
            tuple(value["recovered"]),
            canonical.decode_base64(value.get("post_quantum_key", "")),
        )
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): create a new request") from error


def _parse_request_file(content: bytes) -> _RequestFile:
    """Parse the JSON of a pending recovery request's file, in either version of the format."""
    try:
        value = canonical.load_object(content, _VERSION, _FIELDS)
    except UnknownVersion:
        value = canonical.load_object(content, _SECOND_VERSION, _SECOND_FIELDS)
    return cast(_RequestFile, value)


def is_pending(state_dir: str, request_id: str) -> bool:
    """Return whether this host has a pending recovery request with this ID."""
    return os.path.exists(_get_request_path(state_dir, request_id))


def load_all(state_dir: str) -> tuple[list[PendingRecovery], list[Message]]:
    """Return this host's pending recovery requests, and a message for each file that cannot be read."""
    directory = get_requests_directory(state_dir)
    if not os.path.isdir(directory):
        return [], []

    loaded = []
    problems = []
    for name in sorted(os.listdir(directory)):
        if not name.endswith(".json"):
            continue
        try:
            loaded.append(load(state_dir, name.removesuffix(".json")))
        except KeyopsError as error:
            path = os.path.join(directory, name)
            problems.append(Message("request-file-unreadable", error.cause, error.remedy, place=path))
    return loaded, problems


def remove(state_dir: str, request_id: str) -> None:
    """Remove a pending recovery request's file, and with it the ephemeral key."""
    safe_files.remove(_get_request_path(state_dir, request_id))


def remove_expired(state_dir: str, now: datetime.datetime) -> list[str]:
    """Remove the expired recovery requests with their ephemeral keys, and return their IDs."""
    loaded, _problems = load_all(state_dir)
    expired = [pending.request_id for pending in loaded if now >= times.parse(pending.request.expires)]
    for request_id in expired:
        remove(state_dir, request_id)
    return expired


def _get_request_path(state_dir: str, request_id: str) -> str:
    """Return the path of the JSON file in which this host stores a pending key recovery request."""
    return os.path.join(get_requests_directory(state_dir), request_id + ".json")
