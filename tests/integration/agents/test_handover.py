# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks of a handover; then the archived key opens without this software, by agents of another generation."""

from __future__ import annotations

import contextlib
import json
import shutil
from pathlib import Path

import pytest
from agents.changing_office import Office
from manual.break_glass import Terminal
from plays import story
from plays.local_play import Controller


def test_the_playbooks_and_then_openssl_alone(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    controller = Controller(tmp_path / "plays")
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    leaving, *others = scene.agents
    successor = story.make_agent(scene.folder / "agents", "berta", "EC:P-256")
    (tmp_path / "berta.yml").write_text(json.dumps(successor.option()))

    copy = tmp_path / "copy" / "vault.db"
    shutil.copytree(scene.vault_path.parent, copy.parent)

    scene.agents = [successor, *others]
    write_groups_as_in_the_readme(controller.folder, scene)

    def of(name: str, agent: story.Agent, **variables: object) -> tuple[str, dict]:
        return name, {"keyops_agent": agent.name, "keyops_agent_dir": str(agent.folder), **variables}

    on_copy = {"keyops_vault": {"path": str(copy)}}
    handed = {"keyops_successor_file": str(tmp_path / "berta.yml"), "keyops_hand_over_without_asking": True, **on_copy}
    handed_over, taken, merged, completed, proven = controller.playbooks(
        host,
        of("hand_over", leaving, **handed),
        of("take_over", successor, keyops_predecessor=leaving.name, **on_copy),
        of("merge", leaving, keyops_vault_copy=str(copy)),
        of("complete_handover", leaving),
        of("prove", successor),
    )[1::2]  # the first play of each playbook checks the limit
    assert "1 share(s) were handed to berta" in handed_over
    assert "1 share(s) are valid" in taken
    assert "signed by: agent-1, berta" in merged
    assert "Rotate the keys of mail1" in completed
    assert "1 of 1 sampled shares are valid" in proven

    with contextlib.closing(Terminal(tmp_path, VAULT=scene.vault_path)) as terminal:
        terminal.run("list")
        terminal.run("take", KEY_ID=key_id, REVISION=2, GROUP=0)
        for place, agent in ((1, successor), (3, others[1])):
            terminal.run("open share", PLACE=place, AGENT_KEY=agent.folder / "encryption.key")
        terminal.run("open key")
        assert terminal.run("check key") == f"key.pem is the key {key_id}\n"


@pytest.mark.full
def test_the_playbook_replace_agent(tmp_path: Path) -> None:
    office = Office(tmp_path)
    (lost, helper, recipient), successor = office.scene.agents, office.enrol("berta")
    recipient.make_post_quantum_key()
    (tmp_path / "recipient.yml").write_text(json.dumps(recipient.option()))
    (tmp_path / "berta.yml").write_text(json.dumps(successor.option()))
    (tmp_path / "plays").mkdir()
    common = {"keyops_lost_agent": lost.name, "keyops_recipient": recipient.name}
    common.update(keyops_successor_file=str(tmp_path / "berta.yml"), keyops_hand_over_without_asking=True)
    own = ({"keyops_agent": agent.name, "keyops_agent_dir": str(agent.folder)} for agent in (helper, recipient))
    plays = [("replace_agent", {**common, **variables}) for variables in own]
    plays[0][1]["keyops_recipient_file"] = str(tmp_path / "recipient.yml")
    Controller(tmp_path / "plays").playbooks(office.scene.machine("mail1"), *plays)
    taken = successor.take_over(office.scene.vault_path, lost)
    assert taken["changed"] and not taken.get("failed")
    assert office.count_handed() == 0  # without the post-quantum layer


def write_groups_as_in_the_readme(folder: Path, scene: story.Scene) -> None:
    """Beside the inventory, which localhost is no host of."""
    (folder / "agents").mkdir()
    for agent in scene.agents:
        (folder / "agents" / f"{agent.name}.yml").write_text(json.dumps(agent.option()))
    agents = "{{ lookup('keyops.lifecycle.agents', inventory_dir ~ '/agents') }}"
    groups = [{**scene.groups()[0], "agents": agents}]
    (folder / "group_vars").mkdir()
    (folder / "group_vars" / "all.json").write_text(json.dumps({"keyops_recovery_groups": groups}))


def test_who_hands_over_must_be_asked(tmp_path: Path) -> None:
    """Without a terminal nobody types the successor's agent ID, and nothing is handed over."""
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    leaving = scene.agents[0]
    successor = story.make_agent(scene.folder / "agents", "berta", "EC:P-256")
    (tmp_path / "berta.yml").write_text(json.dumps(successor.option()))
    variables = {
        "keyops_agent": leaving.name,
        "keyops_agent_dir": str(leaving.folder),
        "keyops_agent_passphrase": "",
        "keyops_successor_file": str(tmp_path / "berta.yml"),
    }
    play = Controller(tmp_path / "plays").start_playbook(host, "hand_over", variables)
    assert play.process.wait(timeout=600) != 0 and "Nothing was handed over" in play.text()
    with pytest.raises(story.errors.ObjectNotFound):
        successor.take_over(scene.vault_path, leaving)


def test_a_missing_share_fails_the_playbook_and_the_others_are_handed_over(tmp_path: Path) -> None:
    office = Office(tmp_path)
    leaving, successor = office.scene.agents[0], office.enrol("berta", False)
    with office.open() as vault:
        vault.destroy(office.list_plain(leaving)[:1])
    (tmp_path / "berta.yml").write_text(json.dumps(successor.option()))
    variables = {
        "keyops_agent": leaving.name,
        "keyops_agent_dir": str(leaving.folder),
        "keyops_agent_passphrase": "",
        "keyops_successor_file": str(tmp_path / "berta.yml"),
        "keyops_hand_over_without_asking": True,
    }
    play = Controller(tmp_path).start_playbook(office.host, "hand_over", variables)
    assert play.process.wait(timeout=600) != 0 and "HandoverIncomplete" in play.text()
    assert [row["changed"] for row in successor.take_over(office.scene.vault_path, leaving)["results"]] == [True]
