# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each CA is decided by itself, and a member's files lose an entry only for a reason."""

import datetime
import shutil
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.mutual_tls_fleet import MutualTlsFleet
from issuers.new_fleet import build_issuer
from plays import problem_ends
from plays.host_side import openssl, run_flow
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import crl_dates


@pytest.fixture
def fleet(tmp_path):
    fleet = MutualTlsFleet(tmp_path)
    del fleet.issuing["issuer"]["authority"]["offline"]
    return fleet


def revoke(ca, item):
    certificate = Path(item["certificate"]).read_text()
    run_flow("revoked_certificates", **build_issuer(ca)["authority"], certificates=[certificate])


def report_theft(fleet, **expected):
    stolen = shutil.copy(fleet.members[1]["certificate"], fleet.directory)
    return stolen, fleet.run("compromise", keyops_compromised_certificate=stolen, keyops_reason="theft", **expected)


@pytest.fixture
def partner(fleet, tmp_path):
    """A root that the user has put into the first member's file."""
    key_options = ("-newkey", "ed25519", "-nodes", "-keyout", tmp_path / "partner.key")
    root = openssl("req", "-x509", *key_options, "-subj", "/CN=Partner")
    path = Path(fleet.members[0]["ca_file"])
    path.parent.mkdir()
    path.write_bytes(b"\xef\xbb\xbfOur partner\r\n" + root.replace(b"\n", b"\r\n"))
    return root.decode()


def test_a_root_that_the_user_wrote_stays_until_it_is_deleted(fleet, partner):
    fleet.run("provision", fails_with="keeps the root CN=Partner")
    assert partner in fleet.read("ca_file") and fleet.verify() == "OK"
    outcome = fleet.run("provision", check_mode=True, fails_with="keeps the root CN=Partner")
    assert [problem.id for problem in outcome.problems] == ["foreign-trusted-root"]

    Path(fleet.members[0]["ca_file"]).write_text(fleet.read("ca_file").replace(partner, ""))
    fleet.run("provision")


def test_a_root_that_was_listed_is_dropped_with_its_entry(fleet, partner):
    del fleet.members[0]["crl_file"], fleet.members[1]["crl_file"]
    fleet.run("provision", keyops_trusted_roots=[*fleet.variables["keyops_trusted_roots"], partner])
    assert "no longer has the root CN=Partner" in fleet.run("provision").screen


def test_a_root_that_is_dropped_is_named_and_kept_in_a_copy(fleet, partner, tmp_path):
    path = Path(fleet.members[0]["ca_file"])
    before = path.read_bytes()
    expires = f"{datetime.date.today() + datetime.timedelta(days=2)}"
    accepted = [{"id": "foreign-trusted-root", "place": str(path), "reason": "a former partner", "expires": expires}]

    assert "no longer has the root CN=Partner" in fleet.run("provision", keyops_audit_accepted=accepted).screen

    [copy] = (tmp_path / "web1/state/dropped").iterdir()
    assert copy.read_bytes() == before
    assert fleet.verify() == "OK"
    shutil.rmtree(tmp_path / "web1/state/roots")  # as after an upgrade; the vault knows a declared root
    outcome = fleet.run("provision", check_mode=True, keyops_trusted_roots=[partner], fails_with="no CRL of")
    assert "would lose the root CN=Example root" in outcome.screen


def test_a_revocation_arrives_although_the_root_is_down(fleet):
    fleet.run("provision")
    roots = fleet.read("ca_file")
    revoke(fleet.issuing, fleet.members[1])
    fleet.unreachable = {"safe"}

    screen = fleet.run("rotate", limit="web1").screen

    assert "was not brought up to date for the CA" in screen and "root.pem on safe" in screen
    assert "certificate revoked" in fleet.verify()
    assert fleet.verify(fleet.members[0]["certificate"]) == "OK"
    assert fleet.read("ca_file") == roots
    assert not fleet.run("rotate", limit="web1").changed


@pytest.mark.full
def test_an_incident_fails_for_a_silent_ca_whose_crl_the_member_has(fleet):
    fleet.run("provision")
    fleet.unreachable = {"safe"}

    stolen, _outcome = report_theft(fleet, fails_with="root.pem on safe")

    assert "certificate revoked" in fleet.verify(stolen)


@pytest.mark.full
def test_an_unrelated_ca_is_only_named_in_an_incident(fleet):
    fleet.run("provision")
    fleet.hosts["lab"] = {"keyops_issuer": {"authority": {"host": "lab", "key": "/ca.key", "certificate": "/ca.pem"}}}
    fleet.unreachable = {"lab"}
    fleet.variables["keyops_hosts"] = "all:!lab"

    stolen, outcome = report_theft(fleet)

    assert "the CA /ca.pem on lab" in outcome.screen
    assert "certificate revoked" in fleet.verify(stolen)


@pytest.mark.full
def test_a_crl_from_the_future_replaces_none_that_works(fleet, monkeypatch):
    fleet.run("provision")
    before = fleet.read("crl_file")
    later = times.now() + datetime.timedelta(minutes=90)
    with monkeypatch.context() as patch:
        patch.setattr(times, "now", lambda: later)
        revoke(fleet.issuing, fleet.members[1])
    # By its own clock, the CA has no reason to sign again.
    monkeypatch.setattr(crl_dates, "is_fresh", lambda *_arguments: True)

    fleet.run("rotate", "is not valid yet", limit="web1")

    assert fleet.read("crl_file") == before


@pytest.mark.full
def test_a_rebuilt_root_stays_until_its_certificates_are_replaced(fleet, tmp_path):
    for member in fleet.members:
        member["issuer"] = build_issuer(fleet.root, "safe")
    fleet.hosts["ca1"]["keyops_keys"] = []
    fleet.run("provision")
    shutil.rmtree(tmp_path / "safe")
    (tmp_path / "safe").mkdir(mode=0o700)
    fleet.root["lost"] = "replace"

    screen = fleet.run("provision").screen

    assert "keeps the root CN=Example root" in screen
    assert fleet.verify() == "OK"
    old = shutil.copy(fleet.members[1]["certificate"], tmp_path)
    fleet.run(
        "rotate", keyops_rotate_before=times.format_time(times.now() + datetime.timedelta(seconds=1)), limit="web1,web2"
    )
    assert fleet.verify() == "OK" != fleet.verify(old)
    assert fleet.read("ca_file").count("BEGIN") == fleet.read("crl_file").count("BEGIN") == 1


@pytest.mark.parametrize("variables", [{}, pytest.param({"keyops_serial": 1}, marks=pytest.mark.full)])
def test_the_ca_of_a_member_that_is_down_renews_its_crl_and_the_status_names_it(
    fleet, tmp_path, monkeypatch, variables
):
    fleet.members[0]["issuer"] = build_issuer(fleet.root, "safe")
    del fleet.members[0]["crl_file"]
    fleet.run("provision")
    assert "OLD CRL" not in fleet.run("status").screen
    [crl] = tmp_path.glob("ca1/ca-records/*/crl.pem")
    before = crl.read_text()
    later = times.now() + datetime.timedelta(days=15)
    monkeypatch.setattr(times, "now", lambda: later)
    fleet.unreachable = {"web2"}

    fleet.run("rotate", "No route to host", **variables)

    assert crl.read_text() != before
    assert "OLD CRL          web2:" in fleet.run("status").screen
    fleet.unreachable = set()
    fleet.run("rotate")
    assert "OLD CRL" not in fleet.run("status").screen


def test_both_reports_fail_for_an_expired_crl_in_a_members_file(fleet, monkeypatch):
    fleet.run("apply")
    later = times.now() + datetime.timedelta(days=31)
    monkeypatch.setattr(times, "now", lambda: later)

    fleet.run("status", "KL053")
    fleet.run("audit", "KL053")
    declared = fleet.members[0].copy()
    fleet.members[0].update(key=f"{declared['key']}.other", state="absent")
    assert "KL063" in fleet.run("status", "KL0").screen

    fleet.members[0].clear()
    fleet.members[0].update(declared)
    fleet.run("apply")
    fleet.run("status")


def test_an_item_limits_its_file_to_one_ca(fleet):
    member = fleet.members[0]
    member["crl_ca"] = {"host": "ca1", "certificate": fleet.issuing["certificate"]}
    fleet.run("provision", check_mode=True)
    fleet.run("provision")
    revoke(fleet.issuing, fleet.members[1])

    fleet.run("rotate", limit="web1")

    assert fleet.read("crl_file").count("BEGIN") == 1
    listed = openssl("crl", "-in", member["crl_file"], "-noout", "-text").decode()
    assert "Example issuing" in listed and "Serial Number" in listed
    member["crl_ca"]["certificate"] = "/mistyped.pem"
    fleet.run("provision", "crl_ca: no item with purpose ca", limit="web1")


@pytest.mark.full
def test_revocations_that_a_rebuilt_intermediate_hides_from_gnutls_fail_the_run(fleet, tmp_path, monkeypatch):
    fleet.members[0]["issuer"] = build_issuer(fleet.root, "safe")
    retired = fleet.add_member("web2", "retired")
    fleet.run("provision")
    revoke(fleet.issuing, retired)
    fleet.run("provision", limit="web1")
    (tmp_path / "ca1").rename(tmp_path / "backup")
    (tmp_path / "ca1").mkdir(mode=0o700)
    fleet.issuing["lost"] = "replace"
    later = times.now() + datetime.timedelta(hours=2)
    monkeypatch.setattr(times, "now", lambda: later)

    def provision(variables):
        return fleet.play(Run("provision", variables, limit="ca1,web1"), **fleet.variables)

    def restore_records(_problem):
        assert "certificate revoked" in fleet.verify(retired["certificate"], "-no_check_time")
        shutil.copytree(tmp_path / "backup/ca-records", tmp_path / "ca1/ca-records", dirs_exist_ok=True)

    problem_ends.check("hidden-revocations", provision, "Restore that CA's records", restore_records)


def test_a_kept_crl_of_a_lost_key_fails_the_run_if_it_lacks_a_revocation(fleet, tmp_path):
    fleet.members[0]["issuer"] = build_issuer(fleet.root, "safe")
    fleet.add_member("web2", "still-valid")
    fleet.run("provision")
    fleet.unreachable = {"web1"}
    stolen, _outcome = report_theft(fleet, fails_with="web1")
    fleet.unreachable = set()
    [last_crl] = tmp_path.glob("ca1/ca-records/*/crl.pem")
    lost_ca = shutil.copy(fleet.issuing["certificate"], tmp_path / "lost-ca.pem")
    Path(fleet.issuing["key"]).unlink()
    fleet.issuing["lost"] = "replace"
    fleet.run("provision", limit="ca1")

    def provision(variables):
        return fleet.play(Run("provision", variables, limit="web1"), **fleet.variables)

    def add_last_crl(_problem):
        assert fleet.verify(stolen) == "OK"
        fleet.variables["keyops_crls"] = [str(last_crl), str(lost_ca)]

    problem_ends.check("incomplete-kept-crl", provision, "Add the last CRL", add_last_crl)
    assert "certificate revoked" in fleet.verify(stolen)
    assert fleet.verify() == "OK"


@pytest.mark.full
def test_the_first_crl_of_a_limited_file_keeps_the_revocations_of_a_former_name(fleet):
    member = fleet.members[0]
    member["crl_ca"] = {"host": "ca1", "certificate": fleet.issuing["certificate"]}
    fleet.issuing["names"] = ["Issuing {key_id}"]
    fleet.run("provision")
    stolen, _outcome = report_theft(fleet)
    serial = openssl("x509", "-in", stolen, "-noout", "-serial").decode().strip().removeprefix("serial=")

    fleet.run("rotate", keyops_rotate_key_ids=[key_id(fleet.issuing["key"])])

    first = openssl("crl", "-in", member["crl_file"], "-noout", "-text").decode()
    assert key_id(fleet.issuing["key"])[:16] in first and serial in first
    assert fleet.read("crl_file").count("BEGIN") == 2
