# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role certify revokes at a real PKI engine: its own certificates, and no others."""

from __future__ import annotations

import hashlib
import json
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from issuers.authorities import authority, create_csr, signed_by_openssl
from plays import host_side, story
from plays.local_play import Controller
from vaults.openbao_cluster import Cluster
from vaults.privileges import run_role

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

pytestmark = pytest.mark.full


@pytest.fixture(name="cluster")
def _cluster(tmp_path: Path) -> Iterator[Cluster]:
    (tmp_path / "server").mkdir()
    with Cluster(tmp_path / "server", 1) as cluster:
        cluster.root("POST", "sys/mounts/pki", {"type": "pki"})
        cluster.root("POST", "pki/root/generate/internal", {"common_name": "Engine", "ttl": "99h", "key_type": "ec"})
        for role, more in (("stored", {}), ("unstored", {"no_store": True})):
            cluster.root("POST", f"pki/roles/{role}", {"allow_any_name": True, "key_type": "ec", **more})
        duties = {"keyops_vault_duties": ["archiver", "issuer"], "keyops_vault_audit": False}
        granted = {"archiver": ["pki/stored"], "issuer": ["pki/stored", "pki/unstored"]}
        agents = [{"name": "carol", "agent_id": "1" * 64}]
        made = run_role(cluster, **duties, keyops_vault_agents=agents, keyops_vault_pki_roles=granted)
        assert "status=0" in made, made
        yield cluster


def issuer(cluster: Cluster, duty: str, mount: str = "pki") -> dict:
    path = f"auth/approle/role/keyops-{duty}"
    vault = {
        "backend": "openbao",
        "url": cluster.nodes[0].url,
        "ca_cert": str(cluster.ca_cert),
        "auth_method": "approle",
        "role_id": cluster.root("GET", f"{path}/role-id")["data"]["role_id"],
        "secret_id": cluster.root("POST", f"{path}/secret-id", {})["data"]["secret_id"],
    }
    return {"pki": {"role": "stored", "mount": mount, "vault": vault}}


def revoking(name: str, *offers: tuple[dict, list[dict]], check: bool = False) -> list[dict]:
    """The tasks that offer certificates to issuers, and keep the rows in the fact ``name``."""
    items = [
        {"issuer": to, "certificates": [row["certificate"] for row in rows], "reason": "keyCompromise"}
        for to, rows in offers
    ]
    role = {"name": "keyops.lifecycle.certify", "tasks_from": "revoke.yml", "apply": {"check_mode": check}}
    return [
        {"ansible.builtin.include_role": role, "vars": {"__keyops_revocations": items}},
        {"ansible.builtin.set_fact": {name: "{{ __keyops_revoked }}"}},
    ]


def test_the_engine_revokes_only_its_own(cluster: Cluster, tmp_path: Path) -> None:
    expired, stored, unstored, bystander = (
        cluster.root("POST", f"pki/issue/{role}", {"common_name": "a.example.com", "ttl": ttl})["data"]
        for role, ttl in (("stored", "1s"), ("stored", "1h"), ("unstored", "1h"), ("stored", "1h"))
    )
    serial = "0x" + bystander["serial_number"].replace(":", "")
    new = ("req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", tmp_path / "a.key", "-subj", "/CN=Engine")
    twin, foreign = (
        {"certificate": host_side.openssl(*new, "-set_serial", number).decode()} for number in (serial, "7")
    )
    offered = [stored, unstored, twin, foreign]
    allowed, tasks_issuer = issuer(cluster, "issuer"), {"tasks": "/certify.yml"}
    undefined = {"pki": {"role": "stored"}}  # the play has no keyops_vault
    everyone = [(undefined, [stored]), (tasks_issuer, offered), (allowed, offered)]
    report = tmp_path / "rows.json"
    names = ["forbidden", "mistyped", "predicted", "first", "second"]
    tasks = [
        *revoking("forbidden", (issuer(cluster, "archiver"), offered), (tasks_issuer, offered)),
        *revoking("mistyped", (issuer(cluster, "issuer", "pik"), [stored]), (undefined, [foreign])),
        *revoking("predicted", (allowed, offered), check=True),
        *revoking("first", *everyone),
        *revoking("second", (allowed, [*offered, expired])),
        {"ansible.builtin.copy": {"dest": str(report), "content": f"{{{{ [{', '.join(names)}] | to_json }}}}"}},
    ]
    time.sleep(max(0, expired["expiration"] + 3 - time.time()))
    printed = Controller(tmp_path).run(story.Machine("web1", tmp_path, tmp_path / "vault.db"), tasks, "-vvvv")
    rows = dict(zip(names, json.loads(report.read_text()), strict=True))
    states = {name: [(row["state"], row["changed"]) for row in rows[name]] for name in names}
    failed, unknown = [("failed", False)] * 2, [("unknown", False)] * 2
    assert states["forbidden"] == failed + unknown and states["mistyped"] == failed
    assert states["predicted"] == states["first"] == [("revoked", True)] * 2 + unknown
    assert states["second"] == [("revoked", False)] * 2 + unknown + [("revoked", False)]
    digests = [hashlib.sha256(ssl.PEM_cert_to_DER_cert(row["certificate"])).hexdigest() for row in offered]
    assert [row["digest"] for row in rows["first"]] == digests
    assert allowed["pki"]["vault"]["secret_id"] not in printed
    crl = host_side.openssl(
        "crl", "-noout", "-text", stdin=cluster.root("GET", "pki/cert/crl")["data"]["certificate"].encode()
    )
    listed = [row["serial_number"].replace(":", "").upper().encode() in crl for row in (stored, unstored, bystander)]
    assert listed == [True, True, False]


def test_an_unreachable_ca_does_not_stop_the_next_issuer(tmp_path: Path) -> None:
    ca = authority(tmp_path / "ca")
    offered = [{"certificate": signed_by_openssl(ca, create_csr(tmp_path, "www"))}]
    files = {"key": str(ca.key), "certificate": str(ca.certificate)}
    down = ({"authority": {**files, "host": "ca1"}}, offered)
    tasks = [
        {"ansible.builtin.add_host": {"name": "ca1", "ansible_ssh_common_args": "-o ProxyCommand=false"}},
        *revoking("alone", down),
        *revoking("both", down, ({"authority": files}, offered)),
        {"ansible.builtin.debug": {"msg": "ROWS {{ (alone + both) | map(attribute='state') | join(' ') }}"}},
    ]
    vault_path = tmp_path / "vault.db"
    open_vault({"backend": "sqlite", "path": str(vault_path), "create": True}, False, True).close()
    printed = Controller(tmp_path).run(story.Machine("web1", tmp_path, vault_path), tasks)
    assert "ROWS failed revoked" in printed, printed
