# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An employee leaves: the real playbooks run on a small fleet, and the CA's CRL shows what was revoked."""

import hashlib
from pathlib import Path

import pytest
from cryptography import x509
from simulation import drill, history, pki, runner, services
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._owners import owner_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault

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


@pytest.mark.system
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
    assert "run provision" in station.leave(succeeds=False).message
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
    assert f"certificates of {ALICE}, who has left" in station.run("status").screen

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
