# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""provision, rotate and compromise keep the members' ca_file and crl_file current."""

import contextlib
import os
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509
from issuers.mutual_tls_fleet import MutualTlsFleet
from issuers.new_fleet import NewFleet, build_issuer
from plays import problem_ends
from plays.host_side import openssl, run_flow
from simulation import pki, services
from simulation.player import real_ansible
from simulation.player.runs import Run, Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import trusted_cas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import ca_copies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture
def fleet(tmp_path):
    return MutualTlsFleet(tmp_path)


def test_first_provision_writes_both_files(fleet):
    assert "crl_file.pem would be updated" in fleet.run("provision", check_mode=True).screen
    first = fleet.run("provision")
    assert fleet.verify() == "OK"
    assert first.output.count(" keyops.lifecycle.revoked_certificates ") == 2
    assert not fleet.run("provision", limit="web1").changed
    assert not fleet.run("rotate").changed
    Path(fleet.members[0]["crl_file"]).unlink()
    screen = fleet.run("rotate", limit="web1").screen
    assert "crl_file.pem: updated" in screen and "No key was changed" not in screen


def test_the_crl_of_the_own_issuer_comes_first(fleet):
    fleet.run("provision")
    member = fleet.members[0]
    path = Path(member["crl_file"])
    first, second = (f"-----BEGIN{block}" for block in path.read_text().split("-----BEGIN")[1:])
    path.write_text(second + first)

    fleet.run("provision", limit="web1")

    issuer = openssl("x509", "-in", member["certificate"], "-noout", "-issuer")
    assert openssl("crl", "-in", path, "-noout", "-issuer") == issuer


def test_an_undeclared_root_stops_only_the_first_keys_of_members(fleet, tmp_path):
    other = fleet.declare("web1", "other", "tls_client", build_issuer(fleet.issuing, "ca1"))
    roots = [{"host": "safe", "certificate": "/etc/ca/undeclared.pem"}]

    for check_mode in (True, False):
        message = fleet.run(
            "provision", "list the copy's path", check_mode=check_mode, keyops_trusted_roots=roots
        ).message
        assert fleet.members[0]["key"] in message
    assert not any(Path(member["key"]).exists() for member in fleet.members)
    assert Path(other["certificate"]).exists()

    fleet.run("provision", keyops_trusted_roots=[str(shutil.copy(fleet.root["certificate"], tmp_path))])
    assert fleet.verify() == "OK"


@pytest.mark.full
def test_a_departure_updates_the_members(fleet):
    item = fleet.add_member("web2", "alice", key_owner="alice@example.com", names=["alice@example.com"])
    fleet.run("provision")
    fleet.run("compromise", keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    assert "certificate revoked" in fleet.verify(item["certificate"])


@pytest.mark.full
def test_compromise_of_one_host_updates_the_others(fleet):
    fleet.run("provision")
    before = fleet.read("crl_file")
    fleet.play(Run("compromise", {"keyops_compromised_host": "web2", "keyops_reason": "theft"}), **fleet.variables)
    assert "certificate revoked" in fleet.verify()
    assert Path(fleet.members[1]["crl_file"]).read_text() == before


@pytest.mark.full
def test_retire_host_gives_the_members_the_crl(fleet, tmp_path):
    fleet.run("provision")
    retired = shutil.copy(fleet.members[1]["certificate"], tmp_path)
    fleet.run("retire_host", keyops_host="web2", keyops_reason="scrapped")
    assert "certificate revoked" in fleet.verify(retired)


@pytest.mark.full
def test_the_audit_does_not_ask_for_an_offline_key(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    fleet.run("provision")
    Path(fleet.root["key"]).rename(tmp_path / "away.key")
    assert "kept offline" in fleet.run("audit", keyops_audit_crypttab="", keyops_audit_weak_keys="off").screen


@pytest.mark.full
def test_root_is_replaced_in_three_runs(fleet):
    fleet.run("provision")
    old = shutil.copy(fleet.members[1]["certificate"], fleet.directory)
    root = fleet.declare("ca1", "root2", "ca", "self_signed")
    issuing = fleet.declare("ca1", "issuing2", "ca", build_issuer(root, "ca1", days=900), passphrase="a long secret")
    fleet.variables["keyops_trusted_roots"].append({"host": "ca1", "certificate": root["certificate"]})
    output = fleet.run("provision").output
    assert "a long secret" not in output and "New records" not in output
    assert fleet.read("crl_file").count("BEGIN") == 4

    for member in fleet.members:
        member["issuer"] = build_issuer(issuing, "ca1", key_passphrase="a long secret")
    fleet.run("rotate", limit="web2")
    assert fleet.verify() == fleet.verify(old) == "OK"

    del fleet.variables["keyops_trusted_roots"][0]
    fleet.run("rotate")
    assert fleet.verify() == "OK" != fleet.verify(old)
    assert fleet.read("crl_file").count("BEGIN") == 2


@pytest.mark.full
def test_former_keys_stay_until_their_certificates_are_replaced(fleet):
    fleet.run("provision")
    old = shutil.copy(fleet.members[1]["certificate"], fleet.directory)
    cas = trusted_cas.load(Path(item["certificate"]).read_text() for item in (fleet.root, fleet.issuing))
    fleet.run("rotate", keyops_rotate_key_ids=[trusted_cas.read_key_id(ca) for ca in cas])
    assert fleet.read("crl_file").count("BEGIN") == 4
    assert fleet.verify() == fleet.verify(old) == "OK"


@pytest.mark.full
def test_absent_root_comes_from_the_vault_unless_it_is_forged(fleet, tmp_path):
    fleet.run("provision")
    (tmp_path / "safe").rename(tmp_path / "away")
    shutil.rmtree(tmp_path / "web1/trust")
    fleet.run("provision", limit="web1")
    assert fleet.verify() == "OK"

    roots = fleet.read("ca_file")
    key_options = ("-newkey", "ed25519", "-nodes", "-keyout", tmp_path / "forged.key")
    forged = openssl("req", "-x509", *key_options, "-subj", "/CN=Example root").decode()
    with contextlib.closing(open_vault(fleet.variables["keyops_vault"], False, False, False)) as vault:
        copy = ca_copies.read(vault, "safe", fleet.root["key"])
        assert not ca_copies.record(vault, replace(copy, certificate=forged))
    fleet.run("provision", "confirms the vault's copy", limit="web1")
    fleet.hosts["web1"]["ansible_facts"] = {"keyops_trusted_roots": [forged]}
    fleet.run("provision", "among the host's facts", limit="web1")
    assert fleet.read("ca_file") == roots


@pytest.mark.full
def test_a_cause_of_two_gaps_is_reported_once(fleet, tmp_path):
    fleet.run("provision")
    (tmp_path / "safe").rename(tmp_path / "away")
    Path(fleet.issuing["certificate"]).unlink()
    del fleet.members[0]["ca_file"]
    fleet.members[0]["issuer"] = False
    assert "Also, " not in fleet.run("provision", "issuing.pem on ca1", limit="web1").message


@pytest.mark.full
def test_listed_crls_must_be_complete_verified_and_current(fleet, tmp_path):
    fleet.run("provision")
    (root_crl,) = tmp_path.glob("safe/ca-records/*/crl.der")
    (issuing_crl,) = tmp_path.glob("ca1/ca-records/*/crl.pem")
    older = shutil.copy(issuing_crl, tmp_path / "older.crl")
    stolen = Path(fleet.members[1]["certificate"]).read_text()
    run_flow("revoked_certificates", **build_issuer(fleet.issuing)["authority"], certificates=[stolen])
    for host in ("web2", "ca1", "safe"):
        del fleet.hosts[host]
    fleet.members[0]["issuer"] = False
    (tmp_path / "root.cer").write_bytes(openssl("x509", "-in", fleet.root["certificate"], "-outform", "DER"))
    (tmp_path / "windows.crl").write_text(issuing_crl.read_text(), "utf-16", newline="\r\n")
    fleet.variables["keyops_trusted_roots"] = ["root.cer"]

    fleet.run("provision", keyops_crls=[str(root_crl), "windows.crl"])
    assert "certificate revoked" in fleet.verify()
    current = fleet.read("crl_file")
    encoded = root_crl.read_bytes()
    (tmp_path / "altered.crl").write_bytes(encoded[:-1] + bytes([encoded[-1] ^ 1]))
    fleet.run("provision", "is older than", keyops_crls=[str(root_crl), str(older)])
    fleet.run("provision", "no CRL of CN=Example root", keyops_crls=["windows.crl"])
    fleet.run("provision", "no CRL of CN=Example issuing", keyops_crls=[str(root_crl)])
    fleet.run("rotate", "has signed a CRL", keyops_crls=["altered.crl", "windows.crl"])
    fleet.run("provision", "keyops_crls[0]", keyops_crls=[fleet.root["key"]])
    fleet.run("provision", "is not a CA", keyops_trusted_roots=[stolen])
    fleet.run("provision", "ca_file and crl_file need it", keyops_trusted_roots=[])
    fleet.members[0]["ca_file"] = fleet.root["key"]
    fleet.run("provision", "is not overwritten")
    assert fleet.read("crl_file") == current


def add_services(fleet):
    """Give the first host two running services that share their files, and return its service manager."""
    manager = services.Manager(fleet.directory / "services")
    manager.directory.mkdir()
    fleet.hosts["web1"]["simulated_services"] = str(manager.directory)
    fleet.members[0]["reload"] = "first"
    fleet.add_member("web1", "api", reload="second")
    for name in ("first", "second"):
        manager.write(name, services.Service(state="active"))
    return manager


@pytest.mark.full
def test_all_services_of_a_file_are_notified_after_a_kill(fleet, monkeypatch):
    manager = add_services(fleet)
    fleet.run("provision")
    assert manager.read("first").loads == 1
    Path(fleet.members[0]["crl_file"]).unlink()
    replace_all = safe_files.replace_all

    def write_and_die(files, *observed):
        replace_all(files, *observed)
        if files[0].path == fleet.members[0]["crl_file"]:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(safe_files, "replace_all", write_and_die)
        fleet.run("rotate", limit="web1")
    fleet.run("rotate", limit="web1")
    assert [manager.read(name).loads for name in manager.list_names()] == [2, 2]


@pytest.mark.full
@pytest.mark.parametrize("damage", ["other certificate", "no certificate", "other key", "no key"])
def test_compromise_fails_until_the_services_have_the_crl(fleet, tmp_path, damage):
    member = fleet.members[0]
    manager = add_services(fleet)
    files = {"web1": [member["key"], member["certificate"]]}
    manager.write("first", services.Service(files, {"crl_file": member["crl_file"]}, "active"))
    fleet.run("provision")
    stolen = shutil.copy(fleet.members[1]["certificate"], tmp_path)
    incident = {"keyops_compromised_certificate": stolen, "keyops_reason": "theft"}

    path = Path(member["key" if damage.endswith("key") else "certificate"])
    backup = path.rename(tmp_path / "backup")
    if damage == "other certificate":
        shutil.copy(path.with_name("api.pem"), path)
    elif damage == "other key":
        openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", str(path))
    for _attempt in range(2):
        fleet.run("compromise", "may still accept a revoked peer", **incident)
    assert [manager.read(name).loads for name in manager.list_names()] == [1, 2]

    if damage.endswith("key"):
        backup.rename(path)
    else:
        fleet.run("provision")
    fleet.run("compromise", **incident)
    assert manager.get_served_path("crl_file").read_text() == fleet.read("crl_file")
    assert "certificate revoked" in fleet.verify(stolen)


@pytest.mark.full
def test_compromise_fails_until_an_interrupted_switch_is_finished(fleet, tmp_path, monkeypatch):
    member = fleet.members[0]
    manager = add_services(fleet)
    fleet.run("provision")
    key_id = trusted_cas.read_key_id(trusted_cas.load([Path(member["certificate"]).read_text()])[0])
    rename = os.replace

    def rename_and_die(source, target, **directories):
        rename(source, target, **directories)
        if Path(target).name in ("web1.key", "web1.pem"):
            raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(os, "replace", rename_and_die)
        patch.setattr(os, "rename", rename_and_die)
        fleet.run("rotate", limit="web1", keyops_rotate_key_ids=[key_id])

    stolen = shutil.copy(fleet.members[1]["certificate"], tmp_path)
    incident = {"keyops_compromised_certificate": stolen, "keyops_reason": "theft"}
    fleet.run("compromise", "Run apply to finish the switch", **incident)
    fleet.run("rotate")
    fleet.run("compromise", **incident)
    assert manager.read("first").loads > 1


@pytest.mark.full
def test_controller_ca_and_warning_of_an_unlisted_root(tmp_path):
    fleet = NewFleet(tmp_path, "ca1", "web1", "web2")
    root = fleet.declare("ca1", "root", "ca", "self_signed")
    fleet.declare("web1", "www", "tls_server", build_issuer(root), crl_file=f"{tmp_path}/crls.pem")
    fleet.declare("web2", "own", "tls_server", "self_signed", ca_file=f"{tmp_path}/roots.pem")
    roots = [{"certificate": root["certificate"]}]
    outcome = fleet.play(Run("provision", {"keyops_serial": 1}), keyops_trusted_roots=roots)
    assert outcome.succeeded, outcome.message
    assert "own.key: the root of" in outcome.screen and "www.key: the root of" not in outcome.screen
    assert (tmp_path / "roots.pem").read_text() == Path(root["certificate"]).read_text()
    assert (tmp_path / "crls.pem").read_text().count("BEGIN") == 1


def test_a_new_ca_key_after_the_batch_of_its_members_is_a_problem(fleet):
    fleet.run("provision")
    variables = {**fleet.variables, "keyops_serial": 1, "keyops_hosts": "web1,web2,safe,ca1"}
    replaced = [fleet.issuing]

    def run(added):
        key_ids = [pki.compute_key_id(_read_public_key(item)) for item in replaced]
        return fleet.play(Run("apply", {**variables, "keyops_rotate_key_ids": key_ids, **added}))

    problem_ends.check("ca-after-its-members", run, "Run this again", lambda _problem: replaced.clear())
    assert fleet.verify() == "OK"


def _read_public_key(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()).public_key()


@pytest.mark.full
def test_real_ansible_distributes_a_revocation(fleet, tmp_path, monkeypatch):
    manager = add_services(fleet)
    fleet.run("provision")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "controller"))
    (tmp_path / "site").mkdir()
    site = Site(tmp_path / "site/inventory.json", fleet.variables, fleet.hosts)
    stolen = shutil.copy(fleet.members[1]["certificate"], tmp_path)
    theft = {"keyops_compromised_certificate": stolen, "keyops_reason": "theft"}
    outcome = real_ansible.play(site, Run("compromise", theft))
    assert outcome.succeeded, outcome.output[-5000:]
    assert "certificate revoked" in fleet.verify(stolen) and fleet.verify() == "OK"
    assert manager.read("second").loads == 2
