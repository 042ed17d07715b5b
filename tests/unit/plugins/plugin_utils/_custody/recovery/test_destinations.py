# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A destination that cannot take its key is reported before the agents are asked, and blocks no other key."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    KeyExists,
    OptionError,
    RequestMismatch,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def lose_two_keys(scene):
    """Archive two keys and delete their files; return the host and the keys' items."""
    host = scene.machine("mail1")
    items = []
    for name in ("first.key", "second.key"):
        items.append({"key_id": scene.generate(host, name), "key": str(host.folder / name)})
        scene.archive(host, name)
        (host.folder / name).unlink()
    return host, items


def approve(scene, host, items):
    request_id = scene.ask(host, [item["key_id"] for item in items])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")
    return request_id


def list_logged_recoveries(scene):
    with open_vault({"path": str(scene.vault_path)}, False) as vault:
        events = event_log.verify(vault).events
    recoveries = [event for event in events if (event.action, event.outcome) == ("recover", "success")]
    return [key_id for event in recoveries for key_id, _quorum in event.keys]


@pytest.mark.parametrize(
    ("name", "options", "error_class"),
    [
        ("missing/too/first.key", {}, FileError),
        ("other.key", {}, KeyExists),
        ("first.p12", {}, OptionError),
        ("first.key", {"owner": "no-such-account"}, FileError),
        ("first.key", {"format": "age"}, OptionError),
        ("first.key", {"extractable": True}, OptionError),
        ("first.key", {"certificates_path": "relative.pem"}, OptionError),
    ],
)
def test_one_unusable_destination_blocks_no_other_key(scene, name, options, error_class):
    host, (first, second) = lose_two_keys(scene)
    scene.generate(host, "other.key")
    request_id = approve(scene, host, [first, second])
    unusable = {**first, "key": str(host.folder / name), **options}

    with pytest.raises(error_class, match="1 of 2 keys were not recovered") as raised:
        host.run("key_recovery", request_id=request_id, keys=[unusable, second])

    assert unusable["key"] in str(raised.value)
    assert (host.folder / "second.key").exists() and not (host.folder / "first.key").exists()
    assert list_logged_recoveries(scene) == [second["key_id"]]

    result = host.run("key_recovery", request_id=request_id, keys=[first, second])

    assert [row["changed"] for row in result["results"]] == [True, False]
    assert list_logged_recoveries(scene) == [second["key_id"], first["key_id"]]
    assert not list((host.folder / "state" / "requests").iterdir())


def test_a_request_for_a_file_does_not_allow_a_token(scene):
    host, (first, _second) = lose_two_keys(scene)
    request_id = approve(scene, host, [first])
    on_token = {**first, "key": f"pkcs11:token=a;object=b?module-path={host.folder}/absent.so", "pin": "123456"}

    with pytest.raises(RequestMismatch, match="to a file"):
        host.run("key_recovery", request_id=request_id, keys=[on_token])


def test_a_failed_write_blocks_no_other_key(scene, monkeypatch):
    host, (first, second) = lose_two_keys(scene)
    request_id = approve(scene, host, [first, second])
    write_new = safe_files.write_new

    def fail_for_first(files):
        if any(file.path == first["key"] for file in files):
            raise FileError("the disk is full")
        return write_new(files)

    with monkeypatch.context() as patched, pytest.raises(FileError, match=r"1 of 2.*first\.key: the disk is full"):
        patched.setattr(safe_files, "write_new", fail_for_first)
        host.run("key_recovery", request_id=request_id, keys=[first, second])

    assert list_logged_recoveries(scene) == [second["key_id"]]
    result = host.run("key_recovery", request_id=request_id, keys=[first, second])
    assert [row["changed"] for row in result["results"]] == [True, False]


def test_a_present_key_with_an_unusable_certificate_file_keeps_the_request_open(scene):
    host, (_first, second) = lose_two_keys(scene)
    present = {"key_id": scene.generate(host), "key": str(host.folder / "mail.key")}
    scene.archive(host)
    request_id = approve(scene, host, [present, second])

    with pytest.raises(OptionError, match="1 of 2"):
        host.run("key_recovery", request_id=request_id, keys=[{**present, "certificates_path": "relative.pem"}, second])
    host.run("key_recovery", request_id=request_id, keys=[present, second])

    assert list_logged_recoveries(scene) == [second["key_id"], present["key_id"]]


@pytest.mark.parametrize(
    ("name", "cause"),
    [
        ("missing/too/first.key", "does not exist"),
        ("other.key", "holds another key"),
        ("encrypted.key", "already holds an encrypted key"),
        ("first.p12", "PKCS#12"),
    ],
)
def test_a_request_warns_of_a_destination_that_cannot_take_its_key(scene, name, cause):
    host, (first, second) = lose_two_keys(scene)
    scene.generate(host, "other.key")
    encrypted = {"key": str(host.folder / "encrypted.key"), "usage": "key_agreement", "passphrase": "a long passphrase"}
    host.run("private_key", keys=[encrypted])
    keys = [{**first, "key": str(host.folder / name)}, second]

    result = host.run("recovery_request", keys=keys, key_owner="mail1", reason="a test", **scene.requester(host))

    (warning,) = result["warnings"]
    assert result["request_id"]
    assert cause in warning.partition(f"{host.folder / name} yet: ")[2]
