# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""By default, only the playbook vault creates a SQLite vault."""

from __future__ import annotations

import os
from pathlib import Path
from unittest import mock

import pytest
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run, Site
from simulation.world import World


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
