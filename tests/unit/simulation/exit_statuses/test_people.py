# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook people, and the exit status."""

import pytest
from simulation import exit_table
from simulation.exit_table import (
    PASSES,
    misspell_variable,
    set_variables,
    switch_off,
    wait,
)


def build(world):
    world.publishes_crl = False  # a published CRL is always in use
    world.is_ca_on_controller = False
    world.add_staff().hire()
    exit_table.run(world, "people")


def hire(**columns):
    row = {"id": "e002", "name": "Berta Example", "email": "berta@example.com", **columns}
    return lambda fleet: fleet.site.hosts["station"]["keyops_people"].append(row)


def dismiss(fleet):
    fleet.site.hosts["station"]["keyops_people"][0]["left"] = "2001-01-01"


def remove_list(fleet):
    del fleet.site.hosts["station"]["keyops_people"]


def certify_server(fleet):
    """Make the CA's CRL count as used, because a host's certificate needs it."""
    path = fleet.world.staff.station.keys_dir / "gate.key"
    item = {"key": str(path), "purpose": "tls_server", "names": ["gate.example.com"], "algorithm": "ec-p256"}
    fleet.site.hosts["station"]["keyops_keys"] = [item]
    fleet.succeed("provision")


CA_IS_DOWN = switch_off("ca1")
ROWS = {
    "nothing": ([], PASSES),
    "nothing, after a delivery": ([hire()], PASSES),
    "a mistake in the inventory": ([misspell_variable], "keyops_rotate_ahaed"),
    "a mistake under keyops_strict": ([misspell_variable, set_variables(keyops_strict=True)], "keyops_rotate_ahaed"),
    "no station": ([remove_list], "No host has keyops_people"),
    "an unreachable station": ([switch_off("station")], "No route to host"),
    "a list that cannot be read": ([set_variables(keyops_people="missing.csv")], "missing.csv"),
    "a row with a mistake": ([hire(email="no address")], "e002"),
    "a person without a certificate": ([hire(), CA_IS_DOWN], "e002"),
    "a certificate that is not revoked": ([dismiss, CA_IS_DOWN], "not revoked"),
    "a CRL that is not due": ([CA_IS_DOWN], PASSES),
    "a CRL that is due but not in use": ([wait(days=29), CA_IS_DOWN], PASSES),
    "a CRL that is due and in use": ([certify_server, wait(days=29), CA_IS_DOWN], "cannot renew its CRL"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("people", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
