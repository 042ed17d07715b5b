# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the vault objects that a letter carries, which are those that one agent's step reads.

A letter never contains a sealed key.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import chain
from typing import Any

from ....module_utils._base.formats import paths
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.decision_statement import RETIRE_REVISION
from ....module_utils._pki.statements.letter_statement import Addressee, Step
from ..._state.ledger import (
    alarms,
    current_revisions,
    decisions,
    destroyed_archives,
    freeze_standing,
    records,
    stored_shares,
)
from ..._state.log import event_log
from ..._state.vault.carried import CachingVault
from ..._state.vault.contract import Vault

#: The number of keys whose records are parsed at once.
_KEYS_PER_BATCH = 256
#: The steps in which agents decrypt their own shares.
_STEPS_WITH_SHARES = ("approve", "prove", "hand_over", "repair", "reshare")


@dataclass
class LetterScope:
    """The keys that a letter is about, and the vault paths of the statements that its step needs."""

    key_ids: set[str] = field(default_factory=set)
    statements: set[str] = field(default_factory=set)


#: The letters that are due, by addressee and step.
DueLetters = dict[tuple[Addressee, Step], LetterScope]


def add_due_letter(
    due_letters: DueLetters, agent: Any, step: Step, key_ids: Iterable[str], statements: Iterable[str] = ()
) -> tuple[Addressee, Step]:
    """Add a letter (a task file for a recovery agent) to ``due_letters``, and return its addressee and task.

    If the agent already has a letter for this task, the keys and statements are added to that letter.

    Args:
        agent: A recovery agent from an archive record or from the inventory.
        step: The task, such as approving a recovery request.
        statements: The vault paths of other agents' signed statements that the task needs.
    """
    signer_id = key_id_of_certificate(agent.signing_certificate)
    addressee = Addressee(agent.name, agent.agent_id, signer_id)
    scope = due_letters.setdefault((addressee, step), LetterScope())
    scope.key_ids.update(key_ids)
    scope.statements.update(statements)
    return addressee, step


def read_letter_objects(source: Vault, addressee: Addressee, step: Step, scope: LetterScope) -> dict[str, bytes]:
    """Return the objects from the archive vault that a recovery agent needs to do a task offline, sorted by path.

    They are enclosed in the task file (letter) for the agent. To find them, this makes the same vault reads as the
    agent's machine will make. ``step`` is the task, and ``scope`` names its keys and the signed statements it needs.
    """
    vault = CachingVault(source)
    vault.read(scope.statements)
    if step.name in ("approve", "unfreeze"):  # these statements name the head of the event log
        event_log.read_head(vault)
    if step.name == "approve":
        vault.read([paths.recovery_request(step.subject_id)])

    named_digests: set[str] = set()
    if step.name == "decide":
        named_digests = _read_named_digests(vault, step.subject_id)
    decrypts_named = False
    if named_digests:
        decrypts_named = decisions.read(vault, step.subject_id).purpose == RETIRE_REVISION

    agent_id = addressee.agent_id
    key_ids = sorted(scope.key_ids)
    for start in range(0, len(key_ids), _KEYS_PER_BATCH):
        valid, in_use = current_revisions.read_valid_and_current(vault, key_ids[start : start + _KEYS_PER_BATCH])
        relevant = valid if step.name == "approve" else in_use
        agents = records.list_agents(chain.from_iterable(relevant.values()))
        own_digests = {agent.share for agent in agents if agent.agent_id == agent_id}
        own_named_digests = own_digests & named_digests

        if step.name in _STEPS_WITH_SHARES:
            stored_shares.read(vault, [paths.share(agent_id, digest) for digest in own_digests])
        if step.name in ("approve", "unfreeze"):
            freeze_standing.find_frozen(vault, valid)
        if step.name in ("approve", "unfreeze", "decide"):
            alarms.read(vault, valid)
        if step.name == "decide":
            decisions.find_held(vault, valid)
            destroyed_ids = destroyed_archives.find(source, valid)
            vault.read(paths.destroyed(key_id) for key_id in destroyed_ids)
            vault.read(paths.layered_share(agent_id, digest) for digest in own_named_digests)
        if decrypts_named:  # the decision names no old share, so the letter to a lost agent has none
            stored_shares.read(vault, [paths.share(agent_id, digest) for digest in own_named_digests])
    return dict(sorted(vault.objects.items()))


def _read_named_digests(vault: Vault, decision_id: str) -> set[str]:
    """Return the digests of the encrypted keys and secret shares listed in a decision on which recovery agents vote."""
    decision = decisions.read(vault, decision_id)
    digests: set[str] = set()
    for page in decisions.read_targets(vault, decision):
        for target in page:
            digests.update(target.sealed_keys)
    return digests
