# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tasks that one more host costs. Ansible forks a worker for each, even for a skipped task or an include."""

import json
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest
from faults.outside import key_id
from plays.counted_fleet import CountedFleet
from simulation.player.playbooks import _Player
from simulation.player.runs import Run, describe_scheduled_run


@pytest.fixture
def fleet(tmp_path: Path) -> CountedFleet:
    """Two hosts, each with a key that a CA on another host is to certify."""
    fleet = CountedFleet(tmp_path / "fleet", 2)
    assert fleet.measure(Run("provision", limit="ca")).outcome.succeeded
    for host in fleet.names:
        fleet.add_key(host, "mail", "key_agreement", ca_host="ca")
    return fleet


def count_tasks(fleet: CountedFleet, run: Run, host: str = "host1") -> int:
    """Run a playbook, and return the number of workers that Ansible would fork for a host that is not the first."""
    started: list[str] = []
    list_runners = _Player._list_runners

    def note_runners(*arguments: object) -> list[str]:
        runners = list_runners(*arguments)
        started.extend(runners)
        return runners

    with (
        mock.patch.object(_Player, "_list_runners", note_runners),
        mock.patch.object(_Player, "_include", autospec=True, side_effect=_Player._include) as includes,
    ):
        outcome = fleet.measure(run).outcome
    assert outcome.succeeded, outcome.message

    count = started.count(host)
    for call in includes.call_args_list:
        _player, task, action, hosts, _scope = call.args
        if host in hosts and action.endswith("_role") and validates_arguments(task[action]):
            count += 1
    return count


def validates_arguments(role: dict) -> bool:
    """Return whether Ansible adds a task that validates the role's variables. The player leaves that task out."""
    return role.get("rolespec_validate", True) and "tasks_from" not in role


@pytest.mark.parametrize(("first", "later"), [("provision", "rotate"), ("apply", "apply")])
def test_the_tasks_of_one_more_host_are_limited(fleet: CountedFleet, first: str, later: str) -> None:
    assert 0 < count_tasks(fleet, Run(first)) <= 3
    assert count_tasks(fleet, Run(first)) == 1
    assert 0 < count_tasks(fleet, Run("archive")) <= 2
    assert count_tasks(fleet, Run(later)) == 1
    key_ids = [key_id(fleet.directory / host / "mail.key") for host in fleet.names]
    assert 0 < count_tasks(fleet, Run(later, {"keyops_rotate_key_ids": key_ids})) <= 3


def test_one_more_host_costs_the_audit_only_its_scan(fleet: CountedFleet) -> None:
    assert count_tasks(fleet, Run("audit", {"keyops_audit_fail_at": "never"})) == 1


def test_an_idle_host_in_a_later_batch_of_a_job_takes_one_task(tmp_path: Path) -> None:
    fleet = CountedFleet(tmp_path / "fleet", 8)
    for host in fleet.names:
        fleet.add_key(host, "web", "signature", ca_host="ca")
    assert fleet.measure(Run("provision")).outcome.succeeded

    night = Run("rotate", describe_scheduled_run(tmp_path / "history.json"))
    assert count_tasks(fleet, night, "host7") == 1


def test_a_host_fails_for_the_crl_that_another_could_not_renew(fleet: CountedFleet) -> None:
    assert fleet.measure(Run("provision")).outcome.succeeded
    Path(fleet.root["certificate"]).unlink()

    failures = fleet.measure(Run("rotate", limit="host0,host1")).outcome.failures

    assert [failure["host"] for failure in failures] == fleet.names
    assert all("cannot renew its CRL" in failure["msg"] for failure in failures)


def test_a_host_with_another_ca_asks_that_itself(fleet: CountedFleet) -> None:
    fleet.root = fleet.declare("ca", "second", "ca", "self_signed")
    fleet.add_key("host1", "web", "signature", ca_host="ca")
    assert fleet.measure(Run("provision")).outcome.succeeded
    Path(fleet.root["certificate"]).unlink()

    [failure] = fleet.measure(Run("rotate", limit="host0,host1")).outcome.failures

    assert failure["host"] == "host1"
    assert "cannot renew its CRL" in failure["msg"]


def test_archive_reports_mistakes_although_every_host_has_lost_a_key(fleet: CountedFleet) -> None:
    assert fleet.measure(Run("provision")).outcome.succeeded
    fleet.hosts["host0"]["keyops_key_ownre"] = "alice"
    (fleet.directory / "host0/mail.key").unlink()

    outcome = fleet.measure(Run("archive", {"keyops_hosts": "host0"})).outcome

    assert [failure.get("error_class") for failure in outcome.failures] == ["KeyLost", None]
    assert [problem.place for problem in outcome.problems] == ["keyops_key_ownre"]


@pytest.mark.full
def test_a_rescued_leader_is_not_chosen_for_a_batch_that_it_takes_no_part_in(fleet: CountedFleet) -> None:
    # The lookup of this secret fails only while the leader submits its batch.
    authority = fleet.hosts["host0"]["keyops_keys"][0]["issuer"]["authority"]
    authority["key_passphrase"] = "{{ lookup('file', 'gone') if __keyops_visit is defined else none }}"
    provision = {"ansible.builtin.include_role": {"name": "keyops.lifecycle.provision"}}
    tasks = [
        {"block": [provision], "rescue": [{"ansible.builtin.debug": {"msg": "{{ ansible_failed_result.msg }}"}}]},
        {**provision, "when": "inventory_hostname == 'host1'"},
    ]
    play = {"name": "Retry", "hosts": "host0,host1", "gather_facts": False, "tasks": tasks}
    (fleet.directory / "retry.yml").write_text(json.dumps([play]))
    shared = {**fleet.shared, "ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (fleet.directory / "hosts.json").write_text(json.dumps({"all": {"hosts": fleet.hosts, "vars": shared}}))

    command = ["ansible-playbook", "-i", "hosts.json", "retry.yml"]
    done = subprocess.run(command, cwd=fleet.directory, capture_output=True, text=True, check=False, timeout=300)

    assert "host0 was to submit" in done.stdout
    assert done.returncode == 0, done.stdout
    assert (fleet.directory / "host1/mail.pem").exists()
