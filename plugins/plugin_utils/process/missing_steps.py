# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Why a change of agents is not complete: who has to do what, as far as the vault shows it.

Only to tell people what comes next: nothing here is verified, and nothing is stored because of it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Iterator, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import awaited_takeovers, handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

#: Names of one listing, and statements that are in memory at once.
_NAMES, _PAGE = 1000, 8
_REPEAT = "Repeat hand_over (of a lost agent: replace_agent) and take_over, then this"
_MERGE = (
    "If that was done in a copy of the vault, run merge now, with the new agents in recovery_groups. Then repeat this"
)


def explain_group(vault: Vault, names: Mapping[str, str], group: str, group_id: str, missing: Iterable[Mapping]) -> str:
    """What is missing before a new group takes the place of an old one.

    Args:
        missing: the rows of the revisions that have the old group.
    """
    places = {(row["key_id"], row["record"], group) for row in missing}
    statements = read_about(vault, names, group_id)
    if maker := awaited_takeovers.find_maker(statements):
        maker_id, new = maker
        if awaited := awaited_takeovers.list_awaited(vault, new, maker_id, places):
            return f"New shares are made, and {awaited_takeovers.describe(new, awaited)}. {_MERGE}"
        return "Repeat reshare, and take_over with the prover last, then this"
    if released := _describe_released(_read(statements), names):
        return f"{released} must run reshare, as the last of m old agents. {_MERGE}"
    return f"No old agent has run reshare for the group with the ID {group_id}. {_MERGE}"


def explain_agent(
    vault: Vault,
    names: Mapping[str, str],
    name: str,
    leaving: Collection[str],
    successor_ids: Collection[str],
    missing: Iterable[Mapping],
) -> str:
    """What is missing before a successor takes the place of an agent.

    Args:
        successor_ids: of all agents in ``recovery_groups``.
        missing: the rows of the revisions that have the agent.
    """
    try:
        said = [item for item in _walk_statements(vault) if item[1].agent_id in leaving]
    except VaultForbidden:  # a server whose policies are of an earlier release lists no statements
        return _REPEAT
    made = [(signer_id, handover) for signer_id, handover in said if not handover.recipient_id]
    strangers = {item.successor.name for dummy, item in made if item.successor.agent_id not in successor_ids}
    known = [(signer_id, item) for signer_id, item in made if item.successor.agent_id in successor_ids]
    key_ids = {row["key_id"] for row in missing}
    if waiting := {item.successor.name for signer_id, item in known if _is_waiting(vault, signer_id, item, key_ids)}:
        return f"{', '.join(sorted(waiting))} must run take_over with keyops_predecessor={name}. {_MERGE}"
    if known:
        return _REPEAT
    if strangers:
        return (
            f"The successor is {', '.join(sorted(strangers))}, whom recovery_groups does not have with these "
            f"certificates: put the successor there in the place of {name}, run merge again if agents work with a copy "
            "of the vault, and repeat this"
        )
    if released := _describe_released(said, names):
        return f"{released} must run replace_agent, as the last of m agents. {_MERGE}"
    return f"{name} has not run hand_over; if the keys of {name} are lost, m others run replace_agent. {_MERGE}"


def explain_nothing_handed(
    vault: Vault, names: Mapping[str, str], name: str, leaving: Collection[str], successor_id: str
) -> str:
    """What must happen before a successor can take anything over."""
    said = [item for item in _read(read_about(vault, names, successor_id)) if item[1].agent_id in leaving]
    if released := _describe_released(said, names):
        return f"{released} must run replace_agent first"
    return f"{name} must run hand_over first, with this agent's agent.yml; for a lost agent, m others run replace_agent"


def read_about(vault: Vault, agent_ids: Iterable[str], successor_id: str) -> list[tuple[str, bytes]]:
    """The statements of these agents about a successor or a new group, each with its signer's ID."""
    said = handovers.read_statements(vault, {(successor_id, agent_id) for agent_id in agent_ids})
    return [(agent_id, envelope) for (dummy, agent_id), each in said.items() for envelope in each]


def has_successor(vault: Vault, agent_ids: Collection[str]) -> bool:
    """Whether somebody has named a successor for one of these agents."""
    try:
        return any(handover.agent_id in agent_ids for dummy, handover in _walk_statements(vault))
    except VaultForbidden:  # as in explain_agent
        return False


def _walk_statements(vault: Vault) -> Iterator[tuple[str, Handover]]:
    """Who follows whom, and the ID of the agent who says so."""
    last = ""
    while names := vault.list("approvals/succession/", after=last, limit=_NAMES):
        last = names[-1]
        for start in range(0, len(names), _PAGE):
            contents = vault.read(names[start : start + _PAGE])
            yield from _read((path.split("/")[3], envelope) for path, envelope in contents.items())


def _read(statements: Iterable[tuple[str, bytes]]) -> Iterator[tuple[str, Handover]]:
    for agent_id, envelope in statements:
        with contextlib.suppress(FormatError):  # the takeover of a prover, or whatever that is
            yield agent_id, Handover.read_unverified(envelope)


def _describe_released(said: Iterable[tuple[str, Handover]], names: Mapping[str, str]) -> str:
    """Who has released shares, and to whom; the sentence goes on with what that one must do."""
    released: dict[str, set[str]] = {}
    for signer_id, handover in said:
        released.setdefault(names.get(handover.recipient_id, ""), set()).add(names.get(signer_id, signer_id[:16]))
    return "; or ".join(
        f"{', '.join(sorted(signers))} released shares to {recipient}, and {recipient}"
        for recipient, signers in sorted(released.items())
        if recipient
    )


def _is_waiting(vault: Vault, signer_id: str, word: Handover, key_ids: Collection[str]) -> bool:
    """Whether the successor has got shares of these keys, and has not taken them over."""
    successor_id = word.successor.agent_id
    taken = {share.place for share in handovers.walk_taken(vault, word.agent_id, successor_id)}
    return any(
        share.key_id in key_ids and share.place not in taken
        for dummy, dummy2, handover in handovers.walk_handovers(vault, paths.handover, successor_id, signer_id)
        if handover.agent_id == word.agent_id
        for share in handover.shares
    )
