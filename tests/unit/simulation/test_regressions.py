# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replay the histories in regressions/. The first line of each names a fault of the product, or a promise."""

from pathlib import Path

import pytest
from harness import prerequisites
from simulation import history
from simulation.steps import STEPS

DIRECTORY = Path(__file__).with_name("regressions")
FILES = [
    *sorted(DIRECTORY.glob("*.txt")),
    *(pytest.param(path, marks=pytest.mark.full) for path in sorted(DIRECTORY.glob("slow/*.txt"))),
]


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_every_promise_is_kept(path):
    commands = history.parse(path.read_text())
    if any(STEPS[command.step].subject == "tokens" for command in commands):
        prerequisites.require("softhsm2")
    if any(command.step == "add_volume" for command in commands):
        prerequisites.require("cryptsetup-bin")

    result = history.replay(commands)

    assert result.promise is None, "\n".join([*result.trace, result.detail])
    assert result.commands == commands, "a step is no longer applicable"
