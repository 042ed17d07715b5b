# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role schedule with a stand-in for systemctl, and what a job learns of its inventory from real Ansible."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

SYSTEMCTL = """#!/bin/sh
echo "$*" >> "$0.calls"
case "$1" in
    show) printf 'LoadState=loaded\\nActiveState=active\\n' ;;
    is-enabled) echo enabled ;;
esac
"""


def run_play(directory: Path, play: dict, *arguments: str, **environment: str) -> str:
    playbook = directory / "play.json"
    playbook.write_text(json.dumps([{"gather_facts": False, "connection": "local", **play}]))
    done = subprocess.run(
        ["ansible-playbook", playbook, "-e", f"ansible_python_interpreter={sys.executable}", *arguments],
        env={**os.environ, "KEYOPS_PRELOAD": "", **environment},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    return " ".join(done.stdout.split())


def run_role_tasks(directory: Path, file: str, variables: dict, **environment: str) -> str:
    task = {"ansible.builtin.import_role": {"name": "keyops.lifecycle.schedule", "tasks_from": file}}
    variables = {"keyops_schedule_packages": [], **variables}
    return run_play(directory, {"hosts": "localhost", "vars": variables, "tasks": [task]}, **environment)


@pytest.mark.parametrize("service_manager", ["systemd", "sysvinit"])
def test_a_change_to_cron_stops_the_timer_if_systemd_runs(tmp_path: Path, service_manager: str) -> None:
    (tmp_path / "systemctl").write_text(SYSTEMCTL)
    (tmp_path / "systemctl").chmod(0o700)
    (tmp_path / "systemctl.calls").touch()
    timer = tmp_path / "keyops-job-nightly.timer"
    timer.touch()
    variables = {
        "ansible_facts": {"service_mgr": service_manager},
        "keyops_schedule_jobs": [{"name": "nightly", "cron": "@daily"}],
        "keyops_schedule_with": "cron",
        "keyops_schedule_units_dir": str(tmp_path),
        "keyops_schedule_cron_dir": str(tmp_path / "cron.d"),
    }

    run_role_tasks(tmp_path, "remove.yml", variables, PATH=f"{tmp_path}:{os.environ['PATH']}")

    calls = (tmp_path / "systemctl.calls").read_text().splitlines()
    for action in ("stop", "disable"):
        assert (f"{action} {timer.name}" in calls) == (service_manager == "systemd")
    assert not timer.exists()


@pytest.mark.parametrize("limit", [[], ["--limit", "a"]])
def test_the_statistics_list_the_hosts_outside_the_limit(tmp_path: Path, limit: list[str]) -> None:
    path = tmp_path / "statistics.json"
    environment = {"ANSIBLE_CALLBACKS_ENABLED": "keyops.lifecycle.job_statistics", "KEYOPS_JOB_STATISTICS": str(path)}
    run_play(tmp_path, {"hosts": "a", "tasks": []}, "-i", "a,b", *limit, **environment)
    statistics = json.loads(path.read_text())
    assert (statistics["inventory_hosts"], statistics["is_limited"]) == (["a", "b"], bool(limit))
