# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track whether the handover to a new agent is pending or was declined (docs/formats.md, "Absent and new agents").

Archiving a key again gives the inventory's agents shares of it, without any agent's confirmation, so key_archive checks
this state first. The state follows from the letters to the agents. An archiver's credential cannot read letters, so the
playbook ``agents`` also stores the state as a note in the vault.

A decline remains in effect until the old agents have signed for the new agent after all, even if the letter is
withdrawn.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._custody.sealing import agent_certificate
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.letter_statement import DECLINED
from ..._state.ledger.entries import handover_notes
from ..._state.ledger.entries.handover_notes import PENDING, HandoverState
from ..._state.vault.contract import Vault
from ..approvals import mailbox
from ..approvals.mailbox import SentLetter

#: The steps that are requested only after the old agents have signed.
_TAKEOVER_STEPS = ("take_over", "take_new_shares")


def read(vault: Vault, agent_ids: Collection[str]) -> dict[str, HandoverState]:
    """Return the state of the transfer of secret shares to each of these recovery agents, by agent ID.

    It is ``pending``, ``declined`` (an agent refused it) or ``closed`` (none is under way). The stored state is updated
    from the agents' open tasks, if the vault credential can read them.
    """
    if not agent_ids:
        return {}
    stored = handover_notes.read(vault, agent_ids)
    try:
        letters = mailbox.read_outstanding(vault)
    except vault.tolerated_refusal:  # the archiver may not read letters
        return stored

    states = {}
    for agent_id in agent_ids:
        states[agent_id] = _evaluate(stored[agent_id], _select_letters(letters, agent_id))
    return states


def record(vault: Vault, agent_ids: Collection[str], incoming: Collection[str], holders: Collection[str]) -> None:
    """Store in the vault the state of the transfer of secret shares to each of these recovery agents.

    It is ``pending``, ``declined`` (an agent refused it) or ``closed`` (none is under way). Only states that have
    changed are written.

    Args:
        incoming: The agents who are to receive shares through a change of agents.
        holders: The agents who have shares. Unless they are also incoming, their transfer is closed.
    """
    letters = mailbox.read_outstanding(vault)
    for agent_id, previous in handover_notes.read(vault, agent_ids).items():
        if agent_id in incoming:
            current = _evaluate(previous, _select_letters(letters, agent_id))
        elif agent_id in holders:
            current = HandoverState()
        else:
            current = _evaluate(previous, [])

        if current != previous:
            handover_notes.add(vault, agent_id, current)


def _evaluate(previous: HandoverState, letters: Sequence[SentLetter]) -> HandoverState:
    """Return the updated state of the transfer of secret shares to a new recovery agent.

    ``letters`` are the agents' open tasks for this transfer. The state is ``declined`` if an agent refused one,
    ``pending`` if there are any, and otherwise ``closed``. If ``previous`` is declined, it stays so until the old
    agents have signed the transfer after all.
    """
    for sent in letters:
        if sent.answer and sent.state == DECLINED:
            return HandoverState(DECLINED, f"{sent.letter.to.name}: {sent.answer.reason}")

    old_agents_signed = any(sent.letter.step.name in _TAKEOVER_STEPS for sent in letters)
    if previous.state == DECLINED and not old_agents_signed:
        return previous
    if letters:
        return HandoverState(PENDING)
    return HandoverState()


def _select_letters(letters: Iterable[SentLetter], agent_id: str) -> list[SentLetter]:
    """Return the letters (tasks for recovery agents) about changes of agents that give this agent secret shares."""
    selected = []
    for sent in letters:
        if any(_read_agent_id(new.encryption_certificate) == agent_id for new in sent.letter.step.new_agents):
            selected.append(sent)
    return selected


def _read_agent_id(certificate: str) -> str | None:
    """Return the agent ID for an encryption certificate in PEM, or None if the certificate cannot be read."""
    try:
        der = agent_certificate.read_certificate(certificate, "encryption_certificate", None)
        return key_id_of_certificate(der)
    except OptionError:
        return None
