# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The summary and the status name the TLS keys whose services are notified without ``verify``."""

from pathlib import Path

import pytest
from simulation import drill
from simulation.player.runs import Run

pytestmark = pytest.mark.system


def test_a_reload_without_verify_is_reported_as_not_checked(simulation):
    world = simulation.world
    host = world.add_host("www", "api")
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    world.clock.advance(days=70)
    assert "not checked" not in simulation.run(Run("rotate", check_mode=True)).screen

    outcome = simulation.run(Run("rotate"))

    assert outcome.succeeded and "WARNING" not in outcome.screen
    (line,) = [line for line in outcome.screen.splitlines() if "not checked" in line]
    assert host.items["api"]["key"] in line and "rotated, " in line
    assert "not checked" not in simulation.run(Run("rotate")).screen

    status = simulation.run(Run("status"))
    assert status.succeeded and "1 TLS key(s): what their services serve is not checked" in status.screen
    unchecked = drill.read_status_file(world)["certificates"]["unchecked"]
    assert [Path(row["key"]).stem for row in unchecked] == ["api"]

    key_id = unchecked[0]["key_id"]
    assert key_id in status.screen and "rotate with -e keyops_renew_before=" in status.screen

    host.items["api"]["verify"] = {"command": ["false"], "timeout": 1}
    assert "Without verify" not in simulation.run(Run("status")).screen
    assert "verify failed" in simulation.run(Run("rotate", {"keyops_rotate_key_ids": [key_id]})).message
