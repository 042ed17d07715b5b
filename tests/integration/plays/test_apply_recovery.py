# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Lost and stolen keys of a role that calls apply and has no line in the inventory, with the real ansible-playbook."""

import json
import os
import re
import shlex
import shutil

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from issuers import authorities
from plays import host_side, story
from plays.project import Project, read_certificate

pytestmark = pytest.mark.full

RECOVER = ("-e", "keyops_apply_recover=true")
HOST = ("-e", "keyops_host=web1", "-e", "keyops_reason=lost")
SITES = ("shop", "blog")
SYSTEMD = ("-e", json.dumps({"ansible_facts": {"service_mgr": "systemd"}}))
SYSTEMCTL = """#!/bin/sh
case $1 in
  show) printf 'LoadState=loaded\\nActiveState=active\\nSubState=running\\nCanReload=yes\\n';;
  *reload*|*restart) echo "$*" >>"$0.reloads";;
esac
"""


class Team:
    """A project whose role is called once for each site, with an archived key and a TLS key."""

    def __init__(self, directory):
        self.project = project = Project(directory)
        self.vault = directory / "vault/vault.db"
        self.agents = [story.make_agent(directory, name, "EC:P-256") for name in ("anna", "ben")]
        ca = authorities.authority(directory / "ca", days=900)
        group = {"name": "office", "threshold": 2, "agents": [agent.option() for agent in self.agents]}
        project.variables["keyops_issuer"] = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
        project.variables["keyops_vault"] = {"path": str(self.vault), "create": True}
        project.variables["keyops_recovery_groups"] = [group]
        project.variables["keyops_settling_time"] = 0
        (directory / "systemctl").write_text(SYSTEMCTL)
        (directory / "systemctl").chmod(0o700)
        self.path = {"PATH": f"{directory}:{os.environ['PATH']}"}
        self.write_role()
        self.play().require_success()
        self.take_reloads()

    def write_role(self, **options):
        data = {
            "key": f"{self.project.keys}/{{{{ site }}}}/data.key",
            "usage": "key_agreement",
            "algorithm": "ec-p256",
            "passphrase": "the passphrase of {{ site }}",
            "mode": "0640",
            "request": {"path": f"{self.project.keys}/{{{{ site }}}}/data.csr", "subject": "CN={{ site }}"},
            "reload": "{{ site }}",
            "verify": False,  # no process stands behind this service
            **options,
        }
        tls = {"key": f"{self.project.keys}/{{{{ site }}}}/tls.key", "purpose": "tls_server", "names": ["example.com"]}
        tls["verify"] = False
        call = {
            "ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"},
            "vars": {"keyops_keys": [data, tls]},
        }
        self.project.write("roles/site/tasks/main.yml", [call])

    def play(self, *arguments, sites=SITES, tasks=()):
        roles = [{"role": "site", "site": site} for site in sites]
        return self.project.play(*roles, arguments=(*SYSTEMD, *arguments), environment=self.path, tasks=list(tasks))

    def key(self, site):
        return self.project.keys / site / "data.key"

    def read_public_key(self, site):
        """Return the public key of a site's archived key, which must have its passphrase and mode."""
        assert self.key(site).stat().st_mode & 0o777 == 0o640
        return load_pem_private_key(self.key(site).read_bytes(), f"the passphrase of {site}".encode()).public_key()

    def request_as_printed(self, output):
        """Run the last printed request command, and return the request's ID."""
        options = re.findall(r"keyops\.lifecycle\.request((?: -e [^\s\"\\]+)+)", output)[-1]
        requested = self.project.run("request", *shlex.split(options)).require_success()
        assert "keyops_apply_recover=true" in requested
        return re.search(r"Request ID: (\w+)", requested)[1]

    def take_reloads(self):
        """Return the services that were reloaded since the last call."""
        file = self.project.directory / "systemctl.reloads"
        lines = file.read_text().splitlines() if file.exists() else []
        file.write_text("")
        return [line.split()[-1].removesuffix(".service") for line in lines]

    def list_open_requests(self):
        return list((self.project.directory / "state-web1/requests").glob("*.json"))


@pytest.fixture
def team(tmp_path):
    return Team(tmp_path)


def test_a_lost_key_waits_for_its_quorum_and_returns_with_its_passphrase(team):
    before = team.read_public_key("shop")
    team.key("shop").unlink()
    lost = team.play(*RECOVER).require_failure()
    assert "KeyLost" in lost
    request_id = team.request_as_printed(lost)
    team.agents[0].approve(team.vault, request_id, "web1")

    team.write_role(lost="replace")
    (team.project.keys / "shop/tls.pem").unlink()
    waiting = team.play(*RECOVER).require_failure()
    assert "QuorumNotReached" in waiting and "KeyLost" not in waiting and "[WARNING]" not in waiting
    assert not team.key("shop").exists() and (team.project.keys / "shop/tls.pem").exists()

    team.write_role()
    team.agents[1].approve(team.vault, request_id, "web1")
    assert "changed=0" not in team.play(*RECOVER, "--check", "--diff").require_success()
    assert not team.key("shop").exists()

    result = team.project.directory / "result.json"
    save = {"ansible.builtin.copy": {"dest": str(result), "content": "{{ keyops_provisioned.by_key | to_json }}"}}
    recovered = team.play(*RECOVER, sites=["shop"], tasks=[save]).require_success()
    assert recovered.count(f"web1: {team.key('shop')} was recovered") == 1
    assert team.read_public_key("shop") == before
    assert json.loads(result.read_text())[str(team.key("shop"))]["key_changed"]
    assert team.take_reloads() == ["shop"]
    assert "changed=0" in team.play(*RECOVER).require_success()


def test_one_request_serves_both_calls_on_a_reinstalled_host(team):
    before = {site: team.read_public_key(site) for site in SITES}
    for directory in (*(team.project.keys / site for site in SITES), team.project.directory / "state-web1"):
        shutil.rmtree(directory)
    requested = team.project.run("restore_host", *HOST).require_success()
    request_id = re.findall(r"Request ID: (\w+)", requested)[0]
    for agent in team.agents:
        agent.approve(team.vault, request_id, "web1")

    team.play(*RECOVER, "--check").require_success()
    assert not list(team.project.keys.iterdir())
    assert "lost-key-without-item" in team.play(*RECOVER, sites=["shop"]).require_failure()  # the blog's key
    assert not team.key("blog").parent.exists() and len(team.list_open_requests()) == 1
    team.play(*RECOVER).require_success()

    for site in SITES:
        assert team.read_public_key(site) == before[site]
        assert read_certificate(team.key(site).with_suffix(".pem")).public_key() == before[site]
        assert (team.project.keys / site / "tls.pem").exists()
    assert team.take_reloads() == list(SITES) and not team.list_open_requests()


@pytest.mark.parametrize("name", ["tls", "data"])
def test_the_play_replaces_a_key_that_compromise_has_banned(team, name):
    certificate = team.project.keys / f"shop/{name}.pem"
    stolen = shutil.copy(certificate, team.project.directory / "stolen.pem")
    incident = ("-e", f"keyops_compromised_certificate={stolen}", "-e", "keyops_reason=stolen")

    output = team.project.run("compromise", *incident).require_failure()
    assert "only your own play can" in output and "--limit web1" in output
    team.play().require_success()

    assert read_certificate(certificate).public_key() != read_certificate(stolen).public_key()
    team.project.run("compromise", *incident).require_success()
    assert not list(team.key("shop").parent.glob("data.key.*"))


def test_the_playbook_recovers_a_key_of_the_inventory_and_needs_the_restorers_login(team):
    key = team.project.keys / "mail.key"
    team.project.hosts["web1"]["keyops_keys"] = [{"key": str(key), "usage": "key_agreement", "algorithm": "ec-p256"}]
    team.project.run("apply").require_success()
    key.unlink()
    requested = team.project.run("request", *HOST).require_success()
    for agent in team.agents:
        agent.approve(team.vault, re.search(r"Request ID: (\w+)", requested)[1], "web1")

    only_archiver = {"keyops_vault": {"path": str(team.vault), "create": True, "logins": {"archiver": {}}}}
    refused = team.project.run("apply", *RECOVER, "-e", json.dumps(only_archiver)).require_failure()
    assert "logins.restorer: is missing" in refused

    assert re.search(r"mail\.key \w+: recovered", team.project.run("apply", *RECOVER).require_success())
    assert key.exists()


def test_an_overwritten_key_returns_with_its_certificate(team):
    key, certificate = team.project.keys / "data.key", team.project.keys / "data.pem"
    item = {"key": str(key), "certificate": str(certificate), "usage": "key_transport"}
    call = {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}, "vars": {"keyops_keys": [item]}}
    team.project.write("roles/site/tasks/main.yml", [call])
    certificates = []
    for is_overwriting in (False, True):
        host_side.openssl(
            *("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, "-subj", "/CN=app"),
            *("-addext", "keyUsage=keyEncipherment", "-addext", "basicConstraints=CA:FALSE", "-days", "3650"),
        )
        certificates.append(certificate.read_bytes())
        result = team.play(sites=["shop"])
        printed = result.require_failure() if is_overwriting else result.require_success()
    command = re.findall(r"keyops\.lifecycle\.request((?: -e (?:'[^']*'|\S+))+)", printed)[-1]
    requested = team.project.run("request", *shlex.split(command)).require_success()
    for agent in team.agents:
        agent.approve(team.vault, re.search(r"Request ID: (\w+)", requested)[1], "web1")

    team.play(*RECOVER, sites=["shop"]).require_success()

    (former,) = team.project.keys.glob("data.pem.*")
    assert [former.read_bytes(), certificate.read_bytes()] == certificates
    later = team.play(sites=["shop"]).require_success()
    assert "changed=0" in later and "no record that a rotation" not in later
