# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A mail server and a person with the same kind of key, one vault, and a private CA of two tiers on a third host."""

from __future__ import annotations

import json
from pathlib import Path

from cryptography import x509
from simulation import pki
from simulation.player.runs import Outcome, Run
from simulation.runner import Simulation
from simulation.steps import agents

from issuers.new_fleet import NewFleet, build_issuer

HOST = "host"
PERSON = "person"


class MailOffice:
    """Only ``holder`` has a key, so the other one cannot keep the CA in order. The simulation lends clock and agents.

    Attributes:
        nightly: The playbook that keeps the holder's key current.
        ca: The item of the first issuing CA, whose first certificate is ``first_ca``.
    """

    def __init__(self, simulation: Simulation, holder: str, ca_host: str | None = "ca1") -> None:
        """Create the CAs. With ``ca_host`` None, the controller signs with their files."""
        self.simulation = simulation
        self.world = simulation.world
        self.holder = holder
        self.nightly = "rotate" if holder == HOST else "people"
        self._ca_host = ca_host
        self.directory = self.world.directory / "mail-office"
        self.directory.mkdir(mode=0o700)
        self.fleet = NewFleet(self.directory, "ca1", "mail1")
        for name, variables in self.fleet.hosts.items():
            variables["keyops_audit_paths"] = [str(self.directory / name)]
        self.variables = self.fleet.hosts["mail1"]
        self.root = self.fleet.declare("ca1", "root", "ca", "self_signed")
        self.ca = self.add_ca("issuing")
        self.first_ca = x509.load_pem_x509_certificate(Path(self.ca["certificate"]).read_bytes())

        self.outbox = self.directory / "mail1/state/people"
        if holder == HOST:
            item = self.fleet.declare("mail1", "mail", "smime_encryption", None, names=["anna@example.com"])
            del item["issuer"]
            item["reuse_key"] = False  # as a person's key
            self.certificate_path = Path(item["certificate"])
        else:
            self.variables["keyops_people"] = [{"id": "anna", "name": "Anna", "email": "anna@example.com"}]
            self.variables["keyops_people_keys"] = [{"purpose": "smime_encryption", "algorithm": "ec-p256"}]
            self.variables["keyops_people_plaintext_pages"] = True
            self.certificate_path = self.outbox / "certificates/anna_smime_encryption.pem"

    def add_ca(self, name: str, days: int = 900) -> dict:
        """Create an intermediate CA, make it the holder's issuer, and return its item."""
        ca = self.fleet.declare("ca1", name, "ca", build_issuer(self.root, self._ca_host, days=days))
        self.succeed("provision", "ca1")
        self.variables["keyops_issuer"] = build_issuer(ca, self._ca_host, days=365, crl_url=False)
        return ca

    def play(self, playbook: str, limit: str | None = None, check_mode: bool = False, **variables: object) -> Outcome:
        """Run a playbook a minute after the last one."""
        self.world.clock.advance(minutes=1)
        return self.fleet.play(
            Run(playbook, variables, limit, check_mode=check_mode),
            keyops_vault={"path": str(self.world.vault_path), "create": True},
            keyops_recovery_groups=self.world.office.build_groups(),
            keyops_audit_weak_keys="off",
        )

    def succeed(self, playbook: str, limit: str | None = None, **variables: object) -> Outcome:
        """Run a playbook that must succeed."""
        outcome = self.play(playbook, limit, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def supply(self) -> None:
        """Give the holder the first key."""
        self.succeed("provision" if self.holder == HOST else "people", "mail1")
        self.take_files()

    def run_nightly(self, **variables: object) -> Outcome:
        """Run the holder's nightly playbook, and put any new key into use."""
        outcome = self.succeed(self.nightly, "mail1", **variables)
        self.take_files()
        return outcome

    def take_files(self) -> int:
        """Take the waiting files, have their certificates published, and return their number."""
        files = list(self.outbox.glob("files/*.p12"))
        for path in (*files, *self.outbox.glob("pages/*.txt")):
            path.unlink()
        if files:
            self.succeed("people", "mail1")
        return len(files)

    def read_certificate(self) -> x509.Certificate:
        """Return the certificate to which others encrypt."""
        return x509.load_pem_x509_certificate(self.certificate_path.read_bytes())

    def read_key_id(self) -> str:
        """Return the ID of its key."""
        return pki.compute_key_id(self.read_certificate().public_key())

    def read_status(self) -> dict:
        """Return the status file's content, even if the playbook fails."""
        path = self.directory / "status.json"
        path.unlink(missing_ok=True)
        self.play("status", keyops_status_file=str(path))
        return json.loads(path.read_text())

    def write_off(self) -> None:
        """Lose and replace all agents, and write off the key in use."""
        for agent in self.world.office.list_current():
            agent.has_keys = False
        agents.report_lost_agents(self.simulation, replaces=True)
        self.succeed("agents", keyops_write_off=self.read_key_id(), keyops_reason="quorum lost")
