# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 7, second half: the printed remedies lead to a state in which all runs succeed."""

from __future__ import annotations

from simulation.checks.transition import Broken
from simulation.choices import Choices, NotApplicable
from simulation.player.runs import Outcome, Run
from simulation.remedies.registry import follow
from simulation.runner import Simulation
from simulation.steps import events
from simulation.steps.registry import step

#: The runs that must succeed, besides those of unfinished procedures.
_ROUTINE = (Run("provision", skips_roles=True), Run("rotate"), Run("agents"), Run("status"), Run("audit"))
_MAX_ROUNDS = 20


@step("routine", weight=5)
def follow_remedies(simulation: Simulation, _choices: Choices) -> None:
    """Do what the last run has asked for, if it has failed."""
    last = simulation.last
    if last.outcome.succeeded or last.is_mistyped or not last.outcome.remedies or not last.is_current(simulation.state):
        raise NotApplicable
    follow(simulation, last.run, last.outcome)


@step("start", weight=0)
def repair(simulation: Simulation, _choices: Choices) -> None:
    """End all faults and the policy, and then only follow remedies until all runs succeed. Every history ends so."""
    events.remove_faults(simulation)
    simulation.world.policy.rules.clear()
    staff = simulation.world.staff
    plays = [Run("apply")] if simulation.world.has_own_list else []
    for number in range(_MAX_ROUNDS):
        failures = []
        for run in (*simulation.unfinished.values(), *([Run("people")] if staff else []), *plays, *_ROUTINE):
            if run.playbook in ("status", "audit") and failures and number % 3 != 2:
                continue  # they are slow, and mostly repeat what the others have said
            outcome = simulation.run(run)
            if run.playbook == "people" and staff.take() and outcome.succeeded:
                outcome = simulation.run(run)
            if not outcome.succeeded:
                failures.append(f"{run}: {outcome.message}")
                if run.playbook == "status" and not simulation.unfinished:
                    simulation.counts["7: the status leads back to an incident"] += _count_incidents(outcome)
                follow(simulation, run, outcome)
        if not failures:
            simulation.counts["7: the remedies lead to success"] += 1
            return
    raise Broken("7: dead end", f"after {_MAX_ROUNDS} rounds of remedies: {' | '.join(failures)}")


def _count_incidents(outcome: Outcome) -> int:
    return sum(remedy.get("playbook") in ("compromise", "retire_host") for remedy in outcome.remedies)
