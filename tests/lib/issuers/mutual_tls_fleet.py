# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A private CA whose members verify each other, for the playbooks in process."""

import subprocess
from pathlib import Path

from simulation.player.runs import Run

from issuers.new_fleet import NewFleet, build_issuer


class MutualTlsFleet(NewFleet):
    """An offline root, an intermediate, and two members."""

    def __init__(self, directory):
        super().__init__(directory, "web1", "web2", "ca1", "safe")
        self.root = self.declare("safe", "root", "ca", "self_signed")
        self.issuing = self.declare("ca1", "issuing", "ca", build_issuer(self.root, "safe", days=900, offline=True))
        self.members = [self.add_member(host, host) for host in ("web1", "web2")]
        self.variables = {
            "keyops_trusted_roots": [{"host": "safe", "certificate": self.root["certificate"]}],
            "keyops_vault": {"backend": "sqlite", "path": f"{directory}/vault.db", "create": True},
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

    def verify(self, certificate=None, *options):
        """Return what OpenSSL reports for a peer's certificate with the first member's files."""
        path = certificate or self.members[1]["certificate"]
        files = ["-CAfile", self.members[0]["ca_file"], "-CRLfile", self.members[0]["crl_file"]]
        command = ["openssl", "verify", "-crl_check_all", *options, *files, "-untrusted", path, path]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return done.stderr if done.returncode else "OK"
