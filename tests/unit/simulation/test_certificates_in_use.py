# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Delivered certificates keep their CAs' CRLs current, keep those CAs in members' files, and are reported."""

import datetime
import shutil
from pathlib import Path

import pytest
from cryptography import x509
from issuers.mutual_tls_fleet import MutualTlsFleet
from issuers.new_fleet import build_issuer
from plays import problem_ends
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    delivered_cas,
    observed_keys,
    person_notes,
)


@pytest.fixture
def fleet(tmp_path, simulation):
    """Return a fleet without members' keys, in which web2 is a station for one person."""
    fleet = MutualTlsFleet(tmp_path)
    del fleet.issuing["issuer"]["authority"]["offline"]
    fleet.variables["keyops_recovery_groups"] = simulation.world.office.build_groups()
    fleet.hosts["web1"]["keyops_keys"] = []
    fleet.hosts["web2"].update(
        keyops_keys=[],
        keyops_issuer=build_issuer(fleet.issuing, "ca1", crl_url="http://ca.example.com/{key_id}.crl"),
        keyops_people=[{"id": "1001", "name": "Anna Berg", "email": "anna@example.com"}],
        keyops_people_keys=[{"purpose": "smime_signing", "algorithm": "ec-p256"}],
        keyops_people_plaintext_pages=True,
    )
    fleet.run("provision")
    return fleet


@pytest.fixture
def clock(simulation):
    return simulation.world.clock


def deliver(fleet, playbook, is_noted=True):
    """Deliver a key. Unless ``is_noted``, leave the vault as a release without the note of the CAs would."""
    if playbook == "deliver":
        station = fleet.hosts["web2"]
        del station["keyops_people"]
        item = fleet.declare("web2", "anna", "smime_encryption", station["keyops_issuer"], names=["anna@example.com"])
        export = {"keys": [{"key": item["key"], "certificate": item["certificate"]}], "dest": f"{item['key']}.p12"}
        station["keyops_exports"] = [{**export, "password": "a long password for one test"}]
        station["keyops_remove_delivered"] = True
        fleet.run("provision", limit="web2")
    with pytest.MonkeyPatch.context() as patch:
        if not is_noted:
            patch.setattr(delivered_cas, "add", lambda *_arguments: None)
        fleet.run(playbook)


def has_fresh_crl(fleet, host):
    [path] = fleet.directory.glob(f"{host}/ca-records/*/crl.pem")
    return x509.load_pem_x509_crl(path.read_bytes()).next_update_utc > times.now() + datetime.timedelta(days=20)


@pytest.mark.parametrize("host", ["ca1", None])
def test_people_renews_the_crls_of_the_issuer_and_the_root(fleet, clock, host):
    fleet.hosts["web2"]["keyops_issuer"] = build_issuer(fleet.issuing, host, crl_url=False)
    deliver(fleet, "people")
    clock.advance(days=15)

    assert fleet.run("people", check_mode=True).changed
    assert not has_fresh_crl(fleet, "ca1")
    assert fleet.run("people").changed

    assert has_fresh_crl(fleet, "ca1") and has_fresh_crl(fleet, "safe")
    assert not fleet.run("people").changed


@pytest.mark.parametrize("is_noted", [True, False])
def test_a_former_issuer_renews_its_crl_while_it_is_declared(fleet, clock, is_noted):
    deliver(fleet, "people", is_noted)
    fleet.hosts["web2"]["keyops_issuer"] = build_issuer(fleet.root, "safe", crl_url=False)
    clock.advance(days=15)

    assert "Keep that CA declared" not in fleet.run("people").screen
    assert has_fresh_crl(fleet, "ca1")

    items = fleet.hosts["ca1"]["keyops_keys"]
    items.clear()
    clock.advance(days=15)
    assert "need the CRL of the CA CN=Example issuing" in fleet.run("people").screen

    def people(variables):
        return fleet.play(Run("people", variables), **fleet.variables)

    clock.advance(days=11)
    problem_ends.check("overdue-crl-without-ca", people, "Keep that CA declared", lambda _: items.append(fleet.issuing))
    items.clear()


def test_the_theft_of_a_ca_is_unfinished_until_people_have_new_certificates(fleet):
    deliver(fleet, "people")
    stolen = shutil.copy(fleet.issuing["certificate"], fleet.directory)

    def compromise(variables):
        theft = {"keyops_compromised_certificate": stolen, "keyops_reason": "stolen"}
        return fleet.play(Run("compromise", {**theft, **variables}), **fleet.variables)

    assert "from a stolen CA: 1001" in compromise({}).screen.partition("Left to do")[2]
    fleet.run("status", "KL059")
    fleet.run("audit", "KL059")

    problem_ends.check("certificates-from-stolen-ca", compromise, "the playbook people", lambda _: fleet.run("people"))
    fleet.run("status")


def test_a_lost_device_that_one_run_handles_does_not_fail_the_status(fleet):
    deliver(fleet, "people")
    fleet.run("people", keyops_people_lost_device="1001", keyops_reason="lost")
    fleet.run("status")


def test_an_absent_issuer_fails_people_only_when_a_crl_is_due(fleet, clock):
    deliver(fleet, "people")
    fleet.unreachable = {"ca1"}
    assert "was not reached" in fleet.run("people").screen
    clock.advance(days=15)

    fleet.run("people", fails_with="cannot renew its CRL")

    assert has_fresh_crl(fleet, "safe")


@pytest.mark.parametrize("is_noted", [True, False])
@pytest.mark.parametrize("playbook", ["people", "deliver"])
def test_an_expired_crl_is_reported_and_rotate_renews_it(fleet, simulation, clock, playbook, is_noted):
    deliver(fleet, playbook, is_noted)
    simulation.world.prove_once(Path(fleet.variables["keyops_vault"]["path"]))
    clock.advance(days=40)
    fleet.run("rotate", limit="ca1")

    screen = fleet.run("status").screen
    assert "CN=Example issuing" in screen and "renew the CRL" in screen
    assert "KL053" in fleet.run("audit").screen

    fleet.run("rotate")
    assert has_fresh_crl(fleet, "ca1")
    assert "renew the CRL" not in fleet.run("status").screen


@pytest.mark.parametrize("is_noted", [True, False])
@pytest.mark.parametrize("playbook", ["people", "deliver"])
def test_a_rebuilt_root_stays_until_delivered_certificates_expire(fleet, clock, monkeypatch, playbook, is_noted):
    fleet.hosts["web2"]["keyops_issuer"] = build_issuer(fleet.root, "safe", days=20, crl_url=False)
    del fleet.hosts["ca1"]
    # Until its host is retired, the intermediate's certificate needs the root too.
    fleet.run("retire_host", keyops_host="ca1", keyops_reason="scrapped", keyops_host_is_gone=True)
    fleet.declare("web1", "web1", "tls_client", "self_signed", ca_file=fleet.members[0]["ca_file"])
    fleet.run("provision")
    deliver(fleet, playbook, is_noted)
    former_root = Path(fleet.root["certificate"]).read_text()
    shutil.rmtree(fleet.directory / "safe")
    (fleet.directory / "safe").mkdir(mode=0o700)
    fleet.root["lost"] = "replace"

    with monkeypatch.context() as patch:
        patch.delattr(person_notes, "read_all")  # a server's run reads no person
        fleet.run("provision", limit="safe,web1")
    assert former_root in fleet.read("ca_file")

    clock.advance(days=21)
    fleet.run("rotate", limit="web2")
    fleet.run("rotate", limit="web1")
    assert former_root not in fleet.read("ca_file")


def test_an_export_notes_its_ca_although_no_run_has_recorded_the_item(fleet, clock, monkeypatch):
    monkeypatch.setattr(observed_keys, "update", lambda *_arguments: [])
    deliver(fleet, "deliver")
    fleet.hosts["web2"].update(keyops_keys=[], keyops_exports=[])
    clock.advance(days=15)

    fleet.run("rotate", limit="web2")

    assert has_fresh_crl(fleet, "ca1")


def test_a_chain_to_a_stolen_root_is_replaced_once_although_its_intermediate_stays(fleet, clock):
    deliver(fleet, "people")
    clock.advance(days=1)
    stolen = shutil.copy(fleet.root["certificate"], fleet.directory)
    fleet.run("compromise", "from a stolen CA", keyops_compromised_certificate=stolen, keyops_reason="theft")
    fleet.run("rotate")
    earlier = set(fleet.directory.glob("web2/state/people/files/*"))

    fleet.run("people")

    assert len(set(fleet.directory.glob("web2/state/people/files/*")) - earlier) == 1
    assert not fleet.run("people").changed


def test_members_get_the_crl_of_an_issuer_that_only_an_entry_for_people_names(fleet):
    station = fleet.hosts["web2"]
    station["keyops_people_keys"][0]["issuer"] = station.pop("keyops_issuer")
    fleet.hosts["ca1"]["keyops_keys"] = []
    fleet.hosts["web1"]["keyops_keys"] = [{**fleet.members[0], "issuer": build_issuer(fleet.root, "safe")}]
    deliver(fleet, "people")

    fleet.run("provision", limit="web1")

    [crl] = fleet.directory.glob("ca1/ca-records/*/crl.pem")
    assert crl.read_text() in fleet.read("crl_file")

    Path(fleet.issuing["certificate"]).unlink()
    assert "Members keep their entries" in fleet.run("rotate", limit="web1").screen
    assert crl.read_text() in fleet.read("crl_file")

    Path(fleet.members[0]["crl_file"]).unlink()
    fleet.run("provision", limit="web1")
    assert fleet.read("crl_file").count("BEGIN") == 1


@pytest.mark.parametrize("has_member", [False, True])
def test_a_due_crl_that_no_certificate_names_fails_the_run_only_for_a_member(fleet, clock, has_member):
    fleet.hosts["web2"]["keyops_issuer"] = build_issuer(fleet.issuing, "ca1", crl_url=False)
    deliver(fleet, "people")
    if has_member:
        fleet.hosts["web1"]["keyops_keys"] = [{**fleet.members[0], "issuer": build_issuer(fleet.root, "safe")}]
        fleet.run("provision", limit="web1")
    fleet.unreachable = {"ca1"}
    clock.advance(days=15)

    if has_member:
        fleet.run("people", fails_with="cannot renew its CRL")
    else:
        assert "cannot renew its CRL" in fleet.run("people").screen
