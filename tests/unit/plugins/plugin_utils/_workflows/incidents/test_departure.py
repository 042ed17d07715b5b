# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An employee leaves: the real playbooks run on a small fleet, and the CA's CRL shows what was revoked."""

import hashlib
import re
from pathlib import Path

import pytest
from cryptography import x509
from harness import prerequisites
from simulation import drill, history, pki, runner, services, token_reader
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import owner_notes, person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import Person
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

ALICE = "alice@example.com"
BOB = "bob@example.com"


class Station:
    def __init__(self, simulation):
        self.simulation = simulation
        self.world = simulation.world
        self.host = self.world.add_host()

    def add(self, name, usage="signature", request=None, **options):
        path = self.host.keys_dir / name
        item = {"key": f"{path}.key", "certificate": f"{path}.pem", "usage": usage, "algorithm": "ec-p256", **options}
        item["request"] = {"path": f"{path}.csr", "subject": f"CN={name}", **(request or {})}
        item["verify"] = False
        self.host.items[name] = item
        return item

    def export(self, item, **options):
        keys = [{"key": item["key"], "certificate": item["certificate"]}]
        export = {"dest": f"{item['key']}.p12", "profile": "windows", "keys": keys}
        export.update(options or {"password": services.PASSPHRASE})
        self.host.variables.setdefault("keyops_exports", []).append(export)
        return Path(export["dest"])

    def run(self, playbook, succeeds=True, check=False, **variables):
        outcome = self.simulation.run(Run(playbook, variables, check_mode=check))
        assert outcome.succeeded == succeeds, outcome.message
        return outcome

    def leave(self, owner=ALICE, **options):
        return self.run("compromise", keyops_departed_owner=owner, keyops_reason="ticket 4712", **options)

    @property
    def revoked(self):
        return self.simulation.state.revoked


@pytest.fixture
def station():
    with history.create_directory() as directory, runner.start(directory, Clock(), playbooks.play, print) as simulation:
        yield Station(simulation)


def read_certificate(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())


def read_serials(*items):
    return {read_certificate(item).serial_number for item in items}


def read_key_id(item):
    return pki.compute_key_id(read_certificate(item).public_key())


def for_mail(*addresses):
    return {"subject_alt_name": [f"email:{name}" for name in addresses], "extended_key_usage": ["emailProtection"]}


def test_every_certificate_is_revoked_none_is_renewed_and_the_archive_remains(station):
    mail = station.add("decrypt", "key_agreement", key_owner=ALICE)
    signing = station.add("sign", key_owner=ALICE)
    login = station.add("login", "authentication", key_owner=ALICE)
    other = station.add("bob", key_owner=BOB)
    station.run("provision")
    expected = read_serials(mail, signing, login)
    station.run("rotate", keyops_rotate_key_ids=[read_key_id(login)])
    expected |= read_serials(login)
    del station.host.items["login"]

    before = station.simulation.state.vault.objects
    preview = station.leave(check=True)
    assert all(f"{serial:x}" in preview.screen for serial in expected)
    assert (station.revoked, station.simulation.state.vault.objects) == (set(), before)

    station.host.is_reachable = False
    station.leave("Alice@Example.com")
    assert station.revoked == expected
    assert not station.leave().changed
    assert drill.can_recover(station.world, read_key_id(mail), ALICE)

    station.host.is_reachable = True
    old_serials = read_serials(other)
    later = station.add("later", key_owner=ALICE)
    station.world.clock.advance(days=100)
    for playbook in ("rotate", "provision"):
        assert f"sign.key is skipped, because {ALICE} has left" in station.run(playbook).screen
    assert read_serials(mail, signing) < expected
    assert read_serials(other) != old_serials
    assert not Path(later["key"]).exists()
    assert "has left" in station.run("rotate", succeeds=False, keyops_rotate_only=[signing["key"]]).message
    assert "Its owner has left" in station.run("audit", succeeds=False).output

    station.leave(keyops_returned=True)
    station.host.items["login"] = login
    station.run("rotate")
    assert read_serials(mail, signing).isdisjoint(expected)


def test_an_address_selects_personal_certificates_but_not_those_of_servers_and_teams(station):
    personal = station.add("sign", request=for_mail(ALICE))
    contact = {"subject": f"CN=www.example.com,emailAddress={ALICE}", "extended_key_usage": ["serverAuth"]}
    server = station.add("server", "authentication", contact)
    team = station.add("team", request=for_mail("team@example.com", ALICE), key_owner="team@example.com")
    station.run("provision")

    report = station.leave().screen
    assert station.revoked == read_serials(personal)
    assert all(f"{serial:x}" in report for serial in read_serials(server, team))

    old_serials = read_serials(server, team)
    station.world.clock.advance(days=80)
    assert "Take the address out of request" in station.run("rotate", succeeds=False).message
    team["request"].update(for_mail("team@example.com"))
    station.run("rotate")
    assert read_serials(server, team).isdisjoint(old_serials)
    assert station.revoked == read_serials(personal)


def list_people(station, *people):
    """Store people as the playbook people does."""
    person_notes.add(open_vault({"path": str(station.world.vault_path)}, False), people)


def test_an_id_that_is_an_address_leaves_without_the_keys_of_its_next_holder(station):
    first = station.add("first", request=for_mail(ALICE), key_owner=ALICE)
    second = station.add("second", request=for_mail(ALICE), key_owner="E2")
    station.run("provision")
    list_people(station, Person(ALICE, former_addresses=(ALICE,)), Person("E2", addresses=(ALICE,)))

    station.leave()
    assert station.revoked == read_serials(first)

    old_serials = read_serials(second)
    station.world.clock.advance(days=80)
    station.run("rotate")
    assert read_serials(second) != old_serials


def test_a_departure_by_an_address_of_several_people_lists_their_ids(station):
    station.add("first", request=for_mail(ALICE), key_owner="E1")
    station.run("provision")
    list_people(station, Person("E1", former_addresses=(ALICE,)), Person("E2", addresses=(ALICE,)))

    assert "IDs 'E1', 'E2'" in station.leave(succeeds=False).message
    assert station.revoked == set()


def test_a_key_from_before_its_item_had_an_owner_is_found_but_not_an_earlier_key_at_that_path(station):
    item = station.add("card")
    station.run("provision")
    for path in station.host.keys_dir.iterdir():
        path.unlink()
    station.run("provision")
    item["key_owner"] = ALICE

    station.leave()

    assert station.revoked == read_serials(item)


def test_mistakes_change_nothing_and_a_service_is_first_given_another_owner(station):
    personal = station.add("sign", key_owner=ALICE)
    service = station.host.add_item("smtp")
    service["key_owner"] = ALICE
    station.run("provision")
    before = station.simulation.state.vault.objects

    assert ALICE in station.leave("alise@example.com", succeeds=False).message
    assert ALICE in station.leave("alice", succeeds=False).message
    assert "is a host" in station.leave(station.host.name, succeeds=False).message
    assert "never left" in station.leave(keyops_returned=True, succeeds=False).message
    assert "smtp.key" in station.leave(succeeds=False).message
    del service["key_owner"]
    assert "run apply" in station.leave(succeeds=False).message
    assert station.simulation.state.vault.objects == before

    station.run("provision")
    station.leave()
    assert station.revoked == read_serials(personal)


def test_a_host_cannot_claim_another_hosts_key_for_the_owner(station):
    victim = station.add("victim")
    personal = station.add("sign", key_owner=ALICE)
    station.run("provision")
    vault = open_vault({"backend": "sqlite", "path": str(station.world.vault_path)}, False, False)
    owner_notes.record(vault, "laptop", {read_key_id(victim): "/alice.key"}, {"/alice.key": ALICE})
    vault.close()

    station.leave()

    assert station.revoked == read_serials(personal)


def test_a_stolen_key_of_a_former_employee_is_removed_instead_of_replaced(station):
    item = station.add("login", "authentication", key_owner=ALICE)
    station.run("provision")
    station.leave()
    theft = {"keyops_compromised_keys": [read_key_id(item)], "keyops_reason": "copied"}

    assert "Set state: absent" in station.run("compromise", succeeds=False, **theft).screen
    assert station.revoked == read_serials(item)
    item["state"] = "absent"
    station.run("provision")
    station.run("compromise", **theft)


def test_deliver_stores_a_password_for_its_owner_and_withholds_the_key_of_a_former_employee(station):
    transport = station.world.authority.issue("bob", pki.generate_key().public_key(), signs=False).decode()
    leaving = station.add("decrypt", "key_agreement", key_owner=ALICE)
    withheld = station.export(leaving)
    staying = station.add("bob", "key_agreement", key_owner=BOB)
    leaf = "".join(transport.partition("-----END CERTIFICATE-----\n")[:2])
    delivered = station.export(staying, password_to={"certificate": leaf, "vault": True})
    station.run("provision")
    station.leave()

    assert f"{withheld} is skipped" in station.run("deliver").screen

    assert [path.exists() for path in (withheld, delivered)] == [False, True]
    assert [Path(item["key"]).exists() for item in (leaving, staying)] == [True, False]
    (password,) = [path for path in station.simulation.state.vault.objects if path.startswith("deliveries/")]
    assert hashlib.sha256(BOB.encode()).hexdigest() in password
    del station.host.variables["keyops_exports"][1]
    assert not station.run("deliver").changed
    station.host.variables["keyops_exports"] = []
    assert "no key is delivered" in station.run("deliver").screen


def test_the_help_desk_needs_no_passphrase(station):
    item = station.add("sign", key_owner=ALICE, passphrase=services.PASSPHRASE)
    station.run("provision")
    item["passphrase"] = "{{ a_variable_that_only_the_station_has }}"

    station.leave()

    assert station.revoked == read_serials(item)


def test_provision_warns_of_the_revoked_certificate_of_a_person_who_has_returned(station):
    station.add("sign", key_owner=ALICE)
    station.run("provision")
    station.leave()
    station.leave(keyops_returned=True)

    assert "sign.key is due for renewal: its certificate is revoked" in station.run("provision").screen


def test_the_status_shows_a_departure_until_the_ca_has_revoked_everything(station):
    station.world.is_ca_on_controller = False
    item = station.add("sign", key_owner=ALICE)
    station.run("provision")
    station.world.authority.is_down = True
    station.leave(succeeds=False)
    assert f"certificates of {ALICE}, who has left" in station.run("status", succeeds=False).screen

    station.world.authority.is_down = False
    station.leave()

    assert station.revoked == read_serials(item)
    assert "NOT REVOKED" not in station.run("status").screen


def test_the_report_names_the_keys_that_the_person_owns_under_another_name(station):
    mail = station.add("sign", request=for_mail(ALICE), key_owner="aadams")
    vpn = station.add("vpn", "authentication", key_owner="aadams")
    station.run("provision")

    assert "aadams: serial" in station.leave().screen
    assert station.revoked == read_serials(mail)
    station.leave("aadams")
    assert station.revoked == read_serials(mail, vpn)


def list_history(station, owner):
    records = station.simulation.state.vault.records
    return {key_id for key_id, revisions in records.items() if any(one["key_owner"] == owner for one in revisions)}


def list_on_hosts(station):
    return {copy.key.key_id for copy in station.simulation.state.copies}


def pass_to_bob(item):
    item["key_owner"] = BOB
    item["request"].update(for_mail(BOB))


def start_rotation(station, *items):
    """Leave each key with a successor, for which the CA issues no certificate."""
    station.world.is_ca_on_controller = False
    station.world.authority.is_down = True
    station.run("rotate", succeeds=False, keyops_rotate_key_ids=[read_key_id(item) for item in items])
    station.world.authority.is_down = False
    assert sum(".next" in copy.path for copy in station.simulation.state.copies) == len(items)


def provision_mail_keys(station):
    items = [
        station.add("decrypt", "key_agreement", for_mail(ALICE), key_owner=ALICE),
        station.add("sign", request=for_mail(ALICE), key_owner=ALICE),
    ]
    station.run("provision")
    return items


def play(station, playbook, check=False, **variables):
    """Run a playbook without the simulation's checks."""
    return playbooks.play(station.world.build_site(), Run(playbook, variables, check_mode=check))


@pytest.mark.parametrize("playbook", ["rotate", "apply"])
def test_a_new_owner_gets_new_keys_instead_of_a_colleagues(station, playbook):
    items = provision_mail_keys(station)
    hers = [read_key_id(item) for item in items]
    certificates = list(map(read_certificate, items))
    for item in items:
        pass_to_bob(item)

    for check in (True, False):
        message = play(station, "provision", check).message
        assert re.findall(r"keyops_rotate_key_ids=(\w+)", message) == hers
    assert "key-of-another-owner" in str(play(station, "archive").problems)
    assert list(map(read_certificate, items)) == certificates

    station.run(playbook, keyops_rotate_key_ids=hers)
    station.run("archive")
    station.run("provision")
    assert list_history(station, ALICE) == {hers[0]}
    assert list_history(station, BOB) == {read_key_id(items[0])}


@pytest.mark.parametrize("has_left", [False, True])
def test_a_key_does_not_pass_to_another_person_by_way_of_its_host(station, has_left):
    if has_left:
        other = station.add("other", key_owner=ALICE)
    items = [
        station.add(usage, usage, {"subject_alt_name": ["DNS:desk.example.com"]}, key_owner=ALICE)
        for usage in ("key_agreement", "authentication")
    ]
    station.run("provision")
    hers = [read_key_id(item) for item in items]
    for item in items:
        del item["key_owner"]
    station.run("provision")
    if has_left:
        station.leave()
        other["state"] = "absent"
    for item in items:
        item["key_owner"] = BOB

    assert re.findall(r"keyops_rotate_key_ids=(\w+)", play(station, "provision").message) == hers
    play(station, "archive")
    assert list_history(station, BOB) == set()

    station.run("rotate", keyops_rotate_key_ids=hers)
    station.run("provision")
    assert list_history(station, BOB) == {read_key_id(items[0])}


def test_a_begun_rotation_finishes_for_the_former_owner(station):
    items = provision_mail_keys(station)
    start_rotation(station, *items)
    for item in items:
        pass_to_bob(item)
    assert play(station, "rotate").message.count("Restore the item's former key_owner") == len(items)

    for item in items:
        item["key_owner"] = ALICE
        item["request"].update(for_mail(ALICE))
    station.run("rotate")
    assert list_history(station, BOB) == set()
    assert read_key_id(items[0]) in list_history(station, ALICE)


def test_a_renewal_keeps_the_key_only_for_a_renamed_owner(station):
    items = provision_mail_keys(station)
    hers = [read_key_id(item) for item in items]
    for item in items:
        pass_to_bob(item)
        item["reuse_key"] = True
    station.world.clock.advance(days=80)
    assert play(station, "rotate").message.count("does not pass to") == len(items)

    for item in items:
        item["former_owner"] = ALICE
    station.run("rotate")
    station.run("provision")
    assert [read_key_id(item) for item in items] == hers
    assert list_history(station, BOB) == {hers[0]}


def test_a_key_stays_hers_when_her_item_passes_to_another_owner(station):
    item = station.add("decrypt", "key_agreement", for_mail(ALICE), key_owner=ALICE)
    station.run("provision")
    hers = read_key_id(item)
    station.leave()
    pass_to_bob(item)

    refused = station.run("provision", succeeds=False)

    assert f"keyops_rotate_key_ids={hers}" in refused.message
    assert "another key_owner" not in refused.message
    assert f"stays archived for {ALICE}" in refused.screen
    assert list_history(station, BOB) == set()


@pytest.mark.parametrize("owner", [{"key_owner": ALICE}, pytest.param({}, marks=pytest.mark.full)])
def test_the_next_owner_inherits_no_key_predecessor_or_successor(station, owner):
    mail = station.add("decrypt", "key_agreement", for_mail(ALICE), **owner)
    signing = station.add("sign", request=for_mail(ALICE), **owner)
    station.run("provision")
    station.run("rotate", keyops_rotate_key_ids=[read_key_id(mail)])
    start_rotation(station, mail, signing)
    hers = list_on_hosts(station)
    station.leave()
    pass_to_bob(mail)
    pass_to_bob(signing)

    assert "generated for a person who has left" in station.run("rotate").screen
    station.run("provision")

    assert hers.isdisjoint([read_key_id(mail), read_key_id(signing)])
    assert list_history(station, BOB) == {read_key_id(mail)}
    report = station.leave().screen.partition("May still be on hosts")[2]
    assert {key_id for key_id in hers if key_id in report} == hers & list_on_hosts(station)
    assert read_serials(mail, signing).isdisjoint(station.revoked)


@pytest.mark.full
@pytest.mark.parametrize("on_token", [False, True])
def test_after_the_guides_steps_each_of_her_keys_is_gone_or_named(station, on_token):
    mail = station.add("decrypt", "key_agreement", key_owner=ALICE)
    if on_token:
        prerequisites.require("softhsm2")
        station.world.office.add_wrapping_keys()
        station.host.add_token()
        mail.update(key=station.host.locate("card"), pin=token_reader.PIN, archive=True, extractable=True)
    signing = station.add("sign", key_owner=ALICE)
    station.run("provision")
    first = read_key_id(mail)
    station.run("rotate", keyops_rotate_key_ids=[first])
    start_rotation(station, mail, signing)
    copy = station.host.keys_dir / "recovered" / f"{first}.key"
    host = {"keyops_host": station.host.name}
    station.run("request", keyops_key_owner=ALICE, keyops_reason="old mail", keyops_request_key_ids=[first], **host)
    agents.exchange_letters(station.simulation, rounds=1)
    station.run("recover", keyops_recover_into={"folder": str(copy.parent)}, **host)
    station.leave()
    for item in (mail, signing):
        item["state"] = "absent"
    station.run("provision")
    station.host.items.clear()

    report = station.leave().screen.partition("May still be on hosts")[2]
    listed = re.findall(r"host1:(\S+) \(key", report)
    assert len(listed) == 3  # the predecessor and both successors
    assert all(key_id in report for key_id in list_on_hosts(station))
    assert f"wherever it was recovered to (key {first})" in report

    for location in listed:
        access = {"pin": mail["pin"]} if location.startswith("pkcs11:") else {}
        station.host.items[location] = {"key": location, "state": "absent", **access}
    station.run("provision")
    station.host.items.clear()
    assert [one.path for one in station.simulation.state.copies] == [str(copy)]
    report = station.leave().screen.partition("May still be on hosts")[2]
    assert not re.search(r"host1:\S+ \(key", report)
    assert f"wherever it was recovered to (key {first})" in report
    assert "KL048" in station.run("audit", succeeds=False, keyops_audit_fail_at="medium").output

    station.host.items["copy"] = {"key": str(copy), "state": "absent"}
    station.run("provision")
    station.host.items.clear()
    assert "May still be on hosts" not in station.leave().screen


@pytest.mark.full
def test_the_report_follows_a_signing_key_through_its_rotations(station):
    item = station.add("sign", key_owner=ALICE)
    station.run("provision")
    station.run("rotate", keyops_rotate_key_ids=[read_key_id(item)])
    item["old_keys"] = "keep"
    station.run("rotate", keyops_rotate_key_ids=[read_key_id(item)])

    listed = re.findall(r"host1:(\S+) \(key (\w+)", station.leave().screen.partition("May still be on hosts")[2])

    assert len(listed) == 2
    assert set(listed) == {(copy.path, copy.key.key_id) for copy in station.simulation.state.copies}


def test_the_report_names_a_key_that_passed_to_another_owner_before_the_departure(station):
    station.add("sign", key_owner=ALICE)
    shared = station.add("shared", key_owner=ALICE)
    station.run("provision")
    shared.update(key_owner=BOB, former_owner=ALICE)
    station.run("provision")

    assert read_key_id(shared) in station.leave().screen.partition("Now another owner's")[2]
    assert read_serials(shared).isdisjoint(station.revoked)


def test_keys_that_pass_on_before_the_departure_are_named_until_they_are_rotated(station):
    items = provision_mail_keys(station)
    hers = [read_key_id(item) for item in items]
    for item in items:
        pass_to_bob(item)
        item["former_owner"] = ALICE
    station.run("provision")

    advice = station.leave().screen.partition("Advice, which")[2]
    named = re.findall(r"keyops.lifecycle.apply -e keyops_rotate_key_ids=(\w+)", advice)
    assert named == hers
    station.run("rotate", keyops_rotate_key_ids=named)
    assert "Advice, which" not in station.leave().screen


def test_the_report_gives_present_locations_and_advises_the_removal(station):
    item = station.add("decrypt", "key_agreement", key_owner=ALICE)
    station.run("provision")
    station.run("rotate", keyops_rotate_key_ids=[read_key_id(item)])

    report, _separator, advice = station.leave().screen.partition("Advice, which")

    listed = re.findall(r"host1:(\S+) \(key (\w+)", report.partition("Archives")[2].partition("Items that")[0])
    assert set(listed) == {(copy.path, copy.key.key_id) for copy in station.simulation.state.copies}
    assert "Remove the keys" in advice


@pytest.mark.parametrize(
    "names",
    [
        {"extended_key_usage": ["serverAuth"]},
        pytest.param({"subject_alt_name": ["DNS:www.example.com"]}, marks=pytest.mark.full),
    ],
)
def test_a_servers_certificate_is_revoked_only_if_its_item_is_absent(station, names):
    item = station.add("server", "authentication", names, key_owner=ALICE)
    personal = station.add("sign", key_owner=ALICE)
    station.run("provision")
    serials = read_serials(item, personal)

    assert "server.key; " in station.leave().screen.partition("NOT revoked, because a server")[2]
    del station.host.items["server"]
    assert "server.key; " in station.leave().screen.partition("NOT revoked, because a server")[2]
    assert station.revoked == read_serials(personal)

    station.host.items["server"] = {**item, "state": "absent"}
    station.leave()
    assert station.revoked == serials


def test_a_workstations_client_certificate_ends_and_rotate_fails_only_for_a_due_server(station):
    names = {"subject_alt_name": ["DNS:pc1.example.com"], "extended_key_usage": ["clientAuth"]}
    client = station.add("vpn", "authentication", names, key_owner=ALICE)
    server = station.add("server", "authentication", {"extended_key_usage": ["serverAuth"]}, key_owner=ALICE)
    station.run("provision")
    station.leave()
    assert station.revoked == read_serials(client)

    assert "server.key is skipped" in station.run("rotate").output

    old = read_certificate(server)
    station.world.clock.advance(days=80)
    assert "another key_owner" in station.run("rotate", succeeds=False).message
    server["key_owner"] = BOB
    station.run("rotate")
    assert read_certificate(server) != old


def test_key_that_gets_its_owner_on_a_renamed_host_ends_with_the_departure(station):
    item = station.add("sign")
    station.run("provision")
    station.host.name += "b"
    item["key_owner"] = ALICE
    station.run("provision")

    assert "The inventory lacks host1" in station.leave(succeeds=False).message

    assert station.revoked == read_serials(item)


@pytest.mark.parametrize("playbook", ["apply", "archive"])
def test_a_leavers_key_without_a_certificate_fails_for_a_new_owner_until_it_is_replaced(station, playbook):
    item = station.add("decrypt", "key_agreement", key_owner=ALICE)
    del item["certificate"], item["request"]
    station.run("provision")
    (hers,) = list_history(station, ALICE)
    station.leave()
    item["key_owner"] = BOB

    assert f"keyops_rotate_key_ids={hers}" in station.run(playbook, succeeds=False).message

    station.run("apply", keyops_rotate_key_ids=[hers])
    station.run(playbook)
    (his,) = list_history(station, BOB)
    assert his != hers


def test_apply_replaces_a_leavers_certified_key_for_its_new_owner(station):
    item = station.add("decrypt", "key_agreement", key_owner=ALICE)
    station.run("provision")
    hers = read_key_id(item)
    station.leave()
    item["key_owner"] = BOB

    station.run("apply")

    assert read_key_id(item) != hers and list_history(station, BOB) == {read_key_id(item)}
