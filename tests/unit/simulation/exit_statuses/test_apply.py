# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook apply, and the exit status."""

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


def build(world):
    world.is_ca_on_controller = False
    exit_table.trust_root(world)
    world.add_host("api", "backup")
    exit_table.run(world, "apply")


def require_archives_without_agents(fleet):
    fleet.site.shared["keyops_recovery_groups"] = []
    fleet.site.shared["keyops_policy"] = {"usages": {"key_agreement": {"archive": "required"}}}


def block_ca_file(fleet):
    path = fleet.world.hosts[0].keys_dir / "roots.pem"
    path.mkdir()
    fleet.get_item("host1", "api")["ca_file"] = str(path)


def lose_key_of_ca(fleet):
    fleet.world.authority.key_path.unlink()


DUE = wait(days=80)
NEEDS_CERTIFICATE = delete_file("host1", "api.pem")
VANISHED = delete_file("host1", "api.key")
IN_BATCHES = set_variables(keyops_serial=1)
ROWS = {
    "nothing": ([], PASSES),
    "nothing, after a rotation": ([DUE], PASSES),
    "nothing, with lost: replace": (
        [VANISHED, change_item("host1", "api", lost="replace")],
        PASSES,
    ),
    "a mistake under keyops_strict": ([misspell_variable, set_variables(keyops_strict=True)], "keyops_rotate_ahaed"),
    "no host with keys": ([remove_declarations], "No host has keyops_keys"),
    "an unreachable host": ([switch_off("host1")], "No route to host"),
    "an invalid item": ([change_item("host1", "api", algorithm="rot13")], "rot13"),
    "a key that the policy wants archived": ([require_archives_without_agents], "policy requires archiving"),
    "a lost key": ([delete_file("host1", "backup.key")], "lost"),
    "a vanished key": ([VANISHED], "'lost: replace'"),
    "an unreadable key": ([damage_file("host1", "api.key")], "api.key"),
    "a key without a certificate": ([NEEDS_CERTIFICATE, switch_off("ca1")], "No certificate for"),
    "a key that is not renewed": ([DUE, switch_off("ca1")], "No certificate for"),
    "an issuer that cannot renew its CRL": ([wait(days=29), lose_key_of_ca], "cannot renew its CRL"),
    "a ca_file that is not written": ([block_ca_file], "roots.pem"),
    "a service, after a certificate": ([NEEDS_CERTIFICATE, break_service("host1", "nginx")], "nginx"),
    "a service, after a rotation": ([DUE, break_service("host1", "nginx")], "nginx"),
    "nothing, in batches": ([IN_BATCHES, DUE], PASSES),
    "a key, in batches": ([IN_BATCHES, VANISHED], "api.key is missing"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("apply", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
