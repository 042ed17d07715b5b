# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replay the histories in regressions/. Each has shown a fault of the product, which its first line names."""

from pathlib import Path

import pytest
from simulation import history

pytestmark = pytest.mark.system


FILES = sorted(Path(__file__).with_name("regressions").glob("*.txt"))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_every_promise_is_kept(path):
    commands = history.parse(path.read_text())

    result = history.replay(commands)

    assert result.promise is None, "\n".join([*result.trace, result.detail])
    assert result.commands == commands, "a step is no longer applicable"
