# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A deprecation that this checkout causes fails the tests, and the callback job_statistics causes none."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import warnings
from pathlib import Path

import pytest
from harness.deprecations_plugin import is_caused_by_checkout
from plays.local_play import CHECKOUT, task

_OURS = CHECKOUT / "plugins/callback/job_statistics.py"
_LINKED = CHECKOUT / ".build/collections/ansible_collections/keyops/lifecycle/plugins/callback/job_statistics.py"
_OLD_ACTION = """
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        Display().deprecated("an old action", version="9.9")
        return {}
"""
_OLD_TEST = """
import subprocess, jinja2

def test_old():
    jinja2.Environment().parse(r"{{ '\\Z' }}")
    subprocess.run(["ansible-playbook", "-i", "localhost,", "play.json"], check=True, stdin=subprocess.DEVNULL)
"""


class LibraryDeprecationWarning(UserWarning):
    """A category like that of cryptography."""


@pytest.mark.parametrize(
    ("category", "message", "path", "expected"),
    [
        (DeprecationWarning, "old", _OURS, True),
        (DeprecationWarning, "old", _LINKED, True),
        (LibraryDeprecationWarning, "old", _OURS, True),
        (LibraryDeprecationWarning, "DSA is deprecated", _OURS, False),
        (UserWarning, "odd", _OURS, False),
        (DeprecationWarning, "old", pytest.__file__, False),
        (DeprecationWarning, "old", "<frozen importlib._bootstrap>", False),
    ],
)
def test_only_our_deprecations_count(category: type[Warning], message: str, path: object, expected: bool) -> None:
    warning = warnings.WarningMessage(category(message), category, str(path), 1)
    assert is_caused_by_checkout(warning) is expected


def _write_play(directory: Path, tasks: list[dict]) -> None:
    play = {"hosts": "all", "connection": "local", "gather_facts": False, "tasks": tasks}
    (directory / "play.json").write_text(json.dumps([play]))


def test_a_run_with_deprecations_fails(tmp_path: Path) -> None:
    (tmp_path / "action_plugins").mkdir()
    (tmp_path / "action_plugins/old.py").write_text(_OLD_ACTION)
    _write_play(tmp_path, [{"old": {}}])
    (tmp_path / "test_old.py").write_text(_OLD_TEST)
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/durations.txt").touch()
    environment = {**os.environ, "PYTHONPATH": f"{CHECKOUT}/tests:{CHECKOUT}/tests/lib:{CHECKOUT}/.build/collections"}
    command = [sys.executable, "-m", "pytest", "-p", "conftest", "--basetemp", "temporary"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED and "1 passed" in done.stdout, done.stdout + done.stderr
    listed = done.stdout.partition("deprecations, which fail this run")[2]
    assert "an old action" in listed and "invalid escape sequence" in listed


def test_the_callback_reads_templated_options_without_a_deprecation(tmp_path: Path) -> None:
    """The task fails before it has results, so its keys are counted from its options."""
    failing = task("key_archive", keys="{{ [{'key': '/a.key'}, {'key': '/b.key'}] }}", vault={"path": "relative"})
    _write_play(tmp_path, [failing])
    statistics = tmp_path / "statistics.json"
    callback = {
        "ANSIBLE_CALLBACKS_ENABLED": "keyops.lifecycle.job_statistics",
        "KEYOPS_JOB_STATISTICS": str(statistics),
    }
    done = subprocess.run(
        ["ansible-playbook", "-i", "localhost,", "play.json"],
        cwd=tmp_path,
        env={**os.environ, **callback},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert "DEPRECATION WARNING" not in done.stderr
    assert json.loads(statistics.read_text())["keys"]["pending"] == 2
    assert json.loads(statistics.read_text())["failed_hosts"] == ["localhost"]
