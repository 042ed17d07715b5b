# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Scheduled jobs: a real cron fires, runs do not overlap, failures show, and no secret lies about."""

from __future__ import annotations

import json
import os
import re
import signal
import stat
import subprocess
import tempfile
import time
from contextlib import suppress
from pathlib import Path

import pytest
from plays import story
from rotation.scheduling import (
    ScheduleController,
    check_as_promtool_does,
    delete_last_event,
    find_running,
    list_processes,
    read_objects,
    start_cron,
    wait_for,
)

pytestmark = pytest.mark.full


#: Exit statuses of roles/schedule/files/keyops_job.
LOG_CUT, NO_NUMBERS, SKIPPED, UNUSABLE, TIMED_OUT = 65, 70, 75, 78, 124


@pytest.fixture(scope="module")
def desk(tmp_path_factory: pytest.TempPathFactory) -> ScheduleController:
    """A controller with its jobs; its crontabs are there, and only the first test has a cron that reads them."""
    folder = tmp_path_factory.mktemp("schedule")
    (folder / "desk").mkdir()
    desk = ScheduleController(folder / "desk", story.create_scene(folder))
    make_inventories(desk)
    desk.apply([minutely(desk)])
    derive_jobs(desk)
    return desk


def minutely(desk: ScheduleController) -> dict:
    """The job that cron runs; it has a host and a vault of its own, so that it does not meddle with the others."""
    return desk.job("minutely", desk.folder / "mail2.yml", cron="* * * * *")


def make_inventories(desk: ScheduleController) -> None:
    scene, folder = desk.scene, desk.folder
    mail, other = scene.machine("mail1"), scene.machine("mail2")
    for host in (mail, other):
        # Another vault, because events of this process are not signed.
        scene.generate(story.Machine(host.name, host.folder, folder / "elsewhere.db"))
    desk.inventory(mail, ["mail.key"], scene.vault_path)
    desk.inventory(other, ["mail.key"], folder / "minutely.db")


def derive_jobs(desk: ScheduleController) -> None:
    """``broken`` has a vault in a place that is refused; ``slow`` and ``held`` sleep longer than any test waits."""
    scene, folder = desk.scene, desk.folder
    desk.derive("verify", playbook="keyops.lifecycle.verify_log")
    shared = folder / "shared"
    shared.mkdir()
    shared.chmod(0o777)
    broken = desk.inventory(scene.machine("mail3"), ["mail.key", "other.key"], shared / "vault.db")
    desk.derive("broken", inventory=[str(broken)])
    for name, command in (("slow", "sh -c 'setsid sleep 301.5 & sleep 301.5'"), ("held", "sleep 302.5")):
        task = {"name": "Sleep", "ansible.builtin.command": command}
        play = {"hosts": "mail1", "gather_facts": False, "tasks": [task]}
        (folder / f"{name}.json").write_text(json.dumps([play]))
        # Long enough that the playbook begins to sleep on a busy machine.
        desk.derive(name, playbook=str(folder / f"{name}.json"), timeout=30 if name == "slow" else 600)


def test_cron_archives_a_new_key(desk: ScheduleController) -> None:
    log = desk.folder / "log" / "minutely" / "minutely.log"
    cron = start_cron(desk.folder / "cron.d")
    try:
        wait_for(lambda: log.exists() and "keys: archived 1, present 0" in log.read_text(), "cron archived nothing")
    finally:
        cron.terminate()
        cron.wait(timeout=10)
    wait_for(lambda: not find_running(desk.folder / "config"), "the last run of cron has not ended")
    records = read_objects(desk.folder / "minutely.db", "records")
    assert [json.loads(record)["host"] for record in records] == ["mail2"]
    assert desk.metric("minutely")["last_exit_status"] == 0


def test_the_role_predicts_and_changes_nothing_the_second_time(desk: ScheduleController) -> None:
    output = desk.apply([minutely(desk), desk.job("coming", desk.folder / "mail1.yml")], "--check", "--diff")
    assert "changed=4 " in output, "two folders, by one task, a metric, a configuration and a crontab would be new"
    changed = re.findall(r"changed: \[controller\] => \(item=(.*)\)", output)
    assert len(changed) == 5 and all(item.endswith("coming") for item in changed)
    assert not list(desk.folder.rglob("*coming*"))


def test_systemd_runs_a_job_of_another_user_that_writes_its_metric_and_no_other(desk: ScheduleController) -> None:
    """In a folder that others reach, because those of the tests are their user's alone."""
    own = desk.job("own", desk.folder / "mail1.yml", jitter=60)
    foreign = {"name": "foreign", "user": "daemon", "on_calendar": "*-*-* 03:17"}
    with tempfile.TemporaryDirectory() as name:
        place = Path(name)
        place.chmod(0o755)
        folders = {f"keyops_schedule_{kind}_dir": str(place / kind) for kind in ("library", "config", "state", "log")}
        folders |= {f"keyops_schedule_{kind}_dir": str(place / kind) for kind in ("metrics", "cron")}
        settings = {"keyops_schedule_with": "systemd", "keyops_schedule_start": "false"}  # as -e gives it
        desk.apply([own, foreign], **folders, **settings, keyops_schedule_ansible_playbook="/bin/true")
        _check_units(desk)
        metric = place / "metrics" / "keyops_foreign.prom"
        metric.write_text("x" * 9000)
        runner = ["/usr/bin/python3", "-IB", place / "library/keyops_job", "--now", place / "config/foreign.json"]
        assert subprocess.run(runner, user="daemon", group="daemon", check=False, timeout=600).returncode == NO_NUMBERS
        check_as_promtool_does(metric.read_text())
        assert f'keyops_job_last_exit_status{{name="foreign"}} {NO_NUMBERS}' in metric.read_text()
        assert (metric.owner(), stat.S_IMODE(metric.stat().st_mode)) == ("daemon", 0o644)
        assert {path.owner() for path in (metric.parent, metric.with_name("keyops_own.prom"))} == {"root"}
        assert len(list(metric.parent.iterdir())) == 2


def _check_units(desk: ScheduleController) -> None:
    """Systemd understands them, and hands over the secrets of the job that has some."""
    paths = sorted((desk.folder / "units").glob("keyops-job-*"))
    assert [path.name for path in paths] == [
        f"keyops-job-{name}.{kind}" for name in ("foreign", "own") for kind in ("service", "timer")
    ]
    verified = subprocess.run(
        ["systemd-analyze", "--man=no", "verify", *paths], capture_output=True, text=True, check=False, timeout=600
    )
    assert (verified.returncode, verified.stdout + verified.stderr) == (0, "")
    foreign, _timer, own, timer = [path.read_text() for path in paths]
    assert f"LoadCredential=environment:{desk.environment_file}" in own
    assert "LoadCredential" not in foreign and "User=daemon" in foreign
    assert "RandomizedDelaySec=60" in timer


def test_jobs_that_cannot_be_are_refused_first(desk: ScheduleController) -> None:
    """Each on a host of its own, so that one play shows all."""
    readable = desk.folder / "open.env"
    readable.write_text("A=b\n")
    wrong = {
        "name": {"name": "../up"},
        "cron": {"cron": "* * * * * root true #"},
        "hour": {"cron": "17 25 * * *"},
        "arguments": {"arguments": ["-e", "a=b"]},
        "environment": {"environment_file": str(readable)},
    }
    job = desk.job("bad", desk.folder / "mail1.yml")
    before = {path: path.stat().st_mtime_ns for path in desk.folder.glob("c*/*")}
    output = desk.apply({host: [{**job, **options}] for host, options in wrong.items()}, fails=True)
    refused = re.findall(r"(?:fatal|failed): \[(\w+)\].* => .*keyops_schedule_jobs: ", output)
    assert set(refused) == set(wrong), output[-4000:]
    assert {path: path.stat().st_mtime_ns for path in desk.folder.glob("c*/*")} == before


def test_jobs_that_cannot_run_are_not_scheduled(desk: ScheduleController) -> None:
    bad = {
        "bad-collection": ({"environment": {}}, "ANSIBLE_COLLECTIONS_PATH"),
        "bad-credential": ({"environment_file": ""}, "log_signing_key"),
        "bad-user": ({"user": "nobody", "environment_file": ""}, "nobody cannot use"),
    }
    jobs = [desk.job(name, desk.folder / "mail1.yml", **options) for name, (options, _cause) in bad.items()]
    # The folders and the runner are there.
    output = desk.apply(jobs, "--start-at-task", "Create the jobs' state and log directories", fails=True)
    assert "nothing was scheduled. The job bad-collection cannot run: " in output
    for name, (_options, cause) in bad.items():
        assert cause in output.split(f"The job {name} cannot run: ")[1].split("The job ")[0]
    assert desk.passphrase not in output
    assert not [path for kind in ("config", "cron.d") for path in (desk.folder / kind).glob("*bad*")]


def test_overlapping_runs_exclude_each_other(
    desk: ScheduleController, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """And while they run, no secret stands in the process list: it is a credential, as systemd hands it over.

    The environment file itself may be one that the job's user cannot read.
    """
    (tmp_path / "environment").write_text(desk.environment_file.read_text())
    desk.derive("archive", credential=True, environment_file="/nonexistent/secrets.env")
    assert desk.run("archive") == UNUSABLE, "there is no credential"
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path))
    first = desk.begin("archive")
    assert desk.run("archive") == SKIPPED
    seen = 0
    while first.poll() is None:
        lines = list_processes()
        seen += b"keyops.lifecycle.archive" in lines
        assert desk.passphrase.encode() not in lines
        time.sleep(0.05)
    assert first.returncode == 0
    assert seen
    metric = desk.metric("archive")
    assert [metric[f"keys_{name}"] for name in ("archived", "present", "refused", "pending")] == [1, 0, 0, 0]
    assert (metric["last_exit_status"], metric["skipped_runs_total"]) == (0, 1)
    assert metric["last_success_timestamp_seconds"] == metric["last_run_timestamp_seconds"] > time.time() - 600
    assert 0 < metric["last_duration_seconds"] < 600


def test_verified_and_then_the_log_is_cut(desk: ScheduleController) -> None:
    """The head of one run is the next run's expectation. Needs what was archived above."""
    assert desk.run("verify") == 0
    good = desk.metric("verify")
    assert (good["log_valid"], good["log_problems"], good["log_head_info"]) == (1, 0, 1)
    events = read_objects(desk.scene.vault_path, "events")
    assert good["log_head_number"] == len(events)
    delete_last_event(desk.scene.vault_path)
    assert desk.run("verify") == 2
    bad = desk.metric("verify")
    assert (bad["log_valid"], bad["last_exit_status"], bad["log_problems"]) == (0, 2, 1)
    assert (bad["log_head_number"], bad["digest"]) == (good["log_head_number"], good["digest"]), "the last good one"
    assert bad["last_success_timestamp_seconds"] == good["last_success_timestamp_seconds"]
    assert f"event {len(events)}, an earlier head, is missing" in desk.log("verify")
    assert "KEYOPS_REASON=failed" in (desk.folder / "hook.verify").read_text()


def test_a_playbook_that_expects_no_head_does_not_hide_the_cut(desk: ScheduleController) -> None:
    """The runner compares too. Needs the log that was cut above."""
    playbook = desk.folder / "unaware.json"
    task = {
        "name": "Look",
        "keyops.lifecycle.lifecycle_log_info": {"vault": {"path": str(desk.scene.vault_path), "create": True}},
    }
    playbook.write_text(json.dumps([{"hosts": "mail1", "gather_facts": False, "tasks": [task]}]))
    desk.derive("unaware", playbook=str(playbook))
    kept = (desk.folder / "state/verify/state.json").read_text()
    (desk.folder / "state/unaware/state.json").write_text(kept)
    assert desk.run("unaware") == LOG_CUT
    assert desk.metric("unaware")["log_head_number"] == json.loads(kept)["head"]["number"]
    assert (desk.folder / "state/unaware/state.json").read_text() == kept


def test_a_playbook_keeps_its_lock_when_its_runner_is_killed(desk: ScheduleController) -> None:
    first = desk.begin("held")
    wait_for(lambda: find_running("302.5"), "the playbook did not start")
    first.kill()
    first.communicate(timeout=10)
    playbook = find_running(desk.folder / "held.json")
    try:
        assert desk.run("held") == SKIPPED
    finally:
        for pid in [*playbook, *find_running("302.5")]:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
    wait_for(lambda: not find_running(desk.folder / "held.json"), "the playbook did not end")


def test_a_failing_run_shows_and_calls_the_hook(desk: ScheduleController) -> None:
    assert desk.run("broken") == 2
    metric = desk.metric("broken")
    assert (metric["last_exit_status"], metric["last_success_timestamp_seconds"]) == (2, 0)
    assert (metric["keys_archived"], metric["keys_pending"], metric["hosts_failed"]) == (0, 2, 1)
    lines = (desk.folder / "hook.broken").read_text().splitlines()
    assert {"KEYOPS_JOB=broken", "KEYOPS_STATUS=2", "KEYOPS_REASON=failed", "KEYOPS_FAILED_HOSTS=mail3"} <= set(lines)
    assert not [line for line in lines if desk.passphrase in line or desk.vault_passphrase_name in line]


def test_a_run_that_takes_too_long_leaves_nothing_behind(desk: ScheduleController) -> None:
    begin = time.monotonic()
    assert desk.run("slow") == TIMED_OUT
    assert time.monotonic() - begin < 300, "it slept to its end"
    assert "Sleep" in desk.log("slow")
    assert desk.metric("slow")["last_exit_status"] == TIMED_OUT
    assert "KEYOPS_REASON=timeout" in (desk.folder / "hook.slow").read_text()
    assert not find_running("301.5"), "what the playbook started is still there"


def test_an_environment_file_that_others_read_is_not_used(desk: ScheduleController) -> None:
    desk.environment_file.chmod(0o640)
    try:
        assert desk.run("verify") == UNUSABLE
    finally:
        desk.environment_file.chmod(0o600)
    assert desk.metric("verify")["last_exit_status"] == UNUSABLE


def test_a_long_log_is_moved_on(desk: ScheduleController) -> None:
    desk.derive("wordy", ansible_playbook="/bin/true")
    folder = desk.folder / "log" / "wordy"
    for text in ("older\n", "newer\n"):
        (folder / "wordy.log").write_text(text + "x" * 1_000_001)
        assert desk.run("wordy") == NO_NUMBERS
    assert [path.name for path in sorted(folder.iterdir())] == ["wordy.log", "wordy.log.1", "wordy.log.2"]
    assert (folder / "wordy.log.2").read_text().startswith("older")
    assert all(stat.S_IMODE(path.stat().st_mode) == 0o600 for path in folder.iterdir() if path.name == "wordy.log")


def test_no_secret_lies_about(desk: ScheduleController) -> None:
    """Of all that the tests before have made: crontabs, units, configurations, states, logs, metrics, hooks, vault."""
    files = [path for path in desk.folder.rglob("*") if path.is_file() and path != desk.environment_file]
    assert {path.parts[-2] for path in files} >= {"cron.d", "units", "config", "metrics", "archive"}
    assert [path for path in files if desk.passphrase.encode() in path.read_bytes()] == []
    assert b"signatures" in read_objects(desk.folder / "minutely.db", "events")[0], (
        "the secret opened the key that signs"
    )


def test_an_absent_job_leaves_its_state_and_its_log(desk: ScheduleController) -> None:
    output = desk.apply([{"name": name, "state": "absent"} for name in ("minutely", "never")])
    assert "changed=2 " in output, "a crontab; a configuration and a metric, by one task"
    assert not [path for kind in ("config", "cron.d", "metrics") for path in (desk.folder / kind).glob("*minutely*")]
    assert json.loads((desk.folder / "state/minutely/state.json").read_text())["last_success"]
    assert "archived 1" in desk.log("minutely")
