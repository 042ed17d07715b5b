# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store and read the archive records in the vault. Their format is in _base/formats/record.py.

A reader gets every revision of a key's record, or what is wrong with that revision. An invalid revision never hides or
replaces a valid one. Records are public facts in a vault that any holder of its credential can write to, so a record
that parses is valid, but not necessarily true (see _base/formats/record.py).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, groupby, islice

from ....module_utils._base.errors import FormatError, ObjectNotFound, RecordMismatch
from ....module_utils._base.formats import paths, record
from ....module_utils._base.formats.record import Record, RecordedAgent
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._custody.release import revisions
from ....module_utils._pki.statements.deposit_statement import Manifest
from ..vault import numbered, paging
from ..vault.contract import Vault
from ..vault.suggestion import suggest_stored
from . import stored_shares

#: The number of keys whose records are read at once.
_KEYS_PER_BATCH = 500


@dataclass(frozen=True)
class RecordProblem:
    """An object below ``records/`` that is not a valid revision of its key's record.

    Attributes:
        path: The object's path in the vault.
        text: What is wrong with the object, for the user.
    """

    path: str
    text: str

    def describe(self) -> Message:
        """Return the message that this invalid record of an archived key was skipped."""
        cause = f"{self.path} was skipped, because it is not a valid record: {self.text}"
        return Message("invalid-record-skipped", cause, place=self.path)


RevisionOrProblem = Record | RecordProblem
#: The revisions of some keys by key ID, as ``read_revisions`` returns them.
RevisionsByKey = Mapping[str, Iterable[RevisionOrProblem]]
#: The valid revisions of some keys, by key ID.
ValidRevisions = dict[str, list[Record]]


def read_revisions(vault: Vault, key_ids: Iterable[str]) -> dict[str, tuple[RevisionOrProblem, ...]]:
    """Read the revisions of each key's archive record in bulk, from number 1 up to the first gap.

    An unknown key has none. An invalid revision is returned as a ``RecordProblem``.
    """
    revisions_by_key = {}
    for key_id, contents in numbered.read(vault, paths.record, key_ids).items():
        revisions_by_key[key_id] = tuple(
            _parse_revision(key_id, number, content) for number, content in enumerate(contents, start=1)
        )
    return revisions_by_key


def read_first_revisions(vault: Vault, key_ids: Iterable[str]) -> dict[str, RevisionOrProblem]:
    """Return revision 1 of each of these keys that has an archive record, by key ID."""
    key_ids_by_path = {paths.record(key_id, 1): key_id for key_id in key_ids}
    contents = {key_ids_by_path[path]: content for path, content in vault.read(key_ids_by_path).items()}
    return {key_id: _parse_revision(key_id, 1, content) for key_id, content in contents.items()}


def select_listed(vault: Vault, key_ids: Set[str]) -> list[str]:
    """Return, sorted, those of the keys that have any object among the records, even one that no reader reaches."""
    if not key_ids:
        return []
    return [key_id for key_id in vault.list_level(paths.RECORDS) if key_id in key_ids]


def read_valid(vault: Vault, key_ids: Iterable[str]) -> ValidRevisions:
    """Return the valid revisions of each key's archive record, oldest first."""
    return {key_id: list_valid(series) for key_id, series in read_revisions(vault, key_ids).items()}


def list_valid(revisions_or_problems: Iterable[RevisionOrProblem]) -> list[Record]:
    """Return the valid revisions of archive records, leaving out each ``RecordProblem``."""
    return [revision for revision in revisions_or_problems if isinstance(revision, Record)]


def iterate_key_ids(vault: Vault) -> Iterator[str]:
    """Yield, sorted, the ID of each key that has any object among the records."""
    return vault.list_level(paths.RECORDS)


def iterate_all_valid(vault: Vault, skipped: Set[str] = frozenset()) -> Iterator[Record]:
    """Yield every valid revision of every archive record, sorted by key ID. The ``skipped`` keys are not read."""
    key_ids = (key_id for key_id in vault.list_level(paths.RECORDS) if key_id not in skipped)
    while chunk := list(islice(key_ids, _KEYS_PER_BATCH)):
        yield from chain.from_iterable(read_valid(vault, chunk).values())


def list_agents(valid: Iterable[Record]) -> Iterator[RecordedAgent]:
    """Yield the agents of all recovery groups in these archive records, including repetitions."""
    for revision in valid:
        for group in revision.groups:
            yield from group.agents


def collect_agent_ids(revisions: Iterable[Record]) -> set[str]:
    """Return the IDs of all recovery agents that these archive records name."""
    return {agent.agent_id for agent in list_agents(revisions)}


def read_listed_revisions(
    vault: Vault, paths_by_key: Mapping[str, Sequence[str]]
) -> dict[str, tuple[RevisionOrProblem, ...]]:
    """Read the revisions of each key's archive record in one request, given their paths from ``list_objects``.

    The result is the same as that of ``read_revisions``: revisions from number 1 up to the first gap.
    """
    objects = vault.read(chain.from_iterable(paths_by_key.values()))

    def parse_consecutive(key_id: str) -> Iterator[RevisionOrProblem]:
        """Yield the parsed revisions of a key's archive record, from number 1 up to the first gap."""
        number = 1
        path = paths.record(key_id, number)
        while path in objects:
            yield _parse_revision(key_id, number, objects[path])
            number += 1
            path = paths.record(key_id, number)

    return {key_id: tuple(parse_consecutive(key_id)) for key_id in paths_by_key}


def require_known(vault: Vault, revisions_by_key: Mapping[str, Iterable[RevisionOrProblem]], option: str) -> None:
    """Raise ObjectNotFound, suggesting the nearest key ID, if one of these keys has no archive record.

    ``option`` names the task option that gave the key IDs, for the message.
    """
    for key_id, series in revisions_by_key.items():
        if not any(series):
            suggestion = suggest_stored(vault, paths.RECORDS, key_id)
            remedy = offer("look it up with the playbook status and keyops_find", "correct")
            raise ObjectNotFound(f"{option}: the vault has no record of key {key_id}{suggestion}", remedy)


def list_objects(vault: Vault, after: str | None = None) -> Iterator[tuple[str, list[str]]]:
    """Yield the ID of each key that has archive records, with their paths in the vault, sorted by key ID.

    Args:
        after: Only keys that sort after this key ID are listed.
    """
    start_after = paths.records_of(after) + "z" * 64 if after else ""
    listing = paging.walk_paths(vault, paths.RECORDS, start_after)
    for key_id, object_paths in groupby(listing, key=lambda path: path.split("/")[1]):
        if key_id != after:
            yield key_id, list(object_paths)


def find_path_problems(object_paths: Iterable[str], last_number: int) -> list[RecordProblem]:
    """Report each vault path below a key's ``records/`` directory that is not a revision from 1 to ``last_number``."""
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
    """Store each archive record as its key's next revision, in bulk, and return the numbered records by key ID.

    Raises:
        DestroyedRefused: A key's records were destroyed under dual control.
    """
    records_by_key = {revision.key_id: revision for revision in new_records}
    if len(records_by_key) != len(new_records):
        raise RecordMismatch("one key has two new records in one batch; list each key once")

    encoders = {key_id: partial(_encode_with_number, revision) for key_id, revision in records_by_key.items()}
    numbers = numbered.add(vault, paths.record, encoders)
    return {key_id: replace(records_by_key[key_id], number=number) for key_id, number in numbers.items()}


def _encode_with_number(revision: Record, number: int) -> bytes:
    """Serialize the record of an archived key, with its revision number set to ``number``."""
    return record.dump(replace(revision, number=number))


def list_intact(vault: Vault, revisions_or_problems: Iterable[RevisionOrProblem]) -> list[Record]:
    """Return the valid archive records whose encrypted key and secret shares all exist in the vault.

    Only these count as archives. All are checked in one bulk query. Code that is about to remove the last copy of a key
    outside the vault must check more (confirmed_archives.py).
    """
    valid = list_valid(revisions_or_problems)
    required = {(revision.key_id, revision.number): list_object_paths(revision) for revision in valid}
    all_paths = set(chain.from_iterable(required.values()))
    existing = stored_shares.find_intact(vault, all_paths)

    if existing != all_paths:
        # An escrow deposit contains the shares of only one group.
        group_name = find_deposited_group(vault)
        if group_name:
            required = {
                (revision.key_id, revision.number): list_object_paths(revision, group_name) for revision in valid
            }
    return [revision for revision in valid if required[revision.key_id, revision.number] <= existing]


def list_object_paths(revision: Record, group_name: str | None = None) -> frozenset[str]:
    """Return the vault paths of the encrypted key and the secret shares that an archive record names.

    With ``group_name``, only the shares of that recovery group are included.
    """
    object_paths = [paths.sealed_key(revision.sealed_key)]
    for group in revision.groups:
        if group_name is None or group.name == group_name:
            for agent in group.agents:
                object_paths.append(paths.share(agent.agent_id, agent.share))
    return frozenset(object_paths)


def find_deposited_group(vault: Vault) -> str | None:
    """Return the name of the recovery group for which this vault is an escrow deposit, or None for an ordinary vault.

    An escrow deposit is a copy of the archive for a third party, with the secret shares of only one recovery group.
    """
    try:
        content = vault.read([paths.MANIFEST]).get(paths.MANIFEST)
        if not content:
            return None
        return Manifest.read_unverified(content).group
    except FormatError:
        return None
    except vault.tolerated_refusal:  # the archiver may not read deposits, and then requires the shares of all groups
        return None


def _parse_revision(key_id: str, number: int, content: bytes) -> RevisionOrProblem:
    """Parse and validate one revision of a key's record, and return a ``RecordProblem`` if it is invalid."""
    try:
        return revisions.read(content, key_id, number)
    except FormatError as error:
        return RecordProblem(paths.record(key_id, number), f"{type(error).__name__}: {error}")
