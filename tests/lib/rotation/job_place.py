# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the runner of scheduled jobs with a shell script as a stand-in for ansible-playbook."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

RUNNER = Path(__file__).parents[3] / "roles" / "schedule" / "files" / "keyops_job"
_RUN_LATER = """
import runpy, time
read_real_time = time.time
time.time = lambda: read_real_time() + {offset}
runpy.run_path({runner!r}, run_name="__main__")
"""
GOOD_STATISTICS = {"keys": {"archived": 2, "present": 1}, "hosts": {"failed": 0}, "log": None}


class ScheduledJob:
    """A scheduled job whose fake playbook writes the statistics ``numbers`` and exits with ``status``.

    ``environment`` goes into the job's environment file. If it is given, the playbook writes the secret ID that it
    received to the file ``used``. The failure hook writes its reason and status to the file ``told``.
    """

    def __init__(
        self, folder: Path, numbers: str = json.dumps(GOOD_STATISTICS), status: int = 0, **environment: str
    ) -> None:
        """Write a scheduled job's files to ``folder``, with a shell script in place of ansible-playbook.

        The script writes the JSON text ``numbers`` as the run's statistics, and exits with ``status``.
        ``environment`` goes into the job's environment file.
        """
        self.folder = folder
        self.clock_offset = 0  # the seconds by which the job's clock is ahead
        for name in ("state/job", "log/job", "metrics"):
            (folder / name).mkdir(parents=True)
        (folder / "numbers").write_text(numbers)

        playbook = folder / "playbook"
        lines = ["#!/bin/sh", f'cat {folder}/numbers > "$KEYOPS_JOB_STATISTICS"', f"exit {status}"]
        if environment:
            lines.insert(1, f'printf %s "$BAO_SECRET_ID" > {folder}/used')
        playbook.write_text("\n".join(lines) + "\n")

        secrets = folder / "job.env"
        secrets.touch(0o600)
        secrets.write_text("".join(f"{name}={value}\n" for name, value in environment.items()))

        hook = folder / "hook"
        hook.write_text(f'#!/bin/sh\necho "$KEYOPS_REASON $KEYOPS_STATUS" > {folder}/told\n')
        for path in (playbook, hook):
            path.chmod(0o700)

        options = {
            "name": "job",
            "playbook": "p",
            "inventory": [],
            "directory": "",
            "arguments": [],
            "variables": {},
            "environment": {},
            "environment_file": str(secrets),
            "credential": False,
            "jitter": 0,
            "timeout": 20,
            "failure_hook": [str(hook)],
            "log_bytes": 1000,
            "log_keep": 1,
            "ansible_playbook": str(playbook),
            "state_dir": str(folder / "state"),
            "log_dir": str(folder / "log"),
            "metrics_dir": str(folder / "metrics"),
        }
        (folder / "job.json").write_text(json.dumps(options))

    def start(self) -> subprocess.Popen:
        """Start the job without waiting for it to exit."""
        program = [str(RUNNER)]
        if self.clock_offset:
            program = ["-c", _RUN_LATER.format(offset=self.clock_offset, runner=str(RUNNER))]
        command = [sys.executable, "-IB", *program, "--now", str(self.folder / "job.json")]
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def run(self) -> tuple[int, str]:
        """Run the job and return its exit status and standard error, which must not contain a traceback."""
        process = self.start()
        errors = process.communicate(timeout=600)[1]
        assert "Traceback" not in errors, errors
        return process.returncode, errors

    def read(self, name: str) -> str:
        """Return the text of a file in the job's directory."""
        return (self.folder / name).read_text()
