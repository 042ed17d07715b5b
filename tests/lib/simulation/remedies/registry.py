# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of what the operator can do when a remedy asks for it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from simulation.checks.transition import require
from simulation.player.runs import Outcome, Run
from simulation.runner import Simulation

#: Gets a remedy, and the run that has printed it. ``remedy["from"]`` is the host of the task.
Handler = Callable[[Simulation, dict, Run], None]

HANDLERS: dict[str, Handler] = {}


def action(handler: Handler) -> Handler:
    """Register a function as the way to follow the action of the same name."""
    HANDLERS[handler.__name__] = handler
    return handler


def follow(simulation: Simulation, failed: Run, outcome: Outcome) -> None:
    """Do what a failed run has asked for. A playbook that several hosts ask for is run once."""
    requested_runs = []
    for remedy in outcome.remedies:
        require(remedy["action"] in HANDLERS, "7: unknown action", str(remedy))
        if remedy["action"] in ("run", "run_play"):
            command = {**remedy, "from": "", "text": ""}
            if command in requested_runs:
                continue
            requested_runs.append(command)
        simulation.trace(f"remedy: {remedy}")
        simulation.counts[f"remedy: {remedy['action']}"] += 1
        HANDLERS[remedy["action"]](simulation, remedy, failed)


def run_and_follow(simulation: Simulation, run: Run, heeded: tuple[str, ...] = ("certify",)) -> bool:
    """Run a playbook for a remedy, and return whether it has succeeded. Follow its own remedies too.

    After a success, these are only the ``heeded`` actions, without which the run has not served its purpose. By
    default, that is a request for a certificate, without which the rotation stays unfinished.
    The run is not repeated here: as long as it is needed, the first failure asks for it again.
    """
    outcome = simulation.run(run)
    waiting = simulation.notes.setdefault("runs for remedies", [])
    if outcome.succeeded:
        outcome = replace(outcome, remedies=[remedy for remedy in outcome.remedies if remedy["action"] in heeded])
    if not waiting:
        waiting.append(run)
        follow(simulation, run, outcome)
        waiting.clear()
    return outcome.succeeded
