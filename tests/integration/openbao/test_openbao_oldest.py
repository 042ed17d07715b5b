# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""OpenBao before 2.7, whose standbys serve stale reads. ``vault.url`` names a standby."""

from __future__ import annotations

import shutil
from collections.abc import Iterator

import pytest
from faults.outside import key_id
from plays import story
from plays.local_play import Controller
from simulation import pki
from simulation.clock import RealClock
from vaults.openbao_cluster import Cluster, wait
from vaults.openbao_duties import Server

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

pytestmark = pytest.mark.full


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory: pytest.TempPathFactory) -> story.Scene:
    return story.create_scene(tmp_path_factory.mktemp("oldest"))


@pytest.fixture(name="cluster", scope="module")
def _cluster(scene: story.Scene) -> Iterator[Cluster]:
    with Cluster(scene.folder / "cluster", 2, product="openbao-oldest") as cluster:
        cluster.root("POST", "sys/storage/raft/autopilot/configuration", {"server_stabilization_time": "1s"})
        yield cluster


@pytest.fixture(name="vaults", scope="module")
def _vaults(scene: story.Scene, cluster: Cluster) -> dict[str, dict]:
    """The option ``vault`` by duty or agent."""
    server = Server(cluster, scene.agents)
    (standby,) = set(cluster.nodes) - {cluster.active()}
    return {who: {**server.log_in(who), "url": standby.url} for who in ("archiver", "restorer", "auditor", *server.ids)}


@pytest.mark.usefixtures("vaults")
def test_the_role_grants_no_scans(cluster: Cluster) -> None:
    assert "scan" not in cluster.root("GET", "sys/policies/acl/keyops-auditor")["data"]["policy"]


def test_a_key_is_recovered(scene: story.Scene, vaults: dict[str, dict]) -> None:
    host = scene.machine("mail1")
    lost = scene.generate(host)
    scene.archive(host, vault=vaults["archiver"])
    (host.folder / "mail.key").unlink()
    request = scene.ask(host, [f"{lost[:16]}..."], vault=vaults["restorer"])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request, "mail1", vault=vaults[agent.name])
    scene.recover(host, request[:8], lost[:16], vault=vaults["restorer"])
    assert key_id(host.folder / "mail.key") == lost


def test_the_status_requires_the_duty_auditor(scene: story.Scene, vaults: dict[str, dict]) -> None:
    host = scene.machine("mail2")
    archived = scene.generate(host)
    scene.archive(host, vault=vaults["archiver"])
    scene.ask(host, [archived], vault=vaults["restorer"])
    options = {"recovery_groups": scene.groups(), "find": archived}
    status = host.run("archive_status", vault=vaults["auditor"], **options)
    assert status["not_recoverable"] == 0 and [row["key_id"] for row in status["results"]] == [archived]
    with pytest.raises(VaultForbidden, match="Use the login of this task's duty"):
        host.run("archive_status", vault=vaults["archiver"], **options)


def test_the_auditor_sees_the_certificates_that_the_archiver_records(
    scene: story.Scene, vaults: dict[str, dict]
) -> None:
    host = scene.machine("web1")
    host.hosts = ["web1"]
    ca = pki.Authority(scene.folder / "ca", RealClock())
    issuer = {"authority": {"key": str(ca.key_path), "certificate": str(ca.certificate_path), "days": 90}}
    request = {"path": f"{host.folder}/www.csr", "subject": "CN=www.example.com", "extended_key_usage": ["serverAuth"]}
    item = {"key": f"{host.folder}/www.key", "usage": "authentication", "algorithm": "ec-p256", "request": request}
    options = {"keys": [item], "issuer": issuer, "key_owner": "web1", "vault": vaults["archiver"]}
    host.run("provision", **options)
    old_id = key_id(host.folder / "www.key")
    host.run("rotate", key_ids=[old_id[:8]], **options)

    summary = host.run("archive_status", vault=vaults["auditor"], recovery_groups=scene.groups())["status"][
        "certificates"
    ]
    assert summary["next_to_expire"][0]["key_id"] == key_id(host.folder / "www.key") != old_id
    assert summary["cas"][0]["crl_state"] == "valid"


def test_the_archiver_compares_and_shares_mail_keys(scene: story.Scene, vaults: dict[str, dict]) -> None:
    ca = pki.Authority(scene.folder / "mail-ca", RealClock())
    issuer = {"authority": {"key": str(ca.key_path), "certificate": str(ca.certificate_path)}}
    options = {"issuer": issuer, "vault": vaults["archiver"], "key_owner": "post", "recovery_groups": scene.groups()}
    names = ["mx1", "mx2", "mx3"]
    first, sharer, other = (scene.machine(name) for name in names)

    def provision(host: story.Machine, **further: bool) -> str:
        host.hosts = names
        request = {"path": f"{host.folder}/mx.csr", "subject": "CN=mx", "subject_alt_name": ["email:post@example.com"]}
        item = {"key": f"{host.folder}/mx.key", "usage": "key_agreement", "algorithm": "ec-p256", "request": request}
        return str(host.run("provision", keys=[{**item, **further}], **options).get("warnings"))

    provision(first)
    shutil.copy(first.folder / "mx.key", sharer.folder)
    assert "different decryption keys" not in provision(sharer)
    assert (sharer.folder / "mx.pem").read_bytes() == (first.folder / "mx.pem").read_bytes()
    assert "mx1 and mx3 have different decryption keys for post@example.com" in provision(other, split_shared=True)


def test_a_run_warns_once(scene: story.Scene, vaults: dict[str, dict]) -> None:
    variables = {"keyops_vault": vaults["auditor"], "keyops_recovery_groups": scene.groups()}
    run = Controller(scene.folder).start_playbook(scene.machine("office"), "status status", variables)
    assert run.process.wait(240) == 0, run.text()
    assert run.text().count("[WARNING]: vault.url: standbys of OpenBao 2.6") == 1


def test_reads_see_all_writes_before_and_after_a_step_down(cluster: Cluster) -> None:
    def has_voters() -> bool:
        return all(
            node["voter"] for node in cluster.root("GET", "sys/storage/raft/configuration")["data"]["config"]["servers"]
        )

    cluster.mount("fresh")
    first = cluster.active()
    (standby,) = set(cluster.nodes) - {first}
    options = {"backend": "openbao", "url": standby.url, "mount": "fresh", "ca_cert": str(cluster.ca_cert)}
    options |= {"validate_certs": True, "auth_method": "token", "token": cluster.root_token}
    with open_vault({**options, "connections": 1, "timeout": 300}) as vault:
        for number in range(10, 70):
            if number == 40:
                wait(has_voters, "the standby has no vote")
                cluster.root("PUT", "sys/step-down")
                wait(lambda: cluster.leader() == standby, "the standby does not take over")
            path = f"events/{number}"
            vault.create({path: b"new"})
            assert vault.read([path]) == {path: b"new"} and vault.list("events/")[-1] == path


def test_a_recovered_key_is_present_until_a_run_misses_it(scene: story.Scene, vaults: dict[str, dict]) -> None:
    host = scene.machine("post1")
    host.hosts = ["post1"]
    key = host.folder / "mail.key"
    ca = pki.Authority(scene.folder / "post-ca", RealClock())
    issuer = {"authority": {"key": str(ca.key_path), "certificate": str(ca.certificate_path)}}
    request = {"path": f"{host.folder}/mail.csr", "subject": "CN=mail"}
    item = {"key": str(key), "usage": "key_agreement", "algorithm": "ec-p256", "request": request}
    groups = {"recovery_groups": scene.groups()}
    options = {"keys": [item], "issuer": issuer, "vault": vaults["archiver"], "key_owner": "post1", **groups}
    host.run("provision", **options)
    lost_id = key_id(key)

    def show_status() -> str:
        lines = host.run("archive_status", vault=vaults["auditor"], **groups)["lines"]
        return " ".join(" ".join(lines).split())

    for module in ("provision", "rotate"):
        key.unlink()
        with pytest.raises(KeyopsError, match="lost"):
            host.run(module, **options)
        assert "mail.key: the key or its certificate was not seen" in show_status()

        wanted = [{"key_id": lost_id, "key": str(key)}]
        request_id = scene.ask(host, [], keys=wanted, vault=vaults["restorer"])
        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, "post1", vault=vaults[agent.name])
        scene.recover(host, request_id, lost_id, vault=vaults["restorer"])
        screen = show_status()
        assert "mail.key: the key was present on" in screen and "was not seen" not in screen

    audit_options = {"gathered": {}, "expiring_within": "1d", "weak_keys": "off", **groups}
    audit = host.run("fleet_audit", vault=vaults["auditor"], **audit_options)["audit"]
    assert audit["status"]["certificates"]["counts"]["recovered"] == 1

    host.run("provision", **options)
    assert "1 valid" in show_status()
