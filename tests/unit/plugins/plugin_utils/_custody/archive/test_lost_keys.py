# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An archived key that is not at its place is lost: everybody says so, and nobody makes another one there unasked."""

from __future__ import annotations

import shlex
import shutil
from dataclasses import replace
from unittest import mock

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import receipt_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyLost,
    KeyNotFound,
    ObjectNotFound,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture
def host(scene: story.Scene) -> story.Machine:
    """A host with the archived key mail.key and the key web.key, which nobody has archived."""
    machine = scene.machine("mail1")
    scene.generate(machine)
    scene.archive(machine)
    scene.generate(machine, "web.key", "authentication")
    return machine


def item(host: story.Machine, name: str = "mail.key", **options: object) -> dict:
    usage = "authentication" if name == "web.key" else "key_agreement"
    return {"key": str(host.folder / name), "usage": usage, "algorithm": "ec-p256", **options}


def lose(host: story.Machine, *names: str) -> None:
    for name in names:
        (host.folder / name).unlink()


def known(host: story.Machine, **options: object) -> dict[str, dict]:
    return {row["key"].rsplit("/", 1)[1]: row for row in host.run("lost_key_info", **options)["results"]}


@pytest.mark.parametrize("check_mode", [True, False])
@pytest.mark.parametrize("rebuilt", [True, False])
def test_no_key_is_made_in_place_of_a_lost_one(
    scene: story.Scene, host: story.Machine, check_mode: bool, rebuilt: bool
) -> None:
    lose(host, "mail.key", "web.key")
    if rebuilt:
        (host.folder / "state").rename(host.folder / "gone")
    with pytest.raises(KeyLost) as lost:
        host.run("private_key", check_mode=check_mode, keys=[item(host), item(host, "web.key", lost="replace")])
    assert not (host.folder / "mail.key").exists()
    assert (host.folder / "web.key").exists() != check_mode, "the others are done"
    rows = lost.value.result["results"]
    assert [(row["action"], row["changed"]) for row in rows] == [("lost", False), ("created", True)]
    command = str(lost.value).split("with: ", 1)[1].split("\n")[0]
    inventory = ["-i", "/srv/our fleet/inventory.yml"]
    wanted = ["-e", "keyops_host=mail1", "-e", "keyops_reason=lost"]
    wanted += ["-e", f"keyops_request_places={host.folder}/mail.key", "-e", "keyops_key_owner=mail1"]
    assert shlex.split(command) == ["ansible-playbook", *inventory, "keyops.lifecycle.request", *wanted]


@pytest.mark.parametrize("regenerate", ["never", "fail", "partial_idempotence", "full_idempotence"])
def test_no_value_of_regenerate_but_always_replaces_a_lost_key(host: story.Machine, regenerate: str) -> None:
    lose(host, "mail.key")
    for check_mode in (True, False):
        with pytest.raises(KeyLost):
            host.run("private_key", check_mode=check_mode, keys=[item(host, regenerate=regenerate)])
    assert not (host.folder / "mail.key").exists()


def test_the_waiver_for_unarchived_keys_replaces_no_lost_key(host: story.Machine) -> None:
    lose(host, "mail.key")
    with pytest.raises(KeyLost):
        host.run("private_key", keys=[item(host, destroy_unarchived=True)])
    assert not (host.folder / "mail.key").exists()


def test_a_rebuilt_host_misses_its_key_under_another_spelling_of_the_path(host: story.Machine) -> None:
    lose(host, "mail.key")
    (host.folder / "state").rename(host.folder / "gone")
    with pytest.raises(KeyLost):
        host.run("private_key", keys=[item(host, key=f"{host.folder}//mail.key")])
    assert not (host.folder / "mail.key").exists()


@pytest.mark.parametrize("choice", [{"lost": "replace"}, {"regenerate": "always"}])
def test_a_new_key_takes_the_place_only_when_somebody_says_so(
    scene: story.Scene, host: story.Machine, choice: dict
) -> None:
    before = known(host)["mail.key"]["key_id"]
    lose(host, "mail.key")
    made = host.run("private_key", keys=[item(host, **choice)])["results"][0]
    assert made["action"] == "created" and made["key_id"] != before
    vault = open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, check_mode=True)
    last = event_log.verify(vault).events[-1]
    vault.close()
    assert last.keys == ((made["key_id"], f"created: {host.folder}/mail.key in place of the lost key {before}"),)
    # The location has no archived key now, so the new key is the one that can be lost.
    lose(host, "mail.key")
    with pytest.raises(KeyLost, match=f"key {made['key_id'][:16]}.*It is not archived"):
        host.run("private_key", keys=[item(host)])


def test_archiving_goes_on_with_the_others(scene: story.Scene, host: story.Machine) -> None:
    scene.generate(host, "files.key")
    lose(host, "mail.key")
    both = [{"key": str(host.folder / name)} for name in ("mail.key", "files.key")]
    options = {"keys": both, "key_owner": "mail1", "recovery_groups": scene.groups()}
    with pytest.raises(KeyLost) as lost:
        host.run("key_archive", **options)
    assert [row["state"] for row in lost.value.result["results"]] == ["lost", "archived"]
    assert known(host)["files.key"]["state"] == "sound"


def test_a_key_that_was_never_archived_is_not_called_lost(scene: story.Scene, host: story.Machine) -> None:
    with pytest.raises(KeyNotFound) as missing:
        scene.archive(host, "other.key")
    assert missing.value.__class__ is KeyNotFound


def test_a_removed_key_is_not_lost(scene: story.Scene, host: story.Machine) -> None:
    scene.prove_once()
    host.run("private_key", keys=[item(host, state="absent")])
    assert known(host) == {}
    assert host.run("private_key", keys=[item(host)])["changed"]


def test_a_moved_key_is_not_lost(scene: story.Scene, host: story.Machine) -> None:
    (host.folder / "mail.key").rename(host.folder / "moved.key")
    assert not scene.archive(host, "moved.key")["changed"], "its archive is the same"
    assert {name: row["state"] for name, row in known(host).items()} == {"moved.key": "sound"}
    assert host.run("private_key", keys=[item(host)])["changed"]


@pytest.mark.parametrize("witness", ["receipt", "vault"])
def test_a_copy_does_not_hide_the_loss_of_a_declared_key(scene: story.Scene, host: story.Machine, witness: str) -> None:
    (host.folder / "mail.key").rename(host.folder / "copy.key")
    if witness == "vault":
        (host.folder / "state").rename(host.folder / "gone")
    else:
        host.name = "renamed"
    both = [{"key": str(host.folder / name)} for name in ("mail.key", "copy.key")]
    with pytest.raises(OptionError, match=r"copy\.key has the same key that was archived from \S+/mail\.key"):
        host.run("key_archive", keys=both, key_owner="mail1", recovery_groups=scene.groups())
    with pytest.raises(KeyLost):
        host.run("private_key", keys=[item(host)])


def provision(scene: story.Scene, host: story.Machine, items: list[dict], check_mode: bool = False) -> dict:
    return host.run("provision", check_mode, keys=items, key_owner="mail1", recovery_groups=scene.groups())


@pytest.mark.parametrize("names", [("mail.key", "copy.key"), ("copy.key", "mail.key")])
def test_a_refused_copy_does_not_take_the_place_of_the_key(
    scene: story.Scene, host: story.Machine, names: tuple[str, str]
) -> None:
    shutil.copy(host.folder / "mail.key", host.folder / "copy.key")
    items = [item(host, name) for name in names]
    with pytest.raises(OptionError, match="name it once"):
        provision(scene, host, items)
    lose(host, "mail.key")
    for _run in range(2):
        with pytest.raises((KeyLost, OptionError), match="A key is lost"):  # the class is that of the first item
            provision(scene, host, items)
    assert not (host.folder / "mail.key").exists()


def test_a_key_moves_from_a_declared_place_that_gets_another(scene: story.Scene, host: story.Machine) -> None:
    (host.folder / "mail.key").rename(host.folder / "moved.key")
    for check_mode in (True, False):
        assert provision(scene, host, [item(host, lost="replace"), item(host, "moved.key")], check_mode)["changed"]
    assert {name: row["state"] for name, row in known(host).items()} == {"mail.key": "sound", "moved.key": "sound"}


def test_a_vault_of_an_earlier_release_knows_lost_keys_too(scene: story.Scene, host: story.Machine) -> None:
    scene.generate(host, "removed.key")
    scene.archive(host, "removed.key")
    scene.prove_once()
    host.run("private_key", keys=[item(host, "removed.key", state="absent")])
    forget_places(scene)
    lose(host, "mail.key")
    assert {name: row["state"] for name, row in known(host).items()} == {"mail.key": "lost"}, "read from the records"
    with pytest.raises(KeyLost):
        host.run("private_key", keys=[item(host)])
    vault = open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, check_mode=True)
    names = vault.list("places/")
    vault.close()
    assert len(names) == 2, "noted once: those of the host, and that all are noted"


def test_check_mode_reads_the_records_of_a_vault_without_notes_once(scene: story.Scene, host: story.Machine) -> None:
    forget_places(scene)
    with (
        open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, check_mode=True) as vault,
        mock.patch.object(location_notes, "derive_from_records", wraps=location_notes.derive_from_records) as derive,
    ):
        first, second = (location_notes.find_expected(vault, host.name) for _question in range(2))
    assert len(first) == 1 and second == first
    assert derive.call_count == 1


def test_an_unreadable_note_hides_no_other(scene: story.Scene, host: story.Machine) -> None:
    vault = open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, check_mode=False)
    name = vault.list("places/")[0].split("/")[1]
    for number in range(1, 5):
        vault.create({paths.key_locations(name, number): b"junk"})
    vault.close()
    lose(host, "mail.key")
    assert known(host)["mail.key"]["state"] == "lost"


def test_what_lies_at_each_place(scene: story.Scene, host: story.Machine) -> None:
    for name in ("other.key", "damaged.key", "lost.key"):
        scene.generate(host, name)
        scene.archive(host, name)
    lose(host, "lost.key", "other.key")
    host_side.openssl(
        "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", host.folder / "other.key"
    )
    (host.folder / "damaged.key").write_text("-----BEGIN PRIVATE KEY-----\nnothing\n-----END PRIVATE KEY-----\n")
    states = {name: row["state"] for name, row in known(host).items()}
    assert states == {"mail.key": "sound", "other.key": "other", "damaged.key": "unreadable", "lost.key": "lost"}
    assert known(host, places=["/no/such.key"])["such.key"]["state"] == "unknown"


def test_an_earlier_key_of_a_place_is_named(scene: story.Scene, host: story.Machine) -> None:
    """As an earlier release left it, which made and archived another key in place of the lost one."""
    first = known(host)["mail.key"]["key_id"]
    lose(host, "mail.key")
    host.run("private_key", keys=[item(host, lost="replace")])
    scene.archive(host)
    row = known(host, places=[str(host.folder / "mail.key")])["mail.key"]
    assert row["state"] == "sound" and row["key_id"] != first and row["earlier"] == [first]


def forget_places(scene: story.Scene) -> None:
    """Leave the vault as a release left it that knew no places."""
    import sqlite3

    with sqlite3.connect(scene.vault_path) as database:
        database.execute("DROP TRIGGER object_destroy")
        database.execute("DELETE FROM object WHERE path LIKE 'places/%'")
    database.close()


def test_notes_of_many_keys_fit_a_vault(scene: story.Scene, host: story.Machine) -> None:
    vault = open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, check_mode=False)
    keys = {f"/{'k' * 900}/{number}": f"{number:064x}" for number in range(1, 1001)}
    location_notes.record_changes(vault, "large", keys, {})
    assert location_notes.find_expected(vault, "large") == keys
    vault.close()


@pytest.mark.parametrize(
    ("mistake", "version"), [("renamed", 1), ("renamed", 2), ("new vault", 1), ("new vault", 2), ("no vault", 2)]
)
def test_the_receipt_alone_makes_a_key_lost(host: story.Machine, mistake: str, version: int) -> None:
    state = str(host.folder / "state")
    (receipt,) = receipt_files.read_all(state)[0]
    if version == 1:
        receipt_files.write_receipts(state, [replace(receipt, place=None)])
    lose(host, "mail.key")
    host.name = "mail1.example.com" if mistake == "renamed" else host.name
    options = {"new vault": {"vault": {"path": str(host.folder / "ci.db")}}, "no vault": {"vault": None}}.get(
        mistake, {}
    )
    if mistake == "new vault":
        host.run("vault_merge", accept_new_vault="the old one is lost", **options)
    with pytest.raises(KeyLost) as lost:
        host.run("private_key", keys=[item(host)], **options)
    assert lost.value.result["lost_keys"] == {item(host)["key"]: receipt.key_id}
    assert not (host.folder / "mail.key").exists()
    assert host.run("private_key", keys=[item(host, lost="replace")], **options)["changed"]


def test_archiving_upgrades_a_receipt(scene: story.Scene, host: story.Machine) -> None:
    state = str(host.folder / "state")
    (receipt,) = receipt_files.read_all(state)[0]
    receipt_files.write_receipts(state, [replace(receipt, place=None)])
    scene.archive(host)
    assert receipt_files.read_all(state)[0] == [receipt]


def test_a_rebuilt_host_is_found_by_owner_or_former_name(host: story.Machine) -> None:
    lose(host, "mail.key")
    (host.folder / "state").rename(host.folder / "gone")
    host.name, keys = "post", [{"key": item(host)["key"]}]
    assert host.run("lost_key_info", keys=keys)["unknown_host"]
    assert known(host, keys=keys, former_host="mail1")["mail.key"]["state"] == "lost"
    assert known(host, keys=keys, key_owner="mail1")["mail.key"]["state"] == "lost"
    with pytest.raises(ObjectNotFound, match="mail1"):
        known(host, former_host="mial1")
    host.hosts = ["mail1", "post"]
    assert known(host, keys=keys, key_owner="mail1") == {}, "mail1 still exists, so these are its keys"
