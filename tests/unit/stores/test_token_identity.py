# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key stays the same key when its URI changes, and a replaced token does not get new keys in silence."""

from __future__ import annotations

import datetime
import json
import shutil
from contextlib import closing
from pathlib import Path

import pytest
from guarded.bench import Bench
from hsm import in_process
from hsm.tokens import SOFTHSM
from plays import story
from stores.observed_stores import ID_DIGITS, Tokens

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import TokenError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.rotation import TokenRotation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import variable_names
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import holders, holdings, location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import observed_keys, token_users
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.key_evidence import KeyEvidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Host:
    """A host with the token ``ops``."""

    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.store = Tokens(bench)
        self.groups = {"recovery_groups": bench.firm.groups()}

    def declare(self, label: str = "mail", usage: str = "key_agreement", **options: object) -> dict:
        return {**self.bench.token.key(label), "usage": usage, "algorithm": "ec-p256", **options}

    def respell(self, item: dict) -> dict:
        """Return the item with another path of the library, and another spelling."""
        link = self.bench.directory / "client.so"
        if not link.exists():
            link.symlink_to(SOFTHSM)
        path = item["key"].partition("?")[0].replace("pkcs11:token=ops", "PKCS11:type=private;token=%6fps")
        return {**item, "key": f"{path}?module-path={link}"}

    def provision(self, *items: dict) -> dict:
        return self.run("provision", keys=list(items), **self.bench.archiving)

    def generate(self, *items: dict) -> list[str]:
        result = self.provision(*items)
        assert not result.get("failed"), result["msg"]
        return [row["key_id"] for row in result["generated"]["results"]]

    def run(self, action: str, **options: object) -> dict:
        with in_process.fresh_library(str(self.bench.directory / "client.so"), {}):
            return self.bench.run(action, options)

    def search(self, item: dict) -> dict:
        search = {"paths": [], "near_keys": [item], "contents": True}
        return self.run("private_key_info", keys=key_options([item], "private_key_info"), search=search)

    def audit(self, item: dict) -> dict[str, str]:
        """Return the severity of each finding about the item."""
        facts = {"gathered": {"mail1": self.search(item)}, "declared": {"mail1": [item]}}
        findings = self.bench.succeed("fleet_audit", **facts, **self.groups)["audit"]["findings"]
        return {row["id"]: row["severity"] for row in findings if row["place"] == item["key"]}

    def unmount(self) -> Path:
        """Leave the library without any token, and return where they are now."""
        directory = self.bench.token.store.folder / "tokens"
        moved = directory.rename(directory.with_name("unmounted"))
        directory.mkdir()
        return moved

    def try_to_create_token(self, variables: dict | None = None, check_mode: bool = False) -> dict:
        token = {"uri": self.bench.token.store.uri("ops"), "pin": self.declare()["pin"], "so_pin": "officer-pin"}
        return self.bench.run("hsm_token", {"tokens": [token], "protected_keys": []}, variables, check_mode)

    def create_token(self) -> dict:
        """Initialize a token, even in place of one that had keys."""
        expires = f"{datetime.date.today() + datetime.timedelta(days=2)}"
        entry = {"id": "missing-used-token", "place": "pkcs11:token=ops", "reason": "it is broken", "expires": expires}
        result = self.try_to_create_token({"keyops_audit_accepted": [entry]})
        assert not result.get("failed"), result["msg"]
        return result

    def open_vault(self):
        return closing(open_vault({"path": str(self.bench.vault_path)}))

    def forget(self, *prefixes: str) -> None:
        """Remove the vault's objects with these prefixes."""
        objects = {}
        with self.open_vault() as vault:
            for prefix in paths.PREFIXES:
                objects.update(paging.walk_objects(vault, f"{prefix}/"))
        self.bench.vault_path.unlink()
        with closing(open_vault({"path": str(self.bench.vault_path)}, False, True)) as vault:
            vault.create({path: content for path, content in objects.items() if not path.startswith(prefixes)})


@pytest.fixture(name="people", scope="module")
def _people(tmp_path_factory):
    directory = tmp_path_factory.mktemp("agents")
    names = ("anna", "ben", "carl")
    return {name: story.make_agent(directory, name, "EC:P-256", wrapping="RSA:2048") for name in names}


@pytest.fixture(name="host")
def _host(tmp_path, people):
    return Host(Bench(tmp_path, people))


@pytest.mark.parametrize("evidence", ["note", "receipt"])
def test_a_lost_key_is_not_replaced_under_another_uri(host, evidence):
    (key_id,) = host.generate(host.declare())
    host.bench.token.remove("mail", "ops")
    item = host.respell(host.declare())
    options = {"keys": key_options([item], "private_key")}
    if evidence == "note":
        shutil.rmtree(host.bench.host.folder / "state")
    else:
        options["vault"] = None

    result = host.run("private_key", **options)
    assert (result["error_class"], result["lost_keys"]) == ("KeyLost", {item["key"]: key_id})
    assert host.store.list_all() == set()


def test_a_lost_key_is_reported_under_its_new_uri_until_it_is_given_up(host):
    (key_id,) = host.generate(host.declare())
    host.bench.token.remove("mail", "ops")
    item = host.respell(host.declare())

    assert host.audit(item) == {"KL031": "critical"}
    (row,) = host.run("lost_key_info", keys=[{"key": item["key"], "pin": item["pin"]}])["lost"]
    assert (row["key"], row["key_id"]) == (item["key"], key_id)
    assert key_id[:16] in host.run("rotate", keys=[item], **host.bench.archiving)["msg"]

    host.generate({**item, "state": "absent"})
    with host.open_vault() as vault:
        assert holders.find_token_users(KeyEvidence(vault, [key_id]), ["mail1"]) == {key_id: set()}
    assert host.generate(item) != [key_id]


def test_notes_follow_a_key_to_its_new_uri(host):
    request = {"path": str(host.bench.csr), "subject": "CN=mail", "extended_key_usage": ["emailProtection"]}
    item = host.declare(request=request, issuer=host.bench.issuer)
    (key_id,) = host.generate(item)
    item = host.respell(item)
    assert not host.provision(item)["changed"]

    with host.open_vault() as vault:
        assert location_notes.find_expected(vault, "mail1") == {item["key"]: key_id}
        assert holdings.find_token_keys(vault, "mail1").current == {item["key"]: key_id}
        assert list(observed_keys.read_all(vault, ["mail1"])["mail1"]) == [item["key"]]


def test_an_interrupted_switch_is_finished_under_another_uri(host, monkeypatch):
    def detach(*_arguments):
        raise TokenError("the token was detached")

    (old_id,) = host.generate(host.declare())
    with monkeypatch.context() as patched:
        patched.setattr(TokenRotation, "complete_activation", detach)
        assert host.run("rotate", keys=[host.declare()], key_ids=[old_id], **host.bench.archiving)["failed"]

    item = host.respell(host.declare())
    assert not host.run("rotate", keys=[item], **host.bench.archiving).get("failed")
    assert len(host.store.list_in_use()) == 1
    assert [(row["kind"], row["key_id"]) for row in host.search(item)["kept_files"]] == [("predecessor", old_id)]
    assert list((host.bench.host.folder / "state" / "rotations").iterdir()) == []


def test_two_tokens_with_one_label_keep_their_own_keys(host):
    def select(serial, label="mail"):
        item = host.declare(label)
        return {**item, "key": item["key"].replace("token=ops", f"token=ops;serial={serial}")}

    first_serial = host.create_token()["results"][0]["serial"]
    unmounted = host.unmount()
    second_serial = host.create_token()["results"][0]["serial"]
    shutil.copytree(unmounted, unmounted.with_name("tokens"), dirs_exist_ok=True)
    first = select(first_serial)
    second = select(second_serial)
    (first_id,) = host.generate(first)

    # The third key fails, so that the others are tried one by one.
    unusable = select("0000", "www")
    rows = host.provision(first, second, unusable)["generated"]["results"]
    assert {row["key"]: row["action"] for row in rows} == {first["key"]: "kept", second["key"]: "created"}

    host.bench.succeed("rotate", keys=[first, second], key_ids=[first_id], **host.bench.archiving)
    again = host.provision(first, second)
    assert not again["changed"] and not again.get("failed") and not again.get("warnings")
    items = [{"key": item["key"], "pin": item["pin"]} for item in (first, second)]
    assert [row["state"] for row in host.run("lost_key_info", keys=items)["results"]] == ["sound"] * 3


def test_a_missing_ca_key_is_lost(host):
    ca = host.declare("ca", "certificate_signing")
    host.bench.create_vault()
    with host.open_vault() as vault:
        token_users.record(vault, "mail1", {host.respell(ca)["key"]: "a" * 64})
    assert host.run("private_key", keys=key_options([ca], "private_key"))["lost_keys"] == {ca["key"]: "a" * 64}
    assert host.store.list_all() == set()


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("has_journal", [True, False])
def test_a_new_token_gets_no_key_unasked(host, has_journal):
    ca = host.declare("ca", "certificate_signing")
    www = host.declare("www", "signature")
    ca_id, www_id = host.generate(ca, www)
    if not has_journal:
        host.forget("signing/token/", "signing/user/")
    host.unmount()
    host.create_token()

    result = host.provision(ca, www)
    assert result["error_class"] == "KeyLost" and f"(key {ca_id[:16]}...)" in result["msg"]
    assert len(host.store.list_all()) == (0 if has_journal else 1)
    if has_journal:  # nothing else knows a key that has no certificate
        assert f"{www['key']} (key {www_id[:16]}...)" in result["msg"]
        (warning,) = host.provision({**www, "lost": "replace"})["warnings"]
        assert www["key"] in warning and www_id[:16] in warning
    assert host.provision(host.respell(ca))["error_class"] == "KeyLost"

    replaced = host.provision({**ca, "lost": "replace"})
    assert not replaced.get("failed") and ca_id[:16] in replaced["warnings"][0]


@pytest.mark.full
@pytest.mark.parametrize("has_journal", [True, False])
def test_a_ca_key_that_was_removed_on_purpose_is_not_lost(host, has_journal):
    ca = host.declare("ca", "certificate_signing")
    host.generate(ca)
    host.generate({**ca, "state": "absent"})
    if not has_journal:
        host.forget("signing/token/", "signing/user/")
    result = host.provision(ca)
    assert not result.get("failed") and not result.get("warnings")


@pytest.mark.parametrize("remedy", ["mount", "give_up", "accept"])
def test_no_token_is_created_in_place_of_one_with_keys(host, remedy):
    item = host.declare("www", "signature")
    host.generate(item)
    unmounted = host.unmount()

    for check_mode in (True, False):
        refused = host.try_to_create_token(check_mode=check_mode)
        assert refused["error_class"] == "TokenMissing" and "(missing-used-token)" in refused["msg"]
    assert not list(unmounted.with_name("tokens").iterdir())

    if remedy == "mount":
        shutil.copytree(unmounted, unmounted.with_name("tokens"), dirs_exist_ok=True)
        result = host.try_to_create_token()
    elif remedy == "give_up":
        declared = [{**item, "lost": "replace"}]
        result = host.try_to_create_token({"keyops_keys": declared, variable_names.KEYS_OF_ROLE: declared})
    else:
        result = host.create_token()
    assert not result.get("failed") and result["changed"] == (remedy != "mount")


def test_a_first_token_gets_no_warning(host):
    host.unmount()
    result = host.try_to_create_token()
    assert result["changed"] and not result.get("warnings")


def test_a_key_on_an_absent_token_is_not_searched_rather_than_lost(host):
    host.generate(host.declare())
    host.unmount()
    assert host.audit(host.declare()) == {"KL027": "high"}


def test_absent_card_fails_a_rotation_only_if_its_key_is_selected_or_served(host):
    item = host.declare("sign", "signature")
    (key_id,) = host.generate(item)
    host.unmount()
    result = host.run("rotate", keys=[item])
    assert not result.get("failed") and not result["changed"]
    assert any("is skipped" in warning and "insert the card" in warning for warning in result["warnings"])
    for selection in ({"key_ids": [key_id]}, {"only": [item["key"]]}, {"before": "2020-01-01T00:00:00Z"}):
        assert host.run("rotate", keys=[item], **selection)["failed"], selection
    assert host.run("rotate", keys=[{**item, "reload": ["signer"]}])["error_class"] == "TokenMissing"


def test_absent_card_fails_a_rotation_once_its_certificate_is_due(host, monkeypatch):
    item = host.bench.declare_certified(**host.declare("login", "authentication"))
    del item["request"]["extended_key_usage"]
    options = {"keys": [item], "issuer": {"authority": {**host.bench.issuer["authority"], "days": 90}}}
    host.bench.succeed("provision", **options, **host.bench.archiving)
    host.unmount()
    assert not host.run("rotate", **options).get("failed")

    later = times.now() + datetime.timedelta(days=70)
    monkeypatch.setattr(times, "now", lambda: later)
    assert host.run("rotate", **options)["error_class"] == "TokenMissing"


def test_no_library_is_loaded_that_only_the_vault_names(host):
    (key_id,) = host.generate(host.declare())
    planted = {
        "pkcs11:token=ops;object=mail?module-path=/planted.so": key_id,
        "pkcs11:token=ops;object=old?module-path=/planted.so": "b" * 64,
        "pkcs11:token=other;object=mail?module-path=/planted.so": "c" * 64,
    }
    with host.open_vault() as vault:
        location_notes.record_changes(vault, "mail1", planted, {})

    rows = host.run("lost_key_info", keys=[host.store.item])["results"]
    assert [(row["key"], row["state"], row["problem"]) for row in rows] == [
        (host.declare()["key"], "sound", None),
        (host.declare("old")["key"], "lost", None),
        (list(planted)[2], "unreadable", "no item of keyops_keys is on its token"),
    ]


def test_a_banned_key_is_found_after_its_item_has_got_another_label(host):
    (key_id,) = host.generate(host.declare("www", "signature"))
    item = host.declare("www-2", "signature")
    host.generate(item)
    found = host.search(item)

    options = {"reason": "stolen", "key_ids": [key_id], "fleet": ["mail1"], **host.groups}
    (step,) = host.bench.succeed("key_compromise", found={"mail1": found}, **options)["left"]
    assert "object=www;" in step
    retirement = host.bench.succeed("host_retirement", host="mail1", reason="replaced", found=found, **host.groups)
    (step,) = retirement["left"]
    assert "object=www;" in step and "this key is banned, but it stays" in step
    assert key_id not in json.dumps(retirement["results"])

    (location,) = [row["key"] for row in found["results"] if row["key_id"] == key_id]
    host.generate(item, {"key": location, "pin": item["pin"], "state": "absent"})
    assert key_id[:ID_DIGITS] not in host.store.list_all()
    assert host.bench.succeed("key_compromise", found={"mail1": host.search(item)}, **options)["left"] == []
