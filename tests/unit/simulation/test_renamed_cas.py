# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA whose name is corrected locks out none of its certificates."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from issuers.new_fleet import NewFleet, build_issuer
from simulation.player.runs import Run


class Fleet(NewFleet):
    """A root and an intermediate on ca1, and a member. ``first`` is a copy of the member's first certificate."""

    def __init__(self, directory, ca_host):
        super().__init__(directory, "ca1", "web1")
        self.root = self.declare("ca1", "root", "ca", "self_signed")
        self.issuing = self.declare("ca1", "issuing", "ca", build_issuer(self.root, ca_host, days=900))
        files = {option: f"{directory}/web1/{option}.pem" for option in ("ca_file", "crl_file")}
        self.member = self.declare("web1", "www", "tls_client", build_issuer(self.issuing, ca_host), **files)
        self.run("provision")
        self.first = shutil.copy(self.member["certificate"], directory)

    def run(self, playbook, **variables):
        roots = [{"host": "ca1", "certificate": self.root["certificate"]}]
        vault = {"path": f"{self.directory}/vault/vault.db", "create": True}
        outcome = self.play(Run(playbook, variables), keyops_trusted_roots=roots, keyops_vault=vault)
        assert outcome.succeeded, outcome.message
        return outcome

    def accepts(self, path):
        files = ["-CAfile", self.member["ca_file"], "-CRLfile", self.member["crl_file"]]
        command = ["openssl", "verify", "-crl_check_all", *files, "-untrusted", path, path]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


@pytest.fixture(params=["ca1", None])
def fleet(request, tmp_path):
    return Fleet(tmp_path, request.param)


def test_the_certificates_of_a_renamed_intermediate_are_due_and_stay_valid(fleet):
    for names in fleet.directory.glob("ca1/ca-records/*/names"):  # as release 1.3.0 leaves the records
        shutil.rmtree(names)
    fleet.issuing["names"] = ["Corrected"]
    fleet.run("provision")
    assert fleet.accepts(fleet.first)
    assert "its CA has a new name" in fleet.run("rotate").screen
    assert Path(fleet.member["certificate"]).read_text().endswith(Path(fleet.issuing["certificate"]).read_text())
    assert fleet.accepts(fleet.first) and fleet.accepts(fleet.member["certificate"])
    assert not fleet.run("rotate").changed


def test_a_former_issuer_revokes_while_its_item_is_declared(tmp_path):
    fleet = Fleet(tmp_path, "ca1")
    second = fleet.declare("ca1", "issuing2", "ca", build_issuer(fleet.root, "ca1", days=900))
    fleet.run("provision")
    fleet.member["issuer"] = build_issuer(second, "ca1")
    theft = {
        "keyops_compromised_certificate": fleet.first,
        "keyops_reason": "a test",
        "keyops_audit_paths": [str(tmp_path / "web1")],
        "keyops_audit_crypttab": "",
        "keyops_compromise_report": str(tmp_path / "report.txt"),
    }
    fleet.run("compromise", **theft)
    assert not fleet.accepts(fleet.first)
    assert fleet.accepts(fleet.member["certificate"])


def test_a_root_stays_trusted_under_its_former_name(fleet):
    Path(fleet.root["certificate"]).unlink()  # otherwise provision refuses to rename a root
    Path(fleet.member["ca_file"]).unlink()
    Path(fleet.member["crl_file"]).unlink()
    fleet.root["names"] = ["Corrected"]
    fleet.run("provision")
    assert Path(fleet.root["certificate"]).read_text() in Path(fleet.member["ca_file"]).read_text()
    assert fleet.accepts(fleet.first)
    assert "a root that has a new name" in fleet.run("rotate").output
    assert fleet.accepts(fleet.first) and fleet.accepts(fleet.member["certificate"])


def test_the_audit_does_not_take_a_former_names_certificate_for_one_in_use(tmp_path):
    fleet = Fleet(tmp_path, "ca1")
    fleet.issuing["names"] = ["Corrected"]
    fleet.issuing["issuer"]["authority"]["days"] = 400
    fleet.run("provision")
    policy = {"version": 1, "usages": {"certificate_signing": {"certificate_max_validity": "500d"}}}
    options = {"keyops_audit_paths": [f"{tmp_path}/ca1"], "keyops_audit_crypttab": "", "keyops_audit_weak_keys": "off"}
    fleet.play(Run("audit", limit="ca1"), keyops_policy=policy, **options)
    (report,) = tmp_path.rglob("audit.json")
    too_long = [row["place"] for row in json.loads(report.read_text())["findings"] if row["id"] == "KL023"]
    assert too_long == [fleet.root["key"]]
