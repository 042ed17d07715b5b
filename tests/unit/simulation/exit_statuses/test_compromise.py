# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook compromise, and the exit status."""

import datetime
import json
import shutil
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from luks import archived_disks
from plays.story import create_scene
from simulation import exit_table, pki, services
from simulation.exit_table import PASSES, change_item, damage_file, delete_file, set_variables, switch_off

END_PLAY = "{ansible.builtin.meta: end_play}"


def build(world):
    """Give ``host1`` the keys to steal, and ``host2`` a ``crl_file``."""
    first = world.add_host("signing", "old-files")
    first.items["old-files"].update(passphrase=services.PASSPHRASE, key_owner="alice@example.com")
    member = world.add_host("member")
    member.items["member"]["crl_file"] = str(member.keys_dir / "crls.pem")
    world.variables["keyops_crls"] = [str(world.authority.write_root_crl())]
    exit_table.trust_root(world)
    exit_table.run(world, "provision")


def read_certificate(fleet, name):
    return x509.load_pem_x509_certificate(Path(fleet.get_item("host1", name)["certificate"]).read_bytes())


def report(fleet, key_id):
    fleet.variables.update(keyops_compromised_keys=[key_id], keyops_reason="stolen")


def steal(name):
    return lambda fleet: report(fleet, pki.compute_key_id(read_certificate(fleet, name).public_key()))


def mistype_key_id(fleet):
    report(fleet, "1" * 64)


def steal_agents_key(fleet):
    certificate = fleet.world.office.list_current()[0].files.folder / "encryption.pem"
    fleet.variables.update(keyops_compromised_certificate=str(certificate), keyops_reason="stolen")


def steal_disk_key(fleet):
    shared = fleet.site.shared
    vault = {"backend": "sqlite", **shared["keyops_vault"]}
    key_id, _text = archived_disks.add_key(vault, shared["keyops_recovery_groups"], host="host1")
    report(fleet, key_id)


def copy_key(fleet):
    shutil.copy(fleet.get_item("host1", "signing")["key"], fleet.world.find_host("host2").keys_dir / "copy.key")


def declare_pattern(fleet):
    item = {"key": str(fleet.world.find_host("host2").keys_dir), "match": "copy*.key", "usage": "key_agreement"}
    fleet.site.hosts["host2"]["keyops_keys"].append(item)


def share_key(fleet):
    """Give host2 a copy of the signing key, whose possession only host1 has proven."""
    item = fleet.get_item("host1", "signing")
    directory = fleet.world.find_host("host2").keys_dir
    copies = {option: shutil.copy(item[option], directory) for option in ("key", "certificate")}
    fleet.site.hosts["host2"]["keyops_keys"].append({**copies, "usage": item["usage"]})
    expires = fleet.clock.now().date() + datetime.timedelta(days=300)
    accepted = {"id": "cloned-signing-key", "place": copies["key"], "reason": "one cluster", "expires": str(expires)}
    fleet.site.hosts["host2"]["keyops_audit_accepted"] = [accepted]
    fleet.succeed("provision")


def copy_archived_key(fleet):
    content = Path(fleet.get_item("host1", "old-files")["key"]).read_bytes()
    key = serialization.load_pem_private_key(content, services.PASSPHRASE.encode())
    pki.write_key(fleet.world.find_host("host2").keys_dir / "copy.key", key)


def replace_agents(fleet):
    """Name other agents, who have no shares."""
    directory = fleet.world.desk / "successors"
    directory.mkdir()
    fleet.site.shared["keyops_recovery_groups"] = create_scene(directory, agents=2).groups()


def undeclare(host, name):
    return lambda fleet: fleet.site.hosts[host]["keyops_keys"].remove(fleet.get_item(host, name))


def leave_out_host_without_list(fleet):
    del fleet.site.hosts["host1"]["keyops_keys"]
    fleet.variables["keyops_hosts"] = "host2"


def remove_first_host(fleet):
    del fleet.site.hosts["host1"]


def retire_first_host(fleet):
    fleet.succeed("retire_host", keyops_host="host1", keyops_host_is_gone=True)


def notify(host, task):
    def write(fleet):
        path = fleet.world.desk / "notify.yml"
        path.write_text(f"- {task}")
        fleet.site.hosts[host]["keyops_rotation_notify"] = str(path)

    return write


def remove_notify_file(fleet):
    del fleet.site.hosts["host2"]["keyops_rotation_notify"]


def change_issuer(fleet):
    fleet.site.shared["keyops_issuer"] = "self_signed"
    del fleet.get_item("host2", "member")["crl_file"]


def accept_other_root(fleet):
    expires = (fleet.clock.now() + datetime.timedelta(days=30)).date().isoformat()
    acceptance = {"id": "certificate-outside-trusted-roots", "host": "host1", "reason": "test", "expires": expires}
    fleet.site.shared["keyops_audit_accepted"] = [{**acceptance, "place": fleet.get_item("host1", "signing")["key"]}]


def revoke_by_hand(fleet):
    fleet.variables["keyops_revoked_by_hand"] = [f"{read_certificate(fleet, 'signing').serial_number:x}"]


def lose_ca_records(fleet):
    shutil.rmtree(fleet.world.authority.directory / "ca-records")


def remove_roots(fleet):
    del fleet.site.shared["keyops_trusted_roots"]


def remove_crl_file_option(fleet):
    del fleet.get_item("host2", "member")["crl_file"]


def succeed(playbook):
    return lambda fleet: fleet.succeed(playbook)


def fail_once(fleet):
    outcome = fleet.play("compromise")
    assert not outcome.succeeded


def warns(text):
    """Return the step that runs the playbook, and requires that it passes with a warning, which the report has too."""

    def run(fleet):
        path = fleet.world.desk / "report.txt"
        screen = fleet.succeed("compromise", keyops_compromise_report=str(path)).screen
        saved = path.read_text()
        assert text in saved.partition("Left to do:")[2]
        for line in saved.splitlines():
            screen = screen.replace(json.dumps(line), "")
        assert text in screen

    return run


def names_no_unknown_host(fleet):
    assert "The inventory lacks" not in fleet.succeed("compromise").screen


UNKNOWN_HOST = warns("The inventory lacks host1")
THEFT = steal("signing")
ARCHIVED_THEFT = steal("old-files")
DEPARTURE = set_variables(keyops_departed_owner="alice@example.com", keyops_reason="resigned")
BREAK_IN = set_variables(keyops_compromised_host="host1", keyops_reason="break-in")
UNFINISHED_MEMBER = "member.key may not be in effect"

ROWS = {
    "nothing": ([THEFT], PASSES),
    "work, in check mode": ([THEFT, copy_key, exit_table.use_check_mode], PASSES),
    "a mistyped key ID": ([mistype_key_id], "Correct the key ID"),
    "a host that is left out": ([THEFT, set_variables(keyops_hosts="host1")], "were not searched: host2"),
    "an unreachable host": ([THEFT, switch_off("host1")], "Make host1 reachable"),
    "a search that is cut off": ([THEFT, set_variables(keyops_audit_search={"max_files": 1})], "reached a limit"),
    "a key in use": ([THEFT, change_item("host1", "signing", issuer=False)], "Fix what prevented the rotation"),
    "a failed replacement": ([THEFT, notify("host1", "{ansible.builtin.fail: {msg: down}}")], "failure on host1"),
    "another copy": ([THEFT, copy_key], "Remove host2:"),
    "an application's copy": ([ARCHIVED_THEFT, copy_archived_key, declare_pattern], "start a new key"),
    "the only copy": ([ARCHIVED_THEFT, copy_archived_key, replace_agents], "may be the only usable copy"),
    "an undecided key": ([share_key, BREAK_IN, set_variables(keyops_compromised_host="host2")], "keyops_spared_keys"),
    "an unreadable key": ([THEFT, damage_file("host1", "signing.key")], "host1 may use a stolen key"),
    "an encrypted file without an item": ([ARCHIVED_THEFT, undeclare("host1", "old-files")], "cannot read that file"),
    "a recorded key that is not searched for": ([ARCHIVED_THEFT, leave_out_host_without_list], "Add host1 to"),
    "a recorded key that is gone": (
        [ARCHIVED_THEFT, undeclare("host1", "old-files"), delete_file("host1", "old-files.key"), warns("not found it")],
        PASSES,
    ),
    "a signing key that is not searched for": ([THEFT, leave_out_host_without_list, warns("Add host1 to")], PASSES),
    "a signing key on an unknown host": ([THEFT, remove_first_host, UNKNOWN_HOST], PASSES),
    "an archived key on an unknown host": ([ARCHIVED_THEFT, remove_first_host, UNKNOWN_HOST], PASSES),
    "nothing, once that host is retired": (
        [THEFT, remove_first_host, retire_first_host, names_no_unknown_host],
        PASSES,
    ),
    "nothing, if that host has replaced the key": (
        [THEFT, succeed("compromise"), remove_first_host, names_no_unknown_host],
        PASSES,
    ),
    "an unknown host, after a departure": ([DEPARTURE, remove_first_host, UNKNOWN_HOST], PASSES),
    "an agent's key": ([steal_agents_key], "Report the recovery agent"),
    "a disk key": ([steal_disk_key], "(disk key"),
    "a compromised host": ([BREAK_IN], "Rebuild host1"),
    "a certificate of another CA": ([THEFT, change_issuer], "Have their CAs revoke 1"),
    "a CA's lost records": ([THEFT, lose_ca_records], "a CA had records"),
    "a withheld CRL": ([THEFT, succeed("compromise"), lose_ca_records, ARCHIVED_THEFT], "withholds its CRL"),
    "a crl_file without an item": ([THEFT, undeclare("host2", "member")], "that key is not in keyops_keys"),
    "a crl_file without roots": ([THEFT, remove_roots], "has no keyops_trusted_roots"),
    "a crl_file that is skipped": ([THEFT, remove_crl_file_option], "member.key still accepts a revoked certificate"),
    "a member whose play is ended": ([THEFT, notify("host2", END_PLAY)], UNFINISHED_MEMBER),
    "a member whose play is ended again": ([THEFT, notify("host2", END_PLAY), fail_once], UNFINISHED_MEMBER),
    "nothing, once that play can finish": ([THEFT, notify("host2", END_PLAY), fail_once, remove_notify_file], PASSES),
    "nothing, after a departure": ([DEPARTURE], PASSES),
    "a departed owner's certificate": ([DEPARTURE, change_issuer], "Have their CAs revoke 1"),
    "lost records, after a departure": ([DEPARTURE, lose_ca_records], "a CA had records"),
    "an undeclared crl_file, after a departure": ([DEPARTURE, undeclare("host2", "member")], "is not in keyops_keys"),
    "a skipped crl_file, after a departure": ([DEPARTURE, remove_crl_file_option, warns("still accepts")], PASSES),
    "nothing, after a waiver": (
        [THEFT, change_issuer, accept_other_root, succeed("provision"), revoke_by_hand],
        PASSES,
    ),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("compromise", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check(steps, error)


def test_the_saved_report_lists_a_member_that_has_not_finished(table):
    def check_report(fleet):
        path = fleet.world.desk / "report.txt"
        outcome = fleet.play("compromise", keyops_compromise_report=str(path))
        assert UNFINISHED_MEMBER in path.read_text().partition("Left to do:")[2]
        assert outcome.allows_later_plays

    table.check([THEFT, notify("host2", END_PLAY), check_report, remove_notify_file], PASSES)


def test_the_report_names_the_own_task_that_has_ended_a_replacement(table):
    def check_report(fleet):
        outcome = fleet.play("compromise")
        assert "Fix the failure on host1" in outcome.message
        assert "host1: one of your own tasks has ended this host" in outcome.screen.partition("Failures:")[2]
        del fleet.site.hosts["host1"]["keyops_rotation_notify"]

    table.check([THEFT, notify("host1", END_PLAY), check_report], PASSES)
