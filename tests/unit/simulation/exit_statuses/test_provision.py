# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook provision, and the exit status."""

import json
from pathlib import Path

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
    use_check_mode,
)


def build(world):
    world.is_ca_on_controller = False
    exit_table.trust_root(world)
    world.add_host("api", "shop", "backup")
    exit_table.run(world, "provision")


def require_archives_without_agents(fleet):
    fleet.site.shared["keyops_recovery_groups"] = []
    fleet.site.shared["keyops_policy"] = {"usages": {"key_agreement": {"archive": "required"}}}


def declare_missing_token(fleet):
    uri = f"pkcs11:token=new?module-path={fleet.world.directory}/missing.so"
    fleet.site.hosts["host1"]["keyops_tokens"] = [
        {"uri": uri, "pin": "a long user PIN", "so_pin": "a long officer PIN"}
    ]


def occupy_path_of_staged_key(fleet):
    """Let a key with its certificate in one file be generated again, and take its path while the CA signs."""
    item = fleet.get_item("host1", "shop")
    del item["restart"]  # its service would fail too
    item["lost"] = "replace"
    path = Path(item["key"])
    path.unlink()

    def occupy():
        staged = [file for file in Path(item["rotation_dir"]).rglob("*") if file.is_file()]
        if any(b"BEGIN CERTIFICATE-" in file.read_bytes() for file in staged):
            path.mkdir(exist_ok=True)

    fleet.site.before_call = occupy


def name_missing_ca(fleet):
    """Use a CA that its host declares, but that a run on host1 does not create."""
    path = fleet.world.desk / "new-ca"
    files = {"key": f"{path}.key", "certificate": f"{path}.pem"}
    fleet.site.hosts["ca1"]["keyops_keys"] = [{**files, "purpose": "ca", "names": ["New"], "issuer": "self_signed"}]
    fleet.site.shared["keyops_issuer"]["authority"].update(files)
    fleet.variables["keyops_hosts"] = "host1"


def use_slow_ca(fleet):
    """Switch to a CA that only answers that a request is pending."""
    answer = {"cmd": 'echo "pending 1" > "$certificate"', "chdir": str(fleet.world.desk)}
    task = {"name": "Submit", "ansible.builtin.shell": answer, "environment": "{{ keyops_to_certify }}"}
    path = fleet.world.desk / "submit.yml"
    path.write_text(json.dumps([task]))
    fleet.site.shared["keyops_issuer"] = {"tasks": str(path)}


def block_ca_file(fleet):
    path = fleet.world.hosts[0].keys_dir / "roots.pem"
    path.mkdir()
    fleet.get_item("host1", "api")["ca_file"] = str(path)


VANISHED = delete_file("host1", "api.key")
NEEDS_CERTIFICATE = delete_file("host1", "api.pem")
REPLACED_SHOP_KEY = [delete_file("host1", "shop.pem"), change_item("host1", "shop", lost="replace")]
IN_BATCHES = set_variables(keyops_serial=1)
STRICT_MISTAKE = [misspell_variable, set_variables(keyops_strict=True)]
ROWS = {
    "nothing": ([], PASSES),
    "nothing, after a new certificate": ([NEEDS_CERTIFICATE], PASSES),
    "a CA that is down but not needed": ([switch_off("ca1")], PASSES),
    "a mistake in the inventory": ([misspell_variable], "keyops_rotate_ahaed"),
    "a mistake under keyops_strict": (STRICT_MISTAKE, "keyops_rotate_ahaed"),
    "no host that matches": ([set_variables(keyops_hosts="mail9")], "mail9"),
    "no host with keys": ([remove_declarations], "No host has keyops_keys"),
    "an unreachable host": ([switch_off("host1")], "No route to host"),
    "an invalid item": ([change_item("host1", "api", algorithm="rot13")], "rot13"),
    "a key that the policy wants archived": ([require_archives_without_agents], "policy requires archiving"),
    "a lost key": ([delete_file("host1", "backup.key")], "lost"),
    "a vanished key": ([VANISHED], "'lost: replace'"),
    "nothing, with lost: replace": ([VANISHED, change_item("host1", "api", lost="replace")], PASSES),
    "nothing, with regenerate: always": ([VANISHED, change_item("host1", "api", regenerate="always")], PASSES),
    "an unreadable key": ([damage_file("host1", "api.key")], "api.key"),
    "a key beside a changed one": ([NEEDS_CERTIFICATE, damage_file("host1", "backup.key")], "backup.key"),
    "a token that is not created": ([declare_missing_token], "missing.so"),
    "a staged key that is not in service": ([occupy_path_of_staged_key], "shop.pem: it is a directory"),
    "a key without a certificate": ([NEEDS_CERTIFICATE, switch_off("ca1")], "No certificate for"),
    "a request that can wait": ([delete_file("host1", "backup.pem"), use_slow_ca], PASSES),
    "a request that a service waits for": ([NEEDS_CERTIFICATE, use_slow_ca], "its services have no certificate"),
    "a missing CA in check mode": ([NEEDS_CERTIFICATE, name_missing_ca, use_check_mode], "cannot sign"),
    "a ca_file that is not written": ([block_ca_file], "roots.pem"),
    "a service that does not reload": ([NEEDS_CERTIFICATE, break_service("host1", "nginx")], "nginx"),
    "nothing, in batches": ([IN_BATCHES], PASSES),
    "a mistake, in batches": ([IN_BATCHES, *STRICT_MISTAKE], "keyops_rotate_ahaed"),
    "a stopped service, in batches": (
        [IN_BATCHES, *REPLACED_SHOP_KEY, break_service("host1", "haproxy")],
        "haproxy",
    ),
    "a lost key, in batches": ([IN_BATCHES, delete_file("host1", "backup.key")], "lost"),
    "a service, in batches": ([IN_BATCHES, NEEDS_CERTIFICATE, break_service("host1", "nginx")], "nginx"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("provision", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)
