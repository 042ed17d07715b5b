# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan new revisions of archive records that have the same sealed key, but other recovery agents."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._custody.membership import successions
from ....module_utils._custody.sealing.sealed_keys import RecoveryAgent
from ....module_utils._pki.statements.handover_statement import HandedShare
from ....module_utils._protocol.handover_completion import Row
from ..._state.ledger.records import ValidRevisions


@dataclass(frozen=True)
class MembershipChange:
    """A change of recovery agents that is to be applied to the revisions of archive records.

    Attributes:
        affects: Returns whether the change affects a revision.
        replace_groups: Returns a revision's new groups, and the encrypted shares that they need by vault path. A group
            stays as it is if a statement or share is missing.
        key_detail: The text for each key in the lifecycle event.
        detail: The text of the lifecycle event as a whole.
    """

    affects: Callable[[Record], bool]
    replace_groups: Callable[[Record], tuple[tuple[RecordedGroup, ...], Mapping[str, bytes]]]
    key_detail: str
    detail: str


def build_recorded_agent(
    agent: RecoveryAgent, wrapping_certificate: bytes, share_digest: str = "", share: str = ""
) -> RecordedAgent:
    """Return the entry with which an archive record lists a recovery agent.

    Args:
        wrapping_certificate: The agent's DER certificate for RSA key wrapping; needed only for keys from tokens.
        share_digest: The digest of the agent's secret share in plaintext.
        share: The digest of the encrypted share.
    """
    return RecordedAgent(
        name=agent.name,
        agent_id=agent.agent_id,
        encryption_certificate=agent.encryption_certificate,
        signing_certificate=agent.signing_certificate,
        share_digest=share_digest,
        share=share,
        wrapping_certificate=wrapping_certificate,
    )


def get_share_path(agent_id: str, share: HandedShare) -> str:
    """Return the vault path for an agent's encrypted secret share, which differs if it has ML-KEM encryption."""
    if share.message_digest:
        return paths.layered_share(agent_id, share.digest)
    return paths.share(agent_id, share.digest)


def plan(
    valid: ValidRevisions, in_use: ValidRevisions, change: MembershipChange
) -> tuple[list[Row], list[Record], dict[str, bytes]]:
    """Compute the archive record revisions and secret shares that a change of recovery agents adds; write nothing.

    Args:
        valid: The valid revisions of each key's archive record.
        in_use: Those of them that no later revision supersedes.

    Returns:
        Three values: a status entry for each affected revision that was not done earlier, the new revisions, and their
        encrypted shares by vault path.
    """
    rows: list[Row] = []
    revisions_to_add: list[Record] = []
    objects: dict[str, bytes] = {}
    for key_id in in_use:
        existing = [_list_object_names(revision.sealed_key, revision.groups) for revision in valid[key_id]]
        for revision in successions.exclude_repeated(valid[key_id]):
            if not change.affects(revision):
                continue
            groups, shares = change.replace_groups(revision)
            if groups == revision.groups:
                if revision in in_use[key_id]:
                    rows.append(_build_row(revision, is_completed=False))
                continue

            # Shares are compared too: a revision that lists the successor with another share has a different origin,
            # and does not complete this change.
            if _list_object_names(revision.sealed_key, groups) in existing:
                continue
            revisions_to_add.append(replace(revision, groups=groups))
            objects.update(shares)
            rows.append(_build_row(revision, is_completed=True))
    return rows, revisions_to_add, objects


def _list_object_names(sealed_key: str, groups: Iterable[RecordedGroup]) -> list[str]:
    """Return the encrypted key's digest and the names of all its encrypted shares, for comparing archive records."""
    names = [sealed_key]
    for group in groups:
        for agent in group.agents:
            names.append(f"{agent.agent_id}/{agent.share}")
    return names


def _build_row(revision: Record, is_completed: bool) -> Row:
    """Return one entry of the module's ``results``: whether an archive record's change of agents was completed."""
    return {
        "key_id": revision.key_id,
        "record": revision.number,
        "key_owner": revision.key_owner,
        "host": revision.host,
        "place": revision.place,
        "usage": revision.usage,
        "state": "completed" if is_completed else "missing",
        "changed": is_completed,
    }
