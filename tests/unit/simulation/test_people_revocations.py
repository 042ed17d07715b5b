# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What ``people`` revokes, when that is done, and what must not hold it up."""

import contextlib
import datetime
import shutil
from dataclasses import replace
from unittest.mock import Mock

import pytest
from plays import problem_ends
from simulation import pki
from simulation.player.runs import Run
from simulation.steps import backups

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines import people
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import (
    KEY_COMPROMISE,
    Cause,
    Order,
    Revocation,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PAST = datetime.date(2020, 1, 31)


def list_revoked(site, person):
    return [site.is_revoked(key) for key in site.list_keys(site.list_parcels(person)[0])]


def replace_help_desk(site, days):
    """Return the variable for a new key of the help desk."""
    certificate = site.simulation.world.authority.self_sign("desk", pki.generate_key(), "key_agreement", days=days)
    return {"keyops_people_passwords_to": certificate.decode()}


def provision_for(site, owner, *names):
    """Give an owner keys on a new host, and return them."""
    host = site.simulation.world.add_host(*names)
    for item in host.items.values():
        item["key_owner"] = owner
    assert site.simulation.run(Run("provision", limit=host.name)).succeeded
    return [site.simulation.state.find_key(host.items[name]["key"]) for name in names]


def run(site, playbook, **variables):
    return site.simulation.run(Run(playbook, variables))


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("event", ["lost_device", "departure", "owner named after the departure"])
def test_former_owners_keys_end_too_but_no_servers(staff_site, event):
    mail, www = provision_for(staff_site, "former", "alice", "www")
    person = staff_site.supply()
    if event != "lost_device":
        person.left = PAST
    if event == "owner named after the departure":
        assert staff_site.run().succeeded
    person.former_owners = ["former"]
    variables = staff_site.order(person, event) if event == "lost_device" else {}

    outcome = run(staff_site, "people", **variables)

    assert outcome.problems and not outcome.has_failed_task, outcome.message
    assert staff_site.is_revoked(mail)
    assert not staff_site.is_revoked(www)
    assert "not revoked, because" in outcome.screen.lower()


def test_a_repeated_order_covers_a_former_owner_who_was_named_meanwhile(staff_site):
    (mail,) = provision_for(staff_site, "former", "alice")
    person = staff_site.supply()
    order = staff_site.order(person, "lost_device")
    assert staff_site.run(**order).succeeded
    person.former_owners = ["former"]
    assert staff_site.run().succeeded
    assert not staff_site.is_revoked(mail)

    outcome = run(staff_site, "people", **order)

    assert outcome.succeeded, outcome.message
    assert staff_site.is_revoked(mail)
    with contextlib.closing(open_vault({"path": str(staff_site.simulation.world.vault_path)}, True)) as vault:
        noted = person_notes.read_all(vault)[0][person.id]
    (history,) = [delivery for delivery in noted.deliveries if delivery.is_history]
    assert mail.key_id in [key.key_id for key in history.keys]
    assert run(staff_site, "people", **order).artifacts["keyops_result"]["counts"]["changed"] == 0


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_repeated", [True, False])
def test_a_lost_device_includes_the_keys_that_a_merge_has_brought_back(staff_site, tmp_path, is_repeated):
    simulation = staff_site.simulation
    staff_site.supply()
    backups.back_up(simulation, None)
    person = staff_site.supply()
    newer = shutil.copy(simulation.world.vault_path, tmp_path / "newer.db")
    backups.restore_vault(simulation, simulation.notes["backups"][0])
    assert run(staff_site, "merge", keyops_accept_rollback="disk failure").succeeded
    staff_site.clock.advance(days=1)
    order = staff_site.order(person, "lost_device")
    assert not staff_site.run(**(order if is_repeated else {})).has_failed_task

    def merge(variables):
        return run(staff_site, "merge", keyops_vault_copy=str(newer), keyops_accept_rollback="found", **variables)

    def give_order(_problem):
        outcome = run(staff_site, "people", **order)
        assert not outcome.has_failed_task, outcome.message
        assert [problem.id for problem in outcome.problems] == ["unknown-working-directory"]

    if is_repeated:
        printed = f"at once with keyops_people_lost_device={person.id}"
        problem_ends.check("merged-keys-not-revoked", merge, printed, give_order)
    else:
        assert merge({}).succeeded
        give_order(None)
        assert merge({}).succeeded
    assert list_revoked(staff_site, person) == [True, True]


@pytest.mark.full
def test_a_merge_fails_until_an_order_with_unfinished_revocations_is_repeated(staff_site, tmp_path):
    simulation = staff_site.simulation
    person = staff_site.supply()
    backups.back_up(simulation, None)
    order = staff_site.order(person, "lost_device")
    ca_key = simulation.world.authority.key_path
    moved = shutil.move(ca_key, tmp_path)
    assert not run(staff_site, "people", **order).succeeded
    shutil.move(moved, ca_key)
    newer = shutil.copy(simulation.world.vault_path, tmp_path / "newer.db")
    backups.restore_vault(simulation, simulation.notes["backups"][0])
    assert run(staff_site, "merge", keyops_accept_rollback="disk failure").succeeded
    staff_site.clock.advance(days=1)
    run(staff_site, "people", **staff_site.order(person, "add_device"))

    def merge(variables):
        return run(staff_site, "merge", keyops_vault_copy=str(newer), keyops_accept_rollback="found", **variables)

    problem_ends.check("unfinished-order-not-merged", merge, "Repeat it", lambda _: run(staff_site, "people", **order))
    assert list_revoked(staff_site, person) == [True, True]


@pytest.mark.full
@pytest.mark.parametrize("has_diverged", [True, False])
def test_a_merge_names_the_order_that_it_cannot_restore(staff_site, tmp_path, has_diverged):
    simulation = staff_site.simulation
    person = staff_site.supply()
    backups.back_up(simulation, None)
    order = staff_site.order(person, "lost_device")
    assert staff_site.run(**order).succeeded
    staff_site.take(person)
    newer = shutil.copy(simulation.world.vault_path, tmp_path / "newer.db")
    backups.restore_vault(simulation, simulation.notes["backups"][0])
    assert run(staff_site, "merge", keyops_accept_rollback="disk failure").succeeded
    staff_site.clock.advance(days=1)
    if has_diverged:
        assert not staff_site.run().has_failed_task

    merged = run(staff_site, "merge", keyops_vault_copy=str(newer), keyops_accept_rollback="found")

    assert (f"{order['keyops_reason']!r} is only in the copy" in merged.screen) == has_diverged
    assert ("Do not repeat it" in merged.screen) == has_diverged
    screen = staff_site.run().screen
    assert ("unknown-working-directory" in screen) == has_diverged
    for directory in staff_site.staff.work_directory.iterdir():
        if directory.name in screen:
            shutil.rmtree(directory)
    outcome = staff_site.run(**staff_site.order(person, "add_device"))
    assert outcome.succeeded, outcome.message
    assert "knows no delivery" not in outcome.screen
    assert not any(map(staff_site.is_revoked, staff_site.list_keys(staff_site.list_parcels(person)[1])))


def test_an_order_says_that_it_waits_for_a_row_or_that_the_person_has_left(staff_site):
    person = staff_site.supply()
    person.is_listed = False
    order = staff_site.order(person, "lost_device")

    screen = staff_site.run(**order).screen
    assert f"{person.id} gets no old keys without a valid row" in screen
    assert "stay valid" not in screen

    person.is_listed = True
    assert "Request ID" in staff_site.run(**order).screen

    person.left = PAST
    screen = staff_site.run(**order).screen
    assert "delivers nothing, because this person has left" in screen
    assert "gets no old keys" not in screen


def test_a_forged_note_ends_no_key_of_a_server_or_a_colleague(staff_site):
    (www,) = provision_for(staff_site, "e001", "www")
    person = staff_site.supply()
    colleague = staff_site.supply()
    victims = [www, *staff_site.list_keys(*staff_site.list_parcels(colleague))]
    with contextlib.closing(open_vault({"path": str(staff_site.simulation.world.vault_path)}, False)) as vault:
        noted = person_notes.read_all(vault)[0][person.id]
        noted = noted.with_revocations(Revocation(key.key_id, KEY_COMPROMISE) for key in victims)
        orders = (Order(Cause.LOST_DEVICE, "forged", noted.deliveries[0].created),)
        person_notes.add(vault, [replace(noted, orders=orders, former_owners=(colleague.id,))])
    person.is_listed = False

    outcome = staff_site.run()

    assert all(key.key_id in outcome.screen for key in victims)
    assert not staff_site.simulation.state.revoked
    assert not staff_site.simulation.state.vault.has("freezes/ban/")


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize(
    ("event", "obstacle"),
    [
        ("departure", "help desk"),
        ("lost_device", "station"),
        ("lost_device", "list"),
        ("departure", "station"),
        ("departure", "agents"),
        ("departure", "entries"),
        ("departure", "lookup"),
        ("resend", "help desk"),
    ],
)
def test_what_only_a_delivery_needs_holds_up_no_revocation(staff_site, monkeypatch, event, obstacle):
    person = staff_site.supply()
    assert staff_site.run().succeeded
    variables = {
        "help desk": replace_help_desk(staff_site, days=1),
        "station": {},
        "lookup": {},
        "list": {"keyops_people": "missing.csv"},
        "agents": {"keyops_recovery_groups": []},
        "entries": {"keyops_people_keys": ["smime"]},
    }[obstacle]
    staff_site.clock.advance(days=2)
    staff_site.staff.station.is_reachable = obstacle != "station"
    if event == "departure":
        person.left = PAST
    else:
        variables.update(staff_site.order(person, event))

    with monkeypatch.context() as patches:
        if obstacle == "lookup":  # the simulation's inventory has no templates
            patches.setattr(
                people, "VariableScope", Mock(**{"return_value.evaluate.side_effect": OptionError("lookup")})
            )
        assert not run(staff_site, "people", **variables).succeeded
    assert list_revoked(staff_site, person) == [event != "resend", True]

    staff_site.staff.station.is_reachable = True
    assert staff_site.run().succeeded
    assert len(staff_site.take(person)) == (event != "departure")


def test_an_obstacle_changes_nothing_if_there_is_nothing_to_revoke(staff_site):
    staff_site.supply()
    staff_site.staff.hire()
    before = dict(staff_site.simulation.state.vault.objects)

    assert not run(staff_site, "people", keyops_recovery_groups=[]).succeeded

    assert staff_site.simulation.state.vault.objects == before


def test_the_help_desks_expiry_and_the_pages_for_its_former_key_are_named(staff_site):
    staff_site.staff.hire()
    assert "help desk's" not in staff_site.run().screen

    screen = staff_site.run(**replace_help_desk(staff_site, days=20)).screen

    assert "certificate expires on" in screen
    assert f"former key decrypts {staff_site.staff.list_waiting('pages')[0]}" in screen


def test_a_second_loss_bans_the_keys_that_were_taken_during_the_first_order(staff_site):
    person = staff_site.supply()
    assert staff_site.run(**staff_site.order(person, "lost_device")).succeeded
    (replacement,) = staff_site.take(person)

    assert staff_site.run(**staff_site.order(person, "lost_device")).succeeded

    assert all(map(staff_site.is_revoked, staff_site.list_keys(replacement)))
    assert len(staff_site.take(person)) == 1


def test_a_finished_order_says_so_when_it_is_repeated_and_fails_after_a_week(staff_site):
    person = staff_site.supply()
    order = staff_site.order(person, "resend")
    assert "already finished" not in staff_site.run(**order).screen
    day = staff_site.clock.now().date()
    staff_site.clock.advance(days=2)

    outcome = staff_site.run(**order)

    assert outcome.succeeded
    assert f"of {day} with the reason {order['keyops_reason']!r} has already finished" in outcome.screen

    staff_site.clock.advance(days=6)
    problem_ends.check(
        "order-not-started",
        lambda added: staff_site.run(**order, **added),
        "give another keyops_reason",
        lambda _problem: order.update(staff_site.order(person, "resend")),
    )


@pytest.mark.parametrize("kind", ["lost_device", "new_device"])
def test_a_second_order_with_the_same_reason_fails_once_the_new_files_are_taken(staff_site, kind):
    person = staff_site.supply()
    order = staff_site.order(person, kind)
    staff_site.run(**order)
    staff_site.approve()
    assert staff_site.run(**order).succeeded
    assert staff_site.run(**order).succeeded

    staff_site.take(person)

    assert [problem.id for problem in staff_site.run(**order).problems] == ["order-not-started"]


@pytest.mark.parametrize("playbook", ["people", "compromise"])
def test_a_withheld_revocation_stays_open_until_it_is_on_the_crl(staff_site, tmp_path, playbook):
    first = staff_site.supply()
    second = staff_site.supply()
    records = staff_site.simulation.world.authority.directory / "ca-records"
    backup = shutil.copytree(records, tmp_path / "backup")
    first.left = PAST
    assert staff_site.run().succeeded
    complete = shutil.move(records, tmp_path / "complete")
    shutil.move(backup, records)
    variables = {}
    if playbook == "people":
        second.left = PAST
    else:
        variables = {"keyops_compromised_keys": list(staff_site.list_parcels(second)[0].keys), "keyops_reason": "theft"}

    for _night in range(2):
        assert "withholds its CRL" in run(staff_site, playbook, **variables).message
    assert "Unfinished" in run(staff_site, "status").screen

    shutil.copytree(complete, records, dirs_exist_ok=True)
    assert run(staff_site, playbook, **variables).succeeded
    assert list_revoked(staff_site, second) == [True, True]
    assert "Unfinished" not in run(staff_site, "status").screen


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("has_kept_certificates", [True, False])
def test_a_restore_names_the_people_whose_keys_the_vault_lacks(staff_site, has_kept_certificates):
    simulation = staff_site.simulation
    known = staff_site.supply()
    backups.back_up(simulation, None)
    forgotten = staff_site.supply()
    assert staff_site.run().succeeded
    kept = staff_site.staff.work_directory.with_name("delivered")
    if not has_kept_certificates:  # as in release 1.4.0
        shutil.rmtree(kept)
    backups.restore_vault(simulation, simulation.notes["backups"][0])
    assert simulation.run(Run("merge", {"keyops_accept_rollback": "disk failure"})).succeeded

    screen = staff_site.run().screen

    assert f"{forgotten.id}: the vault lacks keys" in screen
    assert f"{known.id}: the vault lacks keys" not in screen
    if not has_kept_certificates:
        return
    for directory in staff_site.staff.work_directory.iterdir():
        if directory.name in screen:
            shutil.rmtree(directory)

    def report_thefts(problem):
        for path in kept.iterdir():
            if str(path) in problem.text:
                theft = {"keyops_compromised_certificate": str(path), "keyops_reason": "restore"}
                assert run(staff_site, "compromise", **theft).succeeded

    printed = "keyops_compromised_certificate"
    problem_ends.check("delivered-keys-not-in-vault", lambda added: staff_site.run(**added), printed, report_thefts)
    assert list_revoked(staff_site, forgotten) == [True, True]


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_ca_on_host", [False, True])
def test_a_restore_does_not_publish_what_the_ca_has_revoked(staff_site, is_ca_on_host):
    simulation = staff_site.simulation
    if is_ca_on_host:
        simulation.world.add_mesh()
        assert run(staff_site, "provision").succeeded
        staff_site.staff.has_private_ca = True
    staff_site.supply()
    leaver = staff_site.supply()
    backups.back_up(simulation, None)
    leaver.left = PAST
    assert staff_site.run().succeeded
    published = staff_site.list_names("certificates")
    leaver.is_listed = False
    backups.restore_vault(simulation, simulation.notes["backups"][0])
    assert run(staff_site, "merge", keyops_accept_rollback="disk failure").succeeded

    assert staff_site.run().succeeded

    assert staff_site.list_names("certificates") == published
    assert not staff_site.run().changed


def test_a_restore_does_not_publish_a_lost_devices_certificates_again(staff_site):
    simulation = staff_site.simulation
    person = staff_site.supply()
    backups.back_up(simulation, None)
    assert staff_site.run(**staff_site.order(person, "lost_device")).succeeded
    staff_site.take(person)
    backups.restore_vault(simulation, simulation.notes["backups"][0])
    assert simulation.run(Run("merge", {"keyops_accept_rollback": "disk failure"})).succeeded

    assert not staff_site.run().has_failed_task

    assert not staff_site.list_names("certificates")
    assert len(staff_site.take(person)) == 1
    assert not staff_site.run().has_failed_task
    assert len(staff_site.list_names("certificates")) == 2
    assert not staff_site.take(person)
