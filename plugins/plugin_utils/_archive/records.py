# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The archive records in the vault: storing and walking them. The format is _formats/record.py.

A reader gets every revision of a key, or what is wrong with it; a bad revision never hides a good one and never stands
for one. Records are public facts from a vault that anybody with its credential can write to: a record that parses is
sound, not true (see _formats/record.py).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, groupby, islice
from typing import Union

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    ObjectNotFound,
    RecordMismatch,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.deposit_statement import Manifest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered, paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest_stored

#: Keys whose records are read at once.
_KEYS = 500


@dataclass(frozen=True)
class RecordProblem:
    """An object below ``records/`` that is no sound revision of its key.

    Attributes:
        path: of the object.
        text: what is wrong, for the user.
    """

    path: str
    text: str

    @property
    def warning(self) -> str:
        """For the user, when the others are used."""
        return f"{self.path} was skipped, because it is not a valid record: {self.text}"


RevisionOrProblem = Union[Record, RecordProblem]
#: The sound revisions of some keys.
Sound = dict[str, list[Record]]


def walk(vault: Vault, key_ids: Iterable[str]) -> dict[str, tuple[RevisionOrProblem, ...]]:
    """Every revision of every key from 1 while they exist, in bulk rounds; an unknown key has an empty tuple."""
    revisions_by_key = {}
    for key_id, contents in numbered.read(vault, paths.record, key_ids).items():
        revisions_by_key[key_id] = tuple(
            _read_revision(key_id, number, content) for number, content in enumerate(contents, start=1)
        )
    return revisions_by_key


def read_valid(vault: Vault, key_ids: Iterable[str]) -> Sound:
    """The valid revisions of each key."""
    return {key_id: list_valid(series) for key_id, series in walk(vault, key_ids).items()}


def list_valid(revisions_or_problems: Iterable[RevisionOrProblem]) -> list[Record]:
    """The revisions without the problems."""
    return [revision for revision in revisions_or_problems if isinstance(revision, Record)]


def walk_all(vault: Vault) -> Iterator[Record]:
    """Every valid revision in the vault, sorted by key ID."""
    listing = list_objects(vault)
    while chunk := dict(islice(listing, _KEYS)):
        yield from chain.from_iterable(read_valid(vault, chunk).values())


def list_agents(valid: Iterable[Record]) -> Iterator[RecordedAgent]:
    """The agents of all groups of these revisions."""
    for revision in valid:
        for group in revision.groups:
            yield from group.agents


def walk_listed(vault: Vault, paths_by_key: Mapping[str, Sequence[str]]) -> dict[str, tuple[RevisionOrProblem, ...]]:
    """As ``walk``, in one round, for keys and names from ``list_objects``."""
    objects = vault.read(chain.from_iterable(paths_by_key.values()))

    def parse_consecutive(key_id: str) -> Iterator[RevisionOrProblem]:
        number = 1
        path = paths.record(key_id, number)
        while path in objects:
            yield _read_revision(key_id, number, objects[path])
            number += 1
            path = paths.record(key_id, number)

    return {key_id: tuple(parse_consecutive(key_id)) for key_id in paths_by_key}


def require_known(vault: Vault, revisions_by_key: Mapping[str, Iterable[RevisionOrProblem]], option: str) -> None:
    """Raise ObjectNotFound, with the nearest key ID, if one of these keys has no record."""
    for key_id, series in revisions_by_key.items():
        if not any(series):
            suggestion = suggest_stored(vault, "records/", key_id)
            raise ObjectNotFound(
                f"{option}: the vault has no record of key {key_id}{suggestion}; look "
                "it up with the playbook status and keyops_find"
            )


def list_objects(vault: Vault, after: str | None = None) -> Iterator[tuple[str, list[str]]]:
    """Every key that has objects below ``records/``, with their names, sorted by key ID.

    Args:
        after: only keys that sort after this key ID.
    """
    start_after = f"records/{after}/{'z' * 64}" if after else ""
    listing = paging.walk_paths(vault, "records/", start_after)
    for key_id, object_paths in groupby(listing, key=lambda path: path.split("/")[1]):
        if key_id != after:
            yield key_id, list(object_paths)


def find_problems_of_names(object_paths: Iterable[str], last_number: int) -> list[RecordProblem]:
    """Those of a key's listed objects that are not among its revisions 1 to ``last``."""
    problems = []
    for path in object_paths:
        number = path.rsplit("/", 1)[1]
        if not re.fullmatch("[1-9][0-9]{0,11}", number) or path.count("/") != 2:
            problems.append(RecordProblem(path, "is not a valid record name; this collection did not write it"))
        elif int(number) > last_number:
            text = f"follows a missing revision, or was destroyed: the last consecutive revision is {last_number}"
            problems.append(RecordProblem(path, text))
    return problems


def add_many(vault: Vault, new_records: Sequence[Record]) -> dict[str, Record]:
    """Store each as the next revision of its key, in bulk; returns them with their numbers.

    Raises:
        DestroyedRefused: when a key's records were destroyed under dual control.
    """
    records_by_key = {revision.key_id: revision for revision in new_records}
    if len(records_by_key) != len(new_records):
        raise RecordMismatch("one key has two new records in one batch; list each key once")

    encoders = {key_id: partial(_encode_with_number, revision) for key_id, revision in records_by_key.items()}
    numbers = numbered.add(vault, paths.record, encoders)
    return {key_id: replace(records_by_key[key_id], number=number) for key_id, number in numbers.items()}


def _encode_with_number(revision: Record, number: int) -> bytes:
    """Serialize a record with this revision number."""
    return record.dump(replace(revision, number=number))


def list_intact(vault: Vault, revisions_or_problems: Iterable[RevisionOrProblem]) -> list[Record]:
    """Those that are records and whose sealed key and shares are all in the vault: only these are archives.

    One question to the vault for all of them. Whoever is about to lose the last copy outside the vault asks for more
    (confirmed_archives.py).
    """
    valid = list_valid(revisions_or_problems)
    required = {(revision.key_id, revision.number): parts_of(revision) for revision in valid}
    all_paths = set(chain.from_iterable(required.values()))
    existing = stored_shares.find(vault, all_paths)

    if existing != all_paths:
        # An escrow deposit contains the shares of only one group.
        group_name = find_deposited_group(vault)
        if group_name:
            required = {(revision.key_id, revision.number): parts_of(revision, group_name) for revision in valid}
    return [revision for revision in valid if required[revision.key_id, revision.number] <= existing]


def parts_of(revision: Record, group_name: str | None = None) -> frozenset[str]:
    """The paths of its sealed key and its shares; with a name, of the shares of that group alone."""
    object_paths = [paths.sealed_key(revision.sealed_key)]
    for group in revision.groups:
        if group_name is None or group.name == group_name:
            for agent in group.agents:
                object_paths.append(paths.share(agent.agent_id, agent.share))
    return frozenset(object_paths)


def find_deposited_group(vault: Vault) -> str | None:
    """The group whose shares a deposit has; None in a vault that is none."""
    try:
        content = vault.read([paths.MANIFEST]).get(paths.MANIFEST)
        if not content:
            return None
        return Manifest.read_unverified(content).group
    except (FormatError, VaultForbidden):
        return None


def _read_revision(key_id: str, number: int, content: bytes) -> RevisionOrProblem:
    try:
        return revisions.read(content, key_id, number)
    except FormatError as error:
        return RecordProblem(paths.record(key_id, number), f"{type(error).__name__}: {error}")
