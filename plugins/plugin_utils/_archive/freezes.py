# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Freezes: keys whose archive must not be used, because the vault holds evidence that they signed.

A key is frozen when there is any object under its name. One that cannot be read counts too: otherwise whoever can
corrupt or misname an object could thaw a key, while a wrong freeze only delays until a quorum lifts it.

A quorum of agents lifts all freezes of a key as they stand (_statements/lift_statement.py), for those revisions of its
record that name them; one more freeze, and all hold again. Against the vault itself freezes are advisory.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import SigningRegisterRefused, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import freeze as freeze_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.freeze import Freeze
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import has_quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.task_log import TaskLog
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The revisions of some keys, from ``records.walk``.
Walked = Mapping[str, Iterable[records.RevisionOrProblem]]
#: Lifts of one agent that are looked at: each mends the one before.
MOST_LIFTS = 4


@dataclass(frozen=True)
class Frozen:
    """A key with freezes that are not lifted for every revision of its record.

    Attributes:
        first: its first freeze.
        freeze_id: the name of all its freezes as they stand, which a lift names.
        lifted_for: numbers of the revisions for which a quorum has lifted them.
    """

    first: Freeze
    freeze_id: str
    lifted_for: frozenset[int] = frozenset()

    @property
    def reason(self) -> str:
        """Why it is frozen."""
        return self.first.reason


def freeze(vault: Vault, key_id: str, reason: str, evidence: Iterable[str] = ()) -> Freeze:
    """Freeze a key; the same reason and evidence are not stored twice, so what was lifted stays lifted."""
    new_freeze = Freeze(check_digest(key_id), 1, reason, tuple(evidence), times.write_time(times.now()))
    contents = read_contents(vault, [key_id])[key_id]
    for number, content in enumerate(contents, start=1):
        existing = freeze_format.parse(key_id, number, content)
        if existing.reason == new_freeze.reason and existing.evidence == new_freeze.evidence:
            return existing

    def encode_with_number(number: int) -> bytes:
        return freeze_format.dump(replace(new_freeze, number=number))

    numbers = numbered.add(vault, paths.freeze, {key_id: encode_with_number})
    return replace(new_freeze, number=numbers[key_id])


def read_evidence(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[str]]:
    """The evidence of all freezes of each key, held or lifted."""
    evidence: dict[str, list[str]] = {}
    for key_id, contents in read_contents(vault, key_ids).items():
        evidence[key_id] = []
        for number, content in enumerate(contents, start=1):
            evidence[key_id].extend(freeze_format.parse(key_id, number, content).evidence)
    return evidence


def read_contents(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[bytes]]:
    """The bytes of every freeze of every key, oldest first."""
    return numbered.read(vault, paths.freeze, key_ids)


def find_frozen(vault: Vault, key_ids: Iterable[str], revisions_by_key: Walked | None = None) -> dict[str, Frozen]:
    """Those of ``key_ids`` that are frozen, each with the revisions for which that is lifted, if there are any.

    Args:
        walked: the revisions of these keys, where they were read already.
    """
    return judge_frozen(vault, read_contents(vault, key_ids), revisions_by_key)


def judge_frozen(
    vault: Vault, contents_by_key: Mapping[str, Sequence[bytes]], revisions_by_key: Walked | None = None
) -> dict[str, Frozen]:
    """The same of freezes that were read already, with ``read_contents``."""
    freeze_ids = {}
    for key_id, contents in contents_by_key.items():
        if contents:
            freeze_ids[key_id] = freeze_format.freeze_id(key_id, contents)
    if not freeze_ids:
        return {}

    if revisions_by_key is None:
        revisions_by_key = _walk(vault, freeze_ids)
    valid = _list_sound(revisions_by_key, freeze_ids)
    unfrozen = _find_lifted_revisions(vault, freeze_ids, valid)

    frozen = {}
    for key_id, freeze_id in freeze_ids.items():
        all_numbers = {revision.number for revision in valid[key_id]}
        if unfrozen[key_id] and unfrozen[key_id] == all_numbers:
            continue
        first_freeze = freeze_format.parse(key_id, 1, contents_by_key[key_id][0])
        frozen[key_id] = Frozen(first_freeze, freeze_id, unfrozen[key_id])
    return frozen


def find_closed(vault: Vault, key_ids: Iterable[str], revisions_by_key: Walked | None = None) -> dict[str, Frozen]:
    """Those of ``key_ids`` that are frozen and of which nothing was lifted; ``walked`` as for ``find_frozen``."""
    frozen = find_frozen(vault, key_ids, revisions_by_key)
    return {key_id: frozen_key for key_id, frozen_key in frozen.items() if not frozen_key.lifted_for}


def list_usable(revisions: Iterable[records.RevisionOrProblem], frozen_key: Frozen | None) -> list[Record]:
    """The sound revisions that may be used: all of a key that is not frozen, else those for which that is lifted."""
    valid = records.list_valid(revisions)
    if frozen_key is None:
        return valid
    return [revision for revision in valid if revision.number in frozen_key.lifted_for]


def read_lifts(
    vault: Vault, freeze_ids: Mapping[str, str], agent_ids: Mapping[str, Iterable[str]]
) -> dict[str, dict[str, list[bytes]]]:
    """Per key ID and agent ID the envelopes of lifts, oldest first and unverified, in one bulk read.

    Args:
        freeze_ids: by key ID.
        agents: agent IDs by key ID.
    """
    key_and_agent_by_path = {}
    for key_id, agent_ids_of_key in agent_ids.items():
        for agent_id in agent_ids_of_key:
            for number in range(1, MOST_LIFTS + 1):
                path = paths.lift(key_id, freeze_ids[key_id], agent_id, number)
                key_and_agent_by_path[path] = (key_id, agent_id)
    objects = vault.read(key_and_agent_by_path)

    envelopes: dict[str, dict[str, list[bytes]]] = {key_id: {} for key_id in freeze_ids}
    for path, (key_id, agent_id) in key_and_agent_by_path.items():
        if path in objects:
            envelopes[key_id].setdefault(agent_id, []).append(objects[path])
    return envelopes


def _walk(vault: Vault, key_ids: Iterable[str]) -> Walked:
    try:
        return records.walk(vault, key_ids)
    except VaultForbidden:
        # Without the records it is unknown which agents may unfreeze a key, so all freezes stay in force.
        return {}


def _list_sound(revisions_by_key: Walked, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    return {key_id: records.list_valid(revisions_by_key.get(key_id, ())) for key_id in key_ids}


def _find_lifted_revisions(
    vault: Vault, freeze_ids: Mapping[str, str], valid: Mapping[str, Sequence[Record]]
) -> dict[str, frozenset[int]]:
    agent_ids = {key_id: agents_of(revisions) for key_id, revisions in valid.items()}
    try:
        approvals = read_lifts(vault, freeze_ids, agent_ids)
    except VaultForbidden:
        # A server with the policies of an earlier release cannot store unfreeze approvals.
        approvals = {}
    superseded = current_revisions.find_superseded(vault, valid)

    unfrozen = {}
    for key_id, revisions in valid.items():
        poll = lift_statement.make_poll(key_id, freeze_ids[key_id], approvals.get(key_id, {}))
        unfrozen[key_id] = find_lifted_revisions(revisions, poll, superseded[key_id])
    return unfrozen


def agents_of(revisions: Iterable[Record]) -> set[str]:
    """The agent IDs in these revisions."""
    return {agent.agent_id for agent in records.list_agents(revisions)}


def find_lifted_revisions(valid: Sequence[Record], poll: Poll, superseded: Collection[int]) -> frozenset[int]:
    """Numbers of the revisions for which the quorum of one group has lifted these freezes.

    Several revisions of one sealed key are lifted together or not at all: else a copy of a revision, with other
    people's certificates in it, would be lifted by them and opened with the shares of the genuine one. A revision whose
    agents could never agree opens nothing, so it holds no other back. Neither does one whose agents have handed their
    places over (successions.py).

    Args:
        superseded: numbers of those.
    """
    approved = set()
    for revision in valid:
        if any(count_votes(group, poll).has_quorum for group in revision.groups):
            approved.add(revision.number)

    blocked_sealed_keys = set()
    for revision in valid:
        if revision.number not in approved and revision.number not in superseded and has_quorum(revision):
            blocked_sealed_keys.add(revision.sealed_key)

    unfrozen = set()
    for revision in valid:
        if revision.number in approved and revision.sealed_key not in blocked_sealed_keys:
            unfrozen.add(revision.number)
    return frozenset(unfrozen)


def raise_alarm(vault: Vault, log: TaskLog, key_ids: list[str]) -> None:
    """Freeze keys that are both archived and registered as signing, write the alarm, and raise.

    Raises:
        SigningRegisterRefused: always.
    """
    reason = "archived, and registered as a signing key"
    for key_id in sorted(signing_register.find_proven(vault, key_ids)):
        freeze(vault, key_id, reason, [paths.signing_key(key_id), paths.record(key_id, 1)])
    log.write("freeze", "alarm", [(key_id, reason) for key_id in key_ids])
    alarms.add(vault, dict.fromkeys(key_ids, reason))
    raise SigningRegisterRefused(
        f"ALARM: the vault holds an archive of {', '.join(key_ids)}, which is registered as a signing key. It is "
        "frozen if the key itself signed that registration. Revoke its certificates and generate a new key: its "
        "signatures can no longer be trusted"
    )
