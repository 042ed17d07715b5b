# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The same events happen to the keys of the inventory and of two roles, and openssl verifies the same results."""

from __future__ import annotations

import json
import re
import secrets
import shutil
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

import pytest
from agents import first_proofs
from faults.outside import key_id
from issuers import authorities
from plays import host_side, story
from plays.local_play import CHECKOUT
from plays.project import Project

pytestmark = [pytest.mark.full, pytest.mark.needs("root"), pytest.mark.needs("faketime")]

_COLLECTION_ROLE = "collections/ansible_collections/acme/apps/roles/shop"
_APPLY = {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}}
_HOST = ("-e", "keyops_host=web1", "-e", "keyops_reason=test")
#: On this day, the certificates are due and the CRLs have expired.
_RENEWAL_DAY = 20
_LIFETIMES = {"days": 24, "crl_days": 15}


@dataclass(frozen=True)
class Application:
    """A directory with a TLS key, its trust files, and an archived key whose passphrase is in the environment."""

    name: str
    directory: Path
    ca: authorities.CaFiles
    passphrase: str

    @property
    def secret(self) -> dict[str, str]:
        return {f"{self.name.upper()}_PASSPHRASE": self.passphrase}

    @property
    def issuer(self) -> dict:
        return {"authority": {"key": str(self.ca.key), "certificate": str(self.ca.certificate), **_LIFETIMES}}

    def declare(self) -> dict[str, object]:
        """Return the variables that the items use."""
        (variable,) = self.secret
        passphrase = f"{{{{ lookup('ansible.builtin.env', '{variable}', default=undef()) }}}}"
        return {f"{self.name}_dir": str(self.directory), f"{self.name}_passphrase": passphrase}

    def list_items(self) -> list[dict]:
        directory = f"{{{{ {self.name}_dir }}}}"
        tls = {
            "key": f"{directory}/tls.key",
            "purpose": "tls_server",
            "names": [f"{self.name}.example.com"],
            "ca_file": f"{directory}/roots.pem",
            "crl_file": f"{directory}/crls.pem",
            "verify": False,  # no server uses it
        }
        archived = {
            "key": f"{directory}/data.key",
            "usage": "key_agreement",
            "passphrase": f"{{{{ {self.name}_passphrase }}}}",
            "owner": "nobody",
            "mode": "0640",
        }
        return [tls, archived]

    def read_archived_key(self) -> bytes:
        """Return the public key, after checking the file's encryption, owner and mode."""
        file = self.directory / "data.key"
        assert "BEGIN ENCRYPTED PRIVATE KEY" in file.read_text()
        assert (file.owner(), file.stat().st_mode & 0o777) == ("nobody", 0o640)
        return host_side.openssl("pkey", "-in", file, "-passin", "stdin", "-pubout", stdin=self.passphrase.encode())

    def read_tls_key(self, day: int = 0) -> bytes:
        """Return the public key, after checking that it has a valid certificate for the application's name."""
        public_key = host_side.openssl("pkey", "-in", self.directory / "tls.key", "-pubout")
        certificate = self.directory / "tls.pem"
        assert host_side.openssl("x509", "-in", certificate, "-noout", "-pubkey") == public_key
        name = ("-verify_hostname", f"{self.name}.example.com")
        host_side.openssl("verify", "-no_check_time", "-CAfile", self.ca.certificate, *name, certificate)
        assert self.verify(certificate, day).endswith(": OK\n")
        return public_key

    def verify(self, certificate: Path, day: int = 0) -> str:
        """Return what openssl reports for a peer's certificate, with this application's trust files."""
        trust = ["-CAfile", self.directory / "roots.pem", "-CRLfile", self.directory / "crls.pem", "-crl_check"]
        clock = ["-attime", str(int(time.time()) + day * 86400)]
        command = ["openssl", "verify", *trust, *clock, certificate]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout


class Fleet:
    """One host with three applications.

    The inventory has all lists. A collection's role passes on shop's, and another role wiki's, which has its own CA.
    """

    def __init__(self, directory: Path) -> None:
        self.project = Project(directory)
        self.vault = directory / "vault/vault.db"
        self.agents = [story.make_agent(directory, name, "EC:P-256", days=900) for name in ("anna", "ben")]
        common_ca = authorities.authority(directory / "common-ca", days=900)
        wiki_ca = authorities.authority(directory / "wiki-ca", days=900)
        self.applications = [
            Application(name, self.project.keys / name, ca, secrets.token_hex(12))
            for name, ca in (("mail", common_ca), ("shop", common_ca), ("wiki", wiki_ca))
        ]
        self._write_roles()
        self._write_inventory()

    def _write_roles(self) -> None:
        for role, name in ((_COLLECTION_ROLE, "shop"), ("roles/wiki", "wiki")):
            call = {**_APPLY, "vars": {"keyops_keys": f"{{{{ keyops_keys__{name} }}}}"}}
            self.project.write(f"{role}/tasks/main.yml", [call])

    def _write_inventory(self) -> None:
        mail, shop, wiki = self.applications
        wiki_tls, wiki_archived = wiki.list_items()
        self.project.hosts["web1"] = {
            **mail.declare(),
            **shop.declare(),
            **wiki.declare(),
            "keyops_keys": mail.list_items(),
            "keyops_keys__shop": shop.list_items(),
            "keyops_keys__wiki": [{**wiki_tls, "issuer": wiki.issuer}, wiki_archived],
        }
        self.project.variables.update(
            keyops_strict=True,
            keyops_vault={"path": str(self.vault), "create": True},
            keyops_issuer=mail.issuer,
            keyops_trusted_roots=[str(mail.ca.certificate), str(wiki.ca.certificate)],
        )
        self.appoint(self.agents)
        self.give_secrets(*self.applications)

    def appoint(self, agents: list[story.Agent]) -> None:
        self.agents = agents
        group = {"name": "office", "threshold": 2, "agents": [agent.option() for agent in agents]}
        self.project.variables["keyops_recovery_groups"] = [group]

    def give_secrets(self, *applications: Application) -> None:
        """Let the following runs read the passphrases of only these applications."""
        collections = f"{CHECKOUT}/.build/collections:{self.project.directory}/collections"
        self.project.environment = {"ANSIBLE_COLLECTIONS_PATH": collections}
        for application in applications:
            self.project.environment.update(application.secret)

    def run(self, playbook: str, *arguments: str) -> str:
        return self.project.run(playbook, *arguments).require_success()

    def deploy(self) -> None:
        """Run each role with only its own secret, and then the playbook provision."""
        _mail, shop, wiki = self.applications
        for role, application in (("acme.apps.shop", shop), ("wiki", wiki)):
            self.give_secrets(application)
            self.project.play(role).require_success()
        self.give_secrets(*self.applications)
        self.run("provision")

    def approve(self, output: str) -> None:
        """Let the current agents approve the one recovery request that a run has printed."""
        (request_id,) = set(re.findall(r"Request ID: ([0-9a-f]{64})", output))
        for agent in self.agents:
            agent.approve(self.vault, request_id, "web1")

    def read_archived_keys(self) -> list[bytes]:
        return [application.read_archived_key() for application in self.applications]

    def read_tls_keys(self) -> set[bytes]:
        return {application.read_tls_key(self.project.days_later) for application in self.applications}

    def copy_certificates(self, label: str) -> list[Path]:
        copies = []
        for application in self.applications:
            copy = self.project.directory / f"{label}-{application.name}.pem"
            copies.append(shutil.copyfile(application.directory / "tls.pem", copy))
        return copies


def test_the_keys_of_roles_fare_like_those_of_the_inventory(tmp_path: Path) -> None:
    fleet = Fleet(tmp_path)
    fleet.deploy()
    archived_keys = fleet.read_archived_keys()

    _check_without_secrets(fleet)
    _lose_and_recover(fleet)
    assert fleet.read_archived_keys() == archived_keys
    _steal(fleet)
    _change_agents(fleet)
    _reinstall_host(fleet)
    assert fleet.read_archived_keys() == archived_keys
    _renew(fleet)
    _retire_host(fleet)


def _check_without_secrets(fleet: Fleet) -> None:
    fleet.give_secrets()
    fleet.run("validate")
    assert "3 recoverable" in fleet.run("status")
    fleet.give_secrets(*fleet.applications)


def _lose_and_recover(fleet: Fleet) -> None:
    lost = [application.directory / "data.key" for application in fleet.applications]
    for file in lost:
        file.unlink()

    audit = fleet.project.run("audit").require_failure()
    assert [file for file in lost if str(file) not in audit] == []

    fleet.approve(fleet.run("request", *_HOST))
    fleet.run("recover", *_HOST)


def _steal(fleet: Fleet) -> None:
    """Report all TLS keys as stolen. Each application must then refuse each of their certificates."""
    stolen_keys = fleet.read_tls_keys()
    certificates = fleet.copy_certificates("stolen")
    key_ids = [key_id(application.directory / "tls.key") for application in fleet.applications]

    fleet.run("compromise", "-e", json.dumps({"keyops_compromised_keys": key_ids, "keyops_reason": "theft"}))

    assert fleet.read_tls_keys().isdisjoint(stolen_keys)
    for application in fleet.applications:
        for certificate in certificates:
            assert "certificate revoked" in application.verify(certificate), (application.name, certificate)


def _change_agents(fleet: Fleet) -> None:
    """Replace Anna with Berta. The next recovery needs Berta's share of every key."""
    anna, ben = fleet.agents
    berta = story.make_agent(fleet.project.directory, "berta", "EC:P-256", days=900)
    fleet.appoint([berta, ben])
    anna.hand_over(fleet.vault, berta)
    berta.take_over(fleet.vault, anna)

    # It then waits for the agents' decision to destroy Anna's shares.
    assert "Completed the replacement of anna" in fleet.project.run("agents").require_failure()

    fleet.run("archive")
    assert "3 recoverable" in fleet.run("status")


def _reinstall_host(fleet: Fleet) -> None:
    former_keys = fleet.read_tls_keys()
    shutil.rmtree(fleet.project.directory / "state-web1")
    for application in fleet.applications:
        shutil.rmtree(application.directory)

    fleet.approve(fleet.run("restore_host", *_HOST))
    fleet.run("restore_host", *_HOST)
    fleet.deploy()

    assert fleet.read_tls_keys().isdisjoint(former_keys)


def _renew(fleet: Fleet) -> None:
    former_keys = fleet.read_tls_keys()
    fleet.project.days_later = _RENEWAL_DAY
    for application in fleet.applications:
        assert "CRL has expired" in application.verify(application.directory / "tls.pem", _RENEWAL_DAY)

    fleet.run("rotate")

    assert fleet.read_tls_keys().isdisjoint(former_keys)
    fleet.run("audit")


def _retire_host(fleet: Fleet) -> None:
    certificates = fleet.copy_certificates("retired")

    first_proofs.add(fleet.vault, [agent.folder for agent in fleet.agents])
    fleet.run("retire_host", *_HOST)

    assert list(fleet.project.keys.rglob("*.key")) == []
    for application, certificate in zip(fleet.applications, certificates, strict=True):
        (crl,) = application.ca.folder.glob("ca-records/*/crl.pem")
        serial = host_side.openssl("x509", "-in", certificate, "-noout", "-serial").strip().removeprefix(b"serial=")
        assert serial in host_side.openssl("crl", "-in", crl, "-noout", "-text")
