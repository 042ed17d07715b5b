# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Restore a snapshot of a real server and merge the newer state by the manual's steps, each with its own duty."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest
from simulation import pki, services, vault_facts
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run
from simulation.vault_reader import VaultContents
from simulation.world import World
from vaults.openbao_cluster import Cluster, wait
from vaults.openbao_duties import Server
from vaults.openbao_snapshot import bao

pytestmark = pytest.mark.full


class ServerFleet:
    """A simulated fleet whose vault is on a real server."""

    def __init__(self, world: World, cluster: Cluster) -> None:
        self.world = world
        self.cluster = cluster
        self.server = Server(cluster, [agent.files for agent in world.office.list_current()])

    def play(self, duty: str, playbook: str, check_mode: bool = False, **variables: object) -> Outcome:
        """Run a playbook with a token that has only the policy of one duty. An incident also needs the officer's."""
        self.world.variables["keyops_vault"] = self.server.log_in(duty)
        if playbook in ("compromise", "retire_host"):
            variables["keyops_officer_vault"] = self.server.log_in("migrator")
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(self.world.build_site(), Run(playbook, variables, check_mode=check_mode))

    def succeed(self, duty: str, playbook: str, **variables: object) -> Outcome:
        outcome = self.play(duty, playbook, **variables)
        assert outcome.succeeded, outcome.message + outcome.screen
        return outcome

    def export(self, name: str) -> Path:
        """Copy the server's vault into a SQLite file."""
        path = self.world.desk / name
        vaults = {
            "keyops_migrate_source": self.server.log_in("migrator"),
            "keyops_migrate_destination": {"backend": "sqlite", "path": str(path)},
        }
        self.succeed("migrator", "migrate", **vaults)
        return path

    def restore(self, snapshot: Path) -> None:
        """Restore a snapshot, and wait until the server answers from it."""
        marker = "sys/policies/acl/after-snapshot"
        self.cluster.root("PUT", marker, {"policy": "# grants nothing"})
        assert self.cluster.root("GET", marker)
        bao(self.cluster, "operator", "raft", "snapshot", "restore", "-force", str(snapshot))

        def is_restored() -> bool:
            status, _body = self.cluster.ask(self.cluster.active(), "GET", marker, token=self.cluster.root_token)
            return status == 404 and bool(self.cluster.root("GET", "keyops/config"))

        wait(is_restored, "the server does not restore the snapshot")


@pytest.fixture(name="fleet")
def _fleet(tmp_path: Path) -> Iterator[ServerFleet]:
    clock = Clock()
    with Cluster(tmp_path / "cluster", 1) as cluster, clock.install():
        yield ServerFleet(World(tmp_path, clock), cluster)


def read_key_id(item: dict) -> str:
    return pki.compute_key_id(services.load_private_key(Path(item["key"]).read_bytes()).public_key())


def test_a_merge_restores_what_a_snapshot_lacks(fleet: ServerFleet, tmp_path: Path) -> None:
    world = fleet.world
    agents = world.office.list_current()
    world.add_host("mail")
    fleet.succeed("archiver", "provision")
    snapshot = tmp_path / "snapshot"
    bao(fleet.cluster, "operator", "raft", "snapshot", "save", str(snapshot))

    website = world.add_host("www").items["www"]
    retired = world.add_host("backup")
    fleet.succeed("archiver", "provision")
    removed_id = read_key_id(retired.items["backup"])
    stolen_key = Path(website["key"]).read_bytes()
    fleet.succeed("archiver", "compromise", keyops_compromised_keys=[read_key_id(website)], keyops_reason="stolen")
    fleet.succeed("archiver", "retire_host", keyops_host=retired.name, keyops_reason="replaced")
    world.hosts.remove(retired)
    fleet.succeed("restorer", "hold", keyops_decision_keys=[removed_id], keyops_reason="a lawsuit")

    newer = fleet.export("newer.db")
    fleet.restore(snapshot)
    assert not fleet.cluster.root("GET", f"keyops/data/records/{removed_id}/1")
    assert "keyops_accept_rollback" in str(fleet.play("auditor", "status").remedies)

    merge = {"keyops_vault_copy": str(newer), "keyops_accept_rollback": "disk failure"}
    assert fleet.succeed("migrator", "merge", check_mode=True, **merge).changed
    assert not fleet.cluster.root("GET", f"keyops/data/records/{removed_id}/1")
    assert fleet.succeed("migrator", "merge", **merge).changed
    assert not fleet.succeed("migrator", "merge", **merge).changed

    fleet.succeed("archiver", "provision")
    for agent in agents:
        agent.files.prove(world.vault_path, vault=fleet.server.log_in(agent.name))
    fleet.succeed("migrator", "agents", keyops_letters_dir=str(world.desk / "letters"))
    fleet.succeed("auditor", "status")
    remedies = fleet.play("auditor", "audit").remedies
    lost_heads = [remedy["digest"] for remedy in remedies if remedy["action"] == "accept_lost_head"]
    fleet.succeed("auditor", "audit", keyops_known_lost_heads=lost_heads)

    merged = VaultContents(fleet.export("merged.db"))
    assert vault_facts.read(merged) == vault_facts.read(VaultContents(newer))
    assert merged.can_open(removed_id, agents)
    Path(website["key"]).write_bytes(stolen_key)
    assert "permanently banned" in fleet.play("archiver", "provision").message
