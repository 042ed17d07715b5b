# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store each person's state as a numbered series of notes, of which the last applies (docs/formats.md, "People").

A writer creates the number after the one that it has read. So of two runs that change one person, one fails.
A damaged note is skipped, and the one before it applies. At worst, the person then gets further new keys.
Readers skip a note in a newer format too, but nothing may be written after it (``is_newer``).
"""

from __future__ import annotations

import dataclasses
import enum
import functools
import re
import typing
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from .....module_utils._base.errors import FormatError, StateError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._base.remedies import offer
from ...vault import paging
from ...vault.contract import Vault
from ..person import DeliveredKey, Delivery, Order, Person, Revocation
from . import notes, person_names

_VERSION = 2
_FORMAT = f"keyops-person/{_VERSION}"
_FORMAT_V1 = "keyops-person/1"
#: The members that version 1 lacks, which get their defaults; and those that only it has, which are ignored.
_ADDED_MEMBERS: Mapping[type, set[str]] = {
    DeliveredKey: {"issuer_id"},
    Person: {"expired_key_ids", "forgotten_key_ids", "trusted_from", "written_addresses", "upn"},
    Order: {"first_delivery"},
    Delivery: {"fingerprints", "abandoned", "page_key_id", "further_files", "written_addresses", "upn"},
}
_REMOVED_MEMBERS: Mapping[type, set[str]] = {Revocation: {"waits"}}
_FIELDS = {"created": str, "person": dict}
_NUMBER_DIGITS = 12
_PAGE_SIZE = 500


def read_all(vault: Vault, known: dict[str, bytes] | None = None) -> tuple[dict[str, Person], list[str]]:
    """Return all people by ``Person.normalized_id``, and the paths of the damaged notes that were skipped.

    The credential must be allowed to list ``signing/``, as the archiver's and the auditor's are.

    Args:
        known: By path, the notes that need not be read again, since no note changes. The others are added to it.
    """
    ends: dict[str, int] = {}
    for path in paging.walk_paths(vault, paths.PEOPLE):
        name = path[len(paths.PEOPLE) : -_NUMBER_DIGITS]
        digits = path[-_NUMBER_DIGITS:]
        if digits.isdecimal():
            ends[name] = int(digits)

    people = {}
    damaged = []
    contents = {} if known is None else known
    unread = dict(ends)
    while unread:
        names_by_path = {paths.person(name, number): name for name, number in unread.items()}
        contents.update(paging.read_each(vault, names_by_path.keys() - contents.keys(), _PAGE_SIZE))
        for path, name in names_by_path.items():
            number = unread.pop(name)
            person = parse(contents.get(path, b""))
            if person and _build_path(person, number) == path:
                people[person.normalized_id] = dataclasses.replace(person, revision=ends[name])
                continue
            damaged.append(path)
            if number > 1:
                unread[name] = number - 1
    return people, damaged


def build_new(person_id: str, damaged: Collection[str]) -> Person:
    """Return the state of a person without a valid note. Its next note follows any of theirs among these paths."""
    person = Person(person_id)
    while _build_path(person, person.revision + 1) in damaged:
        person = dataclasses.replace(person, revision=person.revision + 1)
    return person


def add(vault: Vault, people: Sequence[Person]) -> list[Person]:
    """Store the new states of these people, and return them with their new revisions.

    Raises:
        StateError: Another run has changed one of them since it was read. The others may have been stored.
    """
    person_names.record(vault, people)
    stored = [dataclasses.replace(person, revision=person.revision + 1) for person in people]
    created = times.format_time(times.now())
    objects = {}
    for person in stored:
        note = {"format": _FORMAT, "created": created, "person": _encode(person)}
        objects[_build_path(person, person.revision)] = canonical.dumps(note)

    if len(vault.create(objects)) < len(objects):
        remedy = offer("Wait until it has ended, and run this again", "repeat")
        raise StateError("another run of people has changed the same people meanwhile, so this one stops", remedy)
    return stored


def parse(content: bytes) -> Person | None:
    """Return the state in a note, or None if the note is damaged."""
    try:
        members = canonical.loads(content)
        is_v1 = isinstance(members, dict) and members.get("format") == _FORMAT_V1
        note = canonical.load_object(content, _FORMAT_V1 if is_v1 else _FORMAT, _FIELDS)
        person: Person = _decode(Person, note["person"], is_v1)
    except FormatError:
        return None
    return person


def is_newer(content: bytes) -> bool:
    """Return whether a note has the format of a later release."""
    try:
        members = canonical.loads(content)
    except FormatError:
        return False
    name = members.get("format") if isinstance(members, dict) else ""
    version = re.fullmatch("keyops-person/([0-9]{1,9})", str(name))
    return version is not None and int(version[1]) > _VERSION


def find_own(person_id: str, note_paths: Collection[str]) -> str | None:
    """Return the first of these paths that is in a person's series."""
    prefix = _build_path(Person(person_id), 1)[:-_NUMBER_DIGITS]
    return next((path for path in note_paths if path.startswith(prefix)), None)


def _build_path(person: Person, number: int) -> str:
    return paths.person(notes.hash_host(person.normalized_id), number)


def _encode(value: object) -> object:
    """Return the JSON form of a value of person.py."""
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, tuple):
        return [_encode(item) for item in value]
    if dataclasses.is_dataclass(value):
        kind: type = type(value)
        return {name: _encode(getattr(value, name)) for name in _list_members(kind)}
    return value


def _decode(kind: Any, value: object, is_v1: bool) -> Any:
    """Return the value of a type of person.py for its JSON form, or raise FormatError."""
    if kind in (str, int, bool):
        is_boolean_for_number = kind is int and isinstance(value, bool)
        if not isinstance(value, kind) or is_boolean_for_number:
            raise FormatError(f"{_FORMAT}: a member has the wrong type")
        return value

    if typing.get_origin(kind) is tuple:
        if not isinstance(value, list):
            raise FormatError(f"{_FORMAT}: a member is not a list")
        return tuple(_decode(typing.get_args(kind)[0], item, is_v1) for item in value)

    if issubclass(kind, enum.Enum):
        if value not in [member.value for member in kind]:
            raise FormatError(f"{_FORMAT}: a member has an unknown value")
        return kind(value)

    members = _list_members(kind)
    names = set(members)
    if is_v1:
        names.difference_update(_ADDED_MEMBERS.get(kind, ()))
        names.update(_REMOVED_MEMBERS.get(kind, ()))
    if not isinstance(value, dict) or value.keys() != names:
        raise FormatError(f"{_FORMAT}: an object has other members")
    return kind(**{name: _decode(members[name], value[name], is_v1) for name in names & members.keys()})


@functools.cache
def _list_members(kind: type) -> Mapping[str, Any]:
    """Return the types of a dataclass's stored members, by name. The revision is in the note's path."""
    members = typing.get_type_hints(kind)
    members.pop("revision", None)
    return members
