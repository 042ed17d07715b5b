# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the disk keys that a quorum has released, and that must therefore be replaced.

Each disk key has its own series of notes about its recovery requests, so no look-up reads the log or lists requests.

- A request is noted before it is stored, and a recovery before the host closes the request.
- Approvals are counted by their names, however they have reached the vault. An archiver cannot read them.
- Nothing is verified. A false or damaged note or approval can only cause a key to be replaced early.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import paths, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.formats.record import Record
from ..vault import numbered
from ..vault.contract import Vault
from . import records
from .entries import notes

_FORMAT = "keyops-disk-request/1"


@dataclass(frozen=True)
class Release:
    """A recovery request for which a quorum has released a disk key.

    Attributes:
        request_id: Empty if the request's note is damaged.
        is_open: Whether the request is neither completed nor expired, so that its requester still needs the key.
        expires: When the request expires; empty if it is completed.
    """

    request_id: str
    is_open: bool
    expires: str


@dataclass(frozen=True)
class RequestNote:
    """The note that a disk key was requested or, without ``expires``, that it was recovered."""

    request_id: str
    expires: str = ""


def add_note(vault: Vault, key_ids: Iterable[str], note: RequestNote) -> None:
    """Store a note for each of these disk keys that lacks it."""
    content = notes.dump(_FORMAT, request_id=note.request_id, expires=note.expires)
    unnoted = [key_id for key_id, stored in _read_notes(vault, key_ids).items() if note not in stored]
    numbered.add(vault, paths.disk_request, dict.fromkeys(unnoted, lambda _number: content))


def find_released(vault: Vault, key_ids: Iterable[str]) -> dict[str, Release]:
    """Return the release of each of these disk keys that has one, by key ID. One that is not open takes precedence."""
    notes_by_key = _read_notes(vault, key_ids)
    requested_ids = [key_id for key_id, key_notes in notes_by_key.items() if key_notes]
    now = times.format_time(times.now())

    releases = {}
    for key_id, revisions in records.read_valid(vault, requested_ids).items():
        # Completed requests sort first, and expired ones before open ones.
        for note in sorted(notes_by_key[key_id], key=lambda note: note.expires):
            if not note.expires or _has_quorum(vault, note.request_id, key_id, revisions):
                releases[key_id] = Release(note.request_id, note.expires > now, note.expires)
                break
    return releases


def _has_quorum(vault: Vault, request_id: str, key_id: str, revisions: Sequence[Record]) -> bool:
    """Return whether enough agents of any of the key's groups have stored an approval of this request."""
    agent_ids = records.collect_agent_ids(revisions)
    agents_by_path = {paths.approval(request_id, key_id, agent_id, 1): agent_id for agent_id in agent_ids}
    approvers = {agents_by_path[path] for path in vault.exists(agents_by_path)}
    for revision in revisions:
        for group in revision.groups:
            if sum(agent.agent_id in approvers for agent in group.agents) >= group.threshold:
                return True
    return False


def _read_notes(vault: Vault, key_ids: Iterable[str]) -> Mapping[str, list[RequestNote]]:
    notes_by_key = {}
    for key_id, contents in numbered.read(vault, paths.disk_request, key_ids).items():
        notes_by_key[key_id] = [_parse(content) for content in contents]
    return notes_by_key


def _parse(content: bytes) -> RequestNote:
    """Parse a note. A damaged one counts as a recovery."""
    members = notes.load(content, _FORMAT, ("request_id", "expires"))
    if members is None:
        return RequestNote("")
    try:
        check_digest(members["request_id"])
        if members["expires"]:
            times.parse(members["expires"])
    except FormatError:
        return RequestNote("")
    return RequestNote(members["request_id"], members["expires"])
