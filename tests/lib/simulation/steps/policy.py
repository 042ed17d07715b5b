# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The security officer changes the policy, whether or not the fleet complies."""

from __future__ import annotations

from simulation.choices import Choices
from simulation.player.runs import Run
from simulation.policy import RULES
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step


@step("policy", weight=4)
def set_rule(simulation: Simulation, choices: Choices) -> None:
    """Introduce a rule, or change whether it is enforced. Often, all keys are then replaced or provisioned."""
    name = choices.one("rule", list(RULES))
    only_warns = choices.flag("only_warns", 0.25)
    everything = {"keyops_rotate_before": f"{simulation.world.clock.now():%Y-%m-%dT%H:%M:%SZ}"}
    run = choices.maybe("then", {"provision": Run("provision"), "rotate": Run("rotate", everything)}, 0.7)
    manner = Manner.choose(choices) if run else None
    simulation.world.policy.rules[name] = not only_warns
    if run:
        simulation.run(run, manner)


@step("policy", weight=4)
def drop_rule(simulation: Simulation, choices: Choices) -> None:
    """Withdraw a rule."""
    rules = simulation.world.policy.rules
    del rules[choices.one("rule", list(rules))]
