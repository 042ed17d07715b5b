# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One key on three SSH hosts with nginx is stolen, while one of them is down."""

from __future__ import annotations

import contextlib
import subprocess

import pytest
import requests
from issuers.authorities import authority
from plays.web_fleet import CERTIFICATE, KEY, describe_key, start_web_fleet
from vaults.openbao_cluster import Cluster
from vaults.privileges import run_role

pytestmark = pytest.mark.full


NAME, HOSTS = "www.example.com", ("host1", "host2", "host3")


@pytest.fixture(name="fleet", scope="module")
def _fleet(tmp_path_factory):
    with start_web_fleet("compromise", len(HOSTS), tmp_path_factory.mktemp("fleet")) as fleet:
        yield fleet


@contextlib.contextmanager
def start_file_ca(directory):
    """Variables, the root certificate, and a function that returns the CRL."""
    made = authority(directory / "ca")
    issuer = {"authority": {"key": str(made.key), "certificate": str(made.certificate)}}
    variables = {
        "keyops_issuer": issuer,
        "keyops_vault": {"path": str(directory / "vault" / "vault.db"), "create": True},
    }
    yield variables, made.certificate, lambda: next(made.folder.rglob("crl.pem")).read_text()


@contextlib.contextmanager
def start_engine(directory):
    """The same with the PKI engine and the vault on OpenBao, and a login for each duty."""
    with Cluster(directory, 1) as cluster, requests.Session() as session:
        cluster.root("POST", "sys/mounts/pki", {"type": "pki"})
        root = cluster.root("POST", "pki/root/generate/internal", {"common_name": "CA", "ttl": "99h", "key_type": "ec"})
        (directory / "root.pem").write_text(root["data"]["certificate"])
        cluster.root("POST", "pki/roles/tls", {"allow_any_name": True, "key_type": "ec", "ttl": "9h"})
        duties = {"keyops_vault_duties": ["archiver", "migrator", "issuer"], "keyops_vault_audit": False}
        agents = [{"name": "carol", "agent_id": "1" * 64}]
        made = run_role(cluster, **duties, keyops_vault_agents=agents, keyops_vault_pki_roles={"issuer": ["pki/tls"]})
        assert "status=0" in made, made

        def log_in(duty):
            path = f"auth/approle/role/keyops-{duty}"
            role_id = cluster.root("GET", f"{path}/role-id")["data"]["role_id"]
            secret_id = cluster.root("POST", f"{path}/secret-id", {})["data"]["secret_id"]
            server = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
            return {**server, "auth_method": "approle", "role_id": role_id, "secret_id": secret_id}

        def read_crl():
            session.trust_env = False
            return session.get(f"{cluster.nodes[0].url}/v1/pki/crl/pem", verify=cluster.ca_cert, timeout=60).text

        variables = {"keyops_vault": log_in("archiver"), "keyops_officer_vault": log_in("migrator")}
        variables["keyops_issuer"] = {"pki": {"role": "tls", "vault": log_in("issuer")}}
        yield variables, directory / "root.pem", read_crl


def verify(certificate, root, crl):
    (root.parent / "current.crl").write_text(crl)
    command = ["openssl", "verify", "-crl_check", "-CRLfile", root.parent / "current.crl", "-CAfile", root]
    done = subprocess.run(command, input=certificate, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


@pytest.mark.parametrize("start", [start_file_ca, start_engine])
def test_a_second_run_finishes_the_host_that_was_down(fleet, start, tmp_path):
    with start(tmp_path) as (variables, root, read_crl):
        item = {**describe_key(NAME), "verify": False}  # it is deployed before nginx uses it; the test checks itself
        variables.update(keyops_keys=[item], keyops_strict=True, keyops_audit_paths=["/etc/nginx"])
        fleet.write_inventory(variables, {host: {} for host in HOSTS})
        for host in HOSTS:
            fleet.shell(host, "rm -rf /etc/nginx/tls /etc/nginx/sites-enabled/tls /var/lib/keyops")
        fleet.play("keyops.lifecycle.provision", "-e", "keyops_hosts=host1")
        packed = fleet.shell("host1", f"tar -czPf - {KEY} {CERTIFICATE} | base64 -w0")
        for host in HOSTS:
            fleet.shell(host, f"echo {packed} | base64 -d | tar -xzPf -")
            fleet.enable_tls(host)
        (stolen,) = {fleet.await_served(host, NAME, root) for host in HOSTS}
        (tmp_path / "stolen.pem").write_text(stolen)
        named = f"keyops_compromised_certificate={tmp_path}/stolen.pem keyops_compromise_report={tmp_path}/report"
        command = ("keyops.lifecycle.compromise", "-e", f"{named} keyops_reason=leak")

        fleet.write_inventory(variables, {"host1": {}, "host2": {}, "host3": {"ansible_port": 1}})
        fleet.play(*command, code=2)
        assert "certificate revoked" in verify(stolen, root, read_crl())
        served = [fleet.await_served(host, NAME, root) for host in HOSTS]
        assert len(set(served)) == 3 and served[2] == stolen
        assert "Hosts not reached:\n  host3: " in (tmp_path / "report").read_text()

        fleet.write_inventory(variables, {host: {} for host in HOSTS})
        fleet.play(*command)
        now = [fleet.await_served(host, NAME, root) for host in HOSTS]
        assert now[:2] == served[:2] and all("OK" in verify(each, root, read_crl()) for each in now)
        assert (tmp_path / "report").read_text().count(f":{KEY} (key ") == 3


def test_a_ca_behind_ssh_revokes_on_its_own_host(fleet, tmp_path):
    """The inventory has no ansible_connection, and only host2 has the CA's files."""
    fleet.shell("host1", "rm -rf /etc/nginx/tls /etc/nginx/sites-enabled/tls /var/lib/keyops")
    fleet.shell(
        "host2",
        "mkdir -m 700 /srv/ca; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900 "
        "-keyout /srv/ca/ca.key -out /srv/ca/ca.pem -subj /CN=CA -addext keyUsage=critical,keyCertSign,cRLSign",
    )
    root = tmp_path / "root.pem"
    root.write_text(fleet.shell("host2", "cat /srv/ca/ca.pem"))
    variables = {
        "keyops_issuer": {"authority": {"host": "host2", "key": "/srv/ca/ca.key", "certificate": "/srv/ca/ca.pem"}},
        "keyops_vault": {"path": str(tmp_path / "vault" / "vault.db"), "create": True},
        "keyops_audit_paths": ["/etc/nginx"],
    }
    fleet.write_inventory(
        variables, {"host1": {"keyops_keys": [{**describe_key(NAME), "reload": [], "verify": False}]}}
    )
    fleet.play("keyops.lifecycle.provision", "-e", "keyops_hosts=host1")

    stolen = f"keyops_hosts=host1 keyops_compromised_certificate={tmp_path}/current.pem"
    for playbook, options in (
        ("compromise", stolen),
        ("retire_host", "keyops_host=host1"),
    ):
        certificate = fleet.shell("host1", f"cat {CERTIFICATE}")
        (tmp_path / "current.pem").write_text(certificate)
        fleet.play(f"keyops.lifecycle.{playbook}", "-e", f"{options} keyops_reason=test")
        crl = fleet.shell("host2", "cat /srv/ca/ca-records/*/crl.pem")
        assert "certificate revoked" in verify(certificate, root, crl)


def test_an_unknown_service_keeps_no_other_from_being_reloaded(fleet, tmp_path):
    with start_file_ca(tmp_path) as (variables, root, _read_crl):
        fleet.shell("host1", "rm -rf /etc/nginx/tls /etc/nginx/sites-enabled/tls /var/lib/keyops")
        fleet.write_inventory(
            variables, {"host1": {"keyops_keys": [{**describe_key(NAME), "reload": ["ngnix", "nginx"]}]}}
        )
        fleet.play("keyops.lifecycle.provision", "-e", "keyops_hosts=host1", code=2)
        fleet.enable_tls("host1")
        first = fleet.await_served("host1", NAME, root)
        fleet.shell("host1", f"rm {CERTIFICATE}")
        assert "ngnix" in fleet.play("keyops.lifecycle.provision", "-e", "keyops_hosts=host1", code=2)
        assert fleet.await_served("host1", NAME, root) != first
