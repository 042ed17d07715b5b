# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks enrol, check and replace the keys of LUKS images. cryptsetup verifies the results."""

import contextlib
import hashlib
import itertools
import os
import re
import shutil
from dataclasses import replace
from unittest import mock

import pytest
from luks import luks_images
from luks.luks_images import FAST, PASSPHRASE, cryptsetup
from plays import problem_ends
from simulation import history
from simulation.faults import Fault
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.player.templating import COLLECTION
from simulation.vault_reader import VaultContents

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import MissingLibrary
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import post_quantum_keys, shares_split
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import released_disk_keys, slot_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Server:
    """A host with one image."""

    def __init__(self, world, *key_names, slots=8):
        self.world = world
        self.host = world.add_host(*key_names)
        self.image = world.directory / f"{self.host.name}.img"
        luks_images.create(self.image, slots=slots)
        self.item = {"device": str(self.image), "passphrase": PASSPHRASE}
        self.host.variables["keyops_disks"] = [self.item]

    def run(self, playbook="provision", check_mode=False, **variables):
        self.world.clock.advance(minutes=1)
        return playbooks.play(self.world.build_site(), Run(playbook, variables, check_mode=check_mode))

    def succeed(self, playbook="provision", **variables):
        outcome = self.run(playbook, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def refuse(self, text, playbook="provision", **variables):
        """Require that a run and its prediction fail, and leave the image as it is."""
        before = self.image.read_bytes()
        for check_mode in (True, False):
            assert text in self.run(playbook, check_mode, **variables).message
        assert self.image.read_bytes() == before

    def open_vault(self):
        return contextlib.closing(open_vault({"backend": "sqlite", "path": str(self.world.vault_path)}, False, False))

    @property
    def note(self):
        with self.open_vault() as vault:
            return slot_notes.read(vault, [self.host.name])[self.host.name][-1]

    def read_key(self):
        """Decrypt the newest key without the collection."""
        pkcs8 = VaultContents(self.world.vault_path).decrypt(self.note.key_id, self.world.office.list_current())
        assert hashlib.sha256(pkcs8[-71:]).digest() in pkcs8
        return pkcs8[-71:]

    def write_secret(self, content):
        path = self.world.directory / "secret"
        path.write_bytes(content)
        return str(path)

    def release(self):
        with self.open_vault() as vault:
            released_disk_keys.add_note(vault, [self.note.key_id], released_disk_keys.RequestNote("a" * 64))


@pytest.fixture(name="world")
def _world(simulation):
    with mock.patch.dict(os.environ, simulation.world.build_environment()):
        yield simulation.world


@pytest.fixture(name="server")
def _server(world):
    server = Server(world)
    server.succeed()
    return server


@pytest.mark.parametrize("playbook", ["provision", "archive"])
def test_a_host_with_only_a_disk_gets_one_key(world, playbook):
    server = Server(world)
    site = world.build_site()
    del site.hosts["host1"]["keyops_keys"]
    assert playbooks.play(site, Run(playbook, check_mode=True)).changed
    assert luks_images.list_slots(server.image) == [0]

    outcome = playbooks.play(site, Run(playbook))
    assert "given a disk key" in outcome.screen, outcome.message
    key = server.read_key()
    assert re.fullmatch(rb"([cbdefghijklnrtuv]{8}-){7}[cbdefghijklnrtuv]{8}", key)
    assert luks_images.opens(server.image, key)
    assert key.decode() not in outcome.output
    assert not list((server.host.disk / "state/disks").iterdir())

    del server.item["passphrase"]
    objects = VaultContents(world.vault_path).objects
    assert not server.succeed(playbook).changed
    assert VaultContents(world.vault_path).objects == objects


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("playbook", ["provision", "rotate"])
@pytest.mark.parametrize("key_names", [("backup",), ("api",), ()])
def test_a_repeated_run_calls_the_host_once(world, playbook, key_names):
    world.publishes_crl = False
    Server(world, *key_names).succeed()
    counter = mock.Mock()
    assert playbooks.play(replace(world.build_site(), before_call=counter), Run(playbook)).succeeded
    assert counter.call_count == 1


def test_no_key_is_generated_without_the_library_that_archives_it(world, monkeypatch):
    server = Server(world)
    monkeypatch.setattr(shares_split, "Shamir", None)
    for check_mode in (True, False):
        assert (
            "was not generated" in playbooks.play(world.build_site(), Run("provision", check_mode=check_mode)).message
        )
    assert luks_images.list_slots(server.image) == [0]


def change_key(server):
    new = server.write_secret(b"another")
    cryptsetup("luksChangeKey", *FAST, "--key-slot=1", "--key-file=-", server.image, new, stdin=server.read_key())


def reencrypt(server):
    options = ("--force-offline-reencrypt", "--disable-locks", "--key-slot=0", "--key-file=-")
    cryptsetup("reencrypt", *FAST, *options, server.image)


def reuse_slot(server):
    luks_images.kill_slot(server.image, 1)
    cryptsetup("luksAddKey", *FAST, "--key-file=-", server.image, server.write_secret(b"another"))


def convert_key(server):
    cryptsetup("luksConvertKey", *FAST, "--key-slot=1", "--key-file=-", server.image, stdin=server.read_key())


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize(
    ("invalidate", "problem", "slot_count"),
    [
        (lambda server: luks_images.kill_slot(server.image, 1), "removed or changed", 2),
        (reencrypt, "re-encrypted", 2),
        (change_key, "removed or changed", 3),
        (convert_key, "removed or changed", 3),
        (reuse_slot, "removed or changed", 3),
        (lambda server: luks_images.damage_slot(server.image, 1), "damaged", 2),
        (lambda server: cryptsetup("config", "--key-slot=1", "--priority=ignore", server.image), "disabled", 2),
    ],
)
def test_a_stale_key_is_noticed_and_replaced(server, invalidate, problem, slot_count):
    invalidate(server)
    del server.item["passphrase"]
    server.refuse(problem)
    assert server.note.state == "stale"

    server.item["key_file"] = server.write_secret(PASSPHRASE.encode())
    server.succeed()
    assert luks_images.opens(server.image, server.read_key())
    assert len(luks_images.list_slots(server.image)) == slot_count


def test_damage_to_the_header_is_noticed(server):
    luks_images.overwrite(server.image, 0, 4096)
    damaged = server.image.read_bytes()

    def repair(_problem):
        assert server.image.read_bytes() == damaged
        assert server.note.state == "valid"
        cryptsetup("repair", server.image)

    problem_ends.check("disk-header-damaged", lambda added: server.run(**added), "cryptsetup repair", repair)

    luks_images.overwrite(server.image, 0, 1 << 20)
    server.refuse("no LUKS header")
    assert server.note.state == "stale"


def test_renewed_agents_need_no_new_disk_key(server):
    key_id = server.note.key_id
    del server.item["passphrase"]
    for agent in server.world.office.list_current():
        agent.renew()
    assert not server.succeed("rotate").changed
    assert server.note.key_id == key_id


@pytest.mark.full
def test_the_documented_reencryption_revokes_a_disk_key(server):
    text = (COLLECTION / "docs/how-to/disks-and-age.md").read_text()
    [command] = set(re.findall("`cryptsetup (reencrypt[^`]*)`", text))
    exposed = server.read_key()
    before = luks_images.read_metadata(server.image)["digests"]

    arguments = [{"N": 0, "DEVICE": server.image}.get(word, word) for word in command.split()]
    cryptsetup(*arguments, *FAST, "--force-offline-reencrypt", "--disable-locks", stdin=PASSPHRASE + "\n")
    [digest] = luks_images.read_metadata(server.image)["digests"].values()
    assert digest["digest"] != before["0"]["digest"]
    assert len(luks_images.list_slots(server.image)) == 1

    server.succeed()
    assert not luks_images.opens(server.image, exposed)
    assert luks_images.opens(server.image, server.read_key())


def test_an_absent_device_fails_the_run_until_it_is_retired(server):
    server.image.unlink()

    def retire(_problem):
        assert not server.note.is_checked
        assert "absent" in server.run("rotate", keyops_rotate_key_ids=[server.note.key_id]).message
        server.host.variables["keyops_disks"].append({"device": f"UUID={server.note.uuid}", "retired": True})

    problem_ends.check("disk-is-absent", lambda added: server.run(**added), "retired: true", retire)
    assert not server.succeed().changed
    assert server.note.state == "former"


def test_an_absent_volume_with_a_released_key_fails_the_run_until_it_is_attached(server):
    server.release()
    first = server.image.read_bytes()
    luks_images.create(server.image)

    def attach(_problem):
        server.image.write_bytes(first)

    problem_ends.check("exposed-volume-is-absent", lambda added: server.run("rotate", **added), "Attach it", attach)


def test_a_blank_disk_at_the_device_does_not_end_the_absent_ones_protection(server):
    luks_images.overwrite(server.image, 0, 1 << 20)
    assert not server.run().succeeded
    luks_images.create(server.image)
    server.succeed()
    with server.open_vault() as vault:
        notes = slot_notes.read(vault, ["host1"])["host1"]
    assert [(note.state, note.is_checked) for note in notes] == [("valid", False), ("valid", True)]


@pytest.mark.full
def test_an_absent_device_is_retired_by_its_own_item(server):
    server.image.unlink()
    server.item["retired"] = True
    assert server.succeed().changed
    assert not server.succeed().changed
    assert server.note.state == "former"


def test_a_renamed_device_keeps_its_key(server):
    server.item["device"] = str(server.image.rename(server.image.with_name("new name.img")))
    assert not server.succeed().changed
    assert server.note.device == server.item["device"]


def test_a_clone_gets_its_own_key_and_keeps_the_inherited_slot(server):
    clone = Server(server.world)
    shutil.copy(server.image, clone.image)
    assert "not recorded for this host" in clone.succeed().screen
    assert not luks_images.opens(server.image, clone.read_key())

    clone.succeed("rotate", keyops_rotate_key_ids=[clone.note.key_id[:16]])
    assert luks_images.list_slots(clone.image) == [0, 1, 3]
    assert luks_images.list_slots(server.image) == [0, 1]

    server.release()
    problem_ends.check(
        "exposed-keyslot-not-recorded",
        lambda added: clone.run("rotate", **added),
        f"luksKillSlot {clone.image} 1",
        lambda _problem: luks_images.kill_slot(clone.image, 1),
    )


@pytest.mark.parametrize(("playbook", "others"), [("rotate", []), ("provision", [{"device": "/old", "retired": True}])])
def test_a_volume_without_an_item_is_still_checked(server, playbook, others):
    server.host.variables["keyops_disks"] = others
    luks_images.kill_slot(server.image, 1)
    assert [problem.id for problem in server.run(playbook).problems] == ["undeclared-disk-needs-key"]
    assert server.note.state == "stale"


def test_a_clone_on_the_same_host_needs_its_own_uuid(server):
    copy = shutil.copy(server.image, server.world.directory / "copy.img")
    server.host.variables["keyops_disks"].insert(0, {**server.item, "device": str(copy)})
    server.refuse("same UUID")
    cryptsetup("luksUUID", "--uuid=11111111-2222-4333-8444-555555555555", copy)
    assert server.succeed().changed


def test_only_rotate_replaces_a_released_key_even_after_the_header_is_restored(server):
    old_key = server.read_key()
    backup = server.image.read_bytes()
    server.release()
    assert not server.succeed().changed
    for _round in range(2):
        server.image.write_bytes(backup)
        assert server.succeed("rotate", check_mode=True).changed
        server.succeed("rotate", keyops_rotate_only=[server.item["device"]])
        assert not luks_images.opens(server.image, old_key)
        assert luks_images.opens(server.image, server.read_key())
        assert len(luks_images.read_metadata(server.image)["tokens"]) == 1
    assert not server.succeed("rotate").changed


def test_another_owner_gets_another_key(server):
    old_key = server.read_key()
    assert server.succeed(keyops_key_owner="storage").changed
    assert not luks_images.opens(server.image, old_key)


def test_the_old_key_is_no_credential_for_its_own_removal(server):
    server.release()
    server.item["passphrase"] = server.read_key().decode()
    server.refuse("the old disk key itself", "rotate")


def test_a_full_table_changes_nothing(world):
    server = Server(world, slots=2)
    server.succeed()
    server.release()
    server.refuse("is full", "rotate")
    assert len(VaultContents(world.vault_path).records) == 1


def test_a_forged_note_removes_no_passphrase(server):
    salt = luks_images.read_metadata(server.image)["keyslots"]["0"]["kdf"]["salt"]
    with server.open_vault() as vault:
        slot_notes.update(vault, "host1", [], [replace(server.note, key_id="f" * 64, slot=0, salt=salt, generation=0)])
    server.refuse("no token in the header confirms")


@pytest.mark.full(except_first=4)
@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"passphrase": PASSPHRASE + "\n"}, "line feed"),
        ({"passphrase": None}, "without a credential"),
        ({"passphrase": None, "key_file": "/no/such/file"}, "not a readable file"),
        ({"key_file": "/etc/key"}, "either passphrase or key_file"),
        ({"device": "disk.img"}, "absolute path"),
        ({"device": "/no/such/disk"}, "absent, and has no disk key"),
        ({"device": "/"}, "not a block device"),
        ({"pasphrase": PASSPHRASE}, "pasphrase"),
    ],
)
def test_a_mistake_archives_nothing(world, options, text):
    server = Server(world)
    server.item.update(options)
    outcome = server.run()
    assert text in outcome.message
    assert PASSPHRASE not in outcome.output
    assert not VaultContents(world.vault_path).records


def test_luks1_blocks_neither_keys_nor_other_disks(world):
    server = Server(world, "backup")
    old = shutil.copy(server.image, world.directory / "old.img")
    cryptsetup("luksFormat", "--type=luks1", *FAST, "--key-file=-", old)
    server.host.variables["keyops_disks"].insert(0, {**server.item, "device": str(old)})
    assert "cryptsetup convert --type luks2" in server.run().message
    assert len(VaultContents(world.vault_path).records) == 2

    cryptsetup("convert", "--type=luks2", old)
    server.succeed()


@pytest.mark.full
@pytest.mark.parametrize("kind", ["kill", "second_run"])
def test_a_replacement_survives_a_fault_at_every_point(server, kind):
    for number in itertools.count(1):
        old_key = server.read_key()
        server.release()
        fault = Fault(kind, number)
        fault.play(playbooks.play, server.world, Run("rotate"))
        assert luks_images.opens(server.image, PASSPHRASE)
        assert luks_images.opens(server.image, server.read_key())

        outcome = server.succeed("rotate")
        assert not luks_images.opens(server.image, old_key)
        assert not list((server.host.disk / "state/disks").iterdir())
        for slot in set(luks_images.list_slots(server.image)) - {0, server.note.slot}:
            assert f"luksKillSlot {server.image} {slot}" in outcome.screen
            luks_images.kill_slot(server.image, slot)
        if not fault.has_struck:
            break
    assert number > 5


@pytest.mark.needs("cryptsetup-bin")
def test_the_remedies_protect_a_spoiled_volume_and_its_clone():
    commands = history.parse("""
        fleet
        add_volume host=host1 preview=yes
        add_volume host=host2 clone_of=host1
        withhold_passphrase host=host1
        spoil_keyslot host=host1 slot=1 how=damaged
        audit
        replug_volume host=host1
        repair
    """)
    result = history.replay(commands)
    assert result.promise is None, result.detail
    assert not result.omissions
    assert result.counts["remedy: set_credential"] and result.counts["remedy: attach_disk"]


def test_a_keyslot_stays_until_a_rollback_is_accepted(server):
    backup = server.world.vault_path.read_bytes()
    server.world.add_host("mail")
    server.succeed()
    server.world.vault_path.write_bytes(backup)
    old_key = server.read_key()
    selection = {"keyops_rotate_key_ids": [server.note.key_id], "keyops_hosts": "host1"}

    server.refuse("keyops_accept_rollback", "rotate", **selection)

    server.succeed("merge", keyops_accept_rollback="a test")
    server.succeed("rotate", **selection)
    assert not luks_images.opens(server.image, old_key)
    assert luks_images.opens(server.image, server.read_key())


def test_no_key_is_enrolled_until_the_controller_can_add_the_layer(world):
    world.office.add_post_quantum_keys()
    server = Server(world)
    with mock.patch.object(post_quantum_keys, "import_library", side_effect=MissingLibrary("it is too old")):
        server.refuse("id: disk-key-without-layer")
    server.succeed()
