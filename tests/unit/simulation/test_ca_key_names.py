# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""After a CA gets a new key, its members' files serve GnuTLS and Java if each key has its own name."""

import shutil
from pathlib import Path

import pytest
from issuers.new_fleet import NewFleet, build_issuer
from issuers.other_verifiers import verify_with_gnutls, verify_with_java
from key_files.post_quantum_files import compute_key_id
from simulation.player.runs import Run

pytestmark = pytest.mark.needs("gnutls-bin", "openjdk-17-jre-headless")


class Fleet(NewFleet):
    """A root and an intermediate on ca1, and the member web1."""

    def __init__(self, directory, root_name, issuing_name):
        super().__init__(directory, "ca1", "web1")
        self.root = self.declare("ca1", "root", "ca", "self_signed", names=[root_name])
        self.issuing = self.declare("ca1", "issuing", "ca", build_issuer(self.root, "ca1"), names=[issuing_name])
        files = {option: f"{directory}/web1/{option}.pem" for option in ("ca_file", "crl_file")}
        self.member = self.declare("web1", "www", "tls_client", build_issuer(self.issuing, "ca1", days=90), **files)
        for host, variables in self.hosts.items():
            variables["keyops_audit_paths"] = [f"{directory}/{host}"]

    def run(self, playbook, check_mode=False, **variables):
        outcome = self.play(
            Run(playbook, variables, None, check_mode),
            keyops_trusted_roots=[{"host": "ca1", "certificate": self.root["certificate"]}],
            keyops_vault={"backend": "sqlite", "path": f"{self.directory}/vault.db", "create": True},
        )
        assert outcome.succeeded, outcome.message
        return outcome

    def replace_key(self, item, check_mode=False):
        key_id = compute_key_id(Path(item["key"]).read_bytes())
        return self.run("rotate", check_mode, keyops_rotate_key_ids=[key_id])

    def copy_certificate(self):
        return shutil.copy(self.member["certificate"], f"{self.directory}/earlier.pem")

    def verify(self, *chains):
        """Return the verdicts on which GnuTLS and Java agree."""
        files = (self.member["ca_file"], self.member["crl_file"], chains)
        verdicts = verify_with_java(*files)
        assert verify_with_gnutls(*files) == verdicts
        return verdicts


def test_a_former_key_with_its_own_name_still_revokes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    fleet = Fleet(tmp_path, "Root {key_id}", "Issuing {key_id}")
    fleet.run("provision", check_mode=True)
    fleet.run("provision")
    earlier = fleet.copy_certificate()
    fleet.replace_key(fleet.issuing, check_mode=True)
    assert "Java" not in fleet.replace_key(fleet.issuing).screen
    assert Path(earlier).read_text() != Path(fleet.member["certificate"]).read_text()
    assert fleet.verify(earlier, fleet.member["certificate"]) == ["VALID", "VALID"]
    assert not fleet.run("provision", check_mode=True).changed
    assert not fleet.run("rotate").changed

    fleet.run("compromise", keyops_compromised_certificate=earlier, keyops_reason="stolen")
    assert fleet.verify(earlier, fleet.member["certificate"]) == ["REVOKED", "VALID"]
    fleet.run("audit", keyops_audit_crypttab="", keyops_audit_weak_keys="off")


@pytest.mark.full
def test_a_new_root_key_gets_its_own_name(tmp_path):
    fleet = Fleet(tmp_path, "Root {key_id}", "Issuing {key_id}")
    fleet.run("provision")
    earlier = fleet.copy_certificate()
    assert "Java" not in fleet.replace_key(fleet.root).screen
    assert Path(fleet.member["ca_file"]).read_text().count("BEGIN") == 2
    assert fleet.verify(earlier, fleet.member["certificate"]) == ["VALID", "VALID"]


def test_a_new_key_under_the_same_name_warns_once_with_a_remedy_that_works(tmp_path):
    fleet = Fleet(tmp_path, "Root CA", "Issuing CA")
    assert "Java" not in fleet.run("provision").screen
    assert "2 keys of the CA CN=Issuing CA. Java" in fleet.replace_key(fleet.issuing).screen
    assert "Java" not in fleet.run("rotate").screen

    fleet.issuing["names"] = ["Issuing CA {key_id}"]
    assert "Java" not in fleet.run("provision").screen
    assert "Java" not in fleet.run("rotate").screen
    assert fleet.verify(fleet.member["certificate"]) == ["VALID"]
