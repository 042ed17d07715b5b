# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the state of all archived keys from a vault in bulk, and assess their recoverability. Nothing is written."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice
from typing import Any

from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.record import Record
from ..._state.ledger import (
    current_revisions,
    decisions,
    destroyed_archives,
    freeze_standing,
    holdings,
    key_marks,
    records,
    standing,
    stored_shares,
    write_offs,
)
from ..._state.ledger.slot_notes import SlotNote
from ..._state.vault.contract import Vault
from ..disks import keys_in_use
from ..escrow import deposits
from ..membership.roster import Roster, read_roster
from ..retention import obsolete_archives
from ..retention.obsolete_archives import ObsoleteArchive
from .assessment import APPROVED_FOR_DESTRUCTION, DESTROYED, NO_QUORUM, ArchivedKey, Recoverability, assess
from .collector import pause_garbage_collector

#: The number of keys that are read at once.
_KEYS_PER_BATCH = 500


@dataclass(frozen=True)
class Survey:
    """The recoverability of all keys in a vault, or of those that ``read_partial_survey`` was given.

    Attributes:
        keys: The assessments, by key ID.
        roster: The current recovery agents.
        deposits: For each current escrow group, the last deposit for which it has sent a receipt.
        invalid: The objects among the records that are not valid revisions.
        hidden: The objects among the records that no reader reaches.
        slot_notes: For each host that has archived a disk key, the notes of its keyslots.
    """

    keys: Mapping[str, Recoverability] = field(default_factory=dict)
    roster: Roster = field(default_factory=Roster)
    deposits: Sequence[deposits.Deposit] = ()
    invalid: Sequence[records.RecordProblem] = ()
    hidden: Sequence[records.RecordProblem] = ()
    slot_notes: Mapping[str, Sequence[SlotNote]] = field(default_factory=dict)

    @cached_property
    def archives(self) -> Mapping[str, Sequence[Record]]:
        """The valid revisions of every archived key, by key ID."""
        return {key_id: assessed.key.revisions for key_id, assessed in self.keys.items()}

    def find_slot_note(self, record: Record) -> SlotNote | None:
        """Return the note of a disk key's tested slot, if its own host has one."""
        return next((note for note in self.slot_notes.get(record.host, ()) if note.key_id == record.key_id), None)


@pause_garbage_collector()
def read_survey(vault: Vault, recovery_groups: Sequence[Mapping[str, Any]], hosts: Collection[str] = ()) -> Survey:
    """Assess whether the agents in the option ``recovery_groups`` can recover each key in the vault.

    Args:
        hosts: The hosts in the inventory, which are needed to recognize renamed hosts.

    Raises:
        RecoveryGroupError: ``read_roster`` rejects the recovery groups.
    """
    reader = _ArchiveReader(vault)
    keys = list(reader.read_all())
    if hosts and any(key.is_without_host(hosts) for key in keys):
        keys = _resolve_renamed_hosts(vault, keys, hosts)
        keys = _mark_retired_hosts(vault, keys, hosts)
    return replace(_assess_keys(vault, recovery_groups, keys), invalid=reader.invalid, hidden=reader.hidden)


def read_partial_survey(vault: Vault, recovery_groups: Sequence[Mapping[str, Any]], key_ids: Set[str]) -> Survey:
    """Return the survey of a vault as if it had only these keys, without ``invalid`` and ``hidden``."""
    keys = list(_ArchiveReader(vault).read_selected(key_ids))
    return _assess_keys(vault, recovery_groups, keys)


def _assess_keys(vault: Vault, recovery_groups: Sequence[Mapping[str, Any]], keys: Sequence[ArchivedKey]) -> Survey:
    archived_revisions = (key.revisions for key in keys if not key.is_destroyed)
    roster = read_roster(vault, recovery_groups, archived_revisions)
    received = deposits.read_received(vault, roster.group_names)
    assessments = {key.key_id: assess(key, roster, received) for key in keys}
    for key in _read_superseded(vault, assessments):
        assessments[key.key_id] = assess(key, roster, received)
    slot_notes = keys_in_use.read_notes(vault, (key.revisions[0] for key in keys if key.revisions))
    return Survey(assessments, roster, received, slot_notes=slot_notes)


def _read_superseded(vault: Vault, assessments: Mapping[str, Recoverability]) -> list[ArchivedKey]:
    """Return the keys that only former agents can save, with ``superseded`` set. Other keys do not need it."""
    revisions = {}
    for key_id, assessed in assessments.items():
        if assessed.obstacle == NO_QUORUM and assessed.routes[0].can_reach_quorum:
            revisions[key_id] = assessed.key.revisions
    if not revisions:
        return []

    superseded = current_revisions.find_superseded(vault, revisions)
    return [replace(assessments[key_id].key, superseded=superseded[key_id]) for key_id in revisions]


def _resolve_renamed_hosts(vault: Vault, keys: Sequence[ArchivedKey], hosts: Collection[str]) -> list[ArchivedKey]:
    """Return the archived keys, with ``new_host`` set for those whose host appears to have been renamed.

    That is so if the host in a key's archive record is not among the inventory's ``hosts``, but the vault lists the key
    for one of them.
    """
    locations_by_host = holdings.find_archived_keys(vault, hosts)
    host_by_key_id = {}
    for host in sorted(hosts):
        for key_id in locations_by_host[host].values():
            host_by_key_id[key_id] = host

    resolved = []
    for key in keys:
        if key.is_without_host(hosts):
            resolved.append(replace(key, new_host=host_by_key_id.get(key.key_id)))
        else:
            resolved.append(key)
    return resolved


def _mark_retired_hosts(vault: Vault, keys: Sequence[ArchivedKey], hosts: Collection[str]) -> list[ArchivedKey]:
    """Return the archived keys, with ``is_host_retired`` set."""
    last_hosts = {key.key_id: key.revisions[-1].host for key in keys if key.is_without_host(hosts)}
    retired = standing.find_retired(vault, last_hosts.values())
    retired_ids = {key_id for key_id, host in last_hosts.items() if host in retired}
    return [replace(key, is_host_retired=True) if key.key_id in retired_ids else key for key in keys]


def find_obsolete(vault: Vault, survey: Survey) -> list[ObsoleteArchive]:
    """Return the old encrypted copies of keys that were archived again after too many recovery agents were lost.

    ``survey`` has the recoverability of all keys in the vault.
    """
    rearchived = {}
    for key_id, assessed in survey.keys.items():
        revisions = assessed.key.revisions
        is_archived_again = any(revision.sealed_key != revisions[0].sealed_key for revision in revisions[1:])
        if is_archived_again and assessed.obstacle not in (DESTROYED, APPROVED_FOR_DESTRUCTION):
            rearchived[key_id] = revisions

    superseded = current_revisions.find_superseded(vault, rearchived)
    archives: list[ObsoleteArchive] = []
    for key_id, revisions in rearchived.items():
        in_use = [revision for revision in revisions if revision.number not in superseded[key_id]]
        archives += obsolete_archives.find(revisions, in_use, survey.keys[key_id].key.missing, survey.roster)
    return archives


class _ArchiveReader:
    """One pass over all archive records, which also collects the invalid objects among them."""

    def __init__(self, vault: Vault) -> None:
        """Prepare to read all archive records, by listing the keys that may have a special state.

        These states are a block on recovery, a legal hold, destruction, and an operator's acceptance that the key
        cannot be recovered.
        """
        self._vault = vault
        self._marks = key_marks.read(vault)
        self.invalid: list[records.RecordProblem] = []
        self.hidden: list[records.RecordProblem] = []

    def read_all(self) -> Iterator[ArchivedKey]:
        """Yield the state of every key that has an object, valid or not, among the vault's archive records."""
        listed = records.list_objects(self._vault)
        while names_by_key_id := dict(islice(listed, _KEYS_PER_BATCH)):
            entries = records.read_listed_revisions(self._vault, names_by_key_id)
            for key in self._read_key_states(entries):
                self._collect_problems(key, entries[key.key_id], names_by_key_id[key.key_id])
                yield key

    def read_selected(self, key_ids: Set[str]) -> Iterator[ArchivedKey]:
        """Yield the state of those of these keys that ``read_all`` would yield."""
        listed = iter(records.select_listed(self._vault, key_ids))
        while batch := list(islice(listed, _KEYS_PER_BATCH)):
            yield from self._read_key_states(records.read_revisions(self._vault, batch))

    def _collect_problems(
        self, key: ArchivedKey, series: Sequence[records.RevisionOrProblem], names: list[str]
    ) -> None:
        """Add a key's invalid archive records to ``self.invalid``, and its misplaced ones to ``self.hidden``.

        Records are numbered and read in sequence, so one with another name, or after a gap, is never read. ``series``
        has the records or errors that were read, and ``names`` all record names that the vault lists for the key.
        """
        if len(key.revisions) < len(names):
            self.invalid += [item for item in series if not isinstance(item, Record)]
            self.hidden += records.find_path_problems(names, len(series))

    def _read_key_states(self, entries: Mapping[str, Sequence[records.RevisionOrProblem]]) -> Iterator[ArchivedKey]:
        """Yield the state of each archived key, given its archive records or their errors by key ID.

        The state has the valid records, the missing vault objects, any block on recovery, the legal holds, whether the
        key is destroyed, and whether an operator has accepted that it cannot be recovered.
        """
        revisions = {}
        parts = {}
        for key_id, series in entries.items():
            revisions[key_id] = tuple(item for item in series if isinstance(item, Record))
            key_parts: set[str] = set()
            for revision in revisions[key_id]:
                key_parts.update(records.list_object_paths(revision))
            parts[key_id] = frozenset(key_parts)

        all_parts = frozenset().union(*parts.values())
        intact = self._find_intact(all_parts)
        frozen, ever_frozen = freeze_standing.find_frozen_now_and_ever(
            self._vault, self._marks.select_frozen(entries), entries
        )
        held = decisions.find_held(self._vault, self._marks.select_held(entries))
        marked = self._marks.select_destroyed(entries)
        destroyed = destroyed_archives.find(self._vault, marked)
        destruction_decisions = decisions.find_approved_for_destruction(self._vault, set(marked) - destroyed)
        write_off_candidates = {key_id: revisions[key_id] for key_id in self._marks.select_written_off(entries)}
        written_off = write_offs.read(self._vault, write_off_candidates)

        for key_id in entries:
            yield ArchivedKey(
                key_id,
                revisions[key_id],
                missing=parts[key_id] - intact,
                freeze=frozen.get(key_id),
                holds=tuple(held.get(key_id, ())),
                is_destroyed=key_id in destroyed,
                destruction_decision_id=destruction_decisions.get(key_id),
                write_off=written_off.get(key_id),
                was_frozen=key_id in ever_frozen,
            )

    def _find_intact(self, parts: frozenset[str]) -> frozenset[str]:
        """Return which of these vault paths of encrypted keys and secret shares exist and are not known to be damaged.

        Contents are compared with their digests only in an SQLite vault, because a file does not detect damage by
        itself, and a vault server does not let an auditor read ciphertext. A share with post-quantum encryption is
        never compared, because only the recovery agent who holds it can verify it.
        """
        if not self._vault.is_local_database:
            return stored_shares.find_intact(self._vault, parts)
        contents = self._vault.read(parts)
        intact = {path for path, content in contents.items() if path.endswith(canonical.hash_bytes(content))}
        return stored_shares.find_layered(self._vault, parts.difference(contents)) | intact
