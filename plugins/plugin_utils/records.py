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
from itertools import groupby
from typing import TYPE_CHECKING, Union

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    ObjectNotFound,
    RecordMismatch,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, record, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import numbered, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.suggestion import suggest_stored
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

if TYPE_CHECKING:  # every play loads this file, and few seal
    from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import SealedGroup, SealedKey


#: Names of one listing.
_NAMES = 5000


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
        return f"{self.path} was left out, it is no sound record: {self.text}"


RevisionOrProblem = Union[Record, RecordProblem]


def walk(vault: Vault, key_ids: Iterable[str]) -> dict[str, tuple[RevisionOrProblem, ...]]:
    """Every revision of every key from 1 while they exist, in bulk rounds; an unknown key has an empty tuple."""
    series = numbered.read(vault, paths.record, key_ids)
    return {
        key_id: tuple(_read_revision(key_id, number, content) for number, content in enumerate(contents, start=1))
        for key_id, contents in series.items()
    }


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
    for key_id, names in groupby(_names(vault, after), key=lambda path: path.split("/")[1]):
        if key_id != after:
            yield key_id, list(names)


def _names(vault: Vault, after: str | None) -> Iterator[str]:
    last = f"records/{after}/{'z' * 64}" if after else ""
    while page := vault.list("records/", after=last, limit=_NAMES):
        yield from page
        last = page[-1]


def find_beyond_gap(vault: Vault, key_id: str, last: int) -> tuple[RecordProblem, ...]:
    """What lies below the key's records beside 1 to ``last`` (the length of its walk): found by listing."""
    prefix = paths.record(key_id, 0)[:-1]
    return tuple(find_problems_of_names(vault.list(prefix), last))


def find_problems_of_names(names: Iterable[str], last: int) -> list[RecordProblem]:
    """The same from the names of one key's objects that were listed already."""
    problems = []
    for path in names:
        number = path.rsplit("/", 1)[1]
        if not re.fullmatch("[1-9][0-9]{0,11}", number) or path.count("/") != 2:
            problems.append(RecordProblem(path, "is not the name of a record; somebody put it there"))
        elif int(number) > last:
            problems.append(RecordProblem(path, f"lies beyond a gap, or was destroyed: the revisions end with {last}"))
    return problems


def add(vault: Vault, new: Record) -> Record:
    """Store ``new`` as the next revision of its key; returns it with the number it got.

    Raises:
        DestroyedRefused: when the key's records were destroyed under dual control.
    """
    return add_many(vault, [new])[new.key_id]


def add_many(vault: Vault, new: Sequence[Record]) -> dict[str, Record]:
    """The same for one record of each of many keys; the number of rounds does not grow with the number of keys."""
    records = {revision.key_id: revision for revision in new}
    if len(records) != len(new):
        raise RecordMismatch("one key has two new records in one batch; list each key once")

    def content(revision: Record) -> Callable[[int], bytes]:
        return lambda number: record.dump(replace(revision, number=number))

    got = numbered.add(vault, paths.record, {key_id: content(revision) for key_id, revision in records.items()})
    return {key_id: replace(records[key_id], number=number) for key_id, number in got.items()}


def record_of(
    sealed: SealedKey,
    facts: KeyFacts,
    *,
    host: str,
    place: str,
    certificates: Iterable[bytes] = (),
    created: str | None = None,
) -> Record:
    """The record of a key that was just sealed; ``add`` numbers it.

    Args:
        host, place: the inventory name of the host that the key is on, and the key reference there.
        certificates: DER of every certificate that was seen for the key.
        created: time as the formats write it; now without it.

    Raises:
        RecordMismatch: when sealed key and facts are not about one key.
        FormatError: when the record would not parse.
    """
    if sealed.key_id != facts.key_id or canonical.hash_bytes(sealed.message) != sealed.digest:
        raise RecordMismatch("the sealed key does not belong to the key that was examined")
    built = Record(
        key_id=facts.key_id,
        number=1,
        key_owner=sealed.key_owner,
        usage=sealed.usage,
        algorithm=facts.algorithm,
        public_key=facts.public_key,
        host=host,
        place=place,
        created=created or times.write_time(times.now()),
        sealed_key=sealed.digest,
        certificates=tuple(sorted(set(certificates), key=canonical.hash_bytes)),
        groups=tuple(_read_group(group, bool(sealed.wrapping)) for group in sealed.groups),
        wrapping=sealed.wrapping,
    )
    parsed = record.parse(record.dump(built))
    revisions.check(parsed)
    return parsed


def objects_of(sealed: SealedKey) -> dict[str, bytes]:
    """What must be in the vault before the record is: the sealed key and the shares, by their paths."""
    shares = [share for group in sealed.groups for share in group.shares]
    return {
        paths.sealed_key(sealed.digest): sealed.message,
        **{paths.share(share.agent.agent_id, canonical.hash_bytes(share.message)): share.message for share in shares},
    }


def list_intact(vault: Vault, revisions_or_problems: Iterable[RevisionOrProblem]) -> list[Record]:
    """Those that are records and whose sealed key and shares are all in the vault: only these are archives.

    One question to the vault for all of them. Whoever is about to lose the last copy outside the vault asks for more
    (confirmed_archives.py).
    """
    sound = [revision for revision in revisions_or_problems if isinstance(revision, Record)]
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


def _read_group(group: SealedGroup, from_token: bool) -> RecordedGroup:
    agents = tuple(
        RecordedAgent(
            name=share.agent.name,
            agent_id=share.agent.agent_id,
            encryption_certificate=share.agent.encryption_certificate,
            signing_certificate=share.agent.signing_certificate,
            share_digest=share.share_digest,
            share=canonical.hash_bytes(share.message),
            wrapping_certificate=share.agent.wrapping_certificate if from_token else b"",
        )
        for share in group.shares
    )
    return RecordedGroup(group.name, group.threshold, group.kek_id, agents)


def _read_revision(key_id: str, number: int, content: bytes) -> RevisionOrProblem:
    try:
        return revisions.read(content, key_id, number)
    except FormatError as error:
        return RecordProblem(paths.record(key_id, number), f"{type(error).__name__}: {error}")
