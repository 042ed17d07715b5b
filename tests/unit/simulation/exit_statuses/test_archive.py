# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook archive, and the exit status."""

import pytest
from simulation import exit_table, pki
from simulation.exit_table import (
    PASSES,
    damage_file,
    delete_file,
    misspell_variable,
    remove_declarations,
    set_variables,
    switch_off,
)


def build(world):
    world.add_host("api", "backup")
    exit_table.run(world, "provision")


def add_key(fleet):
    """Declare a decryption key that another tool has written."""
    path = fleet.world.hosts[0].keys_dir / "new.key"
    pki.write_key(path, pki.generate_key())
    item = {"key": str(path), "usage": "key_agreement", "accept_declared_usage": True}
    fleet.site.hosts["host1"]["keyops_keys"].append(item)


def mislabel_signing_key(fleet):
    fleet.get_item("host1", "api")["usage"] = "key_agreement"


def remove_agents(fleet):
    del fleet.site.shared["keyops_recovery_groups"]


def declare_missing_disk(fleet):
    fleet.site.hosts["host1"]["keyops_disks"] = [{"device": str(fleet.world.directory / "missing.img")}]


ROWS = {
    "nothing": ([], PASSES),
    "nothing, after a new key": ([add_key], PASSES),
    "a missing signing key": ([delete_file("host1", "api.key")], PASSES),
    "a mistake in the inventory": ([misspell_variable], "keyops_rotate_ahaed"),
    "a mistake under keyops_strict": ([misspell_variable, set_variables(keyops_strict=True)], "keyops_rotate_ahaed"),
    "no host that matches": ([set_variables(keyops_hosts="mail9")], "mail9"),
    "no host with keys": ([remove_declarations], "No host has keyops_keys"),
    "no agents": ([remove_agents], "keyops_recovery_groups"),
    "an unreachable host": ([switch_off("host1")], "No route to host"),
    "a lost key": ([delete_file("host1", "backup.key")], "lost"),
    "an unreadable key": ([add_key, damage_file("host1", "new.key")], "new.key"),
    "a refused key": ([mislabel_signing_key], "api.key"),
    "a disk that is not enrolled": ([declare_missing_disk], "disk"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("archive", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
