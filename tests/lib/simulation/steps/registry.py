# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of all steps."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from simulation.choices import Choices
from simulation.runner import Simulation

Action = Callable[[Simulation, Choices], None]


@dataclass(frozen=True)
class Step:
    """Something that can happen.

    Attributes:
        weight: How often it is drawn, relative to the other steps.
        subject: Each history leaves out some subjects, so that it gets deeper into the others.
    """

    act: Action
    weight: float
    subject: str


STEPS: dict[str, Step] = {}


def step(subject: str, weight: float) -> Callable[[Action], Action]:
    """Register a function as the step of the same name."""

    def register(action: Action) -> Action:
        STEPS[action.__name__] = Step(action, weight, subject)
        return action

    return register
