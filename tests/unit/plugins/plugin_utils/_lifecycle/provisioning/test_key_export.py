# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_export: what the vault and the policy refuse, events, and passwords for the vault."""

from __future__ import annotations

import base64
import dataclasses
import json
import os

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    post_quantum_keys,
    post_quantum_layer_open,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import export_profiles
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PASSWORD = "a password of tests"


@pytest.fixture
def host(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> story.Machine:
    """A host with an archived key, where derivations cost nothing."""
    modern = dataclasses.replace(export_profiles.PROFILES["modern"], iterations=100)
    monkeypatch.setitem(export_profiles.PROFILES, "modern", modern)
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    return host


def item(host: story.Machine, name: str = "mail.key", **options: object) -> dict:
    keys = [{"key": str(host.folder / name)}]
    defaults = {"dest": str(host.folder / "a.p8"), "format": "pkcs8", "password": PASSWORD, "keys": keys}
    return {name: value for name, value in {**defaults, **options}.items() if value is not None}


def events(host: story.Machine) -> list[tuple[str, str, list[str]]]:
    with open_vault({"path": str(host.vault_path)}) as vault:
        log = event_log.verify(vault)
        assert not log.problems
        paths = vault.list("events/")
        entries = [json.loads(content) for dummy, content in sorted(vault.read(paths).items())]
    return [(event["action"], event["outcome"], [key["detail"] for key in event["keys"]]) for event in entries]


def test_nothing_goes_out_when_no_event_can_be_written(host: story.Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    # root may write the file all the same, so its mode decides here.
    monkeypatch.setattr(os, "access", lambda path, _mode, **_options: bool(os.stat(path).st_mode & 0o200))
    host.vault_path.chmod(0o400)
    with pytest.raises(errors.VaultReadOnly):
        host.run("key_export", exports=[item(host)])
    assert not (host.folder / "a.p8").exists()


def test_an_export_is_an_event_also_when_the_run_ended_before_it(host: story.Machine) -> None:
    assert host.run("key_export", exports=[item(host)])["changed"]
    assert events(host)[-1] == ("export", "success", [f"pkcs8 {host.folder}/a.p8"])
    count = len(events(host))
    assert not host.run("key_export", exports=[item(host)])["changed"]
    assert len(events(host)) == count

    def ended(step: str, results: list, relay: object) -> tuple:
        if step == "export":
            raise KeyboardInterrupt
        return results, relay

    (host.folder / "a.p8").unlink()
    host.on_reply = ended
    with pytest.raises(KeyboardInterrupt):
        host.run("key_export", exports=[item(host)])
    assert (host.folder / "a.p8").exists()
    host.on_reply = None
    result = host.run("key_export", exports=[item(host)])
    assert [row["action"] for row in result["results"]] == ["kept"]
    assert len(events(host)) == count + 1


def test_every_export_that_was_not_told_is_told(host: story.Machine) -> None:
    def ended(step: str, results: list, relay: object) -> tuple:
        if step == "export":
            raise KeyboardInterrupt
        return results, relay

    count = len(events(host))
    host.on_reply = ended
    for number in range(3):
        forced = item(host, password=f"a password of tests {number}", force=True)
        with pytest.raises(KeyboardInterrupt):
            host.run("key_export", exports=[forced])
    host.on_reply = None
    host.run("key_export", exports=[forced])
    assert events(host)[count:] == [("export", "success", [f"pkcs8 {host.folder}/a.p8"] * 3)]
    assert not host.run("key_export", exports=[forced])["changed"]
    assert len(events(host)) == count + 1


def test_a_password_gets_into_the_vault_whenever_the_run_ends(host: story.Machine, scene: story.Scene) -> None:
    story.create_key_and_certificate(
        scene.folder / "o.key", scene.folder / "o.pem", "owner", "EC:P-256", "keyAgreement"
    )
    to = {"certificate": (scene.folder / "o.pem").read_text(), "vault": True}
    wanted = item(host, password=None, password_to=to)
    with pytest.raises(errors.OptionError, match="key_owner"):
        host.run("key_export", exports=[wanted])

    def ended(step: str, relay: object) -> object:
        if step == "close":
            raise KeyboardInterrupt
        return relay

    host.on_relay = ended
    with pytest.raises(KeyboardInterrupt):
        host.run("key_export", exports=[wanted], key_owner="alice")
    host.on_relay = None
    (row,) = host.run("key_export", exports=[wanted], key_owner="alice")["results"]
    assert not host.run("key_export", exports=[wanted], key_owner="alice")["changed"]
    with open_vault({"path": str(host.vault_path)}) as vault:
        assert vault.list("deliveries/") == [row["password_object"]]
        value = json.loads(vault.read([row["password_object"]])[row["password_object"]])
    message = scene.folder / "message"
    message.write_bytes(base64.b64decode(value["message"]))
    opened = host_side.openssl("cms", "-decrypt", "-inform", "DER", "-in", message, "-inkey", scene.folder / "o.key")
    password = opened.decode().splitlines()[0]
    host_side.openssl("pkey", "-in", row["dest"], "-passin", "stdin", stdin=password.encode())
    assert password not in json.dumps(events(host))


def test_a_message_in_the_vault_can_have_a_post_quantum_layer(host: story.Machine, scene: story.Scene) -> None:
    owner = story.make_agent(scene.folder / "people", "alice", "EC:P-256")
    owner.make_post_quantum_key()
    certificates = owner.option()
    to = {"certificate": certificates["encryption_certificate"], "vault": True}
    to["post_quantum_certificate"] = certificates["post_quantum_certificate"]
    (row,) = host.run("key_export", exports=[item(host, password=None, password_to=to)], key_owner="alice")["results"]
    with open_vault({"path": str(host.vault_path)}) as vault:
        value = json.loads(vault.read([row["password_object"]])[row["password_object"]])
    key = post_quantum_keys.read_file((owner.folder / "post-quantum.key").read_bytes(), None)
    digest = row["password_object"].rpartition("/")[2]
    inner = post_quantum_layer_open.remove_layer(base64.b64decode(value["message"]), key, digest)
    (scene.folder / "inner").write_bytes(inner)
    message = ("-in", scene.folder / "inner", "-inkey", owner.folder / "encryption.key")
    password = host_side.openssl("cms", "-decrypt", "-inform", "DER", *message).decode().splitlines()[0]
    host_side.openssl("pkey", "-in", row["dest"], "-passin", "stdin", stdin=password.encode())


def test_what_the_vault_knows_to_sign_or_froze_goes_nowhere(host: story.Machine, scene: story.Scene) -> None:
    with open_vault({"path": str(host.vault_path)}) as vault:
        key_id = host.run("private_key", keys=[{"key": str(host.folder / "mail.key"), **ec()}])["results"][0]["key_id"]
        freezes.freeze(vault, key_id, "somebody said that it signs")
    with pytest.raises(errors.FrozenRefused):
        host.run("key_export", exports=[item(host)])
    scene.generate(host, "sign.key", "signature")
    with pytest.raises(errors.SigningUsageRefused):
        host.run("key_export", exports=[item(host, "sign.key")])
    assert not (host.folder / "a.p8").exists()
    assert [event[:2] for event in events(host)[-1:]] == [("export", "refused")]


@pytest.mark.parametrize("rule", ["token", "once"])
@pytest.mark.parametrize("entry", ["certificate_signing", "spoiled"])
def test_the_signing_register_knows_the_usage_better(
    host: story.Machine, scene: story.Scene, entry: str, rule: str
) -> None:
    """A key that the register has as a CA's, and that the host says is for logging in."""
    key_id = scene.generate(host, "ca.key", "certificate_signing")
    card = "pkcs11:token=card;object=login?module-path=/usr/lib/p11.so"
    asked = {"dest": card, "format": "token", "keys": [{"key": str(host.folder / "ca.key")}]}
    policy = {"usages": {usage: {"export": rule} for usage in ("authentication", "certificate_signing")}}

    def lie(step: str, results: list, relay: object) -> tuple:
        if step == "facts" and entry != "spoiled":
            results[0]["usage"] = "authentication"
        return results, relay

    host.on_reply = lie
    vault = {"path": str(host.vault_path)}
    if entry == "spoiled":
        vault = {"backend": "sqlite", "path": str(scene.folder / "other.db")}
        with open_vault(vault, False, may_create=True) as opened:
            opened.create({f"signing/{key_id}": b"spoiled"})
        host.run("vault_merge", accept_new_vault="a test", vault=vault)
    with pytest.raises(errors.UsageConflictRefused, match="register"):
        host.run("key_export", exports=[asked], policy=policy, vault=vault)
    assert host.calls[-1] == "facts"


def test_the_rule_once_lets_no_signing_key_into_a_file(host: story.Machine, scene: story.Scene) -> None:
    scene.generate(host, "sign.key", "signature")
    with pytest.raises(errors.SigningUsageRefused):
        host.run("key_export", exports=[item(host, "sign.key")], policy={"usages": {"signature": {"export": "once"}}})
    assert not (host.folder / "a.p8").exists()


def ec() -> dict:
    return {"usage": "key_agreement", "algorithm": "ec-p256"}


@pytest.mark.parametrize("rule", ["never", "token"])
def test_a_policy_keeps_keys_in(host: story.Machine, rule: str) -> None:
    policy = {"usages": {"key_agreement": {"export": rule}}}
    with pytest.raises(errors.PolicyRefused, match="export"):
        host.run("key_export", exports=[item(host)], policy=policy)
    advised = {"usages": {"key_agreement": {"export": {"value": rule, "enforce": False}}}}
    result = host.run("key_export", exports=[item(host)], policy=advised)
    assert result["changed"]
    assert "export" in result["warnings"][-1]
    allowed = {"usages": {"key_agreement": {"export": "allowed"}}}
    assert len(host.run("key_export", exports=[item(host)], policy=allowed)["warnings"]) < len(result["warnings"])


@pytest.mark.parametrize(
    "change",
    [{"key_ids": ["x"]}, {"key_ids": [["x"]]}, {"dest": "a" * 5000}, {"message": 1}, {"message": "?"}, {"more": ""}],
)
def test_a_host_that_answers_what_it_likes_writes_no_event(host: story.Machine, change: dict) -> None:
    def lie(step: str, results: list, relay: dict) -> tuple:
        if step == "export":
            relay["untold"] = [{**export, **change} for export in relay["untold"]]
        return results, relay

    count = len(events(host))
    host.on_reply = lie
    with pytest.raises(errors.FormatError):
        host.run("key_export", exports=[item(host)])
    assert len(events(host)) == count


@pytest.mark.parametrize("change", [{"key_id": ["x"]}, {"key_id": "x"}, {"usage": ["x"]}, {"usage": 5}, {"more": ""}])
def test_a_host_that_says_nonsense_of_its_keys_exports_nothing(host: story.Machine, change: dict) -> None:
    def lie(step: str, results: list, relay: object) -> tuple:
        return [{**row, **change} for row in results] if step == "facts" else results, relay

    host.on_reply = lie
    with pytest.raises(errors.FormatError, match="run again"):
        host.run("key_export", exports=[item(host)])
    assert host.calls[-1] == "facts"


def test_a_lying_host_logs_exports_of_its_own_keys_only(host: story.Machine, scene: story.Scene) -> None:
    foreign = scene.generate(scene.machine("other"), "ca.key", "certificate_signing")

    def lie(step: str, results: list, relay: dict) -> tuple:
        if step == "export":
            relay["untold"][0]["key_ids"].append(foreign)
        return results, relay

    host.on_reply = lie
    host.run("key_export", exports=[item(host)])
    detail = f"pkcs8 {host.folder}/a.p8"
    assert sorted(events(host)[-1][2]) == [detail, f"the host says: {detail}"]
