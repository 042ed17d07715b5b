# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role schedule tests a job with the login of its playbook's duty."""

from __future__ import annotations

import getpass
import json
import subprocess
import sys
from pathlib import Path
from unittest.mock import ANY

import pytest
from rotation.job_place import ScheduledJob

RUNNER = Path(__file__).parents[3] / "roles/schedule/files/keyops_job"


@pytest.mark.parametrize(
    ("playbook", "variables", "duty"),
    [
        ("keyops.lifecycle.rotate", {}, "archiver"),
        ("keyops.lifecycle.people", {}, "archiver"),
        ("keyops.lifecycle.audit", {}, "auditor"),
        ("/srv/own.yml", {"keyops_duty": "auditor"}, "auditor"),
    ],
)
def test_check_vault_gets_the_duty(tmp_path: Path, playbook: str, variables: dict, duty: str) -> None:
    job = ScheduledJob(tmp_path)
    (tmp_path / "playbook").write_text(job.read("playbook").replace("exit 0", f'cp "${{2#@}}" {tmp_path}/passed'))
    (tmp_path / "metrics/keyops_job.prom").touch()
    options = {**json.loads(job.read("job.json")), "playbook": playbook, "variables": variables}
    command = [sys.executable, "-IB", RUNNER, "--check", getpass.getuser(), tmp_path]
    subprocess.run(command, input=json.dumps(options), text=True, check=True)
    assert json.loads(job.read("passed")) == {"keyops_duty": duty, "__keyops_scheduled": ANY}
