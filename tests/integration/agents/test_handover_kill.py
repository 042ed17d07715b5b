# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""kill -9 while others follow an agent or a group: in each step, at random moments and after each durable effect.

The steps run on the machines of the agents, of the successor and of the administrator. After each kill, seen from
outside, every record is whole, with all that it names; and old agents still open each key. Then this step and the later
ones run again, and end where an undisturbed handover ends: new agents open each key, each has as many revisions, and
every change is in the log.
"""

from __future__ import annotations

import itertools
import os
import random
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from faults.killing import die_after, run_in_child
from faults.outside import VaultFile, inspect_vault
from harness import soak
from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

pytestmark = pytest.mark.full


KEYS = 6


@dataclass
class Journey:
    """From one agent to the next, step by step.

    Attributes:
        steps: each works on the vault of a scene.
        old, new: two agents who can open all keys before and after it.
        seconds: how long each step takes.
    """

    folder: Path
    key_ids: list[str]
    steps: dict[str, Callable[[story.Scene], dict]]
    old: list[story.Agent]
    new: list[story.Agent]
    seconds: dict[str, float] = field(default_factory=dict)

    def before(self, step: str) -> Path:
        """The folder with the vault as this step finds it."""
        return self.folder / step.replace(" ", "-")

    def prepare(self, scene: story.Scene) -> None:
        """Go the whole way once, and keep the vault as it was before each step."""
        for name, work in self.steps.items():
            shutil.copytree(scene.vault_path.parent, self.before(name))
            begin = time.monotonic()
            assert work(scene)["changed"], name
            self.seconds[name] = time.monotonic() - begin
        shutil.copytree(scene.vault_path.parent, self.before("end"))

    def finish(self, scene: story.Scene, step: str, recovers: bool = True) -> None:
        """Look at what a kill in this step has left; go on from there, and look again."""
        inspect_vault(scene.vault_path)
        if recovers:
            self.recover(scene, self.old)
        names = list(self.steps)
        for name in names[names.index(step) :]:
            self.steps[name](scene)
        assert not self.steps[names[-1]](scene)["changed"]
        undisturbed = inspect_vault(self.before("end") / scene.vault_path.name)
        after = inspect_vault(scene.vault_path)
        assert list_agents(after) == list_agents(undisturbed)
        assert list_changed(undisturbed) <= list_changed(after), "a change without an event"
        if recovers:
            self.recover(scene, self.new)

    def recover(self, scene: story.Scene, agents: list[story.Agent]) -> None:
        """Two agents give all keys back."""
        host = scene.machine(f"replacement-{agents[0].name}")
        request = scene.ask(host, self.key_ids, owner="old")
        for agent in agents:
            agent.approve(scene.vault_path, request, "old")
        keys = [{"key_id": key_id, "key": str(host.folder / key_id)} for key_id in self.key_ids]
        assert host.run("key_recovery", request_id=request, keys=keys)["changed"]


def list_agents(vault: VaultFile) -> list[tuple]:
    """Who are the agents of each revision."""
    return sorted(
        (item["key_id"], item["number"], [agent["name"] for agent in item["groups"][0]["agents"]])
        for item in vault.records()
    )


def list_changed(vault: VaultFile) -> set[tuple[str, str, str]]:
    """What the log says was done with which key."""
    return {(event["action"], event["detail"], key["key_id"]) for event in vault.events() for key in event["keys"]}


@pytest.fixture(name="memory", scope="module")
def _memory() -> Iterator[Path]:
    """A killed process leaves the same there as on a disk, and nobody waits for fsync."""
    memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix="keyops-handover-", dir=memory) as folder:
        yield Path(folder)


@pytest.fixture(name="journey", scope="module", params=["an agent leaves", "an agent is lost", "a group changes"])
def _journey(request: pytest.FixtureRequest, memory: Path) -> Journey:
    folder = memory / request.param.replace(" ", "-")
    folder.mkdir()
    scene = story.create_scene(folder)
    host = scene.machine("old")
    names = [f"{number}.key" for number in range(KEYS)]
    key_ids = [scene.generate(host, name) for name in names]
    keys = [{"key": str(host.folder / name)} for name in names]
    host.run("key_archive", keys=keys, key_owner="old", recovery_groups=scene.groups())
    journey = _change_group(scene, key_ids) if request.param == "a group changes" else None
    if journey:
        journey.prepare(scene)
        return journey
    first, second, third = scene.agents
    successor = story.make_agent(folder / "agents", "agent-4", "EC:P-256")
    scene.agents = [successor, second, third]

    def complete(scene: story.Scene) -> dict:
        groups = [
            {"name": "office", "threshold": 2, "agents": [agent.option() for agent in (successor, second, third)]}
        ]
        return scene.machine("controller").run("handover_completion", agent=first.name, recovery_groups=groups)

    hand_over = {"hand over": lambda scene: first.hand_over(scene.vault_path, successor)}
    replace = {
        "release": lambda scene: third.repair(scene.vault_path, first, second, successor),
        "work out": lambda scene: second.repair(scene.vault_path, first, second, successor),
    }
    both = {"take over": lambda scene: successor.take_over(scene.vault_path, first), "complete": complete}
    steps = {**(hand_over if request.param == "an agent leaves" else replace), **both}
    journey = Journey(folder, key_ids, steps, [second, third], [successor, third])
    journey.prepare(scene)
    return journey


def _change_group(scene: story.Scene, key_ids: list[str]) -> Journey:
    """2 of 3 agents become 2 of 2, of whom one was there."""
    first, second, third = scene.agents
    new = [story.make_agent(scene.folder / "agents", "agent-4", "EC:P-256"), first]
    group = {"name": "office", "threshold": 2, "agents": [agent.option() for agent in new]}
    steps = {
        "release": lambda scene: second.reshare(scene.vault_path, group, third, new[0]),
        "make anew": lambda scene: third.reshare(scene.vault_path, group, third, new[0]),
        "take": lambda scene: first.take_new_share(scene.vault_path),
        "prove": lambda scene: new[0].take_new_share(scene.vault_path),
        "complete": lambda scene: scene.machine("controller").run(
            "handover_completion", group="office", recovery_groups=[group]
        ),
    }
    return Journey(scene.folder, key_ids, steps, [second, third], new)


def _begin(journey: Journey, step: str, folder: Path) -> story.Scene:
    scene = story.Scene(folder)
    shutil.copytree(journey.before(step), scene.vault_path.parent)
    return scene


def test_a_kill_at_a_random_moment(journey: Journey, memory: Path) -> None:
    wanted = soak.times(2, soaked=50)
    hits, usual = 0, dict(journey.seconds)
    while True:  # each kill that comes too late makes the next one earlier
        step = random.choice(list(journey.steps))
        with tempfile.TemporaryDirectory(dir=memory) as folder:
            scene = _begin(journey, step, Path(folder))
            killed, seconds = run_in_child(
                lambda step=step, scene=scene: journey.steps[step](scene), random.uniform(0, usual[step])
            )
            # What comes too late says how long the work takes.
            hits, usual[step] = hits + killed, usual[step] if killed else min(usual[step], seconds) * 0.9
            journey.finish(scene, step, recovers=hits % 10 == 1)
        if hits == wanted:
            return


def test_a_kill_after_each_effect(journey: Journey, memory: Path) -> None:
    """Between two effects lie microseconds that a random moment seldom meets."""
    effects = 0
    for step, work in journey.steps.items():
        for number in itertools.count(1):
            with tempfile.TemporaryDirectory(dir=memory) as folder:
                scene = _begin(journey, step, Path(folder))

                def die(number: int = number, work: Callable = work, scene: story.Scene = scene) -> None:
                    die_after(number, lambda: work(scene), [(SqliteVault, "_create")])

                killed = run_in_child(die)[0]
                journey.finish(scene, step)
            if not killed:
                break
        effects += number - 1
    assert effects >= 2 * len(journey.steps)
