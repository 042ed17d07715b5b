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
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.handover_completion import Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_REPEAT = "Repeat hand_over (replace_agent for a lost agent) and take_over, then run this again"
_MERGE = (
    "If that was done in a copy of the vault, run merge now, with the new agents in recovery_groups. Then try again"
)


def explain_group(vault: Vault, names: Mapping[str, str], group: str, group_id: str, missing: Iterable[Row]) -> str:
    """What is missing before a new group takes the place of an old one.

    Args:
        missing: the rows of the revisions that have the old group.
    """
    places = {(row["key_id"], row["record"], group) for row in missing}
    statements = read_about(vault, names, group_id)
    if maker := find_maker(statements):
        maker_id, new = maker
        if awaited := list_awaited(vault, new, maker_id, places):
            return f"New shares exist; {describe_awaited(new, awaited)}. {_MERGE}"
        return "Repeat reshare, and take_over with the prover last, then run this again"
    if released := _describe_released(_read(statements), names):
        return f"{released} must run reshare, as the last of m old agents. {_MERGE}"
    return f"No old agent has run reshare for the group with the ID {group_id}. {_MERGE}"


def explain_agent(
    vault: Vault,
    names: Mapping[str, str],
    name: str,
    leaving: Collection[str],
    successor_ids: Collection[str],
    missing: Iterable[Row],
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
            f"The successor is {', '.join(sorted(strangers))}, who is not in recovery_groups with these certificates. "
            f"Replace {name} there with the successor, run merge again if agents work with a copy "
            "of the vault, and try again"
        )
    if released := _describe_released(said, names):
        return f"{released} must run replace_agent, as the last of m agents. {_MERGE}"
    return (
        f"{name} has not run hand_over; if the keys of {name} are lost, m other agents must run replace_agent. {_MERGE}"
    )


def explain_nothing_handed(
    vault: Vault, names: Mapping[str, str], name: str, leaving: Collection[str], successor_id: str
) -> str:
    """What must happen before a successor can take anything over."""
    said = [item for item in _read(read_about(vault, names, successor_id)) if item[1].agent_id in leaving]
    if released := _describe_released(said, names):
        return f"{released} must run replace_agent first"
    return (
        f"{name} must run hand_over first, with this agent's agent.yml; for a lost agent, m other agents must run "
        "replace_agent"
    )


def read_about(vault: Vault, agent_ids: Iterable[str], successor_id: str) -> list[tuple[str, bytes]]:
    """The statements of these agents about a successor or a new group, each with its signer's ID."""
    said = current_revisions.read_statements(vault, {(successor_id, agent_id) for agent_id in agent_ids})
    return [(agent_id, envelope) for (dummy, agent_id), each in said.items() for envelope in each]


def has_successor(vault: Vault, agent_ids: Collection[str]) -> bool:
    """Whether somebody has named a successor for one of these agents."""
    try:
        return any(handover.agent_id in agent_ids for dummy, handover in _walk_statements(vault))
    except VaultForbidden:  # as in explain_agent
        return False


def _walk_statements(vault: Vault) -> Iterator[tuple[str, Handover]]:
    """Who follows whom, and the ID of the agent who says so."""
    return _read((path.split("/")[3], said) for path, said in paging.walk_objects(vault, "approvals/succession/"))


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


def find_maker(statements: Iterable[tuple[str, bytes]]) -> tuple[str, NewGroup] | None:
    """Who has made the newest shares of a new group, by agent ID, and that group with its prover.

    Args:
        statements: what the old agents have said about the new group, with the ID of who said it.
    """
    made: list[tuple[str, str, NewGroup]] = []
    for agent_id, envelope in statements:
        with contextlib.suppress(FormatError):  # whatever that is, it makes no shares
            handover = Handover.read_unverified(envelope)
            if isinstance(handover.successor, NewGroup) and not handover.recipient_id:
                made.append((handover.created, agent_id, handover.successor))
    if not made:
        return None
    dummy, maker_id, new = max(made, key=lambda item: item[:2])
    return maker_id, new


def list_awaited(vault: Vault, new: NewGroup, maker_id: str, places: Collection[Place]) -> list[Successor]:
    """Who has not taken over each share of these places that this agent has made; the prover last."""
    return [
        agent
        for agent in sorted(new.agents, key=lambda agent: agent.agent_id == new.prover_id)
        if _is_awaited(vault, new, maker_id, places, agent.agent_id)
    ]


def _is_awaited(vault: Vault, new: NewGroup, maker_id: str, places: Collection[Place], agent_id: str) -> bool:
    path_of = paths.succession if agent_id == new.prover_id else paths.takeover
    taken = {share.share for share in handovers.walk_taken(vault, new.agent_id, agent_id, path_of)}
    return any(
        share.place in places and share.digest not in taken
        for dummy, dummy2, handover in handovers.walk_handovers(vault, paths.handover, agent_id, maker_id)
        if handover.successor == new
        for share in handover.shares
    )


def describe_awaited(new: NewGroup, awaited: Iterable[Successor]) -> str:
    """What the agents of a new group have to do; ``awaited`` is that of ``list_awaited``."""
    awaited = list(awaited)
    others = [agent.name for agent in awaited if agent != new.prover]
    steps = [f"{', '.join(others)} must run take_over"] if others else []
    steps += [f"{new.prover.name} must verify the shares as the prover"] if new.prover in awaited else []
    return (
        ", and then ".join(steps) or "all agents have taken over their shares, but complete_handover has not been run"
    )
