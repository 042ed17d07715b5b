# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether the handover to a new agent is pending or was declined (docs/formats.md, "Absent and new agents").

Archiving a key again gives the inventory's agents shares of it, and no agent confirms that. So key_archive asks here
first. The letters show the state, but an archiver's credential cannot read them, so the playbook agents also notes it.

A decline holds until the old agents have signed for the new agent after all. Withdrawing the letter does not end it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import agent_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import DECLINED
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals.mailbox import SentLetter
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

PENDING = "pending"
_CLOSED = "closed"
_FORMAT = "keyops-handover-state/1"
_MEMBERS = ("agent_id", "state", "detail")
#: The steps that are asked only after the old agents have signed.
_TAKING_STEPS = ("take_over", "take_new_shares")


@dataclass(frozen=True)
class HandoverState:
    """``state`` is ``pending``, ``declined`` or ``closed``; ``detail`` names who has declined, and why."""

    state: str = _CLOSED
    detail: str = ""


def read(vault: Vault, agent_ids: Collection[str]) -> dict[str, HandoverState]:
    """Return the state of each of these agents, from the letters if the credential can read them."""
    if not agent_ids:
        return {}
    stored = read_notes(vault, agent_ids)
    try:
        letters = mailbox.read_open(vault)
    except VaultForbidden:
        return stored

    states = {}
    for agent_id in agent_ids:
        states[agent_id] = _evaluate(stored[agent_id], _select(letters, agent_id))
    return states


def record(vault: Vault, agent_ids: Collection[str], incoming: Collection[str], holders: Collection[str]) -> None:
    """Note the changes in the states of today's agents.

    Args:
        incoming: those to whom a change is to give shares.
        holders: those who have shares. If they are not incoming, nothing is left to hand over to them.
    """
    letters = mailbox.read_open(vault)
    for agent_id, previous in read_notes(vault, agent_ids).items():
        if agent_id in incoming:
            current = _evaluate(previous, _select(letters, agent_id))
        elif agent_id in holders:
            current = HandoverState()
        else:
            current = _evaluate(previous, [])

        if current != previous:
            content = notes.dump(_FORMAT, agent_id=agent_id, state=current.state, detail=current.detail)
            _append(vault, agent_id, content)


def _append(vault: Vault, agent_id: str, content: bytes) -> None:
    numbered.add(vault, paths.handover_state, {agent_id: lambda _number: content})


def read_notes(vault: Vault, agent_ids: Iterable[str]) -> dict[str, HandoverState]:
    """Return the state of each of these agents as the playbook agents last noted it."""
    states = {}
    for agent_id, contents in numbered.read(vault, paths.handover_state, agent_ids).items():
        note = notes.load(contents[-1], _FORMAT, _MEMBERS) if contents else None
        if note:
            states[agent_id] = HandoverState(note["state"], note["detail"])
        else:
            states[agent_id] = HandoverState()
    return states


def _evaluate(previous: HandoverState, letters: Sequence[SentLetter]) -> HandoverState:
    for sent in letters:
        if sent.answer and sent.state == DECLINED:
            return HandoverState(DECLINED, f"{sent.letter.to.name}: {sent.answer.reason}")

    old_agents_signed = any(sent.letter.step.name in _TAKING_STEPS for sent in letters)
    if previous.state == DECLINED and not old_agents_signed:
        return previous
    if letters:
        return HandoverState(PENDING)
    return HandoverState()


def _select(letters: Iterable[SentLetter], agent_id: str) -> list[SentLetter]:
    """Return the letters of the changes that give this agent shares."""
    selected = []
    for sent in letters:
        if any(_read_agent_id(new.encryption_certificate) == agent_id for new in sent.letter.step.new_agents):
            selected.append(sent)
    return selected


def _read_agent_id(certificate: str) -> str | None:
    try:
        der = agent_certificate.read_certificate(certificate, "encryption_certificate", None)
        return key_id_of_certificate(der)
    except OptionError:
        return None
