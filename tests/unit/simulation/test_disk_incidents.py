# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Disk keys in compromises, retirements, destruction, changes of agents and copies of the vault."""

import contextlib
import shutil

import pytest
from luks import luks_images
from simulation.player import modules

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultFull
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.job_statistics import Statistics
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.survey import read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    location_notes,
    released_disk_keys,
    slot_notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import escrow_deposit


def report_theft(site, succeeds=True, **variables):
    variables = variables or {"compromised_keys": [site.key_id]}
    report = site.world.desk / "report.txt"
    site.run("compromise", succeeds, reason="stolen", compromise_report=str(report), **variables)
    return report.read_text()


def request_destruction(site, succeeds):
    signer = {"decision_key": str(site.world.officer_key), "decision_certificate": str(site.world.officer_certificate)}
    return site.run("decide", succeeds, purpose="destroy", key_owner="host1", reason="expired", **signer)


def test_a_stolen_key_is_reported_as_replaced_only_once_its_slot_is_gone(disk_site):
    _host, clone = disk_site.add_host(clone_of=disk_site.image)
    disk_site.run("provision")
    clone_header = luks_images.read_metadata(clone["device"])
    preview = disk_site.run("compromise", check_mode=True, reason="stolen", compromised_keys=[disk_site.key_id])
    assert "Would be replaced" in preview.screen

    passphrase = disk_site.item.pop("passphrase")
    assert "NOT replaced:" in report_theft(disk_site, succeeds=False)
    assert disk_site.read_states() == ["banned", "protected"]
    assert disk_site.audit(succeeds=False) == [("KL043", "data.img")] * 2
    disk_site.item["retired"] = True
    assert "is not retired" in disk_site.run("provision", succeeds=False).message
    assert disk_site.audit(succeeds=False) == [("KL043", "data.img")] * 2
    assert disk_site.read_states() == ["banned", "protected"]
    assert "NOT replaced:" in report_theft(disk_site, succeeds=False)

    disk_site.item.update(passphrase=passphrase, retired=False)
    report = report_theft(disk_site, succeeds=False)
    assert f"luksKillSlot {clone['device']} 1" in report
    assert "Replaced:" in report and "Only re-encryption" in report and "same volume key: host2:" in report
    assert luks_images.list_slots(disk_site.image) == [0, 2]
    assert luks_images.read_metadata(clone["device"]) == clone_header
    assert disk_site.read_states() == ["protected", "protected"]


@pytest.mark.full
@pytest.mark.parametrize("listed_in", ["crypttab", "keyops_disks", "the vault"])
def test_a_stolen_key_fails_compromise_and_audit_while_a_moved_disk_has_its_slot(disk_site, listed_in):
    host, item = disk_site.add_host(clone_of=disk_site.image)
    disk_site.image.unlink()
    disk_site.item["retired"] = True
    if listed_in == "the vault":
        disk_site.run("provision")
    if listed_in != "keyops_disks":
        del host.variables["keyops_disks"]
    if listed_in == "crypttab":
        luks_images.cryptsetup("token", "remove", "--token-id=0", item["device"])
        crypttab = disk_site.world.desk / "crypttab"
        crypttab.write_text(f"data {item['device']}\n")
        disk_site.world.variables["keyops_audit_crypttab"] = str(crypttab)
        disk_site.host.variables["keyops_audit_crypttab"] = ""

    assert f"luksKillSlot {item['device']} 1" in report_theft(disk_site, succeeds=False)
    assert ("KL043", "data.img") in disk_site.audit(succeeds=False)
    luks_images.kill_slot(item["device"], 1)
    report_theft(disk_site)
    assert ("KL043", "data.img") not in disk_site.audit(succeeds=None)


def test_a_disk_that_takes_turns_keeps_its_key_until_its_uuid_is_retired(disk_site):
    first = disk_site.image.read_bytes()
    retirement = {"device": f"UUID={luks_images.read_uuid(disk_site.image)}", "retired": True}
    luks_images.create(disk_site.image)
    assert disk_site.audit(succeeds=False) == [("KL046", "data.img"), ("KL047", "data.img")]
    assert retirement["device"] in disk_site.run("provision").screen
    assert sorted(disk_site.read_states()) == ["not_checked", "protected"]
    assert "only copy of the disk key" in request_destruction(disk_site, succeeds=False).message
    assert "volume is absent" in disk_site.run("rotate", succeeds=False, rotate_key_ids=[disk_site.key_id]).message

    second = disk_site.image.read_bytes()
    disk_site.image.write_bytes(first)
    assert not disk_site.run("provision").changed
    disk_site.host.variables["keyops_disks"].append(retirement)
    assert "is not retired" in disk_site.run("provision", succeeds=False).message

    disk_site.image.write_bytes(second)
    assert disk_site.run("provision").changed
    assert sorted(disk_site.read_states()) == ["protected", "withdrawn"]
    assert "1 keys are left out" in request_destruction(disk_site, succeeds=True).screen


def test_a_stolen_key_of_a_disk_that_has_given_way_to_another(disk_site):
    first = disk_site.image.read_bytes()
    uuid = luks_images.read_uuid(disk_site.image)
    luks_images.create(disk_site.image)
    disk_site.run("provision")
    assert f"{uuid}; then cryptsetup reencrypt" in report_theft(disk_site, succeeds=False)
    message = disk_site.run("rotate", succeeds=False).message
    assert "compromised disk key" in message and f"Attach the volume {uuid}" in message and f"UUID={uuid}" in message

    disk_site.image.write_bytes(first)
    assert disk_site.run("rotate").changed
    assert sorted(disk_site.read_states()) == ["not_checked", "protected"]


def test_a_stolen_key_whose_slot_has_another_salt_is_left_to_the_operator(disk_site):
    luks_images.kill_slot(disk_site.image, 1)
    token = f'{{"type": "systemd-recovery", "keyslots": ["1"], "keyops-key-id": "{disk_site.key_id}"}}'
    key_file = disk_site.world.desk / "key"
    key_file.write_text("converted")
    luks_images.cryptsetup("luksAddKey", *luks_images.FAST, "--key-file=-", disk_site.image, key_file)
    luks_images.cryptsetup("token", "import", disk_site.image, stdin=token)
    report = report_theft(disk_site, succeeds=False)
    assert "Replaced:" not in report and f"luksKillSlot {disk_site.image} 1" in report
    luks_images.kill_slot(disk_site.image, 1)
    assert "Replaced:" in report_theft(disk_site)


def test_a_stolen_key_of_an_absent_volume(disk_site):
    disk_site.image.unlink()
    assert "retired: true" in report_theft(disk_site, succeeds=False)
    disk_site.item["retired"] = True
    report = report_theft(disk_site)
    assert "may still open it" in report and "Replaced:" not in report


def test_a_compromised_host_keeps_its_slots_until_it_is_rebuilt(disk_site):
    header = disk_site.image.read_bytes()
    report = report_theft(disk_site, succeeds=False, compromised_host="host1")
    assert "left alone" in report and "Only re-encryption" in report and "Replaced:" not in report
    assert "luksChangeKey" in report
    assert disk_site.image.read_bytes() == header
    assert disk_site.read_states() == ["withdrawn"]

    disk_site.host.install()
    assert "Replaced:" in report_theft(disk_site, compromised_host="host1", rebuilt=True)
    assert disk_site.read_states() == ["protected"]


def test_a_key_can_be_destroyed_only_after_its_host_is_retired(disk_site):
    assert "only copy of the disk key" in request_destruction(disk_site, succeeds=False).message
    header = disk_site.image.read_bytes()
    assert "keyslots are left alone" in disk_site.run("retire_host", host="host1", reason="old").screen
    assert disk_site.image.read_bytes() == header
    assert disk_site.read_states() == ["withdrawn"]
    request_destruction(disk_site, succeeds=True)


def test_a_key_that_a_restored_header_needs_again_is_not_destroyed(disk_site, simulation):
    backup = disk_site.image.read_bytes()
    disk_site.run("rotate", rotate_key_ids=[disk_site.key_id])
    assert "1 keys are left out" in request_destruction(disk_site, succeeds=True).screen
    decision = {"purpose": "destroy", "decision_id": simulation.read_last_id("decision_id")}
    disk_site.exchange_letters()
    disk_site.image.write_bytes(backup)
    assert disk_site.audit() == []
    assert "1 key(s) in use" in disk_site.run("decide", succeeds=False, **decision).message
    disk_site.run("rotate", rotate_key_ids=[disk_site.key_id])
    disk_site.run("decide", **decision)
    assert disk_site.read_states() == ["protected"]


def test_a_departure_expects_no_certificate_for_a_disk_key(disk_site):
    disk_site.run("provision", key_owner="alice@example.com")
    report = report_theft(disk_site, departed_owner="alice@example.com")
    assert "host1:luks:" in report and "certificate" not in report


def test_a_handover_needs_no_new_slot(disk_site):
    del disk_site.item["passphrase"]
    disk_site.world.office.replace("anna")
    disk_site.exchange_letters()
    assert not disk_site.run("provision").changed
    [key] = disk_site.read_status()["keys"]
    assert "dora" in key["holders"]


def test_the_remedies_for_a_lost_quorum(disk_site):
    office = disk_site.world.office
    for name in ("anna", "ben"):
        office.lost.append(name)
        office.replace(name)
    assert "UNPROTECTED" in disk_site.run("status", succeeds=False).screen
    disk_site.run("agents", succeeds=None, write_off=[disk_site.key_id], reason="lost")
    assert "1 volume(s)" in disk_site.run("status", succeeds=False).message
    assert ("KL046", "data.img") in disk_site.audit(succeeds=False)
    disk_site.run("archive")
    assert "1 protected" in disk_site.run("status").screen


def test_a_released_key_awaits_rotation(disk_site):
    with SqliteVault(str(disk_site.world.vault_path)) as vault:
        released_disk_keys.add_note(vault, [disk_site.key_id], released_disk_keys.RequestNote("1" * 64))
        assert location_notes.derive_from_records(vault) == {}
    screen = disk_site.run("status").screen
    assert "1 released" in screen and "keyops.lifecycle.apply" in screen
    disk_site.run("rotate")
    assert disk_site.read_states() == ["protected"]


def test_a_key_without_a_note_is_no_protection(disk_site, monkeypatch):
    def refuse(_vault, _host, before, after):
        if before != after:
            raise VaultFull("full")

    disk_site.add_host()
    with monkeypatch.context() as patch:
        patch.setattr(slot_notes, "update", refuse)
        disk_site.run("provision", succeeds=False)
    assert "1 protected, 1 untested" in disk_site.run("status", succeeds=False).screen
    disk_site.run("provision")
    assert disk_site.read_states() == ["protected", "protected"]


def test_a_merge_names_later_checks_and_a_migration_keeps_them(disk_site):
    vault_path = disk_site.world.vault_path
    copy = {"path": str(shutil.copy(vault_path, vault_path.with_name("copy.db")))}
    luks_images.kill_slot(disk_site.image, 1)
    disk_site.audit(succeeds=False, vault=copy)
    assert "freezes/disk/" in disk_site.run("merge", succeeds=False, vault_copy=copy["path"]).message

    disk_site.audit(succeeds=False)
    destination = {"path": str(vault_path.with_name("new.db"))}
    disk_site.run("migrate", migrate_source={"path": str(vault_path)}, migrate_destination=destination)
    assert "1 stale" in disk_site.run("status", succeeds=False, vault=destination).screen


def test_a_scheduled_job_counts_and_names_disks(disk_site, monkeypatch):
    statistics = Statistics()
    run_module = modules.run

    def count(call):
        result = run_module(call)
        statistics.take(call.action, result, call.options, call.check_mode)
        statistics.take_keys("host1", call.action, result, call.check_mode)
        return result

    monkeypatch.setattr(modules, "run", count)
    disk_site.run("rotate", rotate_key_ids=[disk_site.key_id])
    assert statistics.rotation["host1"][str(disk_site.image)]["outcome"] == "rotated"
    disk_site.run("archive")
    luks_images.kill_slot(disk_site.image, 2)
    del disk_site.item["passphrase"]
    for playbook in ("provision", "archive", "rotate"):
        disk_site.run(playbook, succeeds=False)
        assert statistics.failed_keys.pop("host1") == [str(disk_site.image)]
    assert statistics.keys == {"archived": 0, "present": 1, "refused": 0, "pending": 2}


def test_a_deposit_does_not_ask_to_archive_a_replaced_key(disk_site):
    [group] = disk_site.world.office.build_groups()
    disk_site.run("archive", recovery_groups=[{**group, "name": "notary"}])
    options = {"backend": "sqlite", "path": str(disk_site.world.vault_path), "create": True}
    with contextlib.closing(open_vault(options, True, False)) as vault:
        keys, [warning] = escrow_deposit._choose_keys(read_survey(vault, []), "notary")
    assert len(keys) == 1
    assert warning.cause.startswith("1 replaced") and "Run apply" not in warning.format()
