# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""In a team's own play, the steps of apply, provision and rotate check the variables, and name the keys."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from plays.counted_fleet import CountedFleet
from simulation.player import project
from simulation.player.runs import Outcome, Run

ROLES = pytest.mark.parametrize("role", ["apply", "provision", "rotate"])


@pytest.fixture
def fleet(tmp_path: Path) -> CountedFleet:
    """Two hosts, each with a key that a CA on another host is to certify."""
    fleet = CountedFleet(tmp_path / "fleet", 2)
    assert fleet.measure(Run("provision", limit="ca")).outcome.succeeded
    for host in fleet.names:
        fleet.add_key(host, "www", "signature", ca_host="ca")
    return fleet


def write_play(fleet: CountedFleet, role: str) -> Path:
    call = {"name": "Call", "ansible.builtin.include_role": {"name": f"keyops.lifecycle.{role}"}}
    path = fleet.directory / "site.yml"
    path.write_text(json.dumps([{"name": "Site", "hosts": "host0,host1", "gather_facts": False, "tasks": [call]}]))
    return path


def call(fleet: CountedFleet, role: str, **variables: object) -> Outcome:
    path = write_play(fleet, role)
    with pytest.MonkeyPatch.context() as patches:
        patches.setattr(project, "write", lambda site, _run: (site, path))
        return fleet.measure(Run(role, variables)).outcome


def test_each_changed_key_is_named_once(fleet: CountedFleet) -> None:
    first = call(fleet, "apply")
    idle = call(fleet, "apply")

    for host in fleet.names:
        assert first.screen.count(f"{host} {fleet.directory}/{host}/www.key ") == 1
    assert "www.key" not in idle.screen


def test_the_summary_of_a_playbook_is_not_repeated(fleet: CountedFleet) -> None:
    screen = fleet.measure(Run("apply")).outcome.screen

    assert screen.count(f"host0 {fleet.directory}/host0/www.key ") == 1


@ROLES
def test_a_mistake_stops_only_its_strict_host(fleet: CountedFleet, role: str) -> None:
    fleet.hosts["host0"].update(keyops_strict=True, keyops_polcy="default")

    outcome = call(fleet, role)

    failed = [(failure["host"], failure["error_class"]) for failure in outcome.failures if "error_class" in failure]
    assert failed[0] == ("host0", "InventoryMistake")
    assert ("host1", "InventoryMistake") not in failed
    assert not (fleet.directory / "host0/www.key").exists()
    assert (fleet.directory / "host1/www.key").exists() is (role != "rotate")


@ROLES
def test_a_play_whose_keys_are_all_mistyped_fails_at_its_end(fleet: CountedFleet, role: str) -> None:
    for host in fleet.names:
        fleet.hosts[host]["keyops_key"] = fleet.hosts[host].pop("keyops_keys")

    outcome = call(fleet, role)

    assert [(problem.host, problem.place) for problem in outcome.problems] == [
        (host, "keyops_key") for host in fleet.names
    ]
    assert "did you mean keyops_keys?" in outcome.screen


@pytest.mark.parametrize(
    ("name", "requirement"), [("keyops_strict", "true or false"), ("keyops_minimum_threshold", "a whole number")]
)
def test_a_wrong_type_is_refused_without_its_value(fleet: CountedFleet, name: str, requirement: str) -> None:
    outcome = call(fleet, "apply", **{name: "s3cret"})

    assert outcome.failures[0]["msg"] == f"{name} must be {requirement}"
    assert not outcome.changed


@pytest.mark.full
def test_ansible_shows_six_tasks_for_new_keys_and_three_for_idle_ones(fleet: CountedFleet) -> None:
    shared = {**fleet.shared, "ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (fleet.directory / "hosts.json").write_text(json.dumps({"all": {"hosts": fleet.hosts, "vars": shared}}))
    command = ["ansible-playbook", "-i", "hosts.json", str(write_play(fleet, "apply"))]

    for limit in (6, 3):
        done = subprocess.run(command, cwd=fleet.directory, capture_output=True, text=True, check=False, timeout=300)
        assert done.returncode == 0, done.stdout
        assert 0 < done.stdout.count("TASK [keyops.lifecycle.apply") <= limit, done.stdout
