# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the agents to whom archiving would give shares of existing keys before their handover is complete."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base import messages
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import RecordedGroup
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._pki.statements.letter_statement import DECLINED
from ....module_utils._protocol.common import GroupOption
from ..._state.ledger.entries import handover_notes
from ..._state.vault.contract import Vault
from ..archive.archive_decisions import ArchiveDecision, find_new_agents, keep_archive
from ..archive.keys_in_vault import KeysInVault
from . import handover_states
from .roster import Roster, build_roster


@dataclass
class UnconfirmedAgents:
    """The new agents whose handover was declined.

    Attributes:
        declined: By agent ID, the message for each agent whose handover was declined.
        unrecoverable_key_ids: After a decline, the archived keys for which today's agents are no quorum.
    """

    declined: dict[str, Message] = field(default_factory=dict)
    unrecoverable_key_ids: frozenset[str] = frozenset()


def read_unconfirmed(
    vault: Vault, groups: Sequence[RecoveryGroup], options: Sequence[GroupOption], known: KeysInVault
) -> UnconfirmedAgents:
    """Find the new recovery agents to whom the transfer of secret shares was declined.

    An agent of ``groups`` is new if they lack a share of one of the archived keys in ``known``. Each is
    reported, and so are agents who already have shares although the transfer to them was declined.
    ``options`` is the option ``recovery_groups``, which also names the lost agents.
    """
    names = {}
    for group in groups:
        for agent in group.agents:
            names[agent.agent_id] = agent.name
    new_ids: set[str] = set()
    for key_id in known.revisions:
        new_ids.update(find_new_agents(key_id, known, names))

    found = UnconfirmedAgents()
    for agent_id, handover in sorted(handover_states.read(vault, new_ids).items()):
        if handover.state == DECLINED:
            declined = found.declined[agent_id] = _describe_declined(names[agent_id], handover.detail)
            messages.report(
                replace(declined, cause=f"Archived keys keep their recovery groups, because {declined.cause}")
            )
    if found.declined:
        roster = build_roster(options)
        found.unrecoverable_key_ids = frozenset(
            key_id for key_id in known.revisions if not _is_recoverable(key_id, known, roster)
        )

    # A scheduled run may have given the agent shares of new keys while the handover was still pending.
    holder_ids: set[str] = set()
    if known.list_latest():
        holder_ids = names.keys() - new_ids
    for agent_id, handover in sorted(handover_notes.read(vault, holder_ids).items()):
        if handover.state == DECLINED:
            declined = _describe_declined(names[agent_id], handover.detail)
            cause = f"{names[agent_id]!r} already has shares of this host's keys, although {declined.cause}"
            messages.report(Message("declined-agent-has-shares", cause, declined.remedy, place=names[agent_id]))
    return found


def review_pending(advice: Message, key_id: str, known: KeysInVault, options: Sequence[GroupOption]) -> Message | None:
    """Return what to report for a key whose group's change is pending, or None if it must be sealed all the same."""
    if not known.list_intact(key_id):  # the agents cannot hand over a damaged archive
        return None
    if _is_recoverable(key_id, known, build_roster(options)):
        return advice
    cause = f"{advice.cause}. Until then, the agents in the inventory cannot recover such a key without former agents"
    return Message("group-change-without-quorum", cause, advice.remedy)


def review_unrecorded(
    refusal: Message, decision: ArchiveDecision, known: KeysInVault, host: str, options: Sequence[GroupOption]
) -> Message:
    """Return the refusal of an unrecorded group if the key has to be sealed, and otherwise only advice.

    A key has to be sealed unless it can keep an archive that the inventory's agents can recover.
    """
    if keep_archive(decision, known, host) and _is_recoverable(decision.key_id, known, build_roster(options)):
        return Message("group-change-pending", f"{refusal.cause}. Archived keys keep their groups", refusal.remedy)
    return refusal


def _is_recoverable(key_id: str, known: KeysInVault, roster: Roster) -> bool:
    """Return whether a key has an intact archive with a quorum of the inventory's agents."""
    return any(_has_quorum(group, roster) for archive in known.list_intact(key_id) for group in archive.groups)


def _has_quorum(group: RecordedGroup, roster: Roster) -> bool:
    present = [agent for agent in group.agents if roster.find(agent) and not roster.is_lost(group.name, agent)]
    return len(present) >= group.threshold


def _describe_declined(agent: str, detail: str) -> Message:
    """Return the message for a new recovery agent to whom the transfer of secret shares was declined."""
    return Message(
        "handover-declined",
        f"the handover to the new agent {agent!r} was declined ({escape_controls(detail)}). No key is sealed to this "
        "agent",
        "If the inventory has the wrong agent.yml, replace it. Otherwise have the letter answered again, or have the "
        "agent enrol with new keys, " + offer("and run the playbook agents", "run", playbook="agents"),
        place=agent,
    )
