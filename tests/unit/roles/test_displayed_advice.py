# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A real Ansible displays advice and reports once with any display setting, and ``no_log`` hides their details."""

import json
import os
import subprocess

import pytest

TASKS = [
    {"keyops.lifecycle._warn": {"id": "job-input-unreadable", "details": {"output": "nightly"}}},
    {"keyops.lifecycle._warn": {"id": "job-input-unreadable", "details": {"output": "confidential"}}, "no_log": True},
    {"keyops.lifecycle._report": {"msg": ["Code: 123456"]}},
    {"keyops.lifecycle._report": {"msg": "confidential"}, "no_log": True},
]


@pytest.mark.parametrize("displays_ok_hosts", ["true", "false"])
def test_advice_and_reports_appear_once(tmp_path, displays_ok_hosts):
    (tmp_path / "play.json").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": TASKS}]))
    done = subprocess.run(
        ["ansible-playbook", "-i", "web1,", "-c", "local", str(tmp_path / "play.json")],
        env={**os.environ, "ANSIBLE_DISPLAY_OK_HOSTS": displays_ok_hosts},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=True,
    )

    output = " ".join((done.stdout + done.stderr).split())
    texts = ("nightly", "no_log hides the details", "Code: 123456", "confidential")
    assert [output.count(text) for text in texts] == [1, 1, 1, 0]
