# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A machine's clock is wrong for a while, and is then corrected."""

from __future__ import annotations

import datetime

from simulation.choices import Choices
from simulation.clock import CONTROLLER
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

#: In days: more than the retention period, more than is left of a due certificate, and more than its lifetime.
_ERRORS = (3, 45, 365, -3, -45, -365)


@step("clocks", weight=3)
def misadjust_host_clock(simulation: Simulation, choices: Choices) -> None:
    """Provision or rotate while a host's clock is wrong."""
    host = choices.one("host", simulation.world.hosts)
    _work_with_wrong_clock(simulation, choices, host.name, choices.one("playbook", ["rotate", "provision"]))


@step("clocks", weight=2)
def misadjust_controller_clock(simulation: Simulation, choices: Choices) -> None:
    """Rotate while the controller's clock is wrong, and so that of a CA on the controller."""
    _work_with_wrong_clock(simulation, choices, CONTROLLER, "rotate")


def _work_with_wrong_clock(simulation: Simulation, choices: Choices, machine: str, playbook: str) -> None:
    """Run a playbook with one wrong clock, correct that, and rotate.

    A rotation just before leaves predecessors whose retention has only begun.
    """
    error = datetime.timedelta(days=choices.one("error", _ERRORS))
    moment = choices.maybe("replace_keys", ["before", "during"], 0.7)
    manner = Manner.choose(choices)
    key_ids = [key.key_id for key in simulation.list_declared_keys() if not key.is_ca]
    replacing = {"keyops_rotate_key_ids": key_ids}

    if moment == "before":
        simulation.run(Run("rotate", replacing))
    simulation.world.clock.errors[machine] = error
    simulation.run(Run(playbook, replacing if moment == "during" else {}), manner)
    simulation.world.clock.errors.clear()
    simulation.run(Run("rotate"))
