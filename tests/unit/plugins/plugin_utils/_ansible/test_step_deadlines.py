# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How long a step may stay silent, and how the wait ends."""

import signal
import time
from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleConnectionFailure
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from plays import story
from plays.local_play import Controller, task
from simulation.player.modules import load_action
from vaults.openbao_cluster import wait

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import step_deadlines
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


def read_timeout(time_limit=None, elapsed=0, batch="abc", order=None, configured_wait=0, **variables):
    """Return the deadline of a step in a play with the hosts a, b and c, without its configured wait."""
    if time_limit:
        start = time.monotonic() - elapsed
        variables["__keyops_scheduled"] = {"time_limit": time_limit, "start": start, "history_file": ""}
    action = object.__new__(load_action("private_key_info"))
    action._task = SimpleNamespace(delegate_to=None, get_play=lambda: SimpleNamespace(order=order))
    action._templar = Templar(DataLoader())
    action._variables = {**variables, "ansible_play_hosts": list("abc"), "ansible_play_batch": list(batch)}
    return action._read_step_timeout(configured_wait)


def test_only_a_scheduled_run_has_a_default():
    assert read_timeout() == 0


@pytest.mark.parametrize(("time_limit", "seconds"), [(3600, 360), (100, 15)])
def test_a_step_has_a_tenth_of_the_limit_while_later_batches_wait(time_limit, seconds):
    assert read_timeout(time_limit, batch="ab") == seconds


@pytest.mark.parametrize("batch", ["abc", "c"])
@pytest.mark.parametrize(("elapsed", "seconds"), [(0, 1800), (1600, 1000), (3000, 360)])
def test_the_last_batch_has_half_of_the_time_left_if_that_is_more(batch, elapsed, seconds):
    assert read_timeout(3600, elapsed, batch) == pytest.approx(seconds, abs=5)


def test_a_batch_in_another_order_is_not_mistaken_for_the_last():
    assert read_timeout(3600, batch="c", order="reverse_inventory") == 360
    assert read_timeout(3600, order="reverse_inventory") > 360


def test_a_longer_deadline_with_a_configured_wait_leaves_time_for_the_summary():
    assert read_timeout(600, configured_wait=300) + 300 == pytest.approx(450, abs=5)


@pytest.mark.parametrize("seconds", [0, 20])
def test_the_variable_also_applies_to_the_last_batch(seconds):
    assert read_timeout(3600, keyops_step_timeout=seconds) == seconds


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


@pytest.mark.parametrize(
    ("probe_seconds", "error", "is_silent"),
    [(0, step_deadlines.ServiceOverdue, False), (HANG, AnsibleConnectionFailure, True)],
)
def test_a_slow_service_silences_only_a_host_that_misses_the_probe(monkeypatch, probe_seconds, error, is_silent):
    action = object.__new__(load_action("key_services"))
    action._variables = {"inventory_hostname": "web1", "ansible_play_name": f"probe of {probe_seconds} seconds"}
    action._task = SimpleNamespace(delegate_to=None)
    action._connection = SimpleNamespace(transport="local", _shell=SimpleNamespace())
    action._read_step_timeout = lambda _configured_wait: 0.01
    action.run_module = lambda *_arguments: time.sleep(probe_seconds) or {}
    monkeypatch.setattr(step_deadlines, "PROBE_SECONDS", 0.05 if is_silent else HANG)

    with pytest.raises(error), action._wait_for_service("nginx"), action._limit_silence():
        time.sleep(HANG)

    assert step_deadlines.is_silent("web1", action._variables) == is_silent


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
