# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A disk key is recovered only by name, to a file on any host, and its release is found afterwards."""

import datetime
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from agents.approval_files import write_approval_file
from luks import archived_disks
from luks.archived_disks import UUID
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import disk_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import released_disk_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import bans, host_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

OTHER_UUID = UUID[:-1] + "b"


class Rescue:
    """A vault with a disk key of db1, and the host that recovers it."""

    def __init__(self, directory):
        self.scene = story.create_scene(directory)
        self.host = self.scene.machine("rescue1")
        self.file = self.host.folder / "disk.key"
        self.vault = {"backend": "sqlite", "path": str(self.scene.vault_path), "create": True}
        self.scene.generate(self.host, "signing.key", "signature")
        self.key_id, self.text = self.add_key()
        self.request_id = None

    def add_key(self, **options):
        return archived_disks.add_key(self.vault, self.scene.groups(), **options)

    def ask(self, reason="it does not boot", **options):
        result = self.host.run("recovery_request", reason=reason, **self.scene.requester(self.host), **options)
        self.request_id = result["request_id"]
        return result

    def request(self, disk="db1", **options):
        return self.ask(disk=disk, destination=str(self.file), **options)

    def approve(self, count=2):
        return [agent.approve(self.host.vault_path, self.request_id, "db1") for agent in self.scene.agents[:count]]

    def recover(self, **options):
        return self.scene.recover(self.host, self.request_id, self.key_id, self.file.name, **options)

    def find_release(self):
        with open_vault(self.vault, True) as vault:
            return released_disk_keys.find_released(vault, [self.key_id]).get(self.key_id)


@pytest.fixture(name="rescue")
def _rescue(tmp_path):
    return Rescue(tmp_path)


def test_the_key_is_written_once_and_is_never_lost(rescue):
    assert rescue.request(check_mode=True)["changed"]
    assert rescue.request()["warnings"] == [] and not rescue.request()["changed"]
    assert rescue.approve(1)[0]["volumes"] == [f"the LUKS volume {UUID} of db1"]
    assert rescue.find_release() is None
    rescue.approve()
    assert rescue.recover(check_mode=True)["changed"] and not rescue.file.exists()
    assert rescue.find_release().is_open

    result = rescue.recover()
    assert rescue.file.read_bytes() == rescue.text and rescue.file.stat().st_mode & 0o777 == 0o600
    assert "apply for db1" in result["next_steps"][0] and rescue.text.decode() not in str(result)
    assert not rescue.recover()["changed"] and not rescue.find_release().is_open

    rescue.file.unlink()
    known = rescue.host.run("lost_key_info", keys=[{"key": str(rescue.file)}])
    assert known["results"] == [] and known["open_requests"] == []
    assert not list(rescue.host.folder.glob("state/receipts/*"))


def test_every_name_of_a_volume_selects_its_tested_key(rescue):
    rescue.add_key(state=None)
    rescue.add_key(state="former")
    forms = ("{}", "db1:{}", "db1:luks:{}", "luks:{}", "luks-{}", "UUID={}", "/dev/disk/by-uuid/{}")
    for name in (
        "db1",
        UUID.upper(),
        rescue.key_id,
        f"{rescue.key_id[:16]}...",
        *(form.format(UUID) for form in forms),
    ):
        assert rescue.request(name)["results"] == [{"key_id": rescue.key_id}], name
    with pytest.raises(errors.ObjectNotFound, match="did you mean db1"):
        rescue.request("dbb1")


def test_several_volumes_and_clones_are_listed(rescue):
    rescue.add_key(uuid=OTHER_UUID)
    clone_id, _text = rescue.add_key(host="db2")
    with pytest.raises(errors.OptionError, match=f"db1:{UUID} ./dev/sdb.*db1:{OTHER_UUID}.*HOST:UUID"):
        rescue.request("db1")
    with pytest.raises(errors.OptionError, match=f"db1:{UUID}.*db2:{UUID}"):
        rescue.request(UUID)
    assert rescue.request(f"db2:{UUID}")["results"] == [{"key_id": clone_id}]


@pytest.mark.parametrize(("state", "doubt"), [("stale", "stale"), ("former", "retired"), (None, "no note")])
def test_a_doubtful_key_is_recovered_with_a_warning(rescue, state, doubt):
    rescue.key_id, text = rescue.add_key(uuid=OTHER_UUID, state=state)
    assert doubt in rescue.request(OTHER_UUID)["warnings"][0]
    rescue.approve()
    assert doubt in rescue.recover()["warnings"][0] and rescue.file.read_bytes() == text


def test_the_alternatives_to_a_doubtful_key_are_named(rescue):
    rescue.add_key(uuid=OTHER_UUID, state="stale")
    untested_id, _text = rescue.add_key(uuid=OTHER_UUID, state=None)
    assert untested_id[:16] in rescue.request(OTHER_UUID)["warnings"][0]


@pytest.mark.parametrize("state", [host_states.COMPROMISED, host_states.RETIRED])
def test_the_host_may_be_out_of_service(rescue, state):
    with open_vault(rescue.vault, False) as vault:
        host_states.add(vault, "db1", state, "a test")
        bans.add(vault, {rescue.key_id: "db1"}, "a test")
    rescue.request()
    rescue.approve()
    assert rescue.recover()["changed"]


def test_an_escrow_deposit_suffices(rescue, tmp_path):
    deposit = tmp_path / "deposit.db"
    signing_key = str(rescue.host.folder / "signing.key")
    rescue.host.run("escrow_deposit", group="office", dest=str(deposit), signing_key=signing_key)
    rescue.host.vault_path = deposit
    assert "no note" in str(rescue.request(UUID)["warnings"])
    rescue.approve()
    rescue.recover()
    assert rescue.file.read_bytes() == rescue.text


def test_a_request_needs_one_selection_and_a_file(rescue):
    token = "pkcs11:token=a"
    for option, options in (
        ("destination", {"disk": "db1"}),
        ("destination", {"disk": "db1", "destination": token}),
        ("destination", {"key_owner": "db1", "destination": "/run/key"}),
        ("disk", {"disk": "db1", "destination": "/run/key", "email": "a@example.com"}),
        ("key_owner", {}),
        ("keys", {"key_owner": "db1", "keys": [{"key_id": rescue.key_id}]}),
        ("keys", {"key_owner": "db1", "keys": [{"key_id": rescue.key_id, "key": token}]}),
    ):
        with pytest.raises(errors.OptionError, match=f"^{option}: "):
            rescue.ask(**options)
    assert "request" not in rescue.host.calls


def test_only_a_new_plain_file_at_the_approved_path_is_written(rescue):
    rescue.request()
    rescue.approve()
    for option, value in (
        ("passphrase", "a long passphrase"),
        ("mode", "0640"),
        ("format", "age"),
        ("key", "pkcs11:token=a"),
    ):
        with pytest.raises(errors.OptionError, match=f"^{option}"):
            rescue.recover(item={option: value})
    with pytest.raises(errors.RequestMismatch):
        rescue.recover(item={"key": f"{rescue.file}2"})
    for content in (b"", disk_key.generate(), rescue.text + b"\n"):
        rescue.file.write_bytes(content)
        with pytest.raises(errors.KeyExists, match="move it away"):
            rescue.recover()
        assert rescue.file.read_bytes() == content
    rescue.file.unlink()
    assert rescue.recover()["changed"]


def test_a_missing_or_mismatched_text_is_not_written(rescue):
    text = disk_key.generate()
    key = disk_key.to_private_key(text)
    mismatched = replace(key, pkcs8=key.pkcs8.replace(text, disk_key.generate()))
    for invalid in (mismatched, age.build_key(text[:32])):
        rescue.key_id = archived_disks.archive(
            rescue.vault, rescue.scene.groups(), invalid, "db1", f"luks:{UUID}"
        ).key_id
        rescue.request(rescue.key_id)
        rescue.approve()
        with pytest.raises(errors.WrongKeyRecovered, match="disk key"):
            rescue.recover()
        assert not rescue.file.exists()


def test_a_request_for_all_keys_names_and_omits_disk_keys(rescue):
    remedy = f"keyops_request_disk=db1:{UUID}"
    with pytest.raises(errors.ObjectNotFound, match=remedy):
        rescue.ask(key_owner="db1")
    owner = rescue.scene.machine("db1")
    mail_id = rescue.scene.generate(owner)
    rescue.scene.archive(owner)

    result = rescue.ask(key_owner="db1")
    assert result["results"] == [{"key_id": mail_id}] and remedy in result["warnings"][0]
    assert remedy in owner.run("lost_key_info")["omitted_disks"][0]


@pytest.mark.parametrize("approvals", [1, 2])
def test_an_expired_request_counts_only_with_a_quorum(rescue, monkeypatch, approvals):
    expires = rescue.request()["expires"]
    rescue.approve(approvals)
    monkeypatch.setattr(times, "now", lambda: times.parse(expires) + datetime.timedelta(seconds=1))
    expired = released_disk_keys.Release(rescue.request_id, False, expires)
    assert rescue.find_release() == (expired if approvals == 2 else None)


def test_a_later_request_does_not_postpone_the_replacement(rescue):
    rescue.request()
    rescue.approve()
    rescue.recover()
    rescue.request(reason="again")
    rescue.approve()
    assert not rescue.find_release().is_open


def test_approvals_in_files_count_once_they_are_imported(rescue, tmp_path):
    directory = str(tmp_path / "files")
    rescue.request()
    for agent in rescue.scene.agents:
        write_approval_file(agent, rescue.scene.vault_path, rescue.request_id, "db1", Path(directory))
    assert rescue.find_release() is None
    rescue.file.touch()
    with pytest.raises(errors.KeyExists):
        rescue.recover(agent_files=directory)
    assert rescue.find_release().is_open


def test_a_recovery_from_a_copy_counts_once_it_is_merged(rescue, tmp_path):
    copy = shutil.copytree(rescue.scene.vault_path.parent, tmp_path / "copy") / "vault.db"
    rescue.host.vault_path = copy
    rescue.request()
    rescue.approve()
    rescue.recover()
    assert rescue.find_release() is None

    controller = rescue.scene.machine("controller")
    assert controller.run("vault_merge", copy=str(copy))["changed"]
    assert not controller.run("vault_merge", copy=str(copy))["changed"]
    assert not rescue.find_release().is_open


def test_a_damaged_note_counts_as_a_recovery(rescue):
    with open_vault(rescue.vault, False) as vault:
        vault.create({f"requests/disk/{rescue.key_id}/1": b"{"})
    assert not rescue.find_release().is_open


def test_data_recovery_does_not_use_up_the_request(rescue):
    rescue.request()
    seal = {"folder": str(rescue.host.folder / "case"), **rescue.scene.requester(rescue.host)}
    with pytest.raises(errors.OptionError, match="has a disk key"):
        rescue.host.run("data_recovery", request_id=rescue.request_id, seal=seal, sources=[{"src": "/a", "dest": "a"}])


def test_a_key_file_cannot_be_archived_as_a_disk_key(rescue):
    rescue.scene.generate(rescue.host)
    with pytest.raises(errors.OptionError, match=r"^place: "):
        rescue.scene.archive(rescue.host, item={"place": f"luks:{UUID}"})
