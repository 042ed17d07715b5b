# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""People and a TLS key against the stand-in for AD CS, with a template that needs approval."""

import datetime
import re
from pathlib import Path

import pytest
from faults import outside
from issuers.adcs_server import NEEDS_APPROVAL, start_adcs
from simulation import history, runner
from simulation.clock import RealClock
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.staff import accept_unrevocable


@pytest.fixture(name="adcs")
def _adcs(tmp_path):
    with start_adcs(tmp_path / "adcs", "ja") as server:
        yield server


@pytest.fixture(name="world")
def _world(adcs):
    """A fleet without the simulation's checks, which know only its own CA."""
    with (
        history.create_directory() as directory,
        runner.start(directory, RealClock(), playbooks.play, print) as started,
    ):
        started.world.variables["keyops_issuer"] = {"adcs": adcs.build_settings(NEEDS_APPROVAL)}
        started.world.variables["keyops_audit_accepted"] = accept_unrevocable(started.world.clock.now())
        yield started.world


def _play(world, playbook, check_mode=False, **variables):
    for host in world.hosts:
        host.configure_services()
    return playbooks.play(world.build_site(), Run(playbook, variables, check_mode=check_mode))


def _list_numbers(adcs, employee):
    return [request.number for request in adcs.requests if employee.names[0] in request.subject]


def _list_unwanted(outcome):
    return sorted({int(number) for number in re.findall(r"Have the CA deny request (\d+) ", outcome.screen)})


def test_only_the_person_whose_requests_are_all_approved_gets_a_file(world, adcs):
    staff = world.add_staff()
    approved, denied, pending = (staff.hire() for _number in range(3))

    first = _play(world, "people")
    assert first.succeeded, first.message
    assert "Waiting for the CA's approval (3)" in first.screen
    assert not staff.list_waiting("files")
    assert not _play(world, "people", check_mode=True).changed

    for number in (*_list_numbers(adcs, approved), _list_numbers(adcs, pending)[0]):
        adcs.approve(number)
    adcs.deny(_list_numbers(adcs, denied)[0], "Not an employee")
    for _run in range(2):
        outcome = _play(world, "people")
        assert not outcome.succeeded
        assert outcome.message.startswith(denied.id) and "Not an employee" in outcome.message
        assert f"approval (2): {denied.id} (request {_list_numbers(adcs, denied)[1]})" in outcome.screen
        assert f"{pending.id} (request {_list_numbers(adcs, pending)[1]})" in outcome.screen
    assert "1 with a problem" in _play(world, "people", check_mode=True).screen

    assert len({request.csr for request in adcs.requests}) == len(adcs.requests) == 6
    assert [path.name.partition("_")[0] for path in staff.list_waiting("files")] == [approved.id]
    status = _play(world, "status").screen
    assert f"DENIED by CA     person {denied.id} on station" in status and f"person {pending.id} on station" in status
    assert "3 on staff, 0 left" in status

    (remedy,) = [remedy for remedy in outcome.remedies if remedy["action"] == "remove_file"]
    Path(remedy["path"]).unlink()
    assert _play(world, "people").succeeded
    assert len(adcs.requests) == 7
    for request in adcs.requests:
        if not (request.certificate or request.denial):
            adcs.approve(request.number)
    assert _play(world, "people").succeeded
    assert len(staff.list_waiting("files")) == 3
    assert "Pending at CA" not in _play(world, "status").screen


def test_a_service_keeps_its_key_until_the_successor_is_approved(world, adcs):
    host = world.add_host("www")
    assert "its services have no certificate" in _play(world, "provision").message
    adcs.approve(1)
    assert _play(world, "provision").succeeded
    host.configure_services()
    served = host.manager.get_served_path("www")
    old = served.read_text()

    key_id = outside.key_id(Path(host.items["www"]["key"]))
    for variables in ({"keyops_rotate_key_ids": [key_id]}, {}):
        outcome = _play(world, "rotate", **variables)
        assert outcome.succeeded and "request 2 waits" in outcome.screen, outcome.message
        assert served.read_text() == old
    adcs.approve(2)
    assert _play(world, "rotate").succeeded

    assert served.read_text().startswith(adcs.requests[1].certificate)
    assert len(adcs.requests) == 2


def test_a_departure_and_a_new_name_name_the_requests_that_they_give_up(world, adcs):
    staff = world.add_staff()
    leaver, renamed, _other = (staff.hire() for _number in range(3))
    _play(world, "people")
    unwanted = _list_numbers(adcs, leaver) + _list_numbers(adcs, renamed)
    adcs.approve(unwanted[0])
    leaver.left = datetime.date(2020, 1, 1)
    renamed.names.append("Another Name")

    outcome = _play(world, "people")

    assert outcome.succeeded, outcome.message
    assert _list_unwanted(outcome) == sorted(unwanted)
    assert "as described above" not in outcome.screen and "may still exist" not in outcome.screen
    assert len(list(staff.station.disk.glob("state/held/*"))) == 4
    assert not _list_unwanted(_play(world, "people"))


def test_a_departure_through_compromise_names_the_persons_requests(world, adcs):
    staff = world.add_staff()
    leaver, _other = (staff.hire() for _number in range(2))
    _play(world, "people")

    outcome = _play(world, "compromise", keyops_departed_owner=leaver.id, keyops_reason="a test")

    assert _list_unwanted(outcome) == _list_numbers(adcs, leaver)


def test_the_requests_of_a_compromised_station_are_to_be_denied(world, adcs):
    world.add_staff().hire()
    _play(world, "people")
    variables = {"keyops_compromised_host": "station", "keyops_reason": "a test"}

    assert _list_unwanted(_play(world, "compromise", **variables)) == [1, 2]
    status = _play(world, "status").screen
    assert "TO DENY at CA" in status and "Have the pending requests" not in status

    _play(world, "compromise", keyops_rebuilt=True, **variables)
    outcome = _play(world, "people")
    assert outcome.succeeded, outcome.message
    assert "(request 3 and 4)" in outcome.screen
    assert "TO DENY at CA" not in _play(world, "status").screen


@pytest.mark.parametrize(("purpose", "number"), [("smime_encryption", 1), ("smime_signing", 2)])
def test_corrected_entry_keeps_the_other_request(world, adcs, purpose, number):
    staff = world.add_staff()
    staff.hire()
    _play(world, "people")
    staff.algorithms[purpose] = "ec-p384"

    assert _play(world, "people", check_mode=True).changed
    assert _list_unwanted(_play(world, "people")) == [number]
    for wanted in {1, 2, 3} - {number}:
        adcs.approve(wanted)
    outcome = _play(world, "people")

    assert outcome.succeeded, outcome.message
    assert [request.key_size for request in adcs.requests] == [256, 256, 384]
    assert len(staff.list_waiting("files")) == 1
    assert not list(staff.work_directory.glob("*/*.key"))
    assert not _play(world, "people").changed


@pytest.mark.full
def test_rotate_replaces_a_key_that_was_denied_for_its_size(world, adcs):
    world.variables["keyops_issuer"] = {"adcs": adcs.build_settings()}
    adcs.minimum_key_size = 384
    host = world.add_host("www")
    assert "rotate a host's key" in _play(world, "provision").message
    host.items["www"]["algorithm"] = "ec-p384"

    outcome = _play(world, "rotate")

    assert outcome.succeeded, outcome.message
    assert [bool(request.certificate) for request in adcs.requests] == [False, True]
    assert _play(world, "provision").succeeded


@pytest.mark.full
def test_corrected_entry_has_its_former_certificate_revoked(world, adcs):
    staff = world.add_staff()
    staff.hire()
    signing = {"purpose": "smime_signing", "algorithm": "ec-p256", "issuer": world.variables.pop("keyops_issuer")}
    encryption = {"purpose": "smime_encryption", "algorithm": "ec-p256"}
    _play(world, "people", keyops_people_keys=[encryption, signing])
    adcs.approve(1)

    outcome = _play(world, "people", keyops_people_keys=[{**encryption, "algorithm": "ec-p384"}, signing])

    assert outcome.succeeded, outcome.message
    assert "revoked (1)" in outcome.screen.lower()
    assert len(adcs.requests) == len(staff.list_waiting("files")) == 1
    assert _play(world, "status").succeeded
