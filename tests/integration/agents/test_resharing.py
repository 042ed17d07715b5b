# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks that give a recovery group new agents; then the key of a lost host opens without this software."""

from __future__ import annotations

import contextlib
import json
import shutil
from pathlib import Path

import pytest
from manual.break_glass import Terminal
from plays import story
from plays.local_play import Controller

pytestmark = pytest.mark.full


@pytest.fixture(name="scene")
def _scene(tmp_path: Path) -> story.Scene:
    """Three of five agents can open the key of a host; its plays run on another one."""
    scene = story.create_scene(tmp_path / "scene", agents=5)
    (tmp_path / "plays").mkdir()
    return scene


def write_agents(folder: Path, agents: list[story.Agent]) -> None:
    """A folder as the agents get it, with each agent's agent.yml."""
    folder.mkdir()
    for agent in agents:
        (folder / f"{agent.name}.yml").write_text(json.dumps(agent.option()))


def test_the_playbooks_and_then_openssl_alone(tmp_path: Path, scene: story.Scene) -> None:
    gone, controller = scene.machine("mail1"), Controller(tmp_path / "plays")
    key_id = scene.generate(gone)
    scene.archive(gone, recovery_groups=scene.groups(3))
    shutil.rmtree(gone.folder)
    old = scene.agents[:3]
    new = [story.make_agent(scene.folder / "agents", name, "EC:P-256") for name in ("berta", "carl", "dora")]
    write_agents(tmp_path / "agents", new)
    scene.agents = new
    (controller.folder / "group_vars").mkdir()
    (controller.folder / "group_vars" / "all.json").write_text(json.dumps({"keyops_recovery_groups": scene.groups()}))
    host = scene.machine("mail2")

    to = {
        "keyops_new_threshold": "2",
        "keyops_new_agents": str(tmp_path / "agents"),
        "keyops_recipient": old[2].name,
        "keyops_prover": "berta",
        "keyops_hand_over_without_asking": True,
    }

    def of(name: str, agent: story.Agent, **variables: object) -> tuple[str, dict]:
        own = {"keyops_agent": agent.name, "keyops_agent_dir": str(agent.folder), "keyops_group": "office"}
        return name, {**own, **variables}

    # The first play of each playbook checks the limit.
    released, dummy, made = controller.playbooks(host, *(of("reshare", agent, **to) for agent in old))[1::2]
    early = controller.start_playbook(host, *of("complete_handover", old[0]))
    assert early.process.wait(timeout=600) != 0 and "carl, dora must run take_over" in early.text()
    *taken, completed = controller.playbooks(
        host,
        *(of("take_over", agent) for agent in (new[2], new[1], new[0])),
        of("complete_handover", old[0]),
    )[1::2]
    assert "1 share(s) were released to agent-3" in released
    assert f"If {scene.vault_path} is a copy of the vault, pass it to the next agent" in released
    assert "1 share(s) were generated" in made
    assert f"{key_id[:16]}: completed" in completed and "The group ID is" in completed
    for text, following in zip(taken, ("Next, carl, then berta", "Next, berta", "All agents"), strict=True):
        assert "1 share(s) are valid" in text and following in text
    assert "1 record(s) have the new agents of office" in completed

    with contextlib.closing(Terminal(tmp_path, VAULT=scene.vault_path)) as terminal:
        terminal.run("list")
        terminal.run("take", KEY_ID=key_id, REVISION=2, GROUP=0)
        for place, agent in ((1, new[0]), (3, new[2])):
            terminal.run("open share", PLACE=place, AGENT_KEY=agent.folder / "encryption.key")
        terminal.run("open key")
        assert terminal.run("check key") == f"key.pem is the key {key_id}\n"


def test_who_releases_a_share_must_be_asked(tmp_path: Path, scene: story.Scene) -> None:
    """Without a terminal nobody types the group ID, and nothing is released."""
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    write_agents(tmp_path / "agents", scene.agents[1:4])
    variables = {
        "keyops_agent": "agent-1",
        "keyops_agent_dir": str(scene.agents[0].folder),
        "keyops_agent_passphrase": "",
        "keyops_group": "office",
        "keyops_new_threshold": 2,
        "keyops_new_agents": str(tmp_path / "agents"),
        "keyops_recipient": "agent-2",
        "keyops_prover": "agent-3",
    }
    play = Controller(tmp_path / "plays").start_playbook(host, "reshare", variables)
    assert play.process.wait(timeout=600) != 0
    assert "Nothing was released" in play.text()
    with story.open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True) as vault:
        assert not vault.list("approvals/")
