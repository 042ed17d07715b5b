# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Agents who reach no vault approve by files, as if they did."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    FormatError,
    ObjectNotFound,
    OptionError,
    QuorumNotReached,
    RecoveryError,
    RequestMismatch,
)


@pytest.fixture
def asked(scene: story.Scene) -> tuple[story.Machine, str, str, Path]:
    """The host that lost its key, the key's ID, the request's ID, and the folder with the agents' files."""
    host, folder = scene.machine("mail1"), scene.folder / "letters"
    key_id = scene.generate(host)
    scene.archive(host)
    (host.folder / "mail.key").unlink()
    return host, key_id, scene.ask(host, [key_id], agent_files=str(folder)), folder


def approve(scene: story.Scene, number: int, request_id: str, file: Path, owner: str = "mail1", **more: object) -> dict:
    """On the agent's own machine, which has the file and no vault."""
    agent = scene.agents[number]
    machine = story.Machine(agent.name, agent.folder, Path("/no/vault"))
    keys = {f"{kind}_key": str(agent.folder / f"{kind}.key") for kind in ("encryption", "signing")}
    vault = {"backend": "request_file", "path": str(file)}
    options = {"request_id": request_id, "expected_owner": owner, "agent": agent.name, **keys, "vault": vault}
    return machine.run("recovery_approval", **{**options, **more})


def file_of(scene: story.Scene, folder: Path, number: int) -> Path:
    (path,) = folder.glob(f"*{scene.agents[number].name}.request")
    return path


def test_the_key_comes_back_by_two_files(scene: story.Scene, asked: tuple) -> None:
    host, key_id, request_id, folder = asked
    assert len(list(folder.glob("*.request"))) == 3
    for number in (0, 2):
        file = file_of(scene, folder, number)
        assert approve(scene, number, request_id, file, check_mode=True)["changed"]
        assert not file.with_suffix(".approval").exists(), "check mode writes nothing"
        assert approve(scene, number, request_id, file)["changed"]
        assert not approve(scene, number, request_id, file)["changed"], "the second run finds the answer"
        if number == 0:
            with pytest.raises(QuorumNotReached):
                scene.recover(host, request_id, key_id, agent_files=str(folder))
    (folder / "junk.approval").write_text("never sent by an agent")
    assert scene.recover(host, request_id, key_id, agent_files=str(folder), check_mode=True)["changed"]
    assert not (host.folder / "mail.key").exists()
    back = scene.recover(host, request_id, key_id, agent_files=str(folder))
    assert back["results"][0]["agents"] == [scene.agents[0].name, scene.agents[2].name]
    assert "junk.approval" in " ".join(back["warnings"])


def test_an_agent_s_file_opens_nothing_for_others(scene: story.Scene, asked: tuple) -> None:
    dummy, dummy2, request_id, folder = asked
    with pytest.raises(RecoveryError):
        approve(scene, 1, request_id, file_of(scene, folder, 0))


def test_the_agent_compares_what_it_was_told(scene: story.Scene, asked: tuple) -> None:
    dummy, dummy2, request_id, folder = asked
    with pytest.raises(RequestMismatch):
        approve(scene, 0, request_id, file_of(scene, folder, 0), owner="somebody else")


def test_a_damaged_file_is_named(scene: story.Scene, asked: tuple) -> None:
    dummy, dummy2, request_id, folder = asked
    file = file_of(scene, folder, 0)
    file.write_bytes(file.read_bytes()[:-100])
    with pytest.raises(FormatError, match="sent again"):
        approve(scene, 0, request_id, file)
    with pytest.raises(OptionError, match=r"\.request"):
        approve(scene, 0, request_id, file.with_suffix(".txt"))


def test_the_files_of_former_agents_are_named(scene: story.Scene, asked: tuple) -> None:
    """The agent who has left can still help, and is not to be asked first."""
    host, key_id, dummy, folder = asked
    leaving, berta = scene.agents[0], story.make_agent(scene.folder / "agents", "berta", "EC:P-256")
    leaving.hand_over(scene.vault_path, berta)
    berta.take_over(scene.vault_path, leaving)
    scene.agents[0] = berta
    scene.machine("office").run("handover_completion", agent=leaving.name, recovery_groups=scene.groups())
    options = {"key_owner": "mail1", "reason": "after a handover", **scene.requester(host)}
    made = host.run("recovery_request", keys=[{"key_id": key_id}], agent_files=str(folder), **options)
    assert len(made["agent_files"]) == 4
    assert [Path(path).name for path in made["former_agent_files"]] == [
        f"{made['request_id'][:8]}-{leaving.name}.request"
    ]


@pytest.mark.parametrize("damage", ["truncated", "request", "key", "agent"])
def test_a_missing_quorum_names_the_damaged_approval(scene: story.Scene, asked: tuple, damage: str) -> None:
    host, key_id, request_id, folder = asked
    approve(scene, 0, request_id, file_of(scene, folder, 0))
    agent_id = approve(scene, 1, request_id, file_of(scene, folder, 1))["results"][0]["agent_id"]
    file = file_of(scene, folder, 1).with_suffix(".approval")
    whole, altered = file.read_text(), {"request": request_id, "key": key_id, "agent": agent_id}.get(damage)
    file.write_text(whole.replace(altered, altered[::-1]) if altered else whole[:-100])
    with pytest.raises(QuorumNotReached, match=file.name):
        scene.recover(host, request_id, key_id, agent_files=str(folder))
    file.write_text(whole)
    assert scene.recover(host, request_id, key_id, agent_files=str(folder))["changed"]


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
