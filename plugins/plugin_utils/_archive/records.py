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
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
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
    series = numbered.read(vault, paths.record, key_ids)
    return {
        key_id: tuple(_read_revision(key_id, number, content) for number, content in enumerate(contents, start=1))
        for key_id, contents in series.items()
    }


def read_valid(vault: Vault, key_ids: Iterable[str]) -> Sound:
    """The valid revisions of each key."""
    return {key_id: list_valid(series) for key_id, series in walk(vault, key_ids).items()}


def list_valid(series: Iterable[RevisionOrProblem]) -> list[Record]:
    """The revisions without the problems."""
    return [item for item in series if isinstance(item, Record)]


def walk_all(vault: Vault) -> Iterator[Record]:
    """Every valid revision in the vault, sorted by key ID."""
    listed = list_objects(vault)
    while chunk := dict(islice(listed, _KEYS)):
        yield from chain.from_iterable(read_valid(vault, chunk).values())


def list_agents(valid: Iterable[Record]) -> Iterator[RecordedAgent]:
    """The agents of all groups of these revisions."""
    return (agent for revision in valid for group in revision.groups for agent in group.agents)


def walk_listed(vault: Vault, listed: Mapping[str, Sequence[str]]) -> dict[str, tuple[RevisionOrProblem, ...]]:
    """As ``walk``, in one round, for keys and names from ``list_objects``."""
    objects = vault.read(path for names in listed.values() for path in names)

    def read_series(key_id: str) -> Iterator[RevisionOrProblem]:
        number = 1
        while (path := paths.record(key_id, number)) in objects:
            yield _read_revision(key_id, number, objects[path])
            number += 1

    return {key_id: tuple(read_series(key_id)) for key_id in listed}


def require_known(vault: Vault, walked: Mapping[str, Iterable[RevisionOrProblem]], option: str) -> None:
    """Raise ObjectNotFound, with the nearest key ID, if one of these keys has no record."""
    for key_id, series in walked.items():
        if not any(series):
            raise ObjectNotFound(
                f"{option}: the vault has no record of key {key_id}{suggest_stored(vault, 'records/', key_id)}; look "
                "it up with the playbook status and keyops_find"
            )


def list_objects(vault: Vault, after: str | None = None) -> Iterator[tuple[str, list[str]]]:
    """Every key that has objects below ``records/``, with their names, sorted by key ID.

    Args:
        after: only keys that sort after this key ID.
    """
    listed = paging.walk_paths(vault, "records/", f"records/{after}/{'z' * 64}" if after else "")
    for key_id, names in groupby(listed, key=lambda path: path.split("/")[1]):
        if key_id != after:
            yield key_id, list(names)


def find_problems_of_names(names: Iterable[str], last: int) -> list[RecordProblem]:
    """Those of a key's listed objects that are not among its revisions 1 to ``last``."""
    problems = []
    for path in names:
        number = path.rsplit("/", 1)[1]
        if not re.fullmatch("[1-9][0-9]{0,11}", number) or path.count("/") != 2:
            problems.append(RecordProblem(path, "is not a valid record name; this collection did not write it"))
        elif int(number) > last:
            problems.append(
                RecordProblem(
                    path, f"follows a missing revision, or was destroyed: the last consecutive revision is {last}"
                )
            )
    return problems


def add_many(vault: Vault, new: Sequence[Record]) -> dict[str, Record]:
    """Store each as the next revision of its key, in bulk; returns them with their numbers.

    Raises:
        DestroyedRefused: when a key's records were destroyed under dual control.
    """
    records = {revision.key_id: revision for revision in new}
    if len(records) != len(new):
        raise RecordMismatch("one key has two new records in one batch; list each key once")

    def content(revision: Record) -> Callable[[int], bytes]:
        return lambda number: record.dump(replace(revision, number=number))

    got = numbered.add(vault, paths.record, {key_id: content(revision) for key_id, revision in records.items()})
    return {key_id: replace(records[key_id], number=number) for key_id, number in got.items()}


def list_intact(vault: Vault, revisions_or_problems: Iterable[RevisionOrProblem]) -> list[Record]:
    """Those that are records and whose sealed key and shares are all in the vault: only these are archives.

    One question to the vault for all of them. Whoever is about to lose the last copy outside the vault asks for more
    (confirmed_archives.py).
    """
    sound = list_valid(revisions_or_problems)
    parts = {(revision.key_id, revision.number): parts_of(revision) for revision in sound}
    wanted = {path for revision_parts in parts.values() for path in revision_parts}
    existing = stored_shares.find(vault, wanted)
    if existing != wanted and (group := find_deposited_group(vault)):
        parts = {(revision.key_id, revision.number): parts_of(revision, group) for revision in sound}
    return [revision for revision in sound if parts[revision.key_id, revision.number] <= existing]


def parts_of(revision: Record, group_name: str | None = None) -> frozenset[str]:
    """The paths of its sealed key and its shares; with a name, of the shares of that group alone."""
    groups = [group for group in revision.groups if group_name in (None, group.name)]
    shares = (paths.share(agent.agent_id, agent.share) for group in groups for agent in group.agents)
    return frozenset([paths.sealed_key(revision.sealed_key), *shares])


def find_deposited_group(vault: Vault) -> str | None:
    """The group whose shares a deposit has; None in a vault that is none."""
    # Not at the top: an archive that is whole never gets here.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.deposit_statement import Manifest

    try:
        content = vault.read([paths.MANIFEST]).get(paths.MANIFEST)
        return Manifest.read_unverified(content).group if content else None
    except (FormatError, VaultForbidden):
        return None


def _read_revision(key_id: str, number: int, content: bytes) -> RevisionOrProblem:
    try:
        return revisions.read(content, key_id, number)
    except FormatError as error:
        return RecordProblem(paths.record(key_id, number), f"{type(error).__name__}: {error}")
