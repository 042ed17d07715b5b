# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The life of the role website of examples/team, on two SSH hosts with nginx.

The role calls apply, and the inventory does not name it. A TLS client checks what nginx serves after each event.
"""

from __future__ import annotations

import json
import re
import shlex
import shutil
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from issuers.authorities import authority
from plays import story
from plays.web_fleet import CHECKOUT, WebFleet, start_web_fleet
from rotation.scheduling import ScheduleController

pytestmark = pytest.mark.full

HOSTS = ("host1", "host2")
KEY = "/etc/keyops/tls.key"
CERTIFICATE = "/etc/keyops/tls.pem"
ARCHIVED_KEY = "/etc/keyops/uploads.key"
CONFIGURATION = "/etc/nginx/conf.d/website.conf"
FIRST_HOST = ("--limit", "host1")
RECOVER = ("-e", "keyops_apply_recover=true")


class Website:
    """The example's play and roles, with a vault file and a CA on the controller."""

    def __init__(self, fleet: WebFleet) -> None:
        self.fleet = fleet
        self.scene = story.create_scene(fleet.folder / "scene")
        self.ca = authority(fleet.folder / "ca", days=900)
        shutil.copytree(CHECKOUT / "examples/team/roles", fleet.folder / "roles")
        shutil.copy(CHECKOUT / "examples/team/site.yml", fleet.folder)
        variables = {
            "ansible_become": True,
            "keyops_strict": True,
            "keyops_vault": {"path": str(self.scene.vault_path), "create": True},
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_issuer": {"authority": {"key": str(self.ca.key), "certificate": str(self.ca.certificate)}},
            "keyops_audit_paths": ["/etc/keyops"],
        }
        self.inventory = fleet.folder / "inventory.json"
        self.inventory.write_text(json.dumps({"web": {"hosts": {host: {} for host in HOSTS}, "vars": variables}}))

    def deploy(self, *arguments: str, code: int = 0) -> str:
        return self.fleet.play("site.yml", *arguments, code=code)

    def fetch_served(self, host: str = "host1") -> x509.Certificate:
        """Return the host's installed certificate, once a client that checks its chain and name gets it from nginx."""
        served = self.fleet.await_served(host, f"{host}.example.com", self.ca.certificate, CERTIFICATE)
        return x509.load_pem_x509_certificate(served.encode())

    def describe_archived_key(self) -> str:
        """Return the owner, mode and public key of the first host's archived key."""
        return self.fleet.shell("host1", f"stat -c '%U %a' {ARCHIVED_KEY}; openssl pkey -pubout -in {ARCHIVED_KEY}")

    def hash_files(self) -> str:
        return self.fleet.shell("host1", "find /etc/keyops /etc/nginx -type f -exec sha256sum {} + | sort")

    def list_revoked(self) -> set[int]:
        """Return the serial numbers in the CA's CRL."""
        crl = x509.load_pem_x509_crl(next(self.ca.folder.rglob("crl.pem")).read_bytes())
        return {entry.serial_number for entry in crl}

    def request_and_approve(self, output: str) -> None:
        """Run the last request command in a run's output, and let a quorum approve."""
        options = re.findall(r"keyops\.lifecycle\.request((?: -e [^\s\"\\]+)+)", output)[-1]
        self.approve(self.fleet.play("keyops.lifecycle.request", *shlex.split(options)))

    def approve(self, requested: str) -> None:
        """Let a quorum approve the request in a run's output."""
        request_id = re.findall(r"Request ID: (\w+)", requested)[0]
        for agent in self.scene.agents[:2]:
            agent.approve(self.scene.vault_path, request_id, "host1")

    def age_certificate(self) -> None:
        """Give the first host the certificate that it would have after 40 of 45 days."""
        current = self.fetch_served()
        now = datetime.now(UTC)
        builder = x509.CertificateBuilder(
            issuer_name=current.issuer,
            subject_name=current.subject,
            public_key=current.public_key(),
            serial_number=x509.random_serial_number(),
            extensions=list(current.extensions),
        )
        builder = builder.not_valid_before(now - timedelta(days=40)).not_valid_after(now + timedelta(days=5))
        ca_key = serialization.load_pem_private_key(self.ca.key.read_bytes(), None)
        aged = builder.sign(ca_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
        self.fleet.shell("host1", f"printf %s '{aged}' >{CERTIFICATE}; service nginx reload")


def test_the_teams_play_manages_the_keys_of_its_role(tmp_path: Path) -> None:
    with start_web_fleet("team-role", len(HOSTS), tmp_path) as fleet:
        website = Website(fleet)
        fleet.play("keyops.lifecycle.prepare")
        _deploy_first(website)
        _preview_and_apply_with_tags(website)
        _renew_in_a_job(website)
        _roll_back_rejected_certificate(website)
        _recover_lost_key(website)
        _replace_lost_tls_key(website)
        _restore_reinstalled_host(website)
        _replace_stolen_key(website)
        assert _count_changes(website.deploy()) == [0, 0]


def _count_changes(output: str) -> list[int]:
    return [int(count) for count in re.findall(r"changed=(\d+)", output.split("PLAY RECAP")[-1])]


def _deploy_first(website: Website) -> None:
    website.deploy("--check", "--diff", *FIRST_HOST)
    website.fleet.shell("host1", "test ! -e /etc/keyops")

    website.deploy()

    assert website.fetch_served("host1").public_key() != website.fetch_served("host2").public_key()
    assert website.describe_archived_key().startswith("www-data 600\n")


def _preview_and_apply_with_tags(website: Website) -> None:
    """Change the TLS key's algorithm. The tag selects the keys, and leaves an edit of the configuration alone."""
    edit = (*FIRST_HOST, "-e", "website_algorithm=ec-p384")
    website.fleet.shell("host1", f"echo '# edited' >>{CONFIGURATION}")
    files = website.hash_files()

    preview = website.deploy(*edit, "--check", "--diff", "--tags", "keys")
    assert _count_changes(preview) != [0]
    assert "PRIVATE KEY" not in preview
    assert website.hash_files() == files

    website.deploy(*edit, "--tags", "keys")
    assert website.fetch_served().public_key().key_size == 384
    website.fleet.shell("host1", f"grep -q edited {CONFIGURATION}")

    host_vars = website.fleet.folder / "host_vars"
    host_vars.mkdir()
    (host_vars / "host1.yml").write_text("website_algorithm: ec-p384\n")


def _renew_in_a_job(website: Website) -> None:
    """Run the play as an installed job, in a night in which only the first host's certificate is due."""
    folder = website.fleet.folder
    (folder / "controller").mkdir()
    controller = ScheduleController(folder / "controller", website.scene)
    job = controller.job("keys", website.inventory, playbook=str(folder / "site.yml"), directory=str(folder))
    job["inventory"].insert(0, str(website.fleet.files / "inventory.yml"))
    controller.apply([{**job, "arguments": ["--tags", "keys"]}])
    website.age_certificate()
    due, current = website.fetch_served("host1"), website.fetch_served("host2")

    assert controller.run("keys") == 0, controller.log("keys")

    renewed = website.fetch_served("host1")
    assert renewed.public_key() != due.public_key()
    assert renewed.not_valid_after_utc > due.not_valid_after_utc
    assert website.fetch_served("host2") == current
    metrics = (controller.folder / "metrics/keyops_keys.prom").read_text()
    expiry_times = dict(re.findall(r'certificate_expiry_timestamp_seconds.*"(host\d)".*} (\d+)', metrics))
    assert int(expiry_times["host1"]) == renewed.not_valid_after_utc.timestamp()
    assert int(expiry_times["host2"]) == current.not_valid_after_utc.timestamp()


def _roll_back_rejected_certificate(website: Website) -> None:
    """At OpenSSL's security level 3, nginx refuses to load a certificate for an RSA key of 2048 bits."""
    website.fleet.shell("host1", "echo 'ssl_ciphers DEFAULT:@SECLEVEL=3;' >/etc/nginx/conf.d/level.conf")
    before = website.fetch_served()

    rejected = website.deploy(*FIRST_HOST, "--tags", "keys", "-e", "website_algorithm=rsa-2048", code=2)

    assert "ServiceError" in rejected
    website.fleet.shell("host1", "nginx -t")
    website.fleet.shell("host1", f"openssl rsa -noout -in {KEY}.next")
    assert website.fetch_served() == before

    website.deploy(*FIRST_HOST)  # without the edit
    assert website.fetch_served().public_key().key_size == 384


def _recover_lost_key(website: Website) -> None:
    archived, served = website.describe_archived_key(), website.fetch_served()
    website.fleet.shell("host1", f"rm {ARCHIVED_KEY}")

    lost = website.deploy(*FIRST_HOST, code=2)
    assert "KeyLost" in lost
    website.request_and_approve(lost)
    website.deploy(*FIRST_HOST, *RECOVER)

    assert website.describe_archived_key() == archived
    assert website.fetch_served() == served


def _replace_lost_tls_key(website: Website) -> None:
    served = website.fetch_served()
    website.fleet.shell("host1", f"rm {KEY}")

    assert "lost: replace" in website.deploy(*FIRST_HOST, "--tags", "keys", code=2)
    assert website.fetch_served() == served

    defaults = website.fleet.folder / "roles/website/defaults/main.yml"
    defaults.write_text(defaults.read_text().replace("    reload:", "    lost: replace\n    reload:"))
    website.deploy(*FIRST_HOST, "--tags", "keys")
    assert website.fetch_served().public_key() != served.public_key()


def _restore_reinstalled_host(website: Website) -> None:
    archived, served = website.describe_archived_key(), website.fetch_served()
    website.fleet.reinstall("host1")
    website.fleet.play("keyops.lifecycle.prepare", *FIRST_HOST)

    requested = website.fleet.play("keyops.lifecycle.restore_host", "-e", "keyops_host=host1 keyops_reason=disk")
    assert "site.yml -e keyops_apply_recover=true --limit host1" in requested
    website.approve(requested)
    website.deploy(*FIRST_HOST, *RECOVER)

    assert website.describe_archived_key() == archived
    assert website.fetch_served().public_key() != served.public_key()


def _replace_stolen_key(website: Website) -> None:
    stolen = website.fetch_served()
    (website.fleet.folder / "stolen.pem").write_bytes(stolen.public_bytes(serialization.Encoding.PEM))
    report = ("keyops.lifecycle.compromise", "-e", "keyops_compromised_certificate=stolen.pem keyops_reason=leak")

    assert "only your own play can replace it" in website.fleet.play(*report, code=2)
    assert stolen.serial_number not in website.list_revoked()
    website.deploy(*FIRST_HOST, "--tags", "keys")
    website.fleet.play(*report)
    assert stolen.serial_number in website.list_revoked()

    replacement = website.fetch_served()
    assert replacement.public_key() != stolen.public_key()
    assert replacement.serial_number not in website.list_revoked()
