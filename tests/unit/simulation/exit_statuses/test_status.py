# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left when the playbook status runs, and the exit status."""

import contextlib
import datetime
import shutil
import sqlite3
from pathlib import Path

import pytest
from luks import archived_disks
from plays.story import create_scene
from simulation import exit_table
from simulation.exit_table import PASSES, prove, wait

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


def renew(fleet):
    fleet.succeed("rotate")


def lose_key(fleet):
    Path(fleet.site.hosts["host1"]["keyops_keys"][0]["key"]).unlink()
    assert not fleet.play("provision").succeeded


def accept_loss(days):
    def add_acceptance(fleet):
        expires = fleet.clock.now().date() + datetime.timedelta(days=days)
        acceptance = {"id": "KL031", "host": "host1", "reason": "a test", "expires": expires.isoformat()}
        fleet.variables["keyops_audit_accepted"] = [acceptance]

    return add_acceptance


def restore_older_vault(fleet):
    backup = shutil.copy(fleet.world.vault_path, fleet.world.desk / "backup.db")
    fleet.succeed("retire_host", keyops_host="host1", keyops_reason="replaced", keyops_host_is_gone=True)
    shutil.copy(backup, fleet.world.vault_path)


def delete_objects(*prefixes):
    def delete(fleet):
        with contextlib.closing(sqlite3.connect(fleet.world.vault_path)) as database, database:
            (trigger,) = database.execute("SELECT sql FROM sqlite_master WHERE name = 'object_destroy'").fetchone()
            database.execute("DROP TRIGGER object_destroy")
            for prefix in prefixes:
                database.execute("DELETE FROM object WHERE path LIKE ?", (f"{prefix}/%",))
            database.execute(trigger)

    return delete


def forget_controller_state(fleet):
    shutil.rmtree(Path(fleet.world.build_environment()["XDG_STATE_HOME"], "keyops-controller"))


def archive(fleet):
    fleet.succeed("archive")


def report_lost_agent(fleet):
    group = fleet.site.shared["keyops_recovery_groups"][0]
    group["lost"] = [group["agents"][0]["name"]]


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
    "an expired certificate": ([prove, wait(days=91)], "KL041"),
    "an expired certificate that is renewed": ([prove, wait(days=91), renew], PASSES),
    "a quorum without a proof after 29 days": ([wait(days=29)], PASSES),
    "a quorum without a proof after 31 days": ([wait(days=31)], "KL033"),
    "a quorum with a late proof": ([wait(days=31), prove], PASSES),
    "a quorum with overdue proofs": ([prove, wait(days=184), renew], "KL033"),
    "a quorum with new proofs": ([prove, wait(days=184), renew, prove], PASSES),
    "a lost agent": ([report_lost_agent], "KL040"),
    "deleted records": ([delete_objects("records")], "KL066"),
    "deleted records and events": ([delete_objects("records", "events"), forget_controller_state], "KL066"),
    "deleted records of keys that are archived again": ([delete_objects("records"), archive], PASSES),
    "an unfinished incident": ([report_break_in], "KL058"),
    "a lost key": ([lose_key], "KL031"),
    "a lost key that is accepted": ([lose_key, accept_loss(days=10)], PASSES),
    "a lost key that was accepted": ([lose_key, accept_loss(days=-1)], "KL031"),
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
