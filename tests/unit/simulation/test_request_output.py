# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the playbook request tells the officer to send."""

from pathlib import Path

from simulation.player import playbooks
from simulation.player.runs import Run


def test_a_directory_for_agent_files_is_answered_with_the_letters_to_send(simulation, tmp_path):
    world = simulation.world
    host = world.add_host("mail")
    assert playbooks.play(world.build_site(), Run("provision")).succeeded
    Path(host.items["mail"]["key"]).unlink()

    variables = {"keyops_host": host.name, "keyops_reason": "disk failed", "keyops_agent_files": str(tmp_path)}
    outcome = playbooks.play(world.build_site(), Run("request", variables))

    assert outcome.succeeded, outcome.screen
    assert "Nothing is written to keyops_agent_files" in outcome.screen
    assert "Send to anna: " in outcome.screen
