# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook audit, and the exit status."""

import datetime

import pytest
from simulation import exit_table
from simulation.exit_table import (
    PASSES,
    delete_file,
    misspell_variable,
    prove,
    set_variables,
    switch_off,
    use_check_mode,
    wait,
)


def build(world):
    world.publishes_crl = False  # it would expire before the certificates do
    world.add_host("api", "backup")
    exit_table.run(world, "provision")
    world.prove_once()


def expose_key(fleet):
    (fleet.world.hosts[0].keys_dir / "api.key").chmod(0o644)
    fleet.world.hosts[0].keys_dir.chmod(0o755)


def fail_at(severity):
    return set_variables(keyops_audit_fail_at=severity)


def accept(days):
    def add_exemption(fleet):
        expires = fleet.clock.now().date() + datetime.timedelta(days=days)
        exemption = {"id": "KL003", "host": "host1", "reason": "a test", "expires": expires.isoformat()}
        fleet.variables["keyops_audit_accepted"] = [exemption]

    return add_exemption


def write_into_inventory(fleet):
    """Make the inventory a directory, in which Ansible would read the report."""
    fleet.site.inventory.mkdir()
    fleet.variables["keyops_audit_dir"] = str(fleet.site.inventory / "audit")


EXPIRING = wait(days=80)
LOST = delete_file("host1", "backup.key")
ROWS = {
    "nothing": ([], PASSES),
    "nothing, at the lowest threshold": ([fail_at("low")], PASSES),
    "a medium finding": ([prove, EXPIRING], PASSES),
    "a medium finding at the threshold": ([prove, EXPIRING, fail_at("medium")], "KL042"),
    "overdue proofs": ([wait(days=184), lambda fleet: fleet.succeed("apply")], "KL033"),
    "a high finding": ([expose_key], "KL003"),
    "a high finding in check mode": ([expose_key, use_check_mode], "KL003"),
    "a high finding below the threshold": ([expose_key, fail_at("critical")], PASSES),
    "a high finding that is accepted": ([expose_key, accept(days=10)], PASSES),
    "a high finding that was accepted": ([expose_key, accept(days=-10)], "KL003"),
    "a critical finding": ([LOST], "KL031"),
    "a critical finding without a threshold": ([LOST, fail_at("never")], PASSES),
    "an unreachable host": ([switch_off("host1")], "KL026"),
    "a mistake under keyops_strict": ([misspell_variable, set_variables(keyops_strict=True)], "keyops_rotate_ahaed"),
    "no host that matches": ([set_variables(keyops_hosts="mail9")], "mail9"),
    "an unusable output directory": ([write_into_inventory], "inside the inventory directory"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("audit", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
