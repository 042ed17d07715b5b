# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook ``drill``: a test key is lost and comes back; the keys of the host stay as they are."""

from __future__ import annotations

import re
from pathlib import Path

from plays import story
from plays.local_play import Controller


def test_a_drill_in_two_runs(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    before = (host.folder / "mail.key").read_bytes()
    controller = Controller(tmp_path / "plays")
    variables = {
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": str(host.folder / "state"),
        "keyops_drill_folder": str(host.folder / "drill"),
    }
    asked = controller.playbook(host, "drill", variables)
    assert not (host.folder / "drill" / "drill.key").exists()
    request_id = re.search(r"Request ID: ([0-9a-f]{64})", asked)[1]
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "drill-mail1")
    done = " ".join(controller.playbook(host, "drill", variables).split())
    assert re.search("The drill has succeeded: .* within [1-9] minute", done), done[-3000:]
    assert not (host.folder / "drill" / "drill.key").exists()
    assert (host.folder / "mail.key").read_bytes() == before
