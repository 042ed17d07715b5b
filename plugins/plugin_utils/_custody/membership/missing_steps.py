# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain why a change of recovery agents is incomplete: who must do what next, according to the vault.

The results are only for messages to people. Nothing here is verified, and nothing is stored because of it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Iterator, Mapping

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import paths
from ....module_utils._custody.membership.successions import GroupRef, StatementKey
from ....module_utils._pki.statements.handover_statement import Handover
from ....module_utils._pki.statements.successors import NewGroup, Successor
from ..._state.ledger import current_revisions
from ..._state.vault.contract import Vault
from . import handovers

#: The remedy for every step that an agent has yet to take.
LETTERS_ADVICE = "Run the playbook agents, which writes the letters"


def explain_missing_handover(
    vault: Vault, names: Mapping[str, str], name: str, departing_ids: Collection[str], successor_id: str
) -> str:
    """Return a message about who must act before a successor receives any secret shares of the agent ``name``."""
    about_successor = _parse_handovers(read_statements_about(vault, names, successor_id))
    statements = _select_by_departing_agent(about_successor, departing_ids)
    released = _describe_released(statements, names)
    if released:
        return f"{released} must restore the lost shares first. {LETTERS_ADVICE}"
    return f"{name} must hand them over first, or a quorum must restore them. {LETTERS_ADVICE}"


def _select_by_departing_agent(
    statements: Iterable[tuple[str, Handover]], departing_ids: Collection[str]
) -> list[tuple[str, Handover]]:
    """Return those (signer ID, statement) pairs that name a successor for one of these departing recovery agents."""
    return [(signer_id, handover) for signer_id, handover in statements if handover.agent_id in departing_ids]


def read_statements_about(vault: Vault, signer_ids: Iterable[str], successor_id: str) -> list[tuple[str, bytes]]:
    """Return (signer ID, signed bytes) for each statement by these recovery agents about one change of agents.

    ``successor_id`` identifies the change: it is the ID of the incoming agent, or of the new recovery group.
    """
    return read_signed_statements(vault, {(successor_id, signer_id) for signer_id in signer_ids})


def read_signed_statements(vault: Vault, statement_keys: Iterable[StatementKey]) -> list[tuple[str, bytes]]:
    """Return (signer ID, signed bytes) for the recovery agents' statements about a change of agents, unverified.

    ``statement_keys`` selects them by pairs of the incoming agent's or new recovery group's ID, and the signer's ID.
    """
    statements = []
    for (_successor_id, signer_id), envelopes in current_revisions.read_succession_statements(
        vault, statement_keys
    ).items():
        for envelope in envelopes:
            statements.append((signer_id, envelope))
    return statements


def _parse_handovers(statements: Iterable[tuple[str, bytes]]) -> Iterator[tuple[str, Handover]]:
    """Parse (signer ID, signed bytes) pairs as statements that transfer secret shares, skipping any other kind.

    Signatures are not verified.
    """
    for signer_id, envelope in statements:
        with contextlib.suppress(FormatError):  # a prover's takeover, or a malformed statement
            yield signer_id, Handover.read_unverified(envelope)


def _describe_released(statements: Iterable[tuple[str, Handover]], names: Mapping[str, str]) -> str:
    """Return the start of a sentence that says which recovery agents have sent their secret shares to whom to combine.

    An example is "A, B released shares to C, and C"; the caller appends what C must do. The text is empty if nobody
    has. ``statements`` are pairs of signer ID and signed transfer, and ``names`` has the agents' names by ID.
    """
    signers_by_recipient: dict[str, set[str]] = {}
    for signer_id, handover in statements:
        recipient = names.get(handover.recipient_id, "")
        signer = names.get(signer_id, signer_id[:16])
        if recipient:
            signers_by_recipient.setdefault(recipient, set()).add(signer)

    clauses = []
    for recipient, signers in sorted(signers_by_recipient.items()):
        clauses.append(f"{', '.join(sorted(signers))} released shares to {recipient}, and {recipient}")
    return "; or ".join(clauses)


def find_latest_resharing(statements: Iterable[tuple[str, bytes]]) -> tuple[str, NewGroup] | None:
    """Return the ID of the agent who last created secret shares for a new recovery group, and that group; or None.

    Args:
        statements: The old agents' signed statements about the new group, each with its signer's ID.
    """
    resharings: list[tuple[str, str, NewGroup]] = []
    for signer_id, envelope in statements:
        with contextlib.suppress(FormatError):  # a malformed statement creates no shares
            handover = Handover.read_unverified(envelope)
            if isinstance(handover.successor, NewGroup) and not handover.recipient_id:
                resharings.append((handover.created, signer_id, handover.successor))
    if not resharings:
        return None
    _created, dealer_id, new_group = max(resharings, key=lambda resharing: resharing[:2])
    return dealer_id, new_group


def list_pending_agents(
    vault: Vault, new_group: NewGroup, dealer_id: str, group_refs: Collection[GroupRef]
) -> list[Successor]:
    """Return the agents of a new recovery group who have not accepted all their secret shares.

    The agent who verifies the new shares is listed last.

    Args:
        dealer_id: The ID of the old agent who created the shares.
        group_refs: The replaced groups whose new shares count, as (key ID, archive record revision, group name).
    """
    awaited = []
    for agent in sorted(new_group.agents, key=lambda agent: agent.agent_id == new_group.prover_id):
        if _has_unaccepted_new_shares(vault, new_group, dealer_id, group_refs, agent.agent_id):
            awaited.append(agent)
    return awaited


def _has_unaccepted_new_shares(
    vault: Vault, new_group: NewGroup, dealer_id: str, group_refs: Collection[GroupRef], agent_id: str
) -> bool:
    """Return whether an agent of a new recovery group has yet to accept a secret share for one of ``group_refs``.

    ``dealer_id`` is the ID of the old agent who created the shares.
    """
    path_of = paths.succession if agent_id == new_group.prover_id else paths.takeover
    accepted = {
        share.share for share in handovers.walk_unverified_accepted_shares(vault, new_group.agent_id, agent_id, path_of)
    }
    for _path, _envelope, handover in handovers.walk_handovers(vault, paths.handover, agent_id, dealer_id):
        if handover.successor != new_group:
            continue
        for share in handover.shares:
            if share.group_ref in group_refs and share.digest not in accepted:
                return True
    return False


def describe_pending_agents(new_group: NewGroup, awaited: Iterable[Successor]) -> str:
    """Return a message about which agents of a new recovery group must still accept or verify their secret shares.

    Args:
        awaited: The agents who have not accepted theirs, from ``list_pending_agents``.
    """
    awaited = list(awaited)
    others = [agent.name for agent in awaited if agent != new_group.prover]
    steps = []
    if others:
        steps.append(f"{', '.join(others)} must take over their shares")
    if new_group.prover in awaited:
        steps.append(f"{new_group.prover.name} must verify the shares as the prover")
    if not steps:
        return "all agents have taken over their shares, but the playbook agents has not completed the change"
    return ", and then ".join(steps)
