# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit checks keyslots and crypttab, and the status agrees with it."""

import shutil

import pytest
from auditing.cbom_reader import Cbom
from luks import luks_images
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import crypttab, headers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import gathered_facts

STALE = [("KL045", "data.img")]
RETENTION = {"extends": "cnsa-2.0", "usages": {"key_agreement": {"archive_retention": "1y"}}}


def test_a_damaged_slot_fails_the_audit_and_the_status_until_provision(disk_site):
    disk_site.add_host(clone_of=disk_site.image)
    assert disk_site.audit(succeeds=False) == [("KL046", "data.img")]
    disk_site.run("provision")

    luks_images.damage_slot(disk_site.image, 1)
    assert "KL045" in disk_site.run("audit", succeeds=False, check_mode=True).message
    assert disk_site.read_states() == ["protected", "protected"]
    damaged = disk_site.image.read_bytes()
    assert disk_site.audit(succeeds=False) == STALE
    assert disk_site.image.read_bytes() == damaged

    status = disk_site.run("status", succeeds=False)
    assert "1 protected, 1 stale" in status.screen and "2 recoverable" in status.screen
    assert "1 volume(s)" in status.message and status.remedies[0]["playbook"] == "apply"
    assert "STALE" in disk_site.run("status", succeeds=False, find=luks_images.read_uuid(disk_site.image)).screen
    disk_site.run("status", find="host2")

    disk_site.run("provision")
    assert disk_site.audit() == []
    assert "2 protected" in disk_site.run("status").screen


def test_the_cbom_has_a_disk_key_as_a_symmetric_secret(disk_site):
    path = disk_site.world.desk / "audit/cbom.json"
    disk_site.audit()
    assert Cbom(path.read_text()).find("data.img") == {"type": "secret-key", "id": disk_site.key_id, "state": "active"}

    luks_images.kill_slot(disk_site.image, 1)
    disk_site.audit(succeeds=False)
    assert Cbom(path.read_text()).find("data.img")["state"] == "deactivated"


def test_a_volume_that_has_left_the_inventory_is_checked_until_it_is_retired(disk_site):
    del disk_site.host.variables["keyops_disks"]
    detached = disk_site.image.rename(disk_site.image.with_suffix(".away"))
    assert disk_site.audit() == [("KL047", "data.img")]
    assert "1 not checked" in disk_site.run("status").screen

    detached.rename(disk_site.image)
    luks_images.kill_slot(disk_site.image, 1)
    assert disk_site.audit(succeeds=False) == STALE
    disk_site.host.variables["keyops_disks"] = [{"device": str(disk_site.image), "retired": True}]
    assert disk_site.audit() == []
    assert disk_site.read_states() == ["withdrawn"]


def test_a_volume_without_an_item_fails_a_run_once_it_needs_a_new_key(disk_site):
    disk_site.host.variables["keyops_disks"] = []
    assert "is not in keyops_disks" in disk_site.run("apply").screen
    luks_images.kill_slot(disk_site.image, 1)

    def apply(variables):
        return disk_site.run("apply", None, audit_accepted=variables.get("keyops_audit_accepted", []))

    disks = disk_site.host.variables["keyops_disks"]
    problem_ends.check("undeclared-disk-needs-key", apply, "List it", lambda _: disks.append(disk_site.item))


def test_only_a_replaced_key_is_past_its_retention_and_no_other_rule_applies(disk_site):
    disk_site.run("rotate", rotate_key_ids=[disk_site.key_id])
    disk_site.world.clock.advance(days=2 * 365 + 30)
    findings = disk_site.audit(succeeds=None, policy=RETENTION)
    of_disks = [(kind, name) for kind, name in findings if name != "ca.key"]  # the profile allows no CA with P-256
    assert [kind for kind, _name in of_disks if kind != "KL036"] == ["KL034"], findings


def test_a_key_that_is_enrolled_after_the_scan_is_not_marked_stale(disk_site, monkeypatch):
    read_hosts = gathered_facts.read_hosts

    def rotate_first(*arguments):
        disk_site.run("rotate", rotate_key_ids=[disk_site.key_id])
        return read_hosts(*arguments)

    monkeypatch.setattr(gathered_facts, "read_hosts", rotate_first)
    assert disk_site.audit() == [("KL047", "")]
    [volume] = disk_site.read_status()["volumes"]
    assert volume["state"] == "protected" and volume["key_id"] != disk_site.key_id


def test_a_malformed_report_changes_no_note(disk_site, monkeypatch):
    monkeypatch.setattr(headers, "inspect", lambda device: {"device": device, "state": "not_luks"})
    assert disk_site.audit(succeeds=False) == [("KL026", ""), ("KL047", "")]
    assert disk_site.read_states() == ["protected"]


def test_crypttab_volumes_without_a_key_are_reported_once(disk_site, tmp_path):
    for name in ("other", "header", "swap"):
        luks_images.create(tmp_path / name)
    (tmp_path / "alias").symlink_to(disk_site.image)
    (tmp_path / "again").symlink_to(tmp_path / "other")
    luks_images.kill_slot(shutil.copy(disk_site.image, tmp_path / "clone"), 1)
    for name in ("plain", "luks1"):
        (tmp_path / name).write_bytes(bytes(3 << 20))
    luks_images.cryptsetup("luksFormat", "--type=luks1", *luks_images.FAST, "--key-file=-", tmp_path / "luks1")
    lines = [f"{name} {tmp_path}/{name}" for name in ("alias", "other", "again", "clone", "plain", "luks1", "absent")]
    lines += [f"a {tmp_path}/plain none header={tmp_path}/header", f"b {tmp_path}/swap none luks,swap"]
    (tmp_path / "crypttab").write_text("\n".join(lines))

    unprotected = [("KL046", name) for name in ("clone", "header", "luks1", "other")]
    assert disk_site.audit(audit_crypttab=f"{tmp_path}/crypttab") == [*unprotected, ("KL047", "absent")]
    assert [row["device"] for row in disk_site.read_status()["volumes"]] == [str(disk_site.image)]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("a UUID=3F6C-a none luks,discard", ["/dev/disk/by-uuid/3f6c-a"]),
        (' a\tPARTUUID="12-01"\r', ["/dev/disk/by-partuuid/12-01"]),
        (r"a LABEL=My\040data/é - nofail", [r"/dev/disk/by-label/My\x20data\x2fé"]),
        ("a PARTLABEL=swap /etc/swap", ["/dev/disk/by-partlabel/swap"]),
        ("a /dev/a none luks,header=/boot/a.hdr", ["/boot/a.hdr"]),
        ("a /dev/a none plain", []),
        ("a /dev/a none tmp=ext4", []),
        ("a /dev/a /dev/urandom", []),
        ("  #a /dev/a", []),
    ],
)
def test_the_syntax_of_crypttab(tmp_path, line, expected):
    path = tmp_path / "crypttab"
    path.write_text(f"\nincomplete\n{line}\n", encoding="utf-8")
    problems = []
    assert crypttab.list_headers(str(path), problems) == expected
    assert problems == [f"{path}: line 2 names no device"]
