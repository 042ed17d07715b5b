# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host's side of an open request: its one-time key, kept in the state folder until all is done or time is over.

A file per request, ``<state folder>/requests/<request ID>.json``, mode 0600, written at once and whole. It is the
only place where the one-time private key exists.
"""

from __future__ import annotations

import datetime
import os
from dataclasses import dataclass, field
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyopsError,
    StateError,
    UnknownVersion,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement as requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest

_VERSION = "keyops-open-request/1"
_SECOND_VERSION = "keyops-open-request/2"
_FIELDS = {"envelope": str, "one_time_key": str, "recovered": list}
_SECOND_FIELDS = {**_FIELDS, "post_quantum_key": str}
_LIMIT = 1_000_000


class _OptionalRequestFile(TypedDict, total=False):
    post_quantum_key: str


class _RequestFile(_OptionalRequestFile):
    """The content of a request's file."""

    format: str
    envelope: str
    one_time_key: str
    recovered: list[str]


@dataclass(frozen=True)
class OpenRequest:
    """An open request on its own host.

    Attributes:
        envelope: the signed request as it was sent to the vault.
        one_time_key: DER PKCS#8 of the key that was made for it.
        recovered: key IDs that are back already.
        post_quantum_key: DER PKCS#8 of the request's ML-KEM key, which a controller uses; empty where there is none.
    """

    request_id: str
    request: RecoveryRequest
    envelope: bytes = field(repr=False)
    one_time_key: bytes = field(repr=False)
    recovered: tuple[str, ...] = ()
    post_quantum_key: bytes = field(default=b"", repr=False)


def save(state_dir: str, pending: OpenRequest) -> None:
    """Write the request's file, atomically and durably."""
    value: _RequestFile = {
        "format": _VERSION,
        "envelope": canonical.encode(pending.envelope),
        "one_time_key": canonical.encode(pending.one_time_key),
        "recovered": sorted(pending.recovered),
    }
    if pending.post_quantum_key:
        value["format"] = _SECOND_VERSION
        value["post_quantum_key"] = canonical.encode(pending.post_quantum_key)

    safe_directories.make_folder(_find_folder(state_dir), 0o700)
    safe_files.replace(safe_files.NewFile(_get_request_path(state_dir, pending.request_id), canonical.dumps(value)))


def load(state_dir: str, request_id: str) -> OpenRequest:
    """The open request of this ID.

    Raises:
        StateError: when this host has none, so when it was made elsewhere, is finished, or its time is over.
    """
    pending = find(state_dir, request_id)
    if pending is None:
        raise StateError(
            f"this host has no pending recovery request {request_id}: recover on the host where it was created, with "
            "the same state_dir, or create a new request"
        )
    return pending


def find(state_dir: str, request_id: str) -> OpenRequest | None:
    """The open request of this ID, or None when this host has none.

    Raises:
        StateError: its file is damaged.
    """
    path = _get_request_path(state_dir, request_id)
    existing = safe_files.read_existing(path, _LIMIT)
    if existing is None:
        return None

    try:
        value = _read(existing.content)
        envelope = canonical.decode(value["envelope"])
        request = requests.verify(envelope, request_id)
        return OpenRequest(
            request_id,
            request,
            envelope,
            canonical.decode(value["one_time_key"]),
            tuple(value["recovered"]),
            canonical.decode(value.get("post_quantum_key", "")),
        )
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): create a new request") from error


def _read(content: bytes) -> _RequestFile:
    try:
        value = canonical.load_object(content, _VERSION, _FIELDS)
    except UnknownVersion:
        value = canonical.load_object(content, _SECOND_VERSION, _SECOND_FIELDS)
    return cast(_RequestFile, value)


def is_open(state_dir: str, request_id: str) -> bool:
    """Whether this host has an open request of this ID."""
    return os.path.exists(_get_request_path(state_dir, request_id))


def load_all(state_dir: str) -> tuple[list[OpenRequest], list[str]]:
    """All open requests of this host that can be read, and one sentence for each file that cannot."""
    directory = _find_folder(state_dir)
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
            problems.append(str(error))
    return loaded, problems


def remove(state_dir: str, request_id: str) -> None:
    """Remove the request's file, and with it the one-time key."""
    safe_files.remove(_get_request_path(state_dir, request_id))


def remove_expired(state_dir: str, now: datetime.datetime) -> list[str]:
    """Remove the one-time keys of requests whose time is over; return their IDs."""
    loaded, _problems = load_all(state_dir)
    expired = [pending.request_id for pending in loaded if now >= times.parse(pending.request.expires)]
    for request_id in expired:
        remove(state_dir, request_id)
    return expired


def _find_folder(state_dir: str) -> str:
    return os.path.join(state_dir, "requests")


def _get_request_path(state_dir: str, request_id: str) -> str:
    return os.path.join(_find_folder(state_dir), request_id + ".json")
