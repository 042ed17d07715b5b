# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the playbooks on a simulated fleet whose vault is on a real server, each with the policy of one duty."""

from __future__ import annotations

import os
from pathlib import Path
from unittest import mock

from agents import first_proofs
from simulation import pki, services
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run
from simulation.world import World

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import turns
from vaults.openbao_cluster import Cluster, wait
from vaults.openbao_duties import Server
from vaults.openbao_snapshot import bao


class ServerFleet:
    """A simulated fleet whose vault is on a real server."""

    def __init__(self, world: World, cluster: Cluster) -> None:
        """Prepare the server with the role vault."""
        self.world = world
        self.cluster = cluster
        self.server = Server(cluster, [agent.files for agent in world.office.list_current()])

    def play(self, duty: str, playbook: str, check_mode: bool = False, **variables: object) -> Outcome:
        """Run a playbook with a token that has only the policy of one duty. An incident also needs the officer's."""
        self.world.variables["keyops_vault"] = self.server.log_in(duty)
        if playbook in ("compromise", "retire_host"):
            variables["keyops_officer_vault"] = self.server.log_in("migrator")
        if playbook == "retire_host" and not check_mode:
            directories = [agent.files.folder for agent in self.world.office.list_current()]
            first_proofs.add(self.server.log_in("migrator"), directories)
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(self.world.build_site(), Run(playbook, variables, check_mode=check_mode))

    def succeed(self, duty: str, playbook: str, **variables: object) -> Outcome:
        """Run a playbook, and assert that it succeeds."""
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
        # Ansible's workers share the log's end only during one run, but all simulated runs have this process.
        turns._descriptor = turns._create_file()


def read_key_id(item: dict) -> str:
    """Return the ID of the key in an item's file."""
    return pki.compute_key_id(services.load_private_key(Path(item["key"]).read_bytes()).public_key())
