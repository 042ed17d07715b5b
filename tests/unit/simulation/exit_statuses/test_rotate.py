# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook rotate, and the exit status."""

import pytest
from simulation import exit_table
from simulation.exit_table import (
    PASSES,
    break_service,
    change_item,
    damage_file,
    delete_file,
    misspell_variable,
    remove_declarations,
    set_variables,
    switch_off,
    wait,
)
from simulation.player.runs import describe_scheduled_run


def build(world):
    """host1 has keys, the station has delivered one, and the CA is on a third host."""
    world.is_ca_on_controller = False
    exit_table.trust_root(world)
    host = world.add_host("api", "backup")
    host.items["api"]["ca_file"] = str(host.keys_dir / "roots.pem")
    world.add_host("smtp")
    world.add_staff().hire()
    exit_table.run(world, "provision")
    exit_table.run(world, "people")


def schedule(fleet):
    fleet.variables.update(describe_scheduled_run(fleet.world.desk / "history.json"))


def block_ca_file(fleet):
    path = fleet.world.hosts[0].keys_dir / "roots.pem"
    path.unlink()
    path.mkdir()


def lose_key_of_ca(fleet):
    fleet.world.authority.key_path.unlink()


WITH_TRUST_FILES = set_variables(keyops_hosts="host1")
ONE_KEY = set_variables(keyops_hosts="host2")
STATION = set_variables(keyops_hosts="station")
DUE = wait(days=80)
STRICT_MISTAKE = [misspell_variable, set_variables(keyops_strict=True)]
ROWS = {
    "nothing": ([], PASSES),
    "nothing, after a rotation": ([ONE_KEY, DUE], PASSES),
    "a mistake in the inventory": ([ONE_KEY, misspell_variable], "keyops_rotate_ahaed"),
    "a mistake under keyops_strict": (STRICT_MISTAKE, "keyops_rotate_ahaed"),
    "no host that matches": ([set_variables(keyops_hosts="mail9")], "mail9"),
    "no host with keys": ([remove_declarations], "No host has keyops_keys"),
    "an unreachable host": ([ONE_KEY, switch_off("host2")], "No route to host"),
    "an invalid item": ([ONE_KEY, change_item("host2", "smtp", algorithm="rot13")], "rot13"),
    "an unreadable key": ([ONE_KEY, damage_file("host2", "smtp.key")], "smtp.key"),
    "a lost key": ([WITH_TRUST_FILES, delete_file("host1", "backup.key")], "lost"),
    "a service that does not reload": ([ONE_KEY, DUE, break_service("host2", "postfix")], "postfix"),
    "an issuer that cannot renew its CRL": ([ONE_KEY, wait(days=29), lose_key_of_ca], "cannot renew its CRL"),
    "a CRL of delivered certificates that is not due": ([STATION, lose_key_of_ca], PASSES),
    "a CRL of delivered certificates that is due": ([STATION, DUE, lose_key_of_ca], "cannot renew its CRL"),
    "a ca_file that is not written": ([WITH_TRUST_FILES, block_ca_file], "roots.pem"),
    "nothing, in a scheduled job": ([ONE_KEY, schedule], PASSES),
    "a mistake, in a scheduled job": ([schedule, *STRICT_MISTAKE], "keyops_rotate_ahaed"),
    "a key, in a scheduled job": ([ONE_KEY, schedule, damage_file("host2", "smtp.key")], "smtp.key"),
    "a host, in a scheduled job": ([ONE_KEY, schedule, switch_off("host2")], "No route to host"),
    "a key, in batches": ([ONE_KEY, set_variables(keyops_serial=1), damage_file("host2", "smtp.key")], "smtp.key"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("rotate", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
