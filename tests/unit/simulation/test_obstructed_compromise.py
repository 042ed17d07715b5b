# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A compromise when the stolen key's file cannot be read, or its successor has a certificate from the operator."""

import datetime
import os
from pathlib import Path
from unittest import mock

import pytest
from cryptography.hazmat.primitives import serialization
from key_files.post_quantum_files import compute_key_id, openssl
from simulation import pki, services
from simulation.player import playbooks
from simulation.player.runs import Run


def play(world, playbook, **variables):
    with mock.patch.dict(os.environ, world.build_environment()):
        return playbooks.play(world.build_site(), Run(playbook, variables))


def report_theft(world, *key_ids, **variables):
    return play(world, "compromise", keyops_compromised_keys=list(key_ids), keyops_reason="stolen", **variables)


def read_key_id(item):
    content = Path(item["key"]).read_bytes()
    passphrase = services.PASSPHRASE.encode() if b"ENCRYPTED" in content else None
    return pki.compute_key_id(serialization.load_pem_private_key(content, passphrase).public_key())


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("origin", ["provision", "rotate", "rotation_dir"])
@pytest.mark.parametrize("name", ["signing", "old-files"])
def test_a_stolen_key_with_a_wrong_passphrase_is_left_to_do(simulation, name, origin):
    world = simulation.world
    host = world.add_host(name)
    item = host.items[name]
    item["passphrase"] = services.PASSPHRASE
    if origin == "rotation_dir":
        item["rotation_dir"] = str(host.disk / "rotation")
    assert play(world, "provision").succeeded
    if origin != "provision":
        assert play(world, "rotate", keyops_rotate_key_ids=[read_key_id(item)]).succeeded
    stolen_id = read_key_id(item)

    item["passphrase"] = "a mistyped passphrase"
    outcome = report_theft(world, stolen_id)
    assert not outcome.succeeded
    assert f"{host.name} may use a stolen key, but cannot read {item['key']}" in outcome.screen

    item["passphrase"] = services.PASSPHRASE
    assert report_theft(world, stolen_id).succeeded
    assert read_key_id(item) != stolen_id


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", ["signing", "old-files", "shop"], ids=["signing", "decryption", "combined file"])
def test_a_damaged_file_is_left_to_do_until_it_is_replaced(simulation, name):
    world = simulation.world
    items = world.add_host(name, "other").items
    assert play(world, "provision").succeeded
    stolen_id = read_key_id(items[name])
    other_id = read_key_id(items["other"])
    damaged = Path(items[name]["key"])
    damaged.write_text("damaged")

    outcome = report_theft(world, stolen_id, other_id)
    assert not outcome.succeeded
    assert "move it to another directory" in outcome.screen
    assert read_key_id(items["other"]) != other_id

    damaged.rename(world.desk / damaged.name)
    items[name]["lost"] = "replace"
    assert play(world, "provision").succeeded
    assert report_theft(world, stolen_id).succeeded


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", ["signing", "old-files"])
def test_an_unreadable_key_from_a_backup_is_not_reported_as_replaced(simulation, name):
    world = simulation.world
    item = world.add_host(name).items[name]
    item["passphrase"] = services.PASSPHRASE
    assert play(world, "provision").succeeded
    stolen_id = read_key_id(item)
    files = [Path(item["key"]), Path(item["certificate"]), Path(item["request"]["path"])]
    backup = {path: path.read_bytes() for path in files}
    assert play(world, "rotate", keyops_rotate_key_ids=[stolen_id]).succeeded
    for path, content in backup.items():
        path.write_bytes(content)

    item["passphrase"] = "a mistyped passphrase"
    outcome = report_theft(world, stolen_id)
    assert not outcome.succeeded
    assert "Replaced:" not in outcome.screen

    item["passphrase"] = services.PASSPHRASE
    outcome = report_theft(world, stolen_id)
    # The backup has also overwritten the newer key, which matters only if that decrypts.
    assert [problem.id for problem in outcome.problems] == ["archived-key-overwritten"] * (name == "old-files")
    assert outcome.succeeded == (name == "signing"), outcome.message
    assert "Replaced:" in outcome.screen
    assert read_key_id(item) != stolen_id


def test_an_unreadable_key_is_left_to_do_although_the_vault_records_another_one_there(simulation):
    world = simulation.world
    stolen = world.add_host("old-files").items["old-files"]
    other = world.add_host("old-files").items["old-files"]
    stolen["passphrase"] = services.PASSPHRASE
    assert play(world, "provision").succeeded
    Path(other["key"]).write_bytes(Path(stolen["key"]).read_bytes())

    outcome = report_theft(world, read_key_id(stolen))

    assert not outcome.succeeded
    assert f"may use a stolen key, but cannot read {other['key']}" in outcome.screen


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_an_archived_key_without_an_item_is_left_to_do_even_outside_the_audits_paths(simulation, is_encrypted):
    world = simulation.world
    host = world.add_host("old-files", "other")
    item = host.items["old-files"]
    (host.disk / "application").mkdir()
    item["key"] = str(host.disk / "application" / "data.key")
    if is_encrypted:
        item["passphrase"] = services.PASSPHRASE
    assert play(world, "provision").succeeded
    stolen_id = read_key_id(item)
    del host.items["old-files"]

    outcome = report_theft(world, stolen_id)
    assert not outcome.succeeded
    assert item["key"] in outcome.message

    host.items["old-files"] = item
    outcome = report_theft(world, stolen_id)
    assert outcome.succeeded, outcome.message
    assert read_key_id(item) != stolen_id


def archive_without_item(world, **options):
    """Archive a key outside the audit's paths, and delete its item. Return the key's path and ID."""
    host = world.add_host("old-files", "other")
    path = host.disk / "application" / "data.key"
    path.parent.mkdir()
    host.items["old-files"].update(key=str(path), **options)
    assert play(world, "provision").succeeded
    return path, read_key_id(host.items.pop("old-files"))


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("options", [{"passphrase": services.PASSPHRASE}, {}], ids=["encrypted", "plain"])
@pytest.mark.parametrize("is_directory", [True, False], ids=["directory", "file"])
def test_a_link_does_not_hide_an_archived_key_without_an_item(simulation, is_directory, options):
    path, stolen_id = archive_without_item(simulation.world, **options)
    link = path.parent if is_directory else path
    link.symlink_to(link.rename(path.parent.with_name("moved")))

    outcome = report_theft(simulation.world, stolen_id)

    assert not outcome.succeeded
    assert str(path if options else path.resolve()) in outcome.message


@pytest.mark.parametrize("other_ids", [[], ["1" * 64]], ids=["alone", "with other work"])
def test_later_plays_run_if_only_an_encrypted_file_without_an_item_is_left(simulation, other_ids):
    _path, stolen_id = archive_without_item(simulation.world, passphrase=services.PASSPHRASE)

    outcome = report_theft(simulation.world, stolen_id, *other_ids)

    assert [failure["host"] for failure in outcome.failures] == ["localhost"]
    assert outcome.allows_later_plays == (not other_ids)


def test_an_encrypted_file_that_has_changed_since_its_archiving_keeps_the_incident_open(simulation):
    path, stolen_id = archive_without_item(simulation.world, passphrase=services.PASSPHRASE)
    later = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC).timestamp()
    os.utime(path, (later, later))

    outcome = report_theft(simulation.world, stolen_id)
    assert f"had a stolen key in {path}, and cannot read that file" in outcome.message

    search = {"passphrases": [{"passphrase": services.PASSPHRASE}]}
    outcome = report_theft(simulation.world, stolen_id, keyops_audit_search=search)
    assert not outcome.succeeded
    assert str(path) in outcome.message


def test_the_former_directory_of_a_key_without_an_item_is_not_searched(simulation):
    path, stolen_id = archive_without_item(simulation.world)
    path.unlink()
    for number in range(201):
        path.with_name(f"{number}.txt").write_text("data")

    outcome = report_theft(simulation.world, stolen_id, keyops_audit_search={"max_files": 200})

    assert "has not found it there" in outcome.message and "reached a limit" not in outcome.message


def test_a_host_whose_search_reached_a_limit_is_not_called_unreachable(simulation):
    world = simulation.world
    host = world.add_host("signing", "other")
    assert play(world, "provision").succeeded
    limited = {"keyops_audit_search": {"max_files": 1}}

    theft = report_theft(world, read_key_id(host.items["signing"]), **limited)
    world.prove_once()
    retirement = play(world, "retire_host", keyops_host=host.name, keyops_reason="replaced", **limited)

    for outcome in (theft, retirement):
        assert not outcome.succeeded
        assert "Raise that limit in keyops_audit_search" in outcome.message
        assert "reachable" not in outcome.message


def test_a_deleted_key_without_an_item_is_left_to_do_until_it_is_declared_absent(simulation):
    world = simulation.world
    host = world.add_host("old-files", "other")
    assert play(world, "provision").succeeded
    item = host.items.pop("old-files")
    stolen_id = read_key_id(item)
    Path(item["key"]).unlink()

    outcome = report_theft(world, stolen_id)

    assert "give it an item with state: absent" in outcome.message
    assert "Not checked" not in outcome.screen
    host.items["old-files"] = {**item, "state": "absent"}
    play(world, "apply")
    assert report_theft(world, stolen_id).succeeded


@pytest.mark.parametrize("name", ["old-files", "signing"])
def test_a_stolen_key_without_an_archive_stays_until_it_is_expendable(simulation, name):
    world = simulation.world
    item = world.add_host(name).items[name]
    item["destroy_unarchived"] = True
    item.update({"old_keys": "keep"} if name == "signing" else {"archive": False})
    del item["request"], item["certificate"]
    assert play(world, "provision").succeeded
    stolen_id = read_key_id(item)
    old = Path(f"{item['key']}.{stolen_id[:16]}")

    assert not report_theft(world, stolen_id).succeeded
    assert old.exists()

    item.update(destroy_unarchived=False, old_keys="expendable")
    assert report_theft(world, stolen_id).succeeded
    assert not old.exists()


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", ["www", "mail"])
def test_an_unreadable_copy_on_a_second_host_is_left_to_do(simulation, name):
    world = simulation.world
    first = world.add_host(name)
    assert play(world, "provision").succeeded
    second = world.add_host()
    second.copy_key(first, name)
    assert play(world, "provision").succeeded
    stolen_id = read_key_id(first.items[name])
    copy = Path(second.items[name]["key"])
    content = copy.read_bytes()

    copy.write_bytes(content[:100])
    outcome = report_theft(world, stolen_id)
    assert not outcome.succeeded
    assert f"{second.name} may use a stolen key, but cannot read {copy}" in outcome.screen

    copy.write_bytes(content)
    assert report_theft(world, stolen_id).succeeded
    assert read_key_id(second.items[name]) != stolen_id


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("has_rotation_dir", [False, True])
@pytest.mark.parametrize("name", ["signing", "old-files"])
def test_the_operators_certificate_of_a_discarded_successor_is_replaced(simulation, name, has_rotation_dir):
    world = simulation.world
    host = world.add_host(name)
    item = host.items[name]
    if has_rotation_dir:
        item["rotation_dir"] = str(host.disk / "rotation")
    assert play(world, "provision").succeeded
    stolen_id = read_key_id(item)

    item["issuer"] = False
    play(world, "rotate", keyops_rotate_key_ids=[stolen_id])
    (successor,) = host.disk.rglob("*.key.next")
    successor_id = compute_key_id(successor.read_bytes())
    certificate = str(successor).replace(".key.next", ".pem.next")
    usage = "digitalSignature" if name == "signing" else "keyAgreement"
    extensions = ["-addext", f"keyUsage={usage}", "-addext", "basicConstraints=CA:false"]
    openssl("req", "-x509", "-key", successor, "-subj", "/CN=Manual", "-days", "9999", *extensions, "-out", certificate)
    del item["issuer"]

    outcome = report_theft(world, stolen_id)

    assert outcome.succeeded, outcome.message
    assert read_key_id(item) not in (stolen_id, successor_id)
