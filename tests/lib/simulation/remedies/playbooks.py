# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies that ask for a run of a playbook."""

from __future__ import annotations

from dataclasses import replace

from simulation.player.runs import Run
from simulation.remedies.registry import action
from simulation.runner import Simulation


def read_variables(remedy: dict) -> dict:
    """Return the extra variables that a remedy names, with a text for the placeholder ``REASON``."""
    variables = {name: value for name, value in remedy.items() if name.startswith("keyops_")}
    return {name: "the remedy says so" if value == "REASON" else value for name, value in variables.items()}


@action
def run(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Run another playbook. If that fails, it is repeated later like any unfinished procedure."""
    other = Run(remedy["playbook"], read_variables(remedy))
    if not simulation.run(other).succeeded and other.variables:
        simulation.unfinished[f"remedy-{other.playbook}"] = other


@action
def repeat(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Add the remedy's variables to an unfinished procedure. Everything that has failed is repeated anyway."""
    for subject, begun in simulation.unfinished.items():
        if begun == failed:
            simulation.unfinished[subject] = replace(begun, variables={**begun.variables, **read_variables(remedy)})


@action
def correct(_simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Do nothing: a typing error lasts for one run."""
