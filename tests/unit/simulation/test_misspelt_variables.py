# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A misspelt variable costs its host the first keys, and stops no renewal, ban or other host."""

import datetime
import time
from pathlib import Path

import pytest
from faults.outside import key_id
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run
from simulation.player.templating import mark_templates


@pytest.fixture
def fleet(tmp_path: Path) -> CountedFleet:
    fleet = CountedFleet(tmp_path / "fleet", 2)
    for host in fleet.names:
        fleet.add_key(host, "www", "signature", ca_host="ca")
    assert play(fleet, "provision").succeeded
    return fleet


def play(fleet: CountedFleet, playbook: str, **variables: object) -> Outcome:
    return fleet.measure(Run(playbook, variables)).outcome


def list_failed(outcome: Outcome) -> set[str]:
    return {failure["host"] for failure in outcome.failures}


def test_its_host_gets_no_first_key_but_a_successor(fleet: CountedFleet) -> None:
    fleet.hosts["host0"]["keyops_polcy"] = "default"
    for host in fleet.names:
        fleet.add_key(host, "new", "signature", ca_host="ca")
    old_id = key_id(fleet.directory / "host0/www.key")

    outcome = play(fleet, "apply", keyops_rotate_key_ids=[old_id])

    assert list_failed(outcome) == {"host0"}
    assert [(fleet.directory / host / "new.key").exists() for host in fleet.names] == [False, True]
    assert key_id(fleet.directory / "host0/www.key") != old_id
    del fleet.hosts["host0"]["keyops_polcy"]
    assert play(fleet, "apply").succeeded
    assert (fleet.directory / "host0/new.key").exists()


def test_an_acceptance_covers_its_own_host_until_it_expires(fleet: CountedFleet) -> None:
    entry = {"id": "unknown-variable", "host": "host1", "place": "keyops_team", "reason": "ours"}
    fleet.shared["keyops_audit_accepted"] = [entry]
    fleet.hosts["host1"].update(keyops_team="shop", keyops_strict=True)
    fleet.add_key("host1", "new", "signature", ca_host="ca")

    for days, failed in ((30, set()), (-2, {"host1"})):
        entry["expires"] = str(datetime.date.today() + datetime.timedelta(days=days))
        assert list_failed(play(fleet, "apply")) == failed
        assert (fleet.directory / "host1/new.key").exists()


def test_an_unknown_extra_variable_stops_a_run_by_hand_but_no_job(fleet: CountedFleet) -> None:
    old_id = key_id(fleet.directory / "host0/www.key")
    variables = {"keyops_rotate_key_ids": [old_id], "keyops_polcy": "default"}

    by_hand = play(fleet, "apply", **variables)

    assert by_hand.failures[0]["error_class"] == "InventoryMistake"
    assert not by_hand.changed

    job = {"time_limit": 3600, "start": time.monotonic(), "history_file": str(fleet.directory / "history")}
    scheduled = play(fleet, "apply", **variables, keyops_strict=True, __keyops_scheduled=job)

    assert {problem.id for problem in scheduled.problems} == {"unknown-variable"}
    assert key_id(fleet.directory / "host0/www.key") != old_id


def test_no_mistake_stops_compromise(fleet: CountedFleet) -> None:
    stolen = key_id(fleet.directory / "host0/www.key")
    fleet.shared.update(keyops_strict=True, keyops_team="shop")

    outcome = play(fleet, "compromise", keyops_compromised_keys=[stolen], keyops_reason="theft", keyops_polcy="default")

    assert {problem.place for problem in outcome.problems} == {"keyops_team", "keyops_polcy"}
    assert len(outcome.failures) == len(outcome.problems), outcome.message
    assert key_id(fleet.directory / "host0/www.key") != stolen


@pytest.mark.parametrize("playbook", ["archive", "rotate"])
def test_a_strict_host_is_refused_alone(fleet: CountedFleet, playbook: str) -> None:
    fleet.shared["keyops_strict"] = True
    fleet.hosts["host0"]["keyops_team"] = "shop"
    fleet.add_key("host0", "mail", "key_transport", ca_host="ca")  # archive skips a host that has only signing keys

    outcome = play(fleet, playbook)

    assert list_failed(outcome) == {"host0"}
    assert outcome.failures[0]["error_class"] == "InventoryMistake"


def test_a_station_serves_no_new_person_but_replaces_a_lost_device(staff_site) -> None:
    known = staff_site.supply()
    staff_site.run()
    joiner = staff_site.staff.hire()
    staff_site.staff.station.variables["keyops_polcy"] = "default"

    outcome = staff_site.run(**staff_site.order(known, "lost_device"))

    assert not outcome.succeeded and "gets no first key" in outcome.screen
    assert len(staff_site.list_parcels(known)) > 1
    assert not staff_site.list_parcels(joiner)
    del staff_site.staff.station.variables["keyops_polcy"]
    assert staff_site.run().succeeded
    assert staff_site.list_parcels(joiner)


def repeat_apply(fleet: CountedFleet) -> problem_ends.Runner:
    return lambda added: play(fleet, "apply", **added)


def test_an_unknown_variable_is_a_problem_until_it_is_renamed(fleet: CountedFleet) -> None:
    variables = fleet.hosts["host0"]
    variables["keyops_polcy"] = "default"

    def rename(_problem: object) -> None:
        variables["keyops_policy"] = variables.pop("keyops_polcy")

    problem_ends.check("unknown-variable", repeat_apply(fleet), "keyops_policy", rename)


def test_an_owner_that_is_a_number_is_a_problem_until_it_is_quoted(fleet: CountedFleet) -> None:
    variables = fleet.hosts["idle"] = {"keyops_key_owner": 750}  # a module may refuse it for a host with keys

    problem_ends.check(
        "unquoted-key-owner",
        repeat_apply(fleet),
        "quotes",
        lambda _problem: variables.update(keyops_key_owner="750"),
    )


def test_an_invalid_acceptance_is_a_problem_until_it_is_corrected(fleet: CountedFleet) -> None:
    today = datetime.date.today()
    entry = {"id": "unknown-variable", "host": "host0", "reason": "ours"}
    entry["expires"] = str(today + datetime.timedelta(days=400))
    fleet.shared["keyops_audit_accepted"] = [entry]

    problem_ends.check(
        "invalid-acceptance", repeat_apply(fleet), "an earlier date", lambda _problem: entry.update(expires=str(today))
    )


@pytest.fixture
def station(staff_site) -> dict:
    """The variables of a station that has served one person."""
    staff_site.supply()
    return staff_site.staff.station.variables


def repeat_people(staff_site) -> problem_ends.Runner:
    return lambda added: playbooks.play(staff_site.simulation.world.build_site(), Run("people", added))


def test_an_optional_variable_with_an_undefined_value_is_a_problem(staff_site, station: dict) -> None:
    station["keyops_people_lost_device"] = mark_templates("{{ lost }}")

    def give_default(_problem: object) -> None:
        station["keyops_people_lost_device"] = mark_templates("{{ lost | default('') }}")

    problem_ends.check("undefined-optional-variable", repeat_people(staff_site), "default('')", give_default)


def test_a_staff_list_that_is_undefined_everywhere_is_a_problem(staff_site, station: dict) -> None:
    site = staff_site.simulation.world.build_site()
    (variables,) = [variables for variables in site.hosts.values() if "keyops_people" in variables]
    people = variables["keyops_people"]
    variables["keyops_people"] = mark_templates("{{ staff }}")

    problem_ends.check(
        "staff-list-undefined",
        lambda added: playbooks.play(site, Run("people", added)),
        "Define that value",
        lambda _problem: variables.update(staff=people),
    )
