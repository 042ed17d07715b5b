# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How long a step may stay silent, and how the wait ends."""

import signal
import time

import pytest
from plays import story
from plays.local_play import Controller, task
from simulation.player.modules import load_action
from vaults.openbao_cluster import wait

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import step_deadlines
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.scheduled_run import ScheduledRun
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.step_deadlines import DeadlinePassed

HANG = 600


@pytest.fixture
def task_alarm():
    """Install a handler as Ansible does for a task's ``timeout``."""

    def time_out(_number, _frame):
        raise TimeoutError

    former = signal.signal(signal.SIGALRM, time_out)
    yield time_out
    signal.alarm(0)
    signal.signal(signal.SIGALRM, former)


def test_only_a_scheduled_run_has_a_default():
    runs = [None, ScheduledRun(3600, 0, ""), ScheduledRun(20, 0, "")]
    assert [step_deadlines.choose_default(run) for run in runs] == [0, 360, 15]


@pytest.mark.parametrize("value", ["5min", -1, 1.5, None, True, 10**9])
def test_an_invalid_value_is_refused(value):
    with pytest.raises(OptionError, match="keyops_step_timeout"):
        step_deadlines.parse(value)


def test_a_clean_up_that_hangs_is_interrupted_too(monkeypatch):
    def hang_twice():
        try:
            time.sleep(HANG)
        finally:
            time.sleep(HANG)

    monkeypatch.setattr(step_deadlines, "_REPEAT_SECONDS", 0.3)
    with pytest.raises(DeadlinePassed), step_deadlines.interrupt_after(0.05):
        hang_twice()
    assert signal.getitimer(signal.ITIMER_REAL) == (0, 0)


def test_a_longer_timeout_of_the_task_continues_afterwards(task_alarm):
    signal.alarm(HANG)
    with pytest.raises(DeadlinePassed), step_deadlines.interrupt_after(0.05):
        time.sleep(HANG)
    assert signal.getsignal(signal.SIGALRM) is task_alarm
    assert 0 < signal.getitimer(signal.ITIMER_REAL)[0] < HANG


@pytest.mark.usefixtures("task_alarm")
def test_a_shorter_timeout_of_the_task_comes_first():
    def hang():
        signal.setitimer(signal.ITIMER_REAL, 0.1)
        with step_deadlines.interrupt_after(HANG):
            time.sleep(HANG)

    with pytest.raises(TimeoutError):
        hang()


@pytest.mark.parametrize(
    ("module", "options", "seconds"),
    [
        ("key_services", {"step": "confirm", "keys": [{"verify": {"timeout": 90}}, {}]}, 90),
        ("key_services", {"keys": [{"verify": {"timeout": 90}}]}, 0),
        ("private_key_info", {"search": {"max_seconds": 900}}, 900),
        ("private_key_info", {}, 0),
    ],
)
def test_configured_waits_are_added(module, options, seconds):
    action = object.__new__(load_action(module))
    assert action._sum_configured_waits(options) == seconds


@pytest.mark.system
def test_a_silent_local_step_is_awaited_once_and_is_not_killed(tmp_path):
    python = tmp_path / "python"
    python.write_text(
        f"#!/bin/sh\ncd {tmp_path}; echo start >>calls\n"
        f"for second in $(seq {HANG}); do [ -e released ] || sleep 1; done; echo end >>calls\n"
    )
    python.chmod(0o700)
    variables = {"ansible_python_interpreter": str(python), "keyops_step_timeout": 2}
    step = {**task("private_key_info", keys=[{"key": "/absent"}]), "vars": variables, "ignore_unreachable": True}

    output = Controller(tmp_path).run(story.Machine("web1", tmp_path, tmp_path / "vault.db"), [step, step])
    (tmp_path / "released").touch()

    assert output.count("UNREACHABLE!") == 2 and "no answer within 2 seconds" in output
    wait(lambda: (tmp_path / "calls").read_text() == "start\nend\n", "the step was killed or repeated")
