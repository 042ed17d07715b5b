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


def save(state_dir: str, opened: OpenRequest) -> None:
    """Write the request's file, atomically and durably."""
    value: _RequestFile = {
        "format": _VERSION,
        "envelope": canonical.encode(opened.envelope),
        "one_time_key": canonical.encode(opened.one_time_key),
        "recovered": sorted(opened.recovered),
    }
    if opened.post_quantum_key:
        value["format"] = _SECOND_VERSION
        value["post_quantum_key"] = canonical.encode(opened.post_quantum_key)
    folder = _find_folder(state_dir)
    safe_directories.make_folder(folder, 0o700)
    safe_files.replace(safe_files.NewFile(os.path.join(folder, opened.request_id + ".json"), canonical.dumps(value)))


def load(state_dir: str, request_id: str) -> OpenRequest:
    """The open request of this ID.

    Raises:
        StateError: when this host has none, so when it was made elsewhere, is finished, or its time is over.
    """
    opened = find(state_dir, request_id)
    if opened is None:
        raise StateError(
            f"this host has no pending recovery request {request_id}: recover on the host where it was created, with "
            "the same state_dir, or create a new request"
        )
    return opened


def find(state_dir: str, request_id: str) -> OpenRequest | None:
    """The open request of this ID, or None when this host has none.

    Raises:
        StateError: its file is damaged.
    """
    path = os.path.join(_find_folder(state_dir), request_id + ".json")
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
    return os.path.exists(os.path.join(_find_folder(state_dir), request_id + ".json"))


def load_all(state_dir: str) -> tuple[list[OpenRequest], list[str]]:
    """All open requests of this host that can be read, and one sentence for each file that cannot."""
    folder = _find_folder(state_dir)
    names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
    opened = []
    problems = []
    for name in names:
        if name.endswith(".json"):
            try:
                opened.append(load(state_dir, name[: -len(".json")]))
            except KeyopsError as error:
                problems.append(str(error))
    return opened, problems


def remove(state_dir: str, request_id: str) -> None:
    """Remove the request's file, and with it the one-time key."""
    safe_files.remove(os.path.join(_find_folder(state_dir), request_id + ".json"))


def remove_expired(state_dir: str, now: datetime.datetime) -> list[str]:
    """Remove the one-time keys of requests whose time is over; return their IDs."""
    opened, dummy = load_all(state_dir)
    expired = [item.request_id for item in opened if now >= times.parse(item.request.expires)]
    for request_id in expired:
        remove(state_dir, request_id)
    return expired


def _find_folder(state_dir: str) -> str:
    return os.path.join(state_dir, "requests")
