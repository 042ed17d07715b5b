# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left when the playbook status runs, and the exit status."""

import shutil

import pytest
from luks import archived_disks
from plays.story import create_scene
from simulation import exit_table
from simulation.exit_table import PASSES, wait

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import slot_notes


def build(world):
    world.add_host("old-files")
    exit_table.run(world, "provision")


def replace_agents(fleet):
    """Name other agents, who have no shares."""
    directory = fleet.world.desk / "successors"
    directory.mkdir()
    fleet.site.shared["keyops_recovery_groups"] = create_scene(directory, agents=2).groups()


def remove_agents(fleet):
    fleet.site.shared["keyops_recovery_groups"] = []


def add_volume(state):
    def add(fleet):
        shared = fleet.site.shared
        vault = {"backend": "sqlite", **shared["keyops_vault"]}
        archived_disks.add_key(vault, shared["keyops_recovery_groups"], host="host1", state=state)

    return add


def report_break_in(fleet):
    outcome = fleet.play("compromise", keyops_compromised_host="host1", keyops_reason="break-in")
    assert "Rebuild host1" in outcome.message


def restore_older_vault(fleet):
    backup = shutil.copy(fleet.world.vault_path, fleet.world.desk / "backup.db")
    fleet.succeed("retire_host", keyops_host="host1", keyops_reason="replaced", keyops_host_is_gone=True)
    shutil.copy(backup, fleet.world.vault_path)


def recreate_vault(fleet):
    fleet.world.vault_path.unlink()
    fleet.succeed("vault")


def accept_new_vault(fleet):
    fleet.succeed("merge", keyops_accept_new_vault="the old one is lost")
    fleet.succeed("archive")


def migrate_vault(fleet):
    source = fleet.site.shared["keyops_vault"]
    destination = {"path": str(fleet.world.vault_path.with_name("new.db"))}
    fleet.succeed("migrate", keyops_migrate_source=source, keyops_migrate_destination=destination)


ROWS = {
    "nothing": ([], PASSES),
    "nothing, with a volume": ([add_volume(slot_notes.VALID)], PASSES),
    "an expired certificate": ([wait(days=91)], PASSES),
    "an unfinished incident": ([report_break_in], PASSES),
    "a key that is not recoverable": ([replace_agents], "1 archived key(s) cannot be recovered"),
    "unknown agents": ([remove_agents], "keyops_recovery_groups"),
    "a volume without a working key": ([add_volume(slot_notes.STALE)], "1 volume(s) have no working disk key"),
    "a vault that is older than it was": ([restore_older_vault], "keyops_accept_rollback"),
    "a vault that was created anew": ([recreate_vault], "keyops_accept_new_vault"),
    "a new vault that is accepted": ([recreate_vault, accept_new_vault], PASSES),
    "a vault that has been migrated": ([migrate_vault], "migrated"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("status", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
