# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What ``people`` leaves to the operator fails the run, until its remedy is followed or it is accepted."""

import contextlib
import datetime
import shutil

import pytest
from plays import problem_ends
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes, person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PAST = datetime.date(2020, 1, 31)


def play(site, playbook="people", limit=None, **variables):
    """Run a playbook without the simulation's checks, which know only one station and no damage."""
    site.simulation.settle()
    return playbooks.play(site.simulation.world.build_site(), Run(playbook, variables, limit=limit))


def repeat(site, **variables):
    return lambda added: play(site, **variables, **added)


def is_quiet(outcome):
    return outcome.succeeded and not [warning for warning in outcome.warnings if "lifetime of less" not in warning]


def test_a_vanished_row_revokes_nothing_and_fails_the_run_until_the_departure_is_recorded(staff_site):
    person = staff_site.supply()
    person.is_listed = False
    joiner = staff_site.staff.hire()

    assert not staff_site.run().succeeded
    assert staff_site.take(joiner) and not staff_site.simulation.state.revoked

    def record_departure(_problem):
        assert play(staff_site, "compromise", keyops_departed_owner=person.id, keyops_reason="left").succeeded

    printed = f"compromise -e keyops_departed_owner={person.id}"
    problem_ends.check("person-no-longer-listed", repeat(staff_site), printed, record_departure)
    assert not [name for name in staff_site.list_names("certificates") if person.id in name]


def test_a_row_may_be_deleted_after_the_departure_or_the_last_expiry(staff_site):
    leaver, forgotten, _staying = (staff_site.staff.hire() for _person in range(3))
    assert play(staff_site).succeeded
    staff_site.staff.take()
    leaver.left = PAST
    assert is_quiet(play(staff_site))
    leaver.is_listed = False
    assert is_quiet(play(staff_site))

    forgotten.is_listed = False
    staff_site.clock.advance(days=100)
    assert is_quiet(play(staff_site))


def test_many_vanished_rows_are_one_problem(staff_site):
    staff_site.staff.purposes.pop()
    people = [staff_site.staff.hire() for _person in range(12)]
    assert play(staff_site).succeeded
    for person in people[1:]:
        person.is_listed = False

    (problem,) = play(staff_site).problems

    assert "and 1 more" in problem.text and "keyops_departed_owner=ID" in problem.text


def add_second_station(site, *rows):
    host = site.simulation.world.add_host()
    host.variables.update(site.staff.build_variables(), keyops_people=list(rows))
    return host


BERTA = {"id": "b1", "name": "Berta Example", "email": "berta@example.com"}


def test_stations_leave_each_others_people_alone_even_in_a_part_of_the_inventory(staff_site):
    person = staff_site.supply()
    second = add_second_station(staff_site, BERTA)
    assert is_quiet(play(staff_site))

    second.variables["keyops_people"].append({"id": person.id, "name": person.names[-1], "email": person.addresses})
    assert play(staff_site).succeeded
    assert not play(staff_site).changed
    person.is_listed = False
    staff_site.staff.hire()
    assert is_quiet(play(staff_site))

    staff_site.simulation.world.hosts.remove(second)
    assert play(staff_site).succeeded


def test_an_order_fails_if_the_run_leaves_out_the_persons_station(staff_site):
    person = staff_site.supply()
    limit = [add_second_station(staff_site, BERTA).name]
    order = {"keyops_people_resend": person.id, "keyops_reason": "ticket"}

    def run(added):
        return play(staff_site, limit=",".join(limit), **order, **added)

    problem_ends.check("order-for-other-station", run, "on station", lambda _problem: limit.append("station"))
    assert staff_site.list_names("files")


def test_a_person_outside_the_domains_fails_the_run_until_they_are_corrected(staff_site):
    staff_site.staff.hire()
    staff_site.staff.hire("gus@partner.example")
    assert play(staff_site).succeeded
    staff_site.staff.take()
    domains = ["example.com"]

    run = repeat(staff_site, keyops_people_domains=domains)
    problem_ends.check("person-outside-mail-domains", run, "domains", lambda _: domains.append("partner.example"))


def test_a_leaver_in_a_list_without_departures_fails_the_run_until_the_column_is_back(staff_site, tmp_path):
    path = tmp_path / "staff.csv"
    complete = "id,name,email,left\n1,Anna Berg,anna@example.com,2020-01-31\n"
    path.write_text(complete)
    run = repeat(staff_site, keyops_people=str(path))
    assert run({}).succeeded
    path.write_text("id,name,email\n1,Anna Berg,anna@example.com\n")

    problem_ends.check("list-without-departures", run, "Name that column left", lambda _: path.write_text(complete))


def test_a_changed_upn_fails_the_run_until_the_former_login_is_revoked(staff_site):
    row = {**BERTA, "upn": "old@example.com"}
    entries = [{"purpose": "tls_client", "algorithm": "ec-p256"}]
    run = repeat(staff_site, keyops_people=[row], keyops_people_keys=entries, keyops_people_columns={"upn": "upn"})
    assert run({}).succeeded
    staff_site.staff.take()
    row["upn"] = "new@example.com"

    printed = "keyops_people_confirm=b1"
    problem_ends.check("former-upn-logs-in", run, printed, lambda _problem: run({"keyops_people_confirm": "b1"}))


def test_a_damaged_note_fails_the_run_until_the_earlier_state_is_confirmed(staff_site, monkeypatch):
    person = staff_site.supply()
    assert play(staff_site).succeeded
    address = {"path": str(staff_site.simulation.world.vault_path)}
    with contextlib.closing(open_vault(address, False)) as vault, monkeypatch.context() as patches:
        noted = person_notes.read_all(vault)[0][person.id]
        patches.setattr(person_notes, "_FORMAT", "damaged")
        person_notes.add(vault, [noted])

    def confirm(_problem):
        assert play(staff_site, keyops_people_confirm=person.id).succeeded

    problem_ends.check("damaged-note-of-person", repeat(staff_site), f"keyops_people_confirm={person.id}", confirm)


def test_an_unknown_working_directory_fails_the_run_until_it_is_deleted(staff_site):
    staff_site.supply()
    directory = staff_site.staff.work_directory / ("0" * 24)
    directory.mkdir(mode=0o700)

    problem_ends.check("unknown-working-directory", repeat(staff_site), "delete", lambda _: shutil.rmtree(directory))


def test_a_stale_table_fails_the_run_until_it_can_be_written(staff_site):
    staff_site.supply()
    table = staff_site.staff.directory / "waiting.json"
    table.unlink()
    table.mkdir()

    problem_ends.check("waiting-table-not-written", repeat(staff_site), "write that file", lambda _: table.rmdir())


def test_a_file_in_a_former_directory_fails_the_run_until_it_is_taken(staff_site, tmp_path):
    staff_site.staff.hire()
    assert play(staff_site).succeeded
    run = repeat(staff_site, keyops_people_dir=str(tmp_path / "new"))

    problem_ends.check("waiting-file-elsewhere", run, "Move these files", lambda _problem: staff_site.staff.take())


def provision_with_address(site, person):
    """Archive a key with a person's address for the owner ``former``, and return its host."""
    host = site.simulation.world.add_host("alice")
    host.items["alice"]["request"]["subject_alt_name"] = [f"email:{person.addresses[0]}"]
    host.items["alice"]["key_owner"] = "former"
    assert site.simulation.run(Run("provision", limit=host.name)).succeeded
    return host


def test_an_order_for_a_device_fails_until_other_owners_of_the_address_are_decided(staff_site):
    person = staff_site.staff.hire()
    provision_with_address(staff_site, person)
    first = play(staff_site)
    assert first.succeeded and "former_owners" in first.screen
    staff_site.staff.take()
    assert "former_owners" not in play(staff_site).screen
    run = repeat(staff_site, keyops_people_lost_device=person.id, keyops_reason="ticket")

    problem_ends.check(
        "order-omits-other-owners", run, "former_owners", lambda _: person.former_owners.append("former")
    )


def test_a_departure_fails_each_run_until_it_covers_all_certificates(staff_site):
    person = staff_site.supply()
    provision_with_address(staff_site, person)
    person.left = PAST
    assert not playbooks.play(staff_site.simulation.world.build_site(), Run("people", check_mode=True)).succeeded

    run = repeat(staff_site)
    problem_ends.check(
        "departure-needs-manual-step", run, "former_owners", lambda _: person.former_owners.append("former")
    )


def provision_server(site, person):
    host = site.simulation.world.add_host("www")
    host.items["www"]["key_owner"] = person.id
    assert site.simulation.run(Run("provision", limit=host.name)).succeeded
    return host.items["www"]


def test_a_lost_device_fails_until_a_spared_key_is_reported_as_stolen(staff_site):
    person = staff_site.supply()
    item = provision_server(staff_site, person)
    key = staff_site.simulation.state.find_key(item["key"])
    run = repeat(staff_site, keyops_people_lost_device=person.id, keyops_reason="ticket")

    def report_theft(_problem):
        assert play(staff_site, "compromise", keyops_compromised_keys=[key.key_id], keyops_reason="lost").succeeded

    problem_ends.check("key-of-person-spared", run, f"keyops_compromised_keys={key.key_id}", report_theft)


@pytest.mark.full
@pytest.mark.parametrize("is_kept", [False, True])
def test_a_leavers_server_fails_each_run_until_it_is_revoked_or_has_a_new_owner_and_key(staff_site, is_kept):
    person = staff_site.supply()
    item = provision_server(staff_site, person)
    person.left = PAST
    assert "NOT revoked" in play(staff_site).message
    person.is_listed = False
    staff_site.staff.hire()
    assert "NOT revoked" in play(staff_site).message

    if is_kept:
        item["key_owner"] = "web team"
        applied = play(staff_site, "apply")
        assert applied.succeeded, applied.message
        (problem,) = play(staff_site).problems
        assert play(staff_site, "apply", keyops_rotate_key_ids=[problem.remedies[0]["key_id"]]).succeeded
    else:
        item["state"] = "absent"
        assert play(staff_site, "compromise", keyops_departed_owner=person.id, keyops_reason="left").succeeded

    outcome = play(staff_site)
    assert outcome.succeeded, outcome.message


def test_a_history_without_a_frozen_key_fails_until_the_agents_unfreeze_it(staff_site):
    person = staff_site.supply()
    frozen, _signing = staff_site.list_keys(*staff_site.list_parcels(person))
    with contextlib.closing(open_vault({"path": str(staff_site.simulation.world.vault_path)}, False)) as vault:
        freezes.freeze(vault, frozen.key_id, "it signs")
    run = repeat(staff_site, keyops_people_new_device=person.id, keyops_reason="ticket")

    def unfreeze(_problem):
        play(staff_site, "agents", keyops_unfreeze=frozen.key_id, keyops_reason="a mistake")
        staff_site.approve()

    problem_ends.check("history-omits-frozen-key", run, f"keyops_unfreeze={frozen.key_id}", unfreeze)
