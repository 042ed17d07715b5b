# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A playbook that imports compromise may pass the hosts' roots itself, and may finish the work in later plays."""

import shutil
import subprocess
from pathlib import Path

import pytest
from issuers import authorities
from plays.project import Project


@pytest.mark.full
def test_a_crl_file_is_updated_with_the_roots_of_the_importing_playbook(tmp_path):
    project = Project(tmp_path)
    root = {"key": f"{project.keys}/root.key", "purpose": "ca", "names": ["Root"], "issuer": "self_signed"}
    authority = {"host": "ca1", "key": root["key"], "certificate": f"{project.keys}/root.pem"}
    member = {"key": f"{project.keys}/www.key", "purpose": "tls_server", "names": ["www.example.com"]}
    member.update(issuer={"authority": authority}, crl_file=f"{project.keys}/crls.pem", verify=False)
    project.hosts = {"ca1": {"keyops_keys": [root]}, "web1": {"keyops_keys": [member]}}
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    roots = {"keyops_trusted_roots": [{"host": "ca1", "certificate": authority["certificate"]}]}

    project.run_imported("provision", roots).require_success()
    stolen = str(shutil.copy(project.keys / "www.pem", tmp_path / "stolen.pem"))
    theft = {"keyops_compromised_certificate": stolen, "keyops_reason": "stolen"}
    project.run_imported("compromise", {**roots, **theft}).require_success()

    trust = ["-CAfile", authority["certificate"], "-crl_check", "-CRLfile", member["crl_file"]]
    verified = subprocess.run(["openssl", "verify", *trust, stolen], capture_output=True, text=True, check=False)
    assert "certificate revoked" in verified.stderr


class Incident:
    """A stolen client certificate, and a server whose key and ``crl_file`` only the team's own play declares."""

    def __init__(self, directory):
        self.project = Project(directory)
        self.ca = authorities.authority(directory / "ca")
        keys = self.project.keys
        client = {"key": f"{keys}/client.key", "purpose": "tls_client", "names": ["client.example.com"]}
        server = {"key": f"{keys}/api.key", "purpose": "tls_server", "names": ["api.example.com"]}
        server["crl_file"] = self.crl_file = f"{keys}/crls.pem"
        self.project.hosts["web1"] = {"keyops_keys": [client]}
        self.project.variables.update(
            keyops_vault={"path": f"{directory}/vault/vault.db", "create": True},
            keyops_issuer={"authority": {"key": str(self.ca.key), "certificate": str(self.ca.certificate)}},
            keyops_trusted_roots=[str(self.ca.certificate)],
        )
        call = {"include_role": {"name": "keyops.lifecycle.provision"}, "vars": {"keyops_keys": [server]}}
        self.own_play = {"hosts": "web1", "gather_facts": False, "tasks": [call]}
        self.run({"import_playbook": "keyops.lifecycle.provision"}, self.own_play).require_success()
        self.stolen = str(shutil.copy(keys / "client.pem", directory / "stolen.pem"))

    def run(self, *plays):
        return self.project.run_file(self.project.write("site.yml", list(plays)))

    def report(self, *later_plays, **variables):
        theft = {"keyops_compromised_certificate": self.stolen, "keyops_reason": "stolen", **variables}
        return self.run({"import_playbook": "keyops.lifecycle.compromise", "vars": theft}, *later_plays)

    def is_rejected(self):
        trust = ["-crl_check", "-CRLfile", self.crl_file]
        return "revoked" in authorities.verify_with_openssl(self.ca.certificate, Path(self.stolen).read_text(), *trust)


@pytest.mark.full
def test_the_teams_later_play_finishes_the_work_for_which_compromise_fails(tmp_path):
    incident = Incident(tmp_path)
    assert "still accepts a revoked certificate" in incident.report().require_failure()
    assert not incident.is_rejected()

    output = incident.report({"import_playbook": "keyops.lifecycle.status"}, incident.own_play).require_failure()
    assert "localhost, which has failed in an earlier play" in output
    assert incident.is_rejected()
    incident.report().require_success()


@pytest.mark.full
def test_other_remaining_work_ends_the_run_before_the_later_plays(tmp_path):
    incident = Incident(tmp_path)
    output = incident.report(incident.own_play, keyops_compromised_keys=["1" * 64]).require_failure()
    assert "Correct the key ID" in output
    assert not incident.is_rejected()


@pytest.mark.full
def test_a_notify_file_that_ends_the_play_leaves_the_crl_file_open(tmp_path):
    incident = Incident(tmp_path)
    ending = {"meta": "end_play", "when": "__keyops_distributes_after is defined"}
    host = incident.project.hosts["web1"]
    host["keyops_keys"] += incident.own_play["tasks"][0]["vars"]["keyops_keys"]
    host["keyops_rotation_notify"] = str(incident.project.write("notify.yml", [ending]))
    assert "its host has not finished the play" in incident.report().require_failure()

    del host["keyops_rotation_notify"]
    incident.report().require_success()
    assert incident.is_rejected()


@pytest.mark.full
def test_a_notify_file_that_ends_the_host_is_named_as_the_cause(tmp_path):
    incident = Incident(tmp_path)
    notify = incident.project.write("notify.yml", [{"meta": "end_host"}])
    incident.project.hosts["web1"]["keyops_rotation_notify"] = str(notify)

    assert "web1: one of your own tasks has ended this host" in incident.report().require_failure()
