# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook compromise, and the exit status."""

import datetime
import os
import shutil
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from luks import archived_disks
from plays import problem_ends
from plays.story import create_scene
from simulation import exit_table, pki, services
from simulation.exit_table import PASSES, change_item, damage_file, delete_file, set_variables, switch_off

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes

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


def fails_with_status(text):
    """Return the step that requires that the playbook and the status fail, and that the report has this left to do."""

    def run(fleet):
        path = fleet.world.desk / "report.txt"
        assert text in fleet.play("compromise", keyops_compromise_report=str(path)).message
        assert text in path.read_text().partition("Left to do:")[2]
        assert not fleet.play("status").succeeded

    return run


def ends_for_status(fleet):
    fleet.succeed("compromise")
    assert "Unfinished" not in fleet.play("status").screen


def declare_absent(fleet):
    key = fleet.world.find_host("host1").items["old-files"]["key"]
    fleet.site.hosts["host1"]["keyops_keys"].append({"key": key, "state": "absent"})
    fleet.play("apply")


def overwrite_encrypted_file(fleet):
    fleet.clock.advance(days=1)
    key = pki.generate_key().private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.BestAvailableEncryption(services.PASSPHRASE.encode()),
    )
    path = fleet.world.find_host("host1").keys_dir / "old-files.key"
    path.write_bytes(key)
    os.utime(path, (fleet.clock.now().timestamp(),) * 2)


def declare_again(fleet):
    item = fleet.world.find_host("host1").items["old-files"]
    fleet.site.hosts["host1"]["keyops_keys"].append({**item, "accept_declared_usage": True})
    fleet.play("compromise")
    fleet.play("apply")


def hold_request_of_stolen_key(fleet):
    exit_table.hold_request(fleet, "host1", fleet.variables["keyops_compromised_keys"][0])


def names_no_unknown_host(fleet):
    assert "The inventory lacks" not in fleet.succeed("compromise").screen
    assert "the inventory lacks, has the stolen key" not in fleet.play("status").screen


UNKNOWN_HOST = "The inventory lacks host1"
THEFT = steal("signing")
ARCHIVED_THEFT = steal("old-files")
DEPARTURE = set_variables(keyops_departed_owner="alice@example.com", keyops_reason="resigned")
BREAK_IN = set_variables(keyops_compromised_host="host1", keyops_reason="break-in")
UNFINISHED_MEMBER = "member.key may not be in effect"
GONE = [
    ARCHIVED_THEFT,
    undeclare("host1", "old-files"),
    delete_file("host1", "old-files.key"),
    fails_with_status("has not found it there"),
]
CHANGED = [ARCHIVED_THEFT, undeclare("host1", "old-files"), overwrite_encrypted_file, fails_with_status("cannot read")]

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
    "a recorded key that is gone": (GONE, "has not found it there"),
    "nothing, once that key is declared absent": ([*GONE, declare_absent, ends_for_status], PASSES),
    "a changed encrypted file": (CHANGED, "cannot read that file"),
    "nothing, once that file has an item": ([*CHANGED, declare_again, ends_for_status], PASSES),
    "a signing key that is not searched for": (
        [THEFT, leave_out_host_without_list, fails_with_status("Add host1 to")],
        "Add host1 to",
    ),
    "a signing key on an unknown host": ([THEFT, remove_first_host, fails_with_status(UNKNOWN_HOST)], UNKNOWN_HOST),
    "an archived key on an unknown host": (
        [ARCHIVED_THEFT, remove_first_host, fails_with_status(UNKNOWN_HOST)],
        UNKNOWN_HOST,
    ),
    "a request that a CA holds": (
        [THEFT, hold_request_of_stolen_key, fails_with_status("deny request 7 ")],
        "request:7",
    ),
    "nothing, once that request is denied": (
        [THEFT, hold_request_of_stolen_key, set_variables(keyops_revoked_by_hand="request:7"), ends_for_status],
        PASSES,
    ),
    "nothing, once that host is retired": (
        [THEFT, remove_first_host, retire_first_host, names_no_unknown_host],
        PASSES,
    ),
    "nothing, if that host has replaced the key": (
        [THEFT, succeed("compromise"), remove_first_host, names_no_unknown_host],
        PASSES,
    ),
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
    "a skipped crl_file, after a departure": ([DEPARTURE, remove_crl_file_option], "still accepts"),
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


@pytest.mark.parametrize("incident", [THEFT, DEPARTURE])
def test_the_status_fails_while_a_crl_file_lacks_the_revocation(table, incident):
    with table.restore() as fleet:
        incident(fleet)
        item = fleet.get_item("host2", "member")
        undeclare("host2", "member")(fleet)
        fail_once(fleet)

        outcome = fleet.play("status")
        assert not outcome.succeeded and "KL058 Unfinished: the crl_file of host2:" in outcome.message

        fleet.site.hosts["host2"]["keyops_keys"].append(item)
        fleet.succeed("apply")
        fleet.succeed("status")


def test_an_older_crl_that_has_the_revocation_does_not_fail_the_status(table, monkeypatch):
    with table.restore() as fleet:
        add_revocations = key_notes.add_revocations

        def add_later(*arguments):
            fleet.clock.advance(minutes=1)
            add_revocations(*arguments)

        monkeypatch.setattr(key_notes, "add_revocations", add_later)
        THEFT(fleet)
        fleet.succeed("compromise")
        fleet.clock.advance(days=21)
        fleet.play("apply", limit="host1")

        screen = fleet.play("status").screen
        assert "OLD CRL" in screen and "KL058" not in screen


@pytest.mark.parametrize("option", ["reload", "restart"])
def test_the_advice_names_a_service_that_gets_the_crl_only_by_a_reload(table, option):
    with table.restore() as fleet:
        THEFT(fleet)
        item = fleet.get_item("host2", "member")
        item.update({"reload": [], "restart": [], option: "nginx"})

        advice = fleet.play("compromise").screen.partition("Advice, which this run cannot check")[2]

        assert ("only by a reload: nginx on host2. Restart them" in advice) == (option == "reload")


def run_compromise(fleet):
    return lambda added: fleet.play("compromise", **added)


def test_a_departed_persons_key_on_an_unknown_host_fails_until_that_host_is_retired(table):
    with table.restore() as fleet:
        DEPARTURE(fleet)
        remove_first_host(fleet)

        def retire(_problem):
            fleet.succeed("retire_host", keyops_host="host1", keyops_host_is_gone=True, keyops_departed_owner="")

        problem_ends.check("key-holder-not-searched", run_compromise(fleet), "run retire_host for host1", retire)


def test_a_host_whose_keys_the_vault_lacks_fails_until_its_items_are_removed(table):
    with table.restore() as fleet:
        fleet.site.hosts["host3"] = {"keyops_keys": [{"key": "/etc/ssl/never.key", "usage": "authentication"}]}
        fleet.variables.update(keyops_compromised_host="host3", keyops_reason="break-in")
        assert [problem.id for problem in fleet.play("compromise").problems] == ["no-key-of-host-known"]
        fleet.variables.update(keyops_rebuilt=True, keyops_hosts="all")
        fleet.site.hosts["host3"].update({**fleet.site.hosts["host2"], **fleet.site.hosts["host3"]})

        def remove_items(_problem):
            fleet.site.hosts["host3"]["keyops_keys"] = []

        problem_ends.check("no-key-of-host-known", run_compromise(fleet), "remove its items", remove_items)


def test_a_foreign_crl_must_list_the_serial_number_whatever_its_date(table):
    with table.restore() as fleet:
        authority = fleet.world.authority
        stolen = fleet.world.desk / "foreign.pem"
        certificate = authority.certify_with_root(pki.generate_key().public_key())
        stolen.write_bytes(certificate.public_bytes(pki.PEM))
        fleet.clock.advance(minutes=5)
        signed = fleet.clock.now()
        fleet.variables.update(keyops_compromised_certificate=str(stolen), keyops_reason="stolen")
        fleet.variables["keyops_revoked_by_hand"] = [f"{certificate.serial_number:x}"]

        def update_crl(_problem):
            authority.write_root_crl([certificate.serial_number], signed)

        problem_ends.check("crl-file-lacks-revocation", run_compromise(fleet), "into keyops_crls", update_crl)
