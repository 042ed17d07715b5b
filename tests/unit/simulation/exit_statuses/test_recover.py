# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook recover, and the exit status."""

import contextlib
import sqlite3

import pytest
from cryptography import x509
from simulation import exit_table, pki
from simulation.exit_table import (
    PASSES,
    Fleet,
    break_service,
    misspell_variable,
    set_variables,
    switch_off,
    wait,
)


def build(world):
    """host1 has lost two keys, and the agents have the letters of a request for both."""
    host = world.add_host("mail", "backup")
    del host.items["backup"]["key_owner"]
    world.add_host()
    exit_table.run(world, "provision")
    for name in ("mail.key", "backup.key"):
        (host.keys_dir / name).unlink()
    Fleet(world, world.clock).succeed("request", keyops_host="host1", keyops_reason="a test")


def approve(count):
    def answer(fleet):
        for agent, letter in fleet.world.office.list_waiting_letters()[:count]:
            fleet.world.office.answer(agent, letter)

    return answer


def recover(fleet):
    fleet.succeed("recover")


def request_again(fleet):
    places = [fleet.get_item("host1", "mail")["key"]]
    fleet.succeed("request", keyops_reason="another test", keyops_request_places=places)


def damage_one_archive(fleet):
    with contextlib.closing(sqlite3.connect(fleet.world.vault_path)) as vault:
        for (trigger,) in vault.execute("SELECT name FROM sqlite_master WHERE type = 'trigger'").fetchall():
            vault.execute(f"DROP TRIGGER {trigger}")  # they keep the objects unchanged
        path, content = vault.execute("SELECT path, content FROM object WHERE path LIKE 'sealed/%'").fetchone()
        vault.execute("UPDATE object SET content = ? WHERE path = ?", (content[:-1], path))
        vault.commit()


def request_key_of_host1(fleet):
    certificate = x509.load_pem_x509_certificate((fleet.world.hosts[0].keys_dir / "backup.pem").read_bytes())
    key_ids = [pki.compute_key_id(certificate.public_key())]
    fleet.succeed("request", keyops_reason="a move", keyops_key_owner="host1", keyops_request_key_ids=key_ids)


def mistype_path(fleet):
    """Mistype the path of the item that has a passphrase."""
    fleet.get_item("host1", "mail")["key"] += "y"


def remove_vault(fleet):
    del fleet.site.shared["keyops_vault"]


def occupy_path(fleet):
    pki.write_key(fleet.world.hosts[0].keys_dir / "backup.key", pki.generate_key())


HOST = set_variables(keyops_host="host1")
APPROVED = [HOST, approve(2)]
ROWS = {
    "nothing": (APPROVED, PASSES),
    "nothing, and no request": ([*APPROVED, recover], PASSES),
    "a mistake under keyops_strict": (
        [*APPROVED, misspell_variable, set_variables(keyops_strict=True)],
        "keyops_rotate_ahaed",
    ),
    "no host named": ([], "keyops_host is missing"),
    "an unknown host": ([set_variables(keyops_host="mail9")], "no host mail9"),
    "no vault": ([HOST, remove_vault], "Set keyops_vault."),
    "an unreachable host": ([*APPROVED, switch_off("host1")], "No route to host"),
    "a lost key without a request": ([HOST, wait(days=30)], "no open recovery request"),
    "a host that the vault does not know": ([set_variables(keyops_host="host2")], "no open recovery request"),
    "another key, and no request": ([*APPROVED, recover, occupy_path], "no open recovery request"),
    "several requests": ([*APPROVED, request_again], "keyops_request_id"),
    "too few approvals": ([HOST, approve(1)], "approval"),
    "a key without a destination": ([set_variables(keyops_host="host2"), request_key_of_host1], "no destination"),
    "a passphrase under a mistyped path": ([*APPROVED, mistype_path], "passphrase"),
    "one key of two": ([*APPROVED, damage_one_archive], "1 of 2 keys were not recovered"),
    "a key whose path is occupied": ([*APPROVED, occupy_path], "backup.key"),
    "a service that does not restart": ([*APPROVED, break_service("host1", "gateway")], "gateway"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("recover", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
