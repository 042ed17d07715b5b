# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The artifact keyops_result agrees with the run, and is safe as a variable of the next job."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import jinja2
import pytest
from plays.counted_fleet import CountedFleet
from plays.local_play import CHECKOUT
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.job_result import JobResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

UNREACHABLE = {"ansible_connection": "ssh", "ansible_ssh_executable": "./no-route"}


@pytest.fixture
def fleet(tmp_path: Path) -> CountedFleet:
    """Two hosts, each with an archived key."""
    fleet = CountedFleet(tmp_path / "fleet", 2)
    play(fleet, Run("provision", limit="ca"), "done")
    for host in fleet.names:
        fleet.add_key(host, "mail", "key_agreement")
    play(fleet, Run("provision"), "done")
    return fleet


def play(fleet: CountedFleet, run: Run, outcome: str) -> dict:
    """Run a playbook in process, check its outcome, and return its result."""
    finished = fleet.measure(run).outcome
    result = finished.artifacts["keyops_result"]
    assert (result["playbook"], result["outcome"]) == (run.playbook, outcome), (result, finished.message)
    if outcome != "waiting":
        assert finished.succeeded == (outcome == "done")
    return result


def lose_key(fleet: CountedFleet, host: str) -> str:
    key = fleet.hosts[host]["keyops_keys"][0]["key"]
    os.remove(key)
    return key


def list_failures(result: dict) -> list[tuple]:
    return [(row["host"], row["key"], row["error_class"]) for row in result["failed_keys"]]


def test_the_head_of_a_result_reveals_a_restored_vault(fleet: CountedFleet) -> None:
    backup = fleet.vault_path.read_bytes()
    fleet.add_key("host0", "second", "key_agreement")
    predicted = play(fleet, Run("provision", check_mode=True), "done")
    result = play(fleet, Run("provision"), "done")
    assert predicted["counts"] == result["counts"] and result["counts"]["changed"] == 1
    with SqliteVault(str(fleet.vault_path)) as vault:
        assert result["log_head"] == vars(event_log.read_head(vault))
    assert play(fleet, Run("status"), "done")["log_head"] == result["log_head"]

    fleet.vault_path.write_bytes(backup)
    status = play(fleet, Run("status", {"keyops_expected_heads": [result["log_head"]]}), "failed")
    assert list_failures(status) == [(None, None, "VaultRolledBack")]


def test_a_lost_key_is_named_and_its_recovery_waits(fleet: CountedFleet) -> None:
    key = lose_key(fleet, "host0")
    for run in (Run("provision"), Run("archive"), Run("rotate"), Run("rotate", {"keyops_serial": 1})):
        result = play(fleet, run, "failed")
        assert list_failures(result) == [("host0", key, "KeyLost")], run
        assert "request" in result["failed_keys"][0]["remedy"]
    assert ("host0", key, "KL031") in list_failures(play(fleet, Run("audit"), "failed"))

    requester = {f"keyops_requester_{name}": f"{fleet.directory}/requester.{name}" for name in ("key", "certificate")}
    variables = {"keyops_host": "host0", "keyops_reason": "a test", **requester}
    play(fleet, Run("recover", variables), "failed")
    request_id = play(fleet, Run("request", variables), "waiting")["request_id"]
    assert request_id and play(fleet, Run("recover", variables), "waiting")["request_id"] == request_id


def test_each_key_of_a_host_has_its_own_error(fleet: CountedFleet) -> None:
    lost = lose_key(fleet, "host0")
    damaged = fleet.add_key("host0", "damaged", "signature")["key"]
    Path(damaged).write_text("not a key")
    rows = {row["key"]: row for row in play(fleet, Run("provision"), "failed")["failed_keys"]}
    assert rows[lost]["error_class"] == "KeyLost" != rows[damaged]["error_class"]
    assert lost not in rows[damaged]["remedy"]


def test_a_missing_signing_key_does_not_get_the_remedy_of_a_lost_key(fleet: CountedFleet) -> None:
    lost = lose_key(fleet, "host0")
    fleet.add_key("host0", "absent", "signature")
    result = play(fleet, Run("rotate"), "failed")
    assert list_failures(result) == [("host0", lost, "KeyLost")]
    assert result["counts"]["unfinished"] == 2


def test_a_result_is_bounded_and_has_no_template() -> None:
    text = "#jinja2:x {{{ 1 }}} {% if %} {# c #}\n" * 1000
    failure = Failure(text, text, f"pkcs11:object=a?pin-value=314159&{text}")
    result = JobResult("rotate", "failed", failures=[(text, failure)] * 1000, request_id=text).export(None)
    encoded = json.dumps(result)
    assert result["counts"] == {"failures": 1000} and len(encoded) < 65_000
    assert jinja2.Template(encoded).render() == encoded
    assert "#jinja2" not in encoded and "314159" not in encoded


def run_wrapper(fleet: CountedFleet, playbooks: str, *arguments: str, strategy: str = "linear") -> tuple[int, dict]:
    """Import playbooks into one run of Ansible, and return its exit code and result."""
    shared = {**fleet.shared, "ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (fleet.directory / "hosts.json").write_text(json.dumps({"all": {"hosts": fleet.hosts, "vars": shared}}))
    imports = [{"import_playbook": f"keyops.lifecycle.{name}"} for name in playbooks.split()]
    (fleet.directory / "site.json").write_text(json.dumps(imports))
    (fleet.directory / "no-route").write_text("#!/bin/sh\nexit 255\n")
    (fleet.directory / "no-route").chmod(0o700)

    earlier_job = json.dumps({"keyops_strict": True, "keyops_result": JobResult("rotate", "done").export(None)})
    command = [
        CHECKOUT / "tests/tools/with-env",
        "ansible-playbook",
        "-i",
        "hosts.json",
        "site.json",
        "-e",
        earlier_job,
    ]
    environment = {**os.environ, "ANSIBLE_SHOW_CUSTOM_STATS": "1", "ANSIBLE_STRATEGY": strategy}
    environment["ANSIBLE_CALLBACK_RESULT_FORMAT"] = "json"
    done = subprocess.run(
        [*command, *arguments], cwd=fleet.directory, env=environment, capture_output=True, text=True, check=False
    )
    assert "\tRUN:" in done.stdout, done.stdout + done.stderr
    return done.returncode, json.loads(done.stdout.partition("\tRUN:")[2])["keyops_result"]


@pytest.mark.full
@pytest.mark.parametrize(
    ("playbooks", "limit", "strategy", "expected"),
    [
        ("archive status", "host0", "linear", (2, "status", "failed")),
        ("status archive", "localhost,ca -e keyops_hosts=host0", "linear", (0, "archive", "done")),
        ("archive", "host0,ca", "free", (0, "archive", "done")),
        ("status archive", "localhost,host1", "linear", (4, "archive", "failed")),
        ("archive status", "localhost,host0,host1", "linear", (4, "archive", "failed")),
    ],
)
def test_a_wrapper_is_done_only_if_it_succeeds(
    fleet: CountedFleet, playbooks: str, limit: str, strategy: str, expected: tuple
) -> None:
    fleet.hosts["host1"].update(UNREACHABLE)
    code, result = run_wrapper(fleet, playbooks, "--limit", *limit.split(), strategy=strategy)
    assert (code, result["playbook"], result["outcome"]) == expected


@pytest.mark.full
@pytest.mark.parametrize(
    ("command", "error_class"), [("audit", "KL031"), ("provision", "KeyLost"), ("rotate -e keyops_serial=1", "KeyLost")]
)
def test_keys_are_named_when_all_hosts_fail(fleet: CountedFleet, command: str, error_class: str) -> None:
    expected = {(host, lose_key(fleet, host), error_class) for host in fleet.names}
    code, result = run_wrapper(fleet, *command.split(), "--limit", "host0,host1")
    assert (code, result["outcome"]) == (2, "failed")
    assert expected <= set(list_failures(result))
