# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""kill -9 at random moments of generating, archiving and recovering, and right after each of their durable effects.

After each kill, seen from outside: every file is whole or absent, everything that a receipt or a record promises is in
the vault, and the event log is a chain. Then the same work runs again and finishes the job, and a third run has nothing
to do. What a killed run may leave is ciphertext that no record names, and revisions that no receipt names.
"""

from __future__ import annotations

import itertools
import os
import random
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
from faults.crash_rounds import KEYS, Round, Rounds
from faults.killing import die_after, find_processes_with, kill_all_with, run_in_child
from faults.outside import HostState
from harness import soak
from plays import story
from plays.local_play import OWN_PYTHON, Controller, build_archive_task, build_recovery_tasks

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.draft_files import Draft
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault


@dataclass(frozen=True)
class Job:
    """What is killed.

    Attributes:
        prepare: makes a host ready for it, or None.
        work: is killed.
        finish: gets the round and what there was after the kill; does the work again and looks.
    """

    prepare: Callable[[Round], None] | None
    work: Callable[[Round], dict]
    finish: Callable[[Round, HostState], None]


def kill_at_random(rounds: Rounds, job: Job, kills: int) -> None:
    """Kill the work so many times, at any moment of its usual time, each time on a new host."""
    usual = _seconds(rounds, job)
    hits = 0
    while True:  # each kill that comes too late makes the next one earlier
        attempt = rounds.next(job.prepare)
        killed, seconds = run_in_child(lambda attempt=attempt: job.work(attempt), random.uniform(0, usual))
        # What comes too late was measured when the machine had more to do.
        hits, usual = hits + killed, usual if killed else min(usual, seconds) * 0.9
        job.finish(attempt, attempt.look()[0])
        if hits == kills:
            return


def _seconds(rounds: Rounds, job: Job) -> float:
    attempt = rounds.next(job.prepare)
    killed, seconds = run_in_child(lambda: job.work(attempt))
    assert not killed
    attempt.look()
    return seconds


def kill_after_each_effect(rounds: Rounds, job: Job) -> int:
    """Kill the work after its first effect, after the second, and so on; returns how many it has."""
    for number in itertools.count(1):
        attempt = rounds.next(job.prepare)
        killed = run_in_child(lambda attempt=attempt, number=number: _die_after(number, lambda: job.work(attempt)))[0]
        job.finish(attempt, attempt.look()[0])
        if not killed:
            break
    return number - 1


def _die_after(number: int, work: Callable[[], object]) -> None:
    """In the child: the process kills itself when so many effects have happened."""
    effects = ((SqliteVault, "_create"), (Draft, "link"), (Draft, "rename"), (safe_files, "remove"))
    die_after(number, work, effects)


@pytest.fixture(scope="module")
def agents(tmp_path_factory: pytest.TempPathFactory) -> list[story.Agent]:
    """Enrolled once for all rounds."""
    return story.create_scene(tmp_path_factory.mktemp("agents")).agents


@pytest.fixture
def rounds(quick_folder: Path, agents: list[story.Agent]) -> Rounds:
    return Rounds(quick_folder, agents)


@pytest.fixture
def quick_folder(tmp_path: Path) -> Iterator[Path]:
    """In memory where that can be: a killed process leaves the same there as on a disk, and nobody waits for fsync."""
    memory = Path("/dev/shm")
    if not os.access(memory, os.W_OK):
        yield tmp_path
        return
    with tempfile.TemporaryDirectory(prefix="keyops-crash-", dir=memory) as folder:
        yield Path(folder)


def _generated(attempt: Round, before: HostState) -> None:
    """Keys that are whole stay as they are; signing keys reach the register, whatever came between."""
    attempt.generate()
    after, vault = attempt.look()
    assert len(after.keys) == 2 * len(KEYS)
    assert before.keys.items() <= after.keys.items(), "a key was replaced"
    signing = {f"signing/{key_id}" for name, key_id in after.keys.items() if name.startswith("sign-")}
    assert signing <= set(vault.objects)
    assert not attempt.generate()["changed"]


def _archived(attempt: Round, before: HostState) -> None:
    """A receipt is never without its record, and the next run archives what has none, and nothing else."""
    attempt.archive()
    after, dummy = attempt.look()
    assert set(after.receipts) == set(attempt.key_ids)
    assert before.receipts.items() <= after.receipts.items(), "what was archived was archived again"
    assert not attempt.archive()["changed"]
    attempt.lose()
    _recovered(attempt, HostState())


def _recovered(attempt: Round, before: HostState) -> None:
    """The next run goes on: the same bytes are back, with receipts; no one-time key is left, and nothing is to do."""
    assert set(before.keys.values()) <= set(attempt.key_ids)
    attempt.recover()
    assert {path.name: path.read_bytes() for path in attempt.paths()} == attempt.content
    after, vault = attempt.look()
    assert not after.requests, "a one-time key outlived its request"
    assert set(after.receipts) == set(attempt.key_ids)
    assert not attempt.archive()["changed"]
    recovered = {key["key_id"] for event in vault.events() if event["action"] == "recover" for key in event["keys"]}
    assert set(attempt.key_ids) <= recovered, "a recovery without an event"


JOBS = {
    "generating": Job(None, Round.generate, _generated),
    "archiving": Job(Round.have_keys, Round.archive, _archived),
    "recovering": Job(Round.lose_keys, Round.recover, _recovered),
}


@pytest.mark.parametrize(("name", "kills"), [("generating", 2), ("archiving", 2), ("recovering", 2)])
def test_a_kill_at_a_random_moment(rounds: Rounds, name: str, kills: int) -> None:
    kill_at_random(rounds, JOBS[name], soak.times(kills, soaked=50))


@pytest.mark.full
@pytest.mark.parametrize(("name", "at_least"), [("generating", 12), ("archiving", 8), ("recovering", 27)])
def test_a_kill_after_each_effect(rounds: Rounds, name: str, at_least: int) -> None:
    """Between two effects lie microseconds that a random moment seldom meets; each effect is on the disk by then."""
    assert kill_after_each_effect(rounds, JOBS[name]) >= at_least


def test_what_a_kill_leaves_is_reported_and_harmless(rounds: Rounds) -> None:
    """Killed after the ciphertext and after the record: one leaves orphans, the other a revision without a receipt."""
    orphans = 0
    for number, revisions in ((1, 1), (2, 2)):
        attempt = rounds.next(Round.have_keys)
        assert run_in_child(lambda attempt=attempt, number=number: _die_after(number, attempt.archive))[0]
        attempt.archive()
        dummy, vault = attempt.look()
        for row in attempt.look_up():
            assert (len(row["revisions"]), row["problems"], row["archived"]) == (revisions, [], True)
        left, orphans = len(vault.orphans()) - orphans, len(vault.orphans())
        # Per key the sealed key and three shares.
        assert left == (len(KEYS) * 4 if revisions == 1 else 0)


@pytest.mark.full
@pytest.mark.parametrize("name", ["archiving", "recovering"])
@pytest.mark.parametrize("victim", ["controller", "all"])
@pytest.mark.parametrize("connection", ["local", "ssh"])
def test_a_kill_of_ansible_playbook(
    rounds: Rounds, quick_folder: Path, name: str, victim: str, connection: str
) -> None:
    """The same through Ansible; when only the controller dies, what runs on the host runs on to its end."""
    controller = Controller(quick_folder, environment=OWN_PYTHON, connection=connection)
    for dummy in range(soak.times(1, soaked=5)):
        attempt = rounds.next(JOBS[name].prepare)
        tasks = _tasks(attempt, name)
        play = controller.start(attempt.host, tasks)
        play.wait_for_task(random.randint(1, len(tasks)))
        if victim == "controller":
            with suppress(ProcessLookupError):
                os.killpg(play.process.pid, signal.SIGKILL)
        else:
            kill_all_with(play.mark)
        play.process.wait()
        while find_processes_with(play.mark):
            time.sleep(0.05)
        JOBS[name].finish(attempt, attempt.look()[0])
    # Of the last one, Ansible finds the rest done.
    assert "changed=0" in controller.run(attempt.host, _tasks(attempt, "archiving"))


def _tasks(attempt: Round, name: str) -> list[dict]:
    if name == "archiving":
        return [build_archive_task(attempt.host, attempt.scene, KEYS)]
    return build_recovery_tasks(attempt.host, attempt.scene, dict(zip(KEYS, attempt.key_ids)))
