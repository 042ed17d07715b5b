# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The runner of scheduled jobs with a program of the test in ansible-playbook's place: what it makes of bad numbers.

Whole runs are in tests/integration/plays/test_schedule.py.
"""

from __future__ import annotations

import json
import os
import pwd
import subprocess
import sys
from pathlib import Path

import pytest
from rotation.job_place import GOOD_STATISTICS, RUNNER, ScheduledJob

NO_STATISTICS, NOT_WRITTEN, UNUSABLE = 70, 74, 78
DIGEST = "0" * 64


MALFORMED = [
    *('{"failed_hosts": [1]}', '{"failed_keys": []}', '{"rotation": {"web": {"/a": {"outcome": "rotated"}}}}'),
    *('{"keys": {"archived": "x"}}', '{"keys": {"archived": true}}', '{"keys": {"archived": 1.5}}', '{"keys": [1]}'),
    *('{"hosts": 1}', '{"log": 1}', '{"log": {"valid": 1, "problems": 0}}', '{"log": {"valid": true}}'),
    *('{"log": {"valid": true, "problems": 0, "head": 3}}', '{"keys": {"archived": null}}', "[" * 100_000),
    *(json.dumps({"log": {"valid": True, "problems": 0, "head": {"number": 1, "digest": '"'}}}), "[]", "{", "\0"),
]


@pytest.mark.parametrize("numbers", MALFORMED, ids=lambda numbers: numbers[:40])
def test_malformed_numbers_count_as_none(tmp_path: Path, numbers: str) -> None:
    place = ScheduledJob(tmp_path, numbers)
    assert place.run()[0] == NO_STATISTICS
    assert "ignoring the statistics" in place.read("log/job/job.log")
    assert place.read("told") == f"statistics {NO_STATISTICS}\n"
    metric = place.read("metrics/keyops_job.prom")
    assert f'keyops_job_last_exit_status{{name="job"}} {NO_STATISTICS}\n' in metric and "keys_" not in metric


def test_a_failed_run_with_malformed_numbers_keeps_its_status(tmp_path: Path) -> None:
    place = ScheduledJob(tmp_path, MALFORMED[0], status=2)
    assert place.run()[0] == 2
    assert place.read("told") == "failed 2\n" and "ignoring the statistics" in place.read("log/job/job.log")


@pytest.mark.parametrize(
    "state", ['{"head": "x"}', '{"last_success": "x"}', '{"head": {"number": "1", "digest": ""}}', "["]
)
def test_a_malformed_state_is_told(tmp_path: Path, state: str) -> None:
    place = ScheduledJob(tmp_path, json.dumps(GOOD_STATISTICS))
    (tmp_path / "state/job/state.json").write_text(state)
    assert place.run()[0] == UNUSABLE
    assert place.read("told") == f"configuration {UNUSABLE}\n" and str(UNUSABLE) in place.read(
        "metrics/keyops_job.prom"
    )


def test_good_numbers_and_a_shorter_metric(tmp_path: Path) -> None:
    head = {"number": 7, "digest": DIGEST}
    place = ScheduledJob(tmp_path, json.dumps({**GOOD_STATISTICS, "log": {"valid": True, "problems": 0, "head": head}}))
    metric = tmp_path / "metrics/keyops_job.prom"
    metric.write_text("x" * 9000)
    metric.chmod(0o644)
    before = metric.stat().st_ino
    assert place.run() == (0, "")
    assert 'keys_archived{name="job"} 2\n' in metric.read_text() and "x" * 99 not in metric.read_text()
    assert metric.stat().st_ino == before, "it may be in a folder where the job's user makes no files"
    assert json.loads(place.read("state/job/state.json"))["head"] == head


@pytest.mark.parametrize(("status", "expected"), [(0, NOT_WRITTEN), (4, 4)])
def test_a_metric_that_cannot_be_written_is_always_logged(tmp_path: Path, status: int, expected: int) -> None:
    """Also when the run has failed already."""
    place = ScheduledJob(tmp_path, json.dumps(GOOD_STATISTICS), status)
    (tmp_path / "metrics").rmdir()
    assert place.run()[0] == expected
    assert "keyops_job.prom cannot be written: No such file" in place.read("log/job/job.log")
    assert place.read("told").endswith(f" {expected}\n")


@pytest.mark.parametrize("kind", ["link", "folder", "pipe"])
def test_a_metric_that_is_no_file_is_left_alone(tmp_path: Path, kind: str) -> None:
    place = ScheduledJob(tmp_path, json.dumps(GOOD_STATISTICS))
    metric, other = tmp_path / "metrics/keyops_job.prom", tmp_path / "other"
    other.write_text("kept")
    {"link": lambda: metric.symlink_to(other), "folder": metric.mkdir, "pipe": lambda: os.mkfifo(metric)}[kind]()
    assert place.run()[0] == NOT_WRITTEN
    assert other.read_text() == "kept" and "cannot be written" in place.read("log/job/job.log")


def test_a_state_that_cannot_be_written_is_no_success(tmp_path: Path) -> None:
    place = ScheduledJob(tmp_path, json.dumps(GOOD_STATISTICS))
    (tmp_path / "state/job/.state.json.tmp").mkdir()
    assert place.run()[0] == NOT_WRITTEN
    assert 'last_success_timestamp_seconds{name="job"} 0\n' in place.read("metrics/keyops_job.prom")
    assert place.read("told") == f"metric {NOT_WRITTEN}\n"


def test_a_failure_names_the_configuration_on_standard_error(tmp_path: Path) -> None:
    _status, errors = ScheduledJob(tmp_path, json.dumps(GOOD_STATISTICS), 4).run()
    assert errors.startswith(f"keyops-job: {tmp_path}/job.json: ")


def tried(place: ScheduledJob, **options: object) -> tuple[int, str]:
    """What the role learns of a job before it schedules it."""
    job = {**json.loads(place.read("job.json")), **options}
    (place.folder / "metrics/keyops_job.prom").touch()  # the role makes it
    command = [sys.executable, "-IB", str(RUNNER), "--check", pwd.getpwuid(os.geteuid()).pw_name, str(place.folder)]
    done = subprocess.run(command, input=json.dumps(job), capture_output=True, text=True, timeout=60, check=False)
    assert "Traceback" not in done.stderr
    return done.returncode, done.stderr


@pytest.mark.parametrize("by_systemd", [False, True])
def test_a_job_that_can_run_is_tried_and_leaves_nothing(tmp_path: Path, by_systemd: bool) -> None:
    place = ScheduledJob(tmp_path, BAO_SECRET_ID="credential")
    assert tried(place, credential=by_systemd) == (0, "")
    assert place.read("used") == "credential"
    assert not list((tmp_path / "state/job").iterdir())
    assert not (tmp_path / "told").exists()


@pytest.mark.parametrize(
    ("output", "cause"),
    [
        ("[ERROR]: Task failed: vault.path: it is locked\nOrigin: a line with a secret", "vault.path: it is locked"),
        ("ERROR! the playbook: p could not be found", "ANSIBLE_COLLECTIONS_PATH"),
        (r'fatal: [a]: FAILED! => {"changed": false, "msg": "say \"no\""}', 'say "no"'),
        ("", "status 4"),
    ],
)
def test_a_job_that_cannot_run_says_why(tmp_path: Path, output: str, cause: str) -> None:
    place = ScheduledJob(tmp_path)
    (tmp_path / "output").write_text(output)
    (tmp_path / "playbook").write_text(f"#!/bin/sh\ncat {tmp_path}/output\nexit 4\n")
    status, text = tried(place)
    assert status == 78
    assert cause in text
    assert "secret" not in text
    assert not list((tmp_path / "state/job").iterdir())


@pytest.mark.parametrize(
    "options",
    [
        {"failure_hook": ["/nowhere/page"]},
        {"inventory": ["/nowhere"]},
        {"directory": "/nowhere"},
        {"log_dir": "/nowhere"},
    ],
    ids=str,
)
def test_what_the_jobs_user_cannot_use_is_named(tmp_path: Path, options: dict) -> None:
    status, text = tried(ScheduledJob(tmp_path), **options)
    assert status == 78
    assert "/nowhere" in text


def test_numbers_that_are_missing_are_told_before_the_first_run(tmp_path: Path) -> None:
    place = ScheduledJob(tmp_path)
    (tmp_path / "playbook").write_text("#!/bin/sh\n")
    assert "wrote no statistics" in tried(place)[1]


def test_a_verification_without_a_head_fails(tmp_path: Path) -> None:
    place = ScheduledJob(tmp_path, json.dumps({"log": {"valid": True, "problems": 0, "head": None}}))
    earlier = {"module": "lifecycle_log_info", "valid": True, "head": {"number": 1, "digest": "a" * 64}}
    (tmp_path / "state/job/ids.jsonl").write_text(json.dumps(earlier))
    assert place.run()[0] == 70
    assert not (tmp_path / "state/job/state.json").exists()


@pytest.mark.parametrize(("status", "told"), [(0, f"statistics {NO_STATISTICS}"), (2, "failed 2")])
def test_a_playbook_without_a_verdict_fails_the_job(tmp_path, status, told):
    job = ScheduledJob(tmp_path, json.dumps({"missed_verdicts": 1}), status)
    assert job.run()[0] != 0
    assert job.read("told") == f"{told}\n"


def test_the_log_tells_an_unfinished_host_from_a_failed_one(tmp_path):
    statistics = {"unfinished_hosts": ["web1"], "failed_keys": {"web1": ["/www.key"]}}
    job = ScheduledJob(tmp_path, json.dumps(statistics))
    assert job.run()[0] == 0
    log = job.read("log/job/job.log")
    assert "web1 /www.key: UNFINISHED" in log and "which your own tasks have ended: web1" in log
    assert "FAILED" not in log and "failed hosts" not in log
