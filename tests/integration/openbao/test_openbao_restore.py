# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Restore a snapshot of a real server and merge the newer state by the manual's steps, each with its own duty."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from simulation import vault_facts
from simulation.clock import Clock
from simulation.vault_reader import VaultContents
from simulation.world import World
from vaults.openbao_cluster import Cluster
from vaults.openbao_fleet import ServerFleet, read_key_id
from vaults.openbao_snapshot import bao

pytestmark = pytest.mark.full


@pytest.fixture(name="fleet")
def _fleet(tmp_path: Path) -> Iterator[ServerFleet]:
    clock = Clock()
    with Cluster(tmp_path / "cluster", 1) as cluster, clock.install():
        yield ServerFleet(World(tmp_path, clock), cluster)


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
