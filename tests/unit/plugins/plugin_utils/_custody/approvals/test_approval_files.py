# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery reads the approval files that agents returned up to release 1.7.0."""

from __future__ import annotations

import json
import textwrap
from pathlib import Path

import pytest
from agents.approval_files import write_approval_file
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    ObjectNotFound,
    QuorumNotReached,
)


@pytest.fixture
def asked(scene: story.Scene) -> tuple[story.Machine, str, str, Path]:
    """The host that lost its key, the key's ID, the request's ID, and the directory for the agents' files."""
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    (host.folder / "mail.key").unlink()
    return host, key_id, scene.ask(host, [key_id]), scene.folder / "files"


def approve(scene: story.Scene, number: int, request_id: str, directory: Path) -> Path:
    return write_approval_file(scene.agents[number], scene.vault_path, request_id, "mail1", directory)


def test_the_key_comes_back_by_two_files(scene: story.Scene, asked: tuple) -> None:
    host, key_id, request_id, directory = asked
    approve(scene, 0, request_id, directory)
    approve(scene, 2, request_id, directory)
    (directory / "junk.approval").write_text("never sent by an agent")
    assert scene.recover(host, request_id, key_id, agent_files=str(directory), check_mode=True)["changed"]
    assert not (host.folder / "mail.key").exists()
    with pytest.raises(QuorumNotReached):  # check mode has stored no approval
        scene.recover(host, request_id, key_id)

    back = scene.recover(host, request_id, key_id, agent_files=str(directory))
    assert back["results"][0]["agents"] == [scene.agents[0].name, scene.agents[2].name]
    assert "junk.approval" in " ".join(back["warnings"])


def test_a_mailed_file_counts_together_with_a_later_approval(scene: story.Scene, asked: tuple) -> None:
    host, key_id, request_id, directory = asked
    file = approve(scene, 0, request_id, directory)
    file.write_text("".join(f"> {line}\r\n" for line in textwrap.wrap(file.read_text(), 72)), encoding="utf-8-sig")
    with pytest.raises(QuorumNotReached):
        scene.recover(host, request_id, key_id, agent_files=str(directory))

    scene.agents[1].approve(scene.vault_path, request_id, "mail1")
    assert scene.recover(host, request_id, key_id, agent_files=str(directory))["changed"]


@pytest.mark.parametrize("damage", ["truncated", "request", "key", "agent"])
def test_a_missing_quorum_names_the_damaged_approval(scene: story.Scene, asked: tuple, damage: str) -> None:
    host, key_id, request_id, directory = asked
    approve(scene, 0, request_id, directory)
    file = approve(scene, 1, request_id, directory)
    whole = file.read_text()
    (approval_path,) = json.loads(whole)["objects"]
    altered = {"request": request_id, "key": key_id, "agent": approval_path.split("/")[3]}.get(damage)
    file.write_text(whole.replace(altered, altered[::-1]) if altered else whole[:-100])
    with pytest.raises(QuorumNotReached, match=file.name):
        scene.recover(host, request_id, key_id, agent_files=str(directory))
    file.write_text(whole)
    assert scene.recover(host, request_id, key_id, agent_files=str(directory))["changed"]


def test_mistyped_names_get_their_nearest_match(scene: story.Scene, asked: tuple) -> None:
    host, key_id, request_id, dummy = asked
    wrong_key, wrong_request = (each[:-1] + ("1" if each[-1] == "0" else "0") for each in (key_id, request_id))
    with pytest.raises(ObjectNotFound, match=key_id):
        scene.ask(host, [wrong_key])
    with pytest.raises(ObjectNotFound, match="mail1"):
        host.run("recovery_request", key_owner="mial1", reason="a test", **scene.requester(host))
    with pytest.raises(ObjectNotFound, match=request_id):
        host.run("key_archive_info", request_id=wrong_request)
    with pytest.raises(AgentUnknown, match="agent-1"):
        scene.agents[0].approve(scene.vault_path, request_id, "mail1", agent="agnet-1")
