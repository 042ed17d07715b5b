# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Destruction in docs/reference/vault.md: ask for it, approve it, carry it out."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

from agents import command
from agents.correspondence import CODE
from plays import story
from plays.local_play import CHECKOUT, Controller


def test_ask_approve_and_destroy(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    story.create_key_and_certificate(
        tmp_path / "office.key", tmp_path / "office.pem", "office", "EC:P-256", "digitalSignature"
    )
    controller = Controller(tmp_path / "plays")
    asking = {
        "keyops_purpose": "destroy",
        "keyops_key_owner": "mail1",
        "keyops_reason": "retention is over",
        "keyops_decision_key": str(tmp_path / "office.key"),
        "keyops_decision_certificate": str(tmp_path / "office.pem"),
    }
    asked = controller.playbook(host, "decide", asking)
    decision_id = re.search("Decision ID: ([0-9a-f]{64})", asked)[1]
    decided = {"keyops_decision_id": decision_id}
    play = controller.start_playbook(host, "agents", {"keyops_recovery_groups": scene.groups()})
    assert play.process.wait(timeout=600) == 2 and "Waiting for agent-1" in play.text(), play.text()

    first, second, _third = scene.agents
    answer = command.list_answer_arguments(first.folder, scene.vault_path, "decide")
    assert "no input" in command.run(*answer, status=1)
    assert not list((scene.vault_path.parent / "letters/inbox").iterdir())
    command.run(*answer, typed=re.findall(CODE, asked)[:1])
    host.run("recovery_agents", recovery_groups=scene.groups())  # stores the reply
    second.decide(scene.vault_path, decision_id)
    certificate = {
        "keyops_destruction_certificate": str(tmp_path / "destroyed.json"),
        "keyops_decision_key": str(tmp_path / "office.key"),
    }
    output = controller.playbook(host, "decide", {"keyops_purpose": "destroy", **decided, **certificate})
    assert re.search(r"TASK \[Destroy\] \*+\nchanged", output), output[-2000:]
    page = (CHECKOUT / "docs/reference/vault.md").read_text()
    step = re.search(r"<!-- step: verify -->\n```sh\n(.*?)```", page, re.DOTALL)[1]
    named = {"FILE": str(tmp_path / "destroyed.json"), "CERTIFICATE": str(tmp_path / "office.pem")}
    said = subprocess.check_output(["sh", "-c", step], env={**os.environ, **named, "TMPDIR": str(tmp_path)}, text=True)
    assert said.startswith("Verified OK\n") and decision_id in said


def test_shares_without_the_layer_go_by_the_same_playbooks(tmp_path: Path) -> None:
    """One of the agents has left, and the post-quantum layer came later."""
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    host, controller = scene.machine("mail1"), Controller(tmp_path / "plays")
    scene.generate(host)
    scene.archive(host)
    leaving, second, _third = scene.agents
    dora = scene.agents[0] = story.make_agent(tmp_path / "new", "dora", "EC:P-256")
    leaving.hand_over(scene.vault_path, dora)
    dora.take_over(scene.vault_path, leaving)
    host.run("handover_completion", agent=leaving.name, recovery_groups=scene.groups())
    for agent in (dora, second):
        agent.make_post_quantum_key()
    host.run("share_protection", recovery_groups=scene.groups())
    dora.prove(scene.vault_path)
    signing = scene.requester(host)
    asking = {
        "keyops_purpose": "protect",
        "keyops_reason": "the layer is there",
        "keyops_decision_key": signing["signing_key"],
        "keyops_decision_certificate": signing["signing_certificate"],
    }
    decision_id = re.search("Decision ID: ([0-9a-f]{64})", controller.playbook(host, "decide", asking))[1]
    for agent in (dora, second):
        agent.decide(scene.vault_path, decision_id)
    output = controller.playbook(host, "decide", {"keyops_purpose": "protect", "keyops_decision_id": decision_id})
    assert "1 of 1 key(s) are protected." in output, output[-2000:]
