# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""kill -9 at random moments of a rotation, and right after each of its durable effects; the role and the playbook.

After each kill, seen from outside: every key is whole and certified, the old one or the new one, no new one is in use
before its archive is there, and no old one that decrypts is lost. Then the same order is given again and finishes the
rotation, once: no key is rotated twice, the services have been told, and a third run has nothing to do.

A normal run takes some of the moments; most kills are in one process.
"""

from __future__ import annotations

import itertools
import os
import random
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from faults.killing import die_after, find_processes_with, kill_all_with, run_in_child
from harness import soak
from plays import story
from plays.local_play import OWN_PYTHON, Controller, Play
from rotation.rotating import EFFECTS, RotationHost, create_ca

#: From the first task of a rotation until the services know, counted in the output.
TASKS = range(4, 26)


class Hosts:
    """Hosts with keys to rotate, one after the other, with one vault."""

    def __init__(self, folder: Path, agents: list[story.Agent]) -> None:
        self.scene, self.authority, self.number = story.Scene(folder, agents), create_ca(folder), 0

    def next(self) -> RotationHost:
        """A new one, with keys, archives and certificates."""
        self.number += 1
        return RotationHost(self.scene, self.scene.machine(f"host{self.number}"), self.authority)


@pytest.fixture(scope="module")
def agents(tmp_path_factory: pytest.TempPathFactory) -> list[story.Agent]:
    return story.create_scene(tmp_path_factory.mktemp("agents")).agents


@pytest.fixture
def hosts(tmp_path: Path, agents: list[story.Agent]) -> Iterator[Hosts]:
    """In memory where that can be: a killed process leaves the same there as on a disk, and nobody waits for fsync."""
    memory = Path("/dev/shm")
    if not os.access(memory, os.W_OK):
        yield Hosts(tmp_path, agents)
        return
    with tempfile.TemporaryDirectory(prefix="keyops-rotate-", dir=memory) as folder:
        yield Hosts(Path(folder), agents)


def finish(rotated: RotationHost) -> None:
    """The next run finishes what a killed one has begun; the one after it has nothing to do."""
    rotated.check_nothing_lost()
    rotated.run_role()
    rotated.check_finished()
    before = rotated.files()
    assert not rotated.run_role()
    assert rotated.files() == before


@pytest.mark.full
def test_a_kill_after_each_effect(hosts: Hosts) -> None:
    for number in itertools.count(1):
        rotated = hosts.next()
        killed = run_in_child(lambda rotated=rotated, number=number: die_after(number, rotated.run_role, EFFECTS))[0]
        finish(rotated)
        if not killed:
            break
    assert number > 25, "there are fewer effects than a rotation of three keys has"


@pytest.mark.full
def test_a_kill_at_a_random_moment(hosts: Hosts) -> None:
    usual = run_in_child(hosts.next().run_role)[1]
    wanted, hits = soak.times(3), 0
    while True:  # each kill that comes too late makes the next one earlier
        rotated = hosts.next()
        killed, seconds = run_in_child(rotated.run_role, random.uniform(0, usual))
        # What comes too late was measured when the machine had more to do.
        hits, usual = hits + killed, usual if killed else min(usual, seconds) * 0.9
        finish(rotated)
        if hits == wanted:
            return


@pytest.mark.full
@pytest.mark.parametrize("what", ["all", "module", "controller"])
@pytest.mark.parametrize("connection", ["local", "ssh"])
def test_a_kill_of_the_playbook(hosts: Hosts, what: str, connection: str) -> None:
    """Whole runs, modules alone, the controller alone; the next run finishes. Certificates as in certificates.md."""
    controller = Controller(hosts.scene.folder, environment=OWN_PYTHON, connection=connection)
    for number in range(soak.times(1, soaked=4)):
        rotated = hosts.next()
        variables = rotated.variables(hosts.scene.folder)
        play = controller.start_playbook(rotated.host, "rotate", variables)
        play.wait_for_task(random.choice(TASKS))
        _kill(play, what)
        rotated.check_nothing_lost()
        if number % 5:
            rotated.run_role()  # the same modules in the same order, and in a tenth of the time
        else:
            controller.playbook(rotated.host, "rotate", variables)
        now = rotated.check_finished()
        assert set(_list_announced(rotated)) == set(now.values()), "a service was not told of its key"
        print(f"kill {number + 1} ({what}): finished")


def _list_announced(rotated: RotationHost) -> list[str]:
    file = rotated.host.folder / "told"
    return sorted([*rotated.announced, *(file.read_text().split() if file.exists() else [])])


def _kill(play: Play, what: str) -> None:
    """kill -9 of the whole run, of the controller alone, or of the modules alone; then wait for all its processes."""
    if what == "all":
        kill_all_with(play.mark)
    elif what == "controller":
        with suppress(ProcessLookupError):
            os.killpg(play.process.pid, signal.SIGKILL)
    else:
        _kill_next_module(play)
    play.process.wait(timeout=600)
    deadline = time.monotonic() + 600
    while find_processes_with(play.mark):
        assert time.monotonic() < deadline, "what the killed run has started does not end"
        time.sleep(0.05)


def _kill_next_module(play: Play) -> None:
    """A pipelined module is a Python without arguments, or one that serves a task's steps."""
    while play.process.poll() is None:
        for pid in find_processes_with(play.mark):
            with suppress(OSError):
                arguments = Path(f"/proc/{pid}/cmdline").read_bytes().rstrip(b"\0").split(b"\0")
                if b"python" in arguments[0] and (len(arguments) == 1 or b"keyops_steps" in arguments[-1]):
                    time.sleep(random.uniform(0, 0.3))
                    os.kill(pid, signal.SIGKILL)
                    return
        time.sleep(0.01)
