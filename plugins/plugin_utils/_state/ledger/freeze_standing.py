# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether archived keys are frozen, and which revisions of their records may be used.

A key is frozen if any freeze object exists under its ID. An unreadable object counts too. Otherwise an attacker who can
corrupt or misname an object could unfreeze a key, whereas a wrong freeze only causes a delay until a quorum unfreezes
the key.

A quorum of agents unfreezes a key by approving its current set of freezes (_pki/statements/lift_statement.py). That
applies to the revisions of the key's record that name these agents. One more freeze puts all freezes back in force.
Freezes do not protect against the vault itself.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.formats import freeze as freeze_format
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.freeze import Freeze
from ....module_utils._base.formats.record import Record
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._custody.release.revisions import can_reach_quorum
from ....module_utils._pki.statements import lift_statement
from ....module_utils._pki.statements.quorum import Poll, count_votes, has_voted
from ..vault.contract import Vault
from . import current_revisions, records
from .commands import format_assignment
from .entries import freezes
from .records import RecordProblem, RevisionOrProblem, RevisionsByKey


@dataclass(frozen=True)
class FrozenKey:
    """A key that has freezes, and has not been unfrozen for every revision of its record.

    Attributes:
        first: The key's first freeze.
        freeze_id: The ID of the key's current set of freezes, which an unfreeze approval names.
        lifted_for: The numbers of the revisions for which a quorum has unfrozen the key.
    """

    first: Freeze
    freeze_id: str
    lifted_for: frozenset[int] = frozenset()

    @property
    def reason(self) -> str:
        """The reason that was given when the key's recovery was first blocked."""
        return self.first.reason


def find_frozen(
    vault: Vault, key_ids: Iterable[str], revisions_by_key: RevisionsByKey | None = None
) -> dict[str, FrozenKey]:
    """Return the given keys whose recovery is blocked (frozen), by key ID.

    This includes keys for which a quorum has lifted the block for only some revisions of the archive record.

    Args:
        revisions_by_key: The revisions of these keys' archive records, if the caller has already read them.
    """
    return _evaluate_freezes(vault, freezes.read_contents(vault, key_ids), revisions_by_key)


def find_frozen_now_and_ever(
    vault: Vault, key_ids: Iterable[str], revisions_by_key: RevisionsByKey
) -> tuple[dict[str, FrozenKey], set[str]]:
    """Return the result of ``find_frozen``, and the IDs of the keys that have a freeze, even a lifted one."""
    contents_by_key = freezes.read_contents(vault, key_ids)
    ever_frozen = {key_id for key_id, contents in contents_by_key.items() if contents}
    return _evaluate_freezes(vault, contents_by_key, revisions_by_key), ever_frozen


def _evaluate_freezes(
    vault: Vault, contents_by_key: Mapping[str, Sequence[bytes]], revisions_by_key: RevisionsByKey | None = None
) -> dict[str, FrozenKey]:
    """Return the keys whose recovery is still blocked (frozen) for at least one revision of their archive record.

    Args:
        contents_by_key: By key ID, the stored freezes. The recovery agents' approvals to lift them are read here.
        revisions_by_key: The revisions of these keys' archive records, if the caller has already read them.
    """
    freeze_ids = {}
    for key_id, contents in contents_by_key.items():
        if contents:
            freeze_ids[key_id] = freeze_format.compute_freeze_id(key_id, contents)
    if not freeze_ids:
        return {}

    if revisions_by_key is None:
        revisions_by_key = records.read_revisions(vault, freeze_ids)
    valid = _list_valid_by_key(revisions_by_key, freeze_ids)
    unfrozen = _read_unfrozen_revisions(vault, freeze_ids, valid)

    frozen = {}
    for key_id, freeze_id in freeze_ids.items():
        all_numbers = {revision.number for revision in valid[key_id]}
        if unfrozen[key_id] and unfrozen[key_id] == all_numbers:
            continue
        first_freeze = freeze_format.parse(key_id, 1, contents_by_key[key_id][0])
        frozen[key_id] = FrozenKey(first_freeze, freeze_id, unfrozen[key_id])
    return frozen


def find_fully_frozen(
    vault: Vault, key_ids: Iterable[str], revisions_by_key: RevisionsByKey | None = None
) -> dict[str, FrozenKey]:
    """Return the given keys whose recovery is blocked (frozen) for every revision of their archive record.

    Args:
        revisions_by_key: The revisions of these keys' archive records, if the caller has already read them.
    """
    frozen = find_frozen(vault, key_ids, revisions_by_key)
    return {key_id: frozen_key for key_id, frozen_key in frozen.items() if not frozen_key.lifted_for}


def list_usable(revisions: Iterable[records.RevisionOrProblem], frozen_key: FrozenKey | None) -> list[Record]:
    """Return the valid revisions of a key's archive record that may be used to recover it.

    If its recovery is blocked (``frozen_key``), these are only the revisions for which a quorum has lifted the block.
    """
    valid = records.list_valid(revisions)
    if frozen_key is None:
        return valid
    return [revision for revision in valid if revision.number in frozen_key.lifted_for]


def _list_valid_by_key(revisions_by_key: RevisionsByKey, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    """Return the valid revisions of each key's archive record; a key that is not in ``revisions_by_key`` has none."""
    return {key_id: records.list_valid(revisions_by_key.get(key_id, ())) for key_id in key_ids}


def _read_unfrozen_revisions(
    vault: Vault, freeze_ids: Mapping[str, str], valid: Mapping[str, Sequence[Record]]
) -> dict[str, frozenset[int]]:
    """Return, by key ID, the numbers of the archive record revisions for which a quorum has unblocked recovery.

    Args:
        freeze_ids: By key ID, the ID of the current set of freezes (blocks on recovery), which an approval must name.
        valid: By key ID, the valid revisions of the archive record.
    """
    agent_ids = {key_id: records.collect_agent_ids(revisions) for key_id, revisions in valid.items()}
    approvals = freezes.read_unfreeze_approvals(vault, freeze_ids, agent_ids)
    superseded = current_revisions.find_superseded(vault, valid)

    unfrozen = {}
    for key_id, revisions in valid.items():
        poll = lift_statement.build_poll(key_id, freeze_ids[key_id], approvals.get(key_id, {}))
        unfrozen[key_id] = find_unfrozen_revisions(revisions, poll, superseded[key_id])
    return unfrozen


def find_unfrozen_revisions(valid: Sequence[Record], poll: Poll, superseded: Collection[int]) -> frozenset[int]:
    """Return the numbers of the revisions of a key's archive record for which a quorum has voted to unblock recovery.

    Revisions with the same encrypted key are unblocked together or not at all. Otherwise attackers could copy a
    revision with their own certificates, unblock the copy, and recover the key with the secret shares of the genuine
    revision. A revision whose agents could never form a quorum recovers nothing, so it holds back no other. Neither
    does one whose agents have handed their shares to successors (successions.py).

    Args:
        poll: The recovery agents' votes to unblock (unfreeze) the key. The quorum of one recovery group suffices.
        superseded: The numbers of the revisions whose secret shares were handed to successors or destroyed.
    """
    approved = set()
    for revision in valid:
        if any(count_votes(group, poll).has_quorum for group in revision.groups):
            approved.add(revision.number)

    blocked_sealed_keys = set()
    for revision in valid:
        if revision.number not in approved and revision.number not in superseded and can_reach_quorum(revision):
            blocked_sealed_keys.add(revision.sealed_key)

    unfrozen = set()
    for revision in valid:
        if revision.number in approved and revision.sealed_key not in blocked_sealed_keys:
            unfrozen.add(revision.number)
    return frozenset(unfrozen)


def offer_unfreezing(key_id: str) -> Remedy:
    """Return the remedy for a frozen key, which completes "Have ..."."""
    text = (
        f"its agents unfreeze it (playbook agents with {format_assignment('keyops_unfreeze', key_id)} "
        "and keyops_reason)"
    )
    return offer(text, "run", playbook="agents", keyops_unfreeze=key_id, keyops_reason="REASON")


def inspect(
    vault: Vault, revisions_by_key: RevisionsByKey
) -> tuple[dict[str, FrozenKey], dict[str, list[RecordProblem]]]:
    """Return the result of ``find_frozen``, and by key ID the freezes and unfreeze approvals that are invalid."""
    contents_by_key = freezes.read_contents(vault, revisions_by_key)
    problems = {}
    for key_id, contents in contents_by_key.items():
        if contents:
            problems[key_id] = list(_find_unreadable_freezes(key_id, contents))
            problems[key_id] += _find_invalid_approvals(vault, key_id, contents, revisions_by_key[key_id])
    return _evaluate_freezes(vault, contents_by_key, revisions_by_key), problems


def _find_unreadable_freezes(key_id: str, contents: Iterable[bytes]) -> Iterator[RecordProblem]:
    """Yield a problem for each stored block on a key's recovery (freeze) that cannot be parsed."""
    for number, content in enumerate(contents, start=1):
        freeze = freeze_format.parse(key_id, number, content)
        if not freeze.is_readable:
            yield RecordProblem(paths.freeze(key_id, freeze.number), freeze.reason)


def _find_invalid_approvals(
    vault: Vault, key_id: str, freeze_contents: Sequence[bytes], all_revisions: Iterable[RevisionOrProblem]
) -> Iterator[RecordProblem]:
    """Yield a problem for each invalid approval to lift the blocks on a key's recovery (``freeze_contents``).

    An approval is invalid if it does not verify for a recovery agent in any revision of the key's archive record.
    """
    freeze_id = freeze_format.compute_freeze_id(key_id, freeze_contents)
    agents = list(records.list_agents(records.list_valid(all_revisions)))
    agent_ids_by_path = {}
    for agent in agents:
        for number in range(1, freezes.MAX_APPROVALS_PER_AGENT + 1):
            agent_ids_by_path[paths.unfreeze_approval(key_id, freeze_id, agent.agent_id, number)] = agent.agent_id

    objects = vault.read(agent_ids_by_path)

    for path, agent_id in agent_ids_by_path.items():
        if path not in objects:
            continue
        poll = lift_statement.build_poll(key_id, freeze_id, {agent_id: [objects[path]]})
        if not any(has_voted(agent, poll) for agent in agents):
            yield RecordProblem(path, "is not a valid unfreeze approval of these freezes by this agent, and is ignored")


def read_poll(vault: Vault, key_id: str, freeze_id: str, agent_ids: Iterable[str]) -> Poll:
    """Return these agents' votes to lift a key's set of freezes."""
    approvals = freezes.read_unfreeze_approvals(vault, {key_id: freeze_id}, {key_id: agent_ids})
    return lift_statement.build_poll(key_id, freeze_id, approvals[key_id])
