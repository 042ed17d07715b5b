# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks recover the disk key of a host that is not in the inventory, with approvals by letter."""

import re

import click
from luks import archived_disks
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import agents

VOLUME = f"the LUKS volume {archived_disks.UUID} of db1"


def test_a_disk_key_is_recovered_to_another_host(simulation, monkeypatch):
    world = simulation.world
    file = world.add_host("backup").disk / "disk.key"
    site = world.build_site()

    def play(playbook, **variables):
        return playbooks.play(site, Run(playbook, {"keyops_host": "host1", **variables}))

    assert play("provision").succeeded
    vault = {"backend": "sqlite", "path": str(world.vault_path), "create": True}
    _key_id, text = archived_disks.add_key(vault, site.shared["keyops_recovery_groups"])
    archived_disks.add_key(vault, site.shared["keyops_recovery_groups"], host="host1")
    restored = play("restore_host")
    assert restored.succeeded and f"host1:{archived_disks.UUID} is omitted" in restored.screen

    selection = {"keyops_reason": "a test", "keyops_request_disk": "db1", "keyops_request_destination": str(file)}
    assert "cannot be combined" in play("request", **selection, keyops_request_all=True).message
    requested = play("request", **selection).screen
    assert VOLUME in requested
    request_id = re.search(r"Request ID: (\w{64})", requested)[1]

    play("agents")
    shown = []
    monkeypatch.setattr(click, "echo", lambda text="", **_options: shown.append(text))
    agents.answer_all(simulation)
    assert any(VOLUME in letter.read_text() for _agent, letter in world.office.letters)
    assert f"This UNLOCKS {VOLUME}." in " ".join(shown)
    play("agents")
    assert "requests/disk" not in play("status").output

    recovered = play("recover", keyops_request_id=request_id)
    assert recovered.succeeded and file.read_bytes() == text
    assert f"cryptsetup open --key-file {file}" in recovered.screen and text.decode() not in recovered.output
    file.unlink()
    assert play("provision").succeeded
