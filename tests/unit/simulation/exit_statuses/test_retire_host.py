# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left after the playbook retire_host, and the exit status."""

import shutil
from pathlib import Path

import pytest
from cryptography import x509
from plays.story import create_scene
from simulation import exit_table
from simulation.exit_table import PASSES, damage_file, hold_request, set_variables, switch_off, use_check_mode


def build(world):
    """Give ``host1``, which is retired, a signing key and a decryption key, and ``host2`` a ``crl_file``."""
    world.add_host("signing", "old-files")
    member = world.add_host("member")
    member.items["member"]["crl_file"] = str(member.keys_dir / "crls.pem")
    world.variables["keyops_crls"] = [str(world.authority.write_root_crl())]
    exit_table.trust_root(world)
    exit_table.run(world, "provision")


def change_issuer(fleet):
    fleet.site.shared["keyops_issuer"] = "self_signed"


def revoke_by_hand(fleet):
    paths = [Path(item["certificate"]) for item in fleet.site.hosts["host1"]["keyops_keys"]]
    certificates = [x509.load_pem_x509_certificate(path.read_bytes()) for path in paths]
    fleet.variables["keyops_revoked_by_hand"] = [f"{certificate.serial_number:x}" for certificate in certificates]


def withhold_crl(fleet):
    """Revoke a certificate, and lose the CA's record of that."""
    fleet.succeed("retire_host", keyops_host="host2")
    shutil.rmtree(fleet.world.authority.directory / "ca-records")


def replace_agents(fleet):
    """Name other agents, who have no shares."""
    directory = fleet.world.desk / "successors"
    directory.mkdir()
    fleet.site.shared["keyops_recovery_groups"] = create_scene(directory, agents=2).groups()


def add_unseen_twin(fleet):
    fleet.site.hosts["host3"] = {"keyops_keys": fleet.site.hosts["host1"]["keyops_keys"]}


def report_break_in(fleet):
    assert "Rebuild host1" in fleet.play("compromise", keyops_compromised_host="host1").message


def read_member_crls(fleet):
    return Path(fleet.get_item("host2", "member")["crl_file"]).read_text()


def updates_member(fleet):
    before = read_member_crls(fleet)
    fleet.play("retire_host")
    assert read_member_crls(fleet) != before


def hold_own_request(fleet):
    """Give host1 a request that a CA holds, so that the run fails although it has revoked certificates."""
    hold_request(fleet, "host1", "1" * 64)


def remove_crl_file_option(fleet):
    del fleet.get_item("host2", "member")["crl_file"]


def end_membership(fleet):
    remove_crl_file_option(fleet)
    fleet.succeed("provision")


def remove_roots(fleet):
    del fleet.site.shared["keyops_trusted_roots"]


def leave_out_member(fleet):
    assert "member.key still accepts a revoked certificate" in fleet.play("retire_host", limit="host1").message
    for report in ("status", "audit"):
        outcome = fleet.play(report)
        assert not outcome.succeeded and "KL058" in outcome.screen
    fleet.play("apply", limit="host2")
    assert "KL058" not in fleet.play("status").screen


def copy_banned_key(fleet):
    """Put a banned key of host2 on host1."""
    item = fleet.get_item("host2", "member")
    shutil.copy(item["key"], fleet.world.find_host("host1").keys_dir / "copy.key")
    assert "Remove host1:" in fleet.play("compromise", keyops_compromised_certificate=item["certificate"]).message


def follow_advice_to_remove_host(fleet):
    assert "remove host1 from the inventory" in fleet.succeed("retire_host").screen
    assert "remove it from the inventory" in fleet.play("rotate").message
    del fleet.site.hosts["host1"]
    fleet.succeed("rotate")
    fleet.variables["keyops_host_is_gone"] = True
    assert "from the inventory" not in fleet.succeed("retire_host").screen


ROWS = {
    "nothing": ([], PASSES),
    "nothing, since the run updates a crl_file": ([updates_member], PASSES),
    "a request, which holds back no CRL": ([hold_own_request, updates_member], "Have the CA deny request 7 "),
    "nothing, once that request is denied": (
        [hold_own_request, set_variables(keyops_revoked_by_hand="request:7")],
        PASSES,
    ),
    "a crl_file that is skipped": ([remove_crl_file_option], "member.key still accepts a revoked certificate"),
    "a crl_file without roots": ([remove_roots], "has no keyops_trusted_roots"),
    "nothing, once the member is included": ([leave_out_member], PASSES),
    "a banned key that stays": ([copy_banned_key], "this key is banned, but it stays"),
    "nothing, once the host has left the inventory": ([follow_advice_to_remove_host], PASSES),
    "a certificate of another CA": ([change_issuer], "Have their CAs revoke 2"),
    "that certificate, in check mode": ([change_issuer, use_check_mode], PASSES),
    "nothing, after a waiver": ([end_membership, change_issuer, revoke_by_hand], PASSES),
    "a withheld CRL": ([withhold_crl], "withholds its CRL"),
    "a mistyped name": ([set_variables(keyops_host="host9", keyops_host_is_gone=True)], "host9"),
    "an unreachable host": ([switch_off("host1")], "No route to host"),
    "nothing, on a host that is gone": ([switch_off("host1"), set_variables(keyops_host_is_gone=True)], PASSES),
    "a search that is cut off": ([set_variables(keyops_audit_search={"max_files": 1})], "reached a limit"),
    "an unreadable key": ([damage_file("host1", "old-files.key")], "old-files.key"),
    "a key that is not recoverable": ([replace_agents], "recover"),
    "a host that may share the keys": ([add_unseen_twin], "knows no key of host3"),
    "a compromised host": ([report_break_in], "its replies are not trusted"),
}


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("retire_host", build) as table:
        yield table


@exit_table.for_each_row(ROWS)
def test_what_is_left_decides_the_exit_status(table, steps, error):
    table.check([set_variables(keyops_host="host1", keyops_reason="replaced"), *steps], error)
