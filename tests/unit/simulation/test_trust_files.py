# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""provision, rotate and compromise keep the members' ca_file and crl_file current."""

import shutil
import subprocess
from pathlib import Path

import pytest
from issuers.new_fleet import NewFleet, build_issuer
from simulation.player.runs import Run

pytestmark = pytest.mark.system


class MutualTlsFleet(NewFleet):
    """An offline root, an intermediate, and two members."""

    def __init__(self, directory):
        super().__init__(directory, "web1", "web2", "ca1", "safe")
        self.root = self.declare("safe", "root", "ca", "self_signed")
        self.issuing = self.declare("ca1", "issuing", "ca", build_issuer(self.root, "safe", days=900, offline=True))
        self.members = [self.add_member(host, host) for host in ("web1", "web2")]
        self.variables = {
            "keyops_trusted_roots": [{"host": "safe", "certificate": self.root["certificate"]}],
            "keyops_vault": {"backend": "sqlite", "path": f"{directory}/vault.db"},
        }
        for host, variables in self.hosts.items():
            variables["keyops_audit_paths"] = [f"{directory}/{host}"]

    def add_member(self, host, name, **options):
        files = {option: f"{self.directory}/{host}/trust/{option}.pem" for option in ("ca_file", "crl_file")}
        return self.declare(host, name, "tls_client", build_issuer(self.issuing, "ca1"), **{**files, **options})

    def run(self, playbook, fails_with=None, limit=None, check_mode=False, **variables):
        outcome = self.play(Run(playbook, variables, limit, check_mode), **self.variables)
        assert outcome.succeeded == (fails_with is None), outcome.message
        assert (fails_with or "") in outcome.message
        return outcome

    def read(self, option):
        return Path(self.members[0][option]).read_text()

    def verify(self, certificate=None):
        """Return what OpenSSL reports for a peer's certificate with the first member's files."""
        path = certificate or self.members[1]["certificate"]
        files = ["-CAfile", self.members[0]["ca_file"], "-CRLfile", self.members[0]["crl_file"]]
        command = ["openssl", "verify", "-crl_check_all", *files, "-untrusted", path, path]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return done.stderr if done.returncode else "OK"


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


def test_compromise_of_one_host_updates_the_others(fleet):
    fleet.run("provision")
    before = fleet.read("crl_file")
    fleet.play(Run("compromise", {"keyops_compromised_host": "web2", "keyops_reason": "theft"}), **fleet.variables)
    assert "certificate revoked" in fleet.verify()
    assert Path(fleet.members[1]["crl_file"]).read_text() == before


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
