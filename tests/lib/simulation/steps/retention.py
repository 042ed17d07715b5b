# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archived keys are held, released and destroyed."""

from __future__ import annotations

from dataclasses import dataclass

from simulation.choices import Choices
from simulation.ledger import Key
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import agents
from simulation.steps.registry import step


@dataclass(frozen=True)
class Decision:
    """A decision that an operator has requested."""

    purpose: str
    key: Key
    decision_id: str


@step("retention", weight=2)
def hold(simulation: Simulation, choices: Choices) -> None:
    """Place a legal hold, preferably on a key whose destruction was requested."""
    condemned = [decision.key for decision in simulation.notes.get("decisions", [])]
    archived = simulation.list_archived_keys()
    key = choices.one("key", [key for key in archived if key in condemned] or archived)
    manner = Manner.choose(choices)
    simulation.run(Run("hold", {"keyops_decision_keys": [key.key_id], "keyops_reason": "a lawsuit"}), manner)
    if simulation.last.is_success_of("hold"):
        simulation.ledger.told.holds.setdefault(key.key_id, simulation.world.controller)


@step("retention", weight=2.5)
def request_decision(simulation: Simulation, choices: Choices) -> None:
    """Ask the agents to destroy a key's archive or to release its hold."""
    key = choices.one("key", simulation.list_archived_keys())
    is_held = key.key_id in simulation.ledger.told.holds
    purpose = "lift_hold" if is_held and choices.flag("lift_hold", 0.5) else "destroy"
    is_approved = choices.flag("approved", 0.7)
    approver = None if is_approved else choices.maybe("only", simulation.world.office.list_current(), 0.8)
    manner = Manner.choose(choices) if choices.flag("carry_out", 0.5) else None
    decision = ask_agents(simulation, purpose, key)
    if decision and is_approved:
        agents.exchange_letters(simulation, rounds=1)
    elif decision and approver:
        agents.hear_only(simulation, approver)
    if decision and manner:
        carry_out(simulation, decision, manner)


def ask_agents(simulation: Simulation, purpose: str, key: Key) -> Decision | None:
    """Request a decision about a key, and return it unless the request is refused."""
    variables = {
        "keyops_purpose": purpose,
        "keyops_decision_keys": [key.key_id],
        "keyops_reason": "the retention period is over",
        "keyops_expires_in": "90d",
        "keyops_decision_key": str(simulation.world.officer_key),
        "keyops_decision_certificate": str(simulation.world.officer_certificate),
    }
    if not simulation.run(Run("decide", variables)).succeeded:
        return None
    decision = Decision(purpose, key, simulation.read_last_id("decision_id"))
    simulation.notes.setdefault("decisions", []).append(decision)
    return decision


@step("retention", weight=3)
def decide(simulation: Simulation, choices: Choices) -> None:
    """Carry out one of the last decisions, whether or not the agents have approved it."""
    decision = choices.one("age", dict(enumerate(simulation.notes.get("decisions", [])[::-1][:2])))
    carry_out(simulation, decision, Manner.choose(choices))


def carry_out(simulation: Simulation, decision: Decision, manner: Manner) -> None:
    """Run ``decide`` for a decision. It counts as the people's will only if a quorum of agents has answered for it."""
    simulation.settle()
    approvers = simulation.world.office.list_approvers(decision.decision_id)
    if len(approvers) >= 2 and decision.purpose == "destroy":
        decision.key.is_loss_accepted = True
    elif len(approvers) >= 2:
        simulation.ledger.told.holds.pop(decision.key.key_id, None)
        simulation.ledger.forgotten_holds.pop(decision.key.key_id, None)
    variables = {"keyops_purpose": decision.purpose, "keyops_decision_id": decision.decision_id}
    simulation.run(Run("decide", variables), manner)
