# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A refused item of keyops_keys blocks neither the archiving nor the recovery of another key."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story
from plays.local_play import Controller


def test_another_key_is_archived_and_requested_and_recover_awaits_only_the_agents(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    host = scene.machine("mail1")
    scene.generate(host)
    scene.generate(host, "odd.key")
    valid = {"key": str(host.folder / "mail.key"), "usage": "key_agreement"}
    odd = {"key": str(host.folder / "odd.key"), "usage": "key_agreement", "subject": "CN=odd", "key_owner": 83}
    misspelt = {"key": str(host.folder / "shop.key"), "usage": "key_agreement", "relaod": "nginx"}
    variables = {
        "keyops_keys": [odd, misspelt, valid],
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": str(tmp_path / "state"),
        "keyops_reason": "disk failed",
    }
    controller = Controller(tmp_path / "plays")

    with pytest.raises(AssertionError, match=r"odd\.key: key_owner: it has no quotes.*shop\.key: unsupported option"):
        controller.playbook(host, "archive", variables)
    (host.folder / "mail.key").unlink()
    with pytest.raises(AssertionError, match=r"(?s)Request ID: .*shop\.key: unsupported option") as requested:
        controller.playbook(host, "request", variables)
    assert "keyops_recover_into" not in str(requested.value)
    with pytest.raises(AssertionError, match="Save the replies in"):  # it lacks only the approvals
        controller.playbook(host, "recover", variables)
