# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the playbooks report if a task of the user ends their play. Each scheduled batch has three hosts."""

import json
from pathlib import Path

import pytest
from faults.outside import key_id
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from simulation.player import playbooks
from simulation.player.runs import Run, Site, describe_scheduled_run

END_PLAY = [{"ansible.builtin.meta": "end_play"}]


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "fleet/controller"))
    return CountedFleet(tmp_path / "fleet", 5)


def add_due_keys(fleet, *hosts, **options):
    items = [fleet.add_key(host, "www", "authentication", **options) for host in hosts]
    assert fleet.measure(Run("provision")).outcome.succeeded
    for item in items:
        item["algorithm"] = "ec-p384"
    return items


def end_play_on(fleet, host):
    path = fleet.directory / "notify.yml"
    path.write_text(json.dumps(END_PLAY))
    fleet.hosts[host]["keyops_rotation_notify"] = str(path)


def list_failures(outcome):
    return {failure["host"]: failure["msg"] for failure in outcome.failures}


@pytest.mark.parametrize("mode", ["scheduled", "serial"])
def test_a_host_that_was_never_visited_fails_the_run(fleet, mode):
    _first, last = add_due_keys(fleet, "host0", "host4")
    old_id = key_id(Path(last["key"]))
    end_play_on(fleet, "host0")
    scheduled = describe_scheduled_run(fleet.directory / "history.json")

    outcome = fleet.measure(Run("rotate", scheduled if mode == "scheduled" else {"keyops_serial": 2})).outcome

    assert key_id(Path(last["key"])) == old_id
    failures = list_failures(outcome)
    assert "was not visited" in failures["host4"]
    assert ("ended the play" in failures["host0"]) == (mode == "scheduled")
    assert outcome.artifacts["keyops_result"]["outcome"] == "failed"


def test_a_host_that_its_own_task_has_ended_fails_the_run_until_the_task_is_corrected(fleet):
    add_due_keys(fleet, "host0")
    end_play_on(fleet, "host0")

    outcome = fleet.measure(Run("rotate", {"keyops_strict": True})).outcome

    assert [(problem.host, problem.id) for problem in outcome.problems] == [("host0", "hosts-ended-by-own-tasks")]
    assert "1 host(s) UNFINISHED, because your own tasks have ended their play: host0." in outcome.screen
    assert '"verdict": {"done": 5, "failed": 0, "unreachable": 0, "postponed": 0, "unfinished": 1}' in outcome.output
    assert [row["host"] for row in outcome.artifacts["keyops_result"]["failed_keys"]] == ["host0"]

    def use_when(_problem):
        (fleet.directory / "corrected.yml").write_text(json.dumps([{"ansible.builtin.debug": {}, "when": False}]))
        fleet.hosts["host0"]["keyops_rotation_notify"] = str(fleet.directory / "corrected.yml")

    problem_ends.check(
        "hosts-ended-by-own-tasks", lambda added: fleet.measure(Run("rotate", added)).outcome, "when", use_when
    )


@pytest.mark.parametrize("playbook", ["rotate", "apply"])
def test_a_problem_fails_its_host_although_the_play_has_ended(fleet, playbook):
    (due,) = add_due_keys(fleet, "host0")
    end_play_on(fleet, "host0")
    for host in ("host0", "host1"):
        damaged = Path(fleet.add_key(host, "damaged", "authentication")["key"])
        damaged.parent.mkdir(mode=0o700, exist_ok=True)
        damaged.write_text("damaged")

    outcome = fleet.measure(Run(playbook)).outcome

    failures = list_failures(outcome)
    assert sorted(failures) == ["host0", "host1"]
    assert all("damaged.key" in message and due["key"] not in message for message in failures.values())


@pytest.mark.parametrize("playbook", ["provision", "apply"])
def test_a_host_that_was_waiting_for_its_turn_fails_the_run(fleet, playbook):
    fleet.root["issuer"] = {"tasks": {"certify": str(fleet.directory / "certify.yml")}}
    (fleet.directory / "certify.yml").write_text(json.dumps(END_PLAY))
    fleet.add_key("host0", "www", "authentication", "ca")

    outcome = fleet.measure(Run(playbook)).outcome

    failures = list_failures(outcome)
    assert list(failures) == ["host0", "ca"]
    assert "before its work was done" in failures["host0"]
    assert "ended their play: ca." in outcome.screen


def test_the_work_of_an_earlier_playbook_is_no_evidence_of_a_visit(fleet):
    add_due_keys(fleet, "host0", "host4")
    end_play_on(fleet, "host0")
    rotate = {"ansible.builtin.import_playbook": "keyops.lifecycle.rotate"}
    earlier = {**rotate, "vars": {"keyops_hosts": "host4"}}
    (fleet.directory / "site.yml").write_text(json.dumps([earlier, {**rotate, "vars": {"keyops_serial": 2}}]))

    outcome = fleet.measure(Run(str(fleet.directory / "site"))).outcome

    assert "was not visited" in list_failures(outcome)["host4"]


@pytest.mark.parametrize("playbook", ["apply", "provision", "archive", "audit"])
def test_the_verdict_counts_an_unreachable_host(fleet, playbook):
    for host in ("host0", "host1"):
        fleet.add_key(host, "mail", "key_agreement")
    assert fleet.measure(Run("provision")).outcome.succeeded
    site = Site(fleet.directory / "inventory.json", fleet.shared, fleet.hosts, frozenset(["host1"]))

    outcome = playbooks.play(site, Run(playbook))

    assert '"verdict": {"done": 5, "failed": 0, "unreachable": 1, "postponed": 0, "unfinished": 0}' in outcome.output


def test_the_verdict_of_a_compromise_has_the_hosts_of_the_fleet(fleet):
    (item,) = add_due_keys(fleet, "host0")
    end_play_on(fleet, "host0")
    site = Site(fleet.directory / "inventory.json", fleet.shared, fleet.hosts, frozenset(["host1"]))
    fleet.hosts["host1"]["keyops_audit_paths"] = [str(fleet.directory / "host1")]
    theft = {"keyops_compromised_keys": [key_id(Path(item["key"]))], "keyops_reason": "stolen"}

    outcome = playbooks.play(site, Run("compromise", theft))

    assert not outcome.succeeded
    assert '"verdict": {"done": 4, "failed": 0, "unreachable": 1, "postponed": 0, "unfinished": 1}' in outcome.output
