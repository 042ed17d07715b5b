# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of what the operator can do when a remedy asks for it."""

from __future__ import annotations

from collections.abc import Callable

from simulation.player.runs import Run
from simulation.runner import Simulation

#: Gets a remedy, and the run that has printed it. ``remedy["from"]`` is the host of the task.
Handler = Callable[[Simulation, dict, Run], None]

HANDLERS: dict[str, Handler] = {}


def action(handler: Handler) -> Handler:
    """Register a function as the way to follow the action of the same name."""
    HANDLERS[handler.__name__] = handler
    return handler
