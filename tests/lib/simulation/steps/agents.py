# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Agents come and go, lose their keys, and deal with their letters more or less reliably."""

from __future__ import annotations

from unittest import mock

import yaml

from ansible_collections.keyops.lifecycle.plugins.lookup.agents import LookupModule
from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.people import Agent
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

_MAX_AGENTS = 4


def exchange_letters(simulation: Simulation, rounds: int) -> None:
    """Run ``agents`` until it succeeds, with at most this many rounds of answers in between."""
    for _round in range(rounds):
        if simulation.run(Run("agents")).succeeded or not answer_all(simulation):
            return
    simulation.run(Run("agents"))


def answer_all(simulation: Simulation) -> bool:
    """Let every agent who can answer their letters, and return whether there was any."""
    office = simulation.world.office
    letters = office.list_waiting_letters()
    for agent, letter in letters:
        office.answer(agent, letter)
    return bool(letters)


def hear_only(simulation: Simulation, agent: Agent) -> None:
    """Send the letters, and store the replies of the one agent who answers."""
    office = simulation.world.office
    simulation.run(Run("agents"))
    for addressee, letter in office.list_waiting_letters():
        if addressee is agent:
            office.answer(agent, letter)
    simulation.run(Run("agents"))


def _choose_rounds(choices: Choices) -> int:
    """Choose how far the officer gets with a change right away."""
    return choices.maybe("rounds", [1, 2, 3, 8, 9], 0.7) or 0


@step("agents", weight=3)
def agents(simulation: Simulation, choices: Choices) -> None:
    """Let the agents answer their letters, and run the playbook ``agents`` once."""
    manner = Manner.choose(choices)
    answer_all(simulation)
    simulation.run(Run("agents"), manner)


@step("agents", weight=1.5)
def correspond(simulation: Simulation, _choices: Choices) -> None:
    """Exchange letters until nothing is left to do."""
    exchange_letters(simulation, rounds=8)


@step("agents", weight=1)
def request_proofs(simulation: Simulation, choices: Choices) -> None:
    """Ask the agents for new proofs. If they answer at once, repeat the same command."""
    run = Run("agents", {"keyops_proof_sample": choices.one("sample", ["all", "2"])})
    is_answered = choices.flag("answered", 0.7)
    simulation.run(run, Manner.choose(choices))
    if is_answered and answer_all(simulation):
        simulation.run(run)


@step("agents", weight=2)
def answer_letter(simulation: Simulation, choices: Choices) -> None:
    """Let one agent answer or decline, while the others ignore their letters."""
    office = simulation.world.office
    letters = {letter.name.rpartition("-")[0]: (agent, letter) for agent, letter in office.list_waiting_letters()}
    agent, letter = choices.one("letter", letters)
    declines = choices.flag("decline", 0.4)
    manner = Manner.choose(choices)
    office.answer(agent, letter, declines)
    simulation.run(Run("agents"), manner)


@step("agents", weight=1)
def repeat_old_letter(simulation: Simulation, choices: Choices) -> None:
    """Let an agent answer one of the last letters again."""
    office = simulation.world.office
    recent = office.letters[::-1][:8]
    agent, letter = choices.one("age", {age: entry for age, entry in enumerate(recent) if entry[0].has_keys})
    office.answer(agent, letter)
    simulation.run(Run("agents"))


@step("agents", weight=2)
def replace_agent(simulation: Simulation, choices: Choices) -> None:
    """Replace one agent in the inventory, or two at once."""
    office = simulation.world.office
    leaving = [choices.one("agent", office.members)]
    leaving.append(choices.maybe("and", [name for name in office.members if name not in leaving], 0.4))
    rounds = _choose_rounds(choices)
    for name in filter(None, leaving):
        office.replace(name)
    if rounds:
        exchange_letters(simulation, rounds)


@step("agents", weight=1)
def resize_group(simulation: Simulation, choices: Choices) -> None:
    """Change the number of agents, or the threshold."""
    office = simulation.world.office
    shapes = [(3, 2), (_MAX_AGENTS, 2), (_MAX_AGENTS, 3)]
    shapes.remove((len(office.members), office.threshold))
    size, threshold = choices.one("to", {f"{needed}of{count}": (count, needed) for count, needed in shapes})
    rounds = _choose_rounds(choices)
    if size > len(office.members):
        office.members.append(office.enrol())
    office.members = office.members[-size:]
    office.threshold = threshold
    if rounds:
        exchange_letters(simulation, rounds)


@step("agents", weight=0.5)
def use_wrong_agents(simulation: Simulation, _choices: Choices) -> None:
    """Run ``archive`` once with the agents' directory of a trial. None of those agents may get a share."""
    world = simulation.world
    if not any(map(simulation.state.vault.is_archived, simulation.ledger.keys)):
        raise NotApplicable
    directory = world.desk / "trial-agents"
    if not directory.exists():
        directory.mkdir()
        for agent in world.office.enrol_trial_agents():
            option = agent.files.option()
            (directory / f"{option['name']}.yml").write_text(yaml.safe_dump(option))
    group = {"name": "office", "threshold": 2, "agents": LookupModule().run([str(directory)])[0]}

    before = {path for path in simulation.state.vault.objects if path.startswith("shares/")}
    wrong_inventory = mock.patch.dict(world.variables, keyops_recovery_groups=[group])
    with wrong_inventory, mock.patch.object(world, "records_groups", False):
        simulation.run(Run("archive"))
    after = {path for path in simulation.state.vault.objects if path.startswith("shares/")}
    require(after <= before, "3: wrong agents", "a key was sealed to the agents of a trial")


@step("losses", weight=1.5)
def lose_agent_keys(simulation: Simulation, choices: Choices) -> None:
    """Let an agent lose their keys, or so many that no quorum is left. The officer may hear of it only later."""
    office = simulation.world.office
    able = [agent for agent in office.list_current() if agent.has_keys and agent.name in office.members]
    losers = [choices.one("agent", able)]
    if choices.flag("quorum", 0.35):
        others = [agent for agent in able if agent not in losers]
        losers += others[office.threshold - 1 :]
    reaction = choices.maybe("officer", ["reports", "replaces"], 0.7)
    for agent in losers:
        agent.has_keys = False
    if reaction:
        report_lost_agents(simulation, replaces=reaction == "replaces")


@step("losses", weight=1.5)
def replace_lost_agents(simulation: Simulation, choices: Choices) -> None:
    """Report the agents who have lost their keys, and give them successors."""
    office = simulation.world.office
    if all(office.agents[name].has_keys for name in office.members):
        raise NotApplicable
    rounds = _choose_rounds(choices)
    report_lost_agents(simulation, replaces=True)
    if rounds:
        exchange_letters(simulation, rounds)


def report_lost_agents(simulation: Simulation, replaces: bool) -> None:
    """List every agent without keys in ``lost``, and optionally replace those who are still in the inventory."""
    office = simulation.world.office
    office.lost = [name for name, agent in office.agents.items() if not agent.has_keys]
    for name in office.lost:
        if replaces and name in office.members:
            office.replace(name)
