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
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records, signing_register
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
    new = Freeze(check_digest(key_id), 1, reason, tuple(evidence), times.write_time(times.now()))
    for number, content in enumerate(read_contents(vault, [key_id])[key_id], start=1):
        old = freeze_format.parse(key_id, number, content)
        if (old.reason, old.evidence) == (new.reason, new.evidence):
            return old

    def content_of(number: int) -> bytes:
        return freeze_format.dump(replace(new, number=number))

    return replace(new, number=numbered.add(vault, paths.freeze, {key_id: content_of})[key_id])


def read_evidence(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[str]]:
    """The evidence of all freezes of each key, held or lifted."""
    return {
        key_id: [
            text
            for number, content in enumerate(series, start=1)
            for text in freeze_format.parse(key_id, number, content).evidence
        ]
        for key_id, series in read_contents(vault, key_ids).items()
    }


def read_contents(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[bytes]]:
    """The bytes of every freeze of every key, oldest first."""
    return numbered.read(vault, paths.freeze, key_ids)


def find_frozen(vault: Vault, key_ids: Iterable[str], walked: Walked | None = None) -> dict[str, Frozen]:
    """Those of ``key_ids`` that are frozen, each with the revisions for which that is lifted, if there are any.

    Args:
        walked: the revisions of these keys, where they were read already.
    """
    return judge_frozen(vault, read_contents(vault, key_ids), walked)


def judge_frozen(
    vault: Vault, series_by_key: Mapping[str, Sequence[bytes]], walked: Walked | None = None
) -> dict[str, Frozen]:
    """The same of freezes that were read already, with ``read_contents``."""
    frozen_keys = {key_id: series for key_id, series in series_by_key.items() if series}
    if not frozen_keys:
        return {}
    ids = {key_id: freeze_format.freeze_id(key_id, series) for key_id, series in frozen_keys.items()}
    revisions = _list_sound(_walk(vault, ids) if walked is None else walked, ids)
    lifted = _find_lifted_revisions(vault, ids, revisions)
    return {
        key_id: Frozen(freeze_format.parse(key_id, 1, series[0]), ids[key_id], lifted[key_id])
        for key_id, series in frozen_keys.items()
        if not lifted[key_id] or lifted[key_id] != {revision.number for revision in revisions[key_id]}
    }


def find_closed(vault: Vault, key_ids: Iterable[str], walked: Walked | None = None) -> dict[str, Frozen]:
    """Those of ``key_ids`` that are frozen and of which nothing was lifted; ``walked`` as for ``find_frozen``."""
    return {key_id: freeze for key_id, freeze in find_frozen(vault, key_ids, walked).items() if not freeze.lifted_for}


def list_usable(series: Iterable[records.RevisionOrProblem], freeze: Frozen | None) -> list[Record]:
    """The sound revisions that may be used: all of a key that is not frozen, else those for which that is lifted."""
    sound = records.list_valid(series)
    return [item for item in sound if freeze is None or item.number in freeze.lifted_for]


def read_lifts(
    vault: Vault, freeze_ids: Mapping[str, str], agents: Mapping[str, Iterable[str]]
) -> dict[str, dict[str, list[bytes]]]:
    """Per key ID and agent ID the envelopes of lifts, oldest first and unverified, in one bulk read.

    Args:
        freeze_ids: by key ID.
        agents: agent IDs by key ID.
    """
    wanted = {
        paths.lift(key_id, freeze_ids[key_id], agent_id, number): (key_id, agent_id)
        for key_id, ids in agents.items()
        for agent_id in ids
        for number in range(1, MOST_LIFTS + 1)
    }
    envelopes: dict[str, dict[str, list[bytes]]] = {key_id: {} for key_id in freeze_ids}
    objects = vault.read(wanted)
    for path, (key_id, agent_id) in wanted.items():
        if path in objects:
            envelopes[key_id].setdefault(agent_id, []).append(objects[path])
    return envelopes


def _walk(vault: Vault, key_ids: Iterable[str]) -> Walked:
    try:
        return records.walk(vault, key_ids)
    except VaultForbidden:
        # Who may not read the records cannot see whose word lifts a freeze: all hold.
        return {}


def _list_sound(walked: Walked, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    return {
        key_id: [revision for revision in walked.get(key_id, ()) if isinstance(revision, Record)] for key_id in key_ids
    }


def _find_lifted_revisions(
    vault: Vault, freeze_ids: Mapping[str, str], revisions: Mapping[str, Sequence[Record]]
) -> dict[str, frozenset[int]]:
    # Not at the top: almost no run sees a frozen key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions

    agents = {key_id: agents_of(sound) for key_id, sound in revisions.items()}
    try:
        signed = read_lifts(vault, freeze_ids, agents)
    except VaultForbidden:
        # A server whose policies are of an earlier release has no place for lifts.
        signed = {}
    superseded = current_revisions.find_superseded(vault, revisions)
    return {
        key_id: find_lifted_revisions(
            sound, lift_statement.make_poll(key_id, freeze_ids[key_id], signed.get(key_id, {})), superseded[key_id]
        )
        for key_id, sound in revisions.items()
    }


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
    lifted = {record.number for record in valid if any(count_votes(group, poll).has_quorum for group in record.groups)}
    shut = {
        record.sealed_key
        for record in valid
        if record.number not in lifted and record.number not in superseded and has_quorum(record)
    }
    return frozenset(record.number for record in valid if record.number in lifted and record.sealed_key not in shut)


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
