# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The verdict and the expiry metrics of a scheduled job whose playbook calls the role apply."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from rotation.job_place import ScheduledJob

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.job_statistics import ROTATE, Statistics

EXPIRES = 1_800_000_000
ALL_KEYS = {"web /shop", "web /blog", "db /sql"}


def calls(*reached: str, **members: object) -> dict:
    return {"reached_hosts": reached, "failed_hosts": [], "interrupted_hosts": [], "has_empty_play": False, **members}


def report(*keys: str) -> dict:
    return {key: {"outcome": "unchanged", "expires": EXPIRES, "is_masked": False} for key in keys}


def run(job: ScheduledJob, ansible_status: int = 0, **statistics: object) -> tuple[int, str]:
    (job.folder / "numbers").write_text(json.dumps({"hosts": {"failed": 0}, **statistics}))
    (job.folder / "status").write_text(str(ansible_status))
    return job.run()


def list_watched(job: ScheduledJob) -> set[str]:
    labels = re.findall('host="(.*)",key="(.*)"', job.read("metrics/keyops_job.prom"))
    return {f"{host} {key}" for host, key in labels}


def set_playbook(job: ScheduledJob, playbook: str) -> None:
    (job.folder / "job.json").write_text(json.dumps({**json.loads(job.read("job.json")), "playbook": playbook}))


@pytest.fixture(name="job")
def _job(tmp_path: Path) -> ScheduledJob:
    """A job with the state that the runner of 1.6.0 leaves."""
    job = ScheduledJob(tmp_path)
    (tmp_path / "playbook").write_text(job.read("playbook").replace("exit 0", f"exit $(cat {tmp_path}/status)"))
    (tmp_path / "hook").write_text(job.read("hook") + f'printf %s "$KEYOPS_FAILED_HOSTS" > {tmp_path}/hosts\n')
    expiry_times = {"web": {"/shop": EXPIRES, "/blog": EXPIRES}, "db": {"/sql": EXPIRES}}
    (tmp_path / "state/job/expiry.json").write_text(json.dumps(expiry_times))
    (tmp_path / "state/job/state.json").write_text('{"last_success": 1, "head": null}')
    return job


@pytest.mark.parametrize(
    ("status", "statistics", "kept"),
    [
        pytest.param(2, {"apply": calls("web", failed_hosts=["web"])}, ALL_KEYS, id="the first call fails"),
        pytest.param(0, {"apply": calls("web", failed_hosts=["web"])}, ALL_KEYS, id="that is rescued"),
        pytest.param(0, {"apply": calls("web")}, {"web /shop"}, id="complete"),
        pytest.param(0, {"apply": calls("web"), "verdict": {"unfinished": 1}}, ALL_KEYS, id="unfinished"),
        pytest.param(0, {"apply": calls("web"), "is_limited": True}, {"web /shop", "db /sql"}, id="limit"),
        pytest.param(0, {"apply": calls("web", has_empty_play=True)}, {"web /shop", "db /sql"}, id="empty play"),
        pytest.param(0, {"apply": calls("web", interrupted_hosts=["web"])}, {"web /shop", "web /blog"}, id="own task"),
    ],
)
def test_only_a_complete_run_drops_a_key(job: ScheduledJob, status: int, statistics: dict, kept: set[str]) -> None:
    run(job, status, rotation={"web": report("/shop")}, **statistics)
    assert list_watched(job) == kept


def test_the_playbook_apply_drops_a_removed_key_although_another_host_fails(job: ScheduledJob) -> None:
    set_playbook(job, "keyops.lifecycle.apply")
    run(job, 2, rotation={"web": report("/shop")}, apply=calls("web", "db", failed_hosts=["db"]))
    assert list_watched(job) == {"web /shop", "db /sql"}


def test_a_rotation_that_skips_a_roles_list_drops_no_key(job: ScheduledJob) -> None:
    statistics = Statistics()
    result = {"outcomes": {}, "expires": {"/shop": "2027-01-15T08:00:00Z"}, "_unreadable_lists": {"msg": "missing"}}
    statistics.take_keys("web", ROTATE, result, check_mode=False)

    run(job, 2, rotation=statistics.rotation, partial_hosts=statistics.partial_hosts)

    assert list_watched(job) == ALL_KEYS


def test_a_run_without_a_call_fails_until_the_file_is_deleted(job: ScheduledJob) -> None:
    assert run(job, 2, apply=calls("web", failed_hosts=["web"]))[0] == 2

    for _night in range(2):
        status, message = run(job)
        assert (status, job.read("told")) == (70, "statistics 70\n")
        assert list_watched(job) == ALL_KEYS

    Path(message.rpartition(" delete ")[2].strip()).unlink()
    assert run(job) == (0, "")


def test_another_playbook_need_not_call_apply(job: ScheduledJob) -> None:
    run(job, apply=calls("web"))
    set_playbook(job, "keyops.lifecycle.rotate")
    assert run(job) == (0, "")


def test_the_playbook_apply_must_call_it_from_the_first_run(job: ScheduledJob) -> None:
    set_playbook(job, "keyops.lifecycle.apply")
    status, message = run(job)
    assert status == 70 and "delete" not in message


def test_a_rescued_failure_fails_the_job(job: ScheduledJob) -> None:
    assert run(job, apply=calls("web", "db", failed_hosts=["web"]))[0] == 2
    assert (job.read("told"), job.read("hosts")) == ("failed 2\n", "web")
    assert json.loads(job.read("state/job/state.json"))["last_success"] == 1


def test_a_run_that_ignores_that_no_host_answers_fails(job: ScheduledJob) -> None:
    assert run(job, apply=calls(interrupted_hosts=["web", "db"]))[0] == 4
    assert list_watched(job) == ALL_KEYS


@pytest.mark.parametrize("content", ["[", '{"format": "keyops-job-apply/2"}'])
def test_an_unusable_file_counts_until_a_call_replaces_it(job: ScheduledJob, content: str) -> None:
    (job.folder / "state/job/apply.json").write_text(content)
    assert run(job)[0] == 70
    assert run(job, apply=calls("web"))[0] == 0
    assert json.loads(job.read("state/job/apply.json")) == {"format": "keyops-job-apply/1", "playbook": "p"}


def test_malformed_calls_are_no_success(job: ScheduledJob) -> None:
    assert run(job, apply={"reached_hosts": ["web"]})[0] == 70


def test_a_job_that_never_used_apply_may_match_no_host(job: ScheduledJob) -> None:
    assert run(job) == (0, "")
    assert not (job.folder / "state/job/apply.json").exists()
