# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""By default, only the playbook vault creates a SQLite vault, and only on a local file system."""

from __future__ import annotations

import datetime
import os
import re
from pathlib import Path
from unittest import mock

import pytest
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run, Site
from simulation.world import World

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import sqlite_file


class Estate:
    """A host with one TLS key, and an inventory whose vault does not exist yet."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.vault = world.directory / "new" / "vault.db"
        self.key = world.directory / "www.key"
        self.shared = {"keyops_vault": {"path": str(self.vault)}, "keyops_issuer": "self_signed"}
        item = {"key": str(self.key), "purpose": "tls_server", "names": ["www.example.com"]}
        self._hosts = {"web1": {"keyops_state_dir": str(world.directory / "state-web1"), "keyops_keys": [item]}}

    def run(self, playbook: str, check_mode: bool = False, **variables: object) -> Outcome:
        site = Site(self._world.desk / "inventory.yml", self.shared, self._hosts)
        with mock.patch.dict(os.environ, self._world.build_environment()):
            return playbooks.play(site, Run(playbook, variables, check_mode=check_mode))


@pytest.fixture(name="estate")
def _estate(simulation) -> Estate:
    return Estate(simulation.world)


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize("playbook", ["apply", "check_vault"])
def test_a_missing_vault_is_refused(estate: Estate, playbook: str, check_mode: bool) -> None:
    outcome = estate.run(playbook, check_mode)

    assert not outcome.succeeded
    assert f"there is no vault at {estate.vault}" in outcome.message
    assert re.search(
        r"a new vault, run: ansible-playbook -i \S+ keyops\.lifecycle\.vault$", outcome.message, re.MULTILINE
    )
    assert not estate.vault.parent.exists()
    assert not estate.key.exists()


def test_the_playbook_vault_creates_it_once(estate: Estate) -> None:
    assert estate.run("vault", check_mode=True).changed
    assert not estate.vault.parent.exists()

    assert estate.run("vault").changed
    assert estate.run("apply").succeeded

    repeated = estate.run("vault")
    assert repeated.succeeded
    assert not repeated.changed


def test_a_migration_creates_its_destination(estate: Estate, tmp_path: Path) -> None:
    estate.run("vault")
    estate.run("apply")
    source, destination = estate.shared["keyops_vault"], {"path": str(tmp_path / "moved" / "vault.db")}

    outcome = estate.run("migrate", keyops_migrate_source=source, keyops_migrate_destination=destination)

    assert outcome.succeeded, outcome.message


@pytest.fixture(name="network_mount")
def _network_mount(estate: Estate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide a table of mounts in which the vault's directory is on NFS."""
    device = estate.key.parent.stat().st_dev
    table = tmp_path / "mountinfo"
    table.write_text(f"21 20 {os.major(device)}:{os.minor(device)} / / rw - nfs4 source rw\n")
    monkeypatch.setattr(sqlite_file, "_MOUNTS", str(table))
    return table


@pytest.mark.usefixtures("network_mount")
def test_no_vault_is_created_on_a_network_file_system_unless_that_is_accepted(estate: Estate) -> None:
    for check_mode in (True, False):
        assert "network file system" in estate.run("vault", check_mode).message
    assert not estate.vault.parent.exists()

    accepted = {"id": "vault-on-network-file-system", "place": str(estate.vault), "reason": "one controller"}
    estate.shared["keyops_audit_accepted"] = [
        {**accepted, "expires": str(times.now().date() + datetime.timedelta(days=30))}
    ]
    assert estate.run("vault").succeeded
    assert estate.run("apply").succeeded


def test_an_existing_vault_on_a_network_file_system_is_used_but_fails_the_run(
    estate: Estate, network_mount: Path
) -> None:
    hidden = network_mount.rename(network_mount.with_name("hidden"))
    estate.run("vault")
    hidden.rename(network_mount)

    outcome = estate.run("apply")

    assert {problem.id for problem in outcome.problems} == {"vault-on-network-file-system"}
    assert estate.key.exists()
    network_mount.unlink()  # as if the vault had moved to a local disk
    assert estate.run("apply").succeeded
