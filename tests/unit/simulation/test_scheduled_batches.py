# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks apply and rotate in a scheduled job. Here, each batch has three hosts in addition to the CA's."""

import json
import shutil
from pathlib import Path

import pytest
from faults.outside import key_id
from plays.counted_fleet import CountedFleet
from simulation.player import playbooks
from simulation.player.runs import Run, Site, describe_scheduled_run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.batches import planning

UNARCHIVED = {"archive": False}


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "fleet/controller"))
    return CountedFleet(tmp_path / "fleet", 7)


def provision(fleet):
    outcome = fleet.measure(Run("provision")).outcome
    assert outcome.succeeded, outcome.message


def run_job(fleet, due=(), unreachable=(), time_limit=86400, playbook="apply", **variables):
    """Run the job after making some items due, and return its outcome and those of them that have a new key."""
    before = [key_id(Path(item["key"])) for item in due]
    for item in due:
        item["algorithm"] = "ec-p384"
    variables.update(describe_scheduled_run(fleet.directory / "history.json", time_limit))
    site = Site(fleet.directory / "inventory.json", fleet.shared, fleet.hosts, frozenset(unreachable))
    outcome = playbooks.play(site, Run(playbook, variables))
    return outcome, [item for item, old in zip(due, before, strict=True) if key_id(Path(item["key"])) != old]


@pytest.mark.parametrize("playbook", ["apply", "rotate"])
def test_a_batch_of_unreachable_hosts_stops_no_later_one(fleet, playbook):
    items = [fleet.add_key(host, "www", "authentication", "ca") for host in fleet.names[3:]]
    provision(fleet)

    outcome, rotated = run_job(fleet, items, unreachable=fleet.names[3:6], playbook=playbook)

    assert rotated == items[3:]
    assert [failure["host"] for failure in outcome.failures if failure["unreachable"]] == fleet.names[3:6]
    counts = outcome.artifacts["keyops_result"]["counts"]
    assert (counts["hosts"], counts["failed_hosts"], counts["changed"]) == (8, 3, 1)


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_new_ca_is_created_before_the_members_of_every_batch(fleet, check_mode):
    fleet.hosts["ca"] = fleet.hosts.pop("ca")  # the inventory lists it last
    items = [fleet.add_key(host, "www", "authentication", "ca") for host in ("host0", "host6")]
    variables = describe_scheduled_run(fleet.directory / "history.json")

    outcome = fleet.measure(Run("apply", variables, check_mode=check_mode)).outcome

    assert outcome.succeeded, outcome.message
    assert "Batch 3 of 3" in outcome.output
    assert outcome.artifacts["keyops_result"]["counts"]["changed"] == 3
    assert [Path(item["certificate"]).exists() for item in items] == [not check_mode] * 2


@pytest.mark.parametrize("playbook", ["apply", "rotate"])
def test_a_short_night_finishes_its_first_batch_and_names_the_other_hosts(fleet, playbook):
    items = [fleet.add_key(host, "www", "authentication", "ca") for host in ("host0", "host4")]
    provision(fleet)

    outcome, rotated = run_job(fleet, items, time_limit=0.001, playbook=playbook)

    assert rotated == items[:1]
    assert "4 host(s) NOT STARTED" in outcome.screen and "host3, host4, host5, host6" in outcome.screen
    assert outcome.artifacts["keyops_result"]["outcome"] == "failed"


def test_unarchived_decryption_keys_are_compared_although_batches_follow(fleet):
    own, shared = (fleet.add_key(host, "mail", "key_agreement", **UNARCHIVED) for host in ("host0", "host1"))
    provision(fleet)
    copy = fleet.add_key("host4", "mail", "key_agreement", request=shared["request"], **UNARCHIVED)
    Path(copy["key"]).parent.mkdir(mode=0o700, exist_ok=True)
    for name in ("key", "certificate"):
        shutil.copy(shared[name], copy[name])

    outcome, rotated = run_job(fleet, [own, shared])

    assert rotated == [own]
    assert "host4" in outcome.message and "later batch" not in outcome.message


@pytest.mark.parametrize("is_own_play", [False, True])
def test_only_a_team_play_replaces_a_key_that_a_later_batch_may_share(fleet, is_own_play):
    item = fleet.add_key("host0", "mail", "key_agreement", **UNARCHIVED)
    provision(fleet)
    old_id = key_id(Path(item["key"]))
    item["algorithm"] = "ec-p384"
    tasks = [{"ansible.builtin.include_role": {"name": "keyops.lifecycle.rotate"}}]
    play = {"name": "Site", "hosts": "host0,host1", "serial": 1, "tasks": tasks}
    (fleet.directory / "site.yml").write_text(json.dumps([play]))
    run = Run(str(fleet.directory / "site")) if is_own_play else Run("rotate", {"keyops_serial": 1})

    outcome = fleet.measure(run).outcome

    assert "whether a host of a later batch decrypts with it" in outcome.screen
    assert (key_id(Path(item["key"])) != old_id) is is_own_play


@pytest.mark.parametrize(
    ("usage", "options", "is_tied"),
    [
        ("authentication", {"key": "pkcs11:token=hsm;object=www", "shared_hsm": "cluster"}, True),
        ("key_agreement", {"request": {"subject": "CN=mail"}}, True),
        ("key_agreement", {}, False),
        ("key_agreement", {**UNARCHIVED, "split_shared": True}, False),
        ("authentication", {"request": {"subject": "CN=www"}}, False),
    ],
)
def test_only_hosts_that_may_share_a_key_are_tied(fleet, monkeypatch, usage, options, is_tied):
    ties = {}

    def plan(given, _history, _forks):
        ties.update(given)
        return [["host1"]]

    monkeypatch.setattr(planning, "plan", plan)
    for host in ("host0", "host4"):
        fleet.add_key(host, "key", usage, **options)
    run_job(fleet)
    assert bool(ties["host0"] & ties["host4"]) == is_tied


@pytest.mark.parametrize(
    ("task", "is_one_batch"),
    [
        ("{debug: {msg: reload}, run_once: true}", True),
        ("{debug: {var: ansible_play_batch}}", True),
        ("{debug: {var: hostvars.host6.keyops_rotation}}", True),
        ("{debug: {var: hostvars.host6.keyops_provisioned}}", True),
        ("{debug: {var: hostvars.host6.ansible_host}}", False),
        ("{include_tasks: balancer.yml}", True),
        ("{include_tasks: notify.yml}", False),
    ],
)
def test_notify_tasks_that_work_on_the_whole_play_get_all_hosts_in_one_batch(fleet, task, is_one_batch):
    provision(fleet)
    path = fleet.directory / "notify.yml"
    path.write_text(f"- {task}")
    path.with_name("balancer.yml").write_text("- {debug: {msg: reload}, run_once: true}")
    fleet.hosts["host4"]["keyops_rotation_notify"] = str(path)

    outcome, _rotated = run_job(fleet, time_limit=0.001)

    assert ("NOT STARTED" not in outcome.screen) == is_one_batch
    assert "keyops_serial: 100%" not in outcome.output


@pytest.mark.parametrize(
    ("notify", "task", "is_one_batch"),
    [
        ("notify.yml", "{include_role: {name: balancer}}", False),
        ("notify.yml", "{include_role: {name: balancer}, run_once: true}", True),
        ("missing.yml", "", False),
        ("{{ ansible_facts.os_family }}.yml", "", False),
    ],
)
def test_batches_cause_a_warning_if_notify_tasks_cannot_be_read(fleet, notify, task, is_one_batch):
    provision(fleet)
    (fleet.directory / "notify.yml").write_text(f"- {task}")
    fleet.hosts["host4"]["keyops_rotation_notify"] = str(fleet.directory / notify)

    outcome, _rotated = run_job(fleet, time_limit=0.001, keyops_strict=True)

    assert ("4 host(s) NOT STARTED" not in outcome.screen) == is_one_batch
    assert ("keyops_serial: 100%" not in outcome.output) == is_one_batch


def test_keyops_serial_keeps_its_own_batches(fleet):
    provision(fleet)
    outcome, _rotated = run_job(fleet, time_limit=0.001, keyops_serial=1)
    assert outcome.artifacts["keyops_result"]["outcome"] == "done"
