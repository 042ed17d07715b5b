# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA's key is extractable only if its item and the policy say so, and is still neither archived nor exported."""

from __future__ import annotations

import pytest
from guarded.bench import PASSWORD, read_messages
from hsm import devices
from hsm.token_site import TokenSite, get_key_id
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_problems

ALLOWED = {"usages": {"certificate_signing": {"extractable": "allowed", "export": "token"}}}
FORBIDDEN = {"usages": {"certificate_signing": {"extractable": "never"}}}
NO_EFFECT = "extractable has no effect"


@pytest.fixture(name="problems")
def _problems(monkeypatch):
    """The causes of the problems that the tasks leave for the end of the run."""
    causes = []
    monkeypatch.setattr(run_problems, "add", lambda _host, message, _is_acceptable: causes.append(message.cause))
    return causes


class RootSite(TokenSite):
    """A host whose key is that of a root CA."""

    issuer = "self_signed"

    def __init__(self, directory):
        super().__init__(directory)
        self.reference = self.token.key("mail")
        self.item = {**self.reference, "purpose": "ca", "names": ["Root"], "certificate": str(self.certificate)}
        self.item["extractable"] = True

    def list_extractable(self) -> list[bool]:
        return ["extractable" in access.split(", ") for _label, access in self.list_objects("privkey", "Access")]

    def rotate_under(self, policy: object, key_id: str) -> dict:
        item = {**self.item, "destroy_unarchived": True}  # SoftHSM cannot keep the old key
        return self.succeed("rotate", keys=[item], issuer=self.issuer, key_ids=[key_id], policy=policy)


@pytest.fixture(name="site")
def _site(tmp_path):
    return RootSite(tmp_path)


@pytest.mark.parametrize(
    ("policy", "usage"),
    [
        (None, "certificate_signing"),
        ("default", "certificate_signing"),
        (FORBIDDEN, "certificate_signing"),
        (ALLOWED, "signature"),
        (ALLOWED, "authentication"),
    ],
)
def test_the_option_alone_generates_no_key(site, policy, usage):
    options = {"policy": policy} if policy else {}
    item = {**site.reference, "usage": usage}
    assert NO_EFFECT in site.run("private_key", {"keys": [{**item, "extractable": True}], **options})["msg"]
    assert site.list_extractable() == []
    site.succeed("private_key", keys=[item], **options)
    assert site.list_extractable() == [False]


def test_an_older_key_is_kept_and_its_successors_are_extractable(site, problems):
    site.item["extractable"] = False
    key_id = get_key_id(site.provision(policy=ALLOWED))
    site.item.update(extractable=True, regenerate="full_idempotence")
    site.provision(policy=ALLOWED)
    assert NO_EFFECT in problems[0]
    assert site.list_extractable() == [False]

    for _rotation in range(2):
        options = {"keys": [site.item], "issuer": site.issuer, "key_ids": [key_id], "policy": ALLOWED}
        assert "the switch would destroy it" in site.run("rotate", options)["msg"]
        problems.clear()
        site.rotate_under(ALLOWED, key_id)
        again = site.provision(policy=ALLOWED)
        assert not again["generated"]["changed"] and not problems
        assert get_key_id(again) != key_id
        assert site.list_extractable() == [True]
        key_id = get_key_id(again)


def test_a_withdrawn_permission_destroys_nothing_and_applies_to_the_successor(site, problems):
    key_id = get_key_id(site.provision(policy=ALLOWED))
    refused = site.run("provision", {"keys": [site.item], "issuer": site.issuer, **site.archiving})
    assert refused["error_class"] == "KeyExists" and "extractable: allowed" in refused["msg"]

    site.item["regenerate"] = "full_idempotence"
    assert get_key_id(site.provision()) == key_id

    problems.clear()
    site.rotate_under(FORBIDDEN, key_id)
    assert NO_EFFECT in problems[0]
    assert site.list_extractable() == [False]

    problems.clear()
    del site.item["extractable"]
    site.provision(policy=FORBIDDEN)
    assert not problems


@pytest.mark.parametrize("sealed", [True, False])
def test_no_option_archives_or_exports_the_key(site, sealed):
    """Neither the signing register nor a certificate knows this key, so only its attributes protect it."""
    item = {**site.reference, "usage": "certificate_signing", "extractable": True, "sealed": sealed}
    site.succeed("private_key", keys=[item], policy=ALLOWED, vault=None)
    assert site.list_extractable() == [True]

    for option in ({"archive": "required"}, {"through_memory": True}):
        refused = site.run("private_key", {"keys": [{**item, **option}], "policy": ALLOWED})
        assert refused["error_class"] == "OptionError" and "is a signing key" in refused["msg"]

    for usage in ("key_agreement", "key_transport", "certificate_signing"):
        declared = {**site.reference, "usage": usage, "accept_declared_usage": True}
        refused = site.run("key_archive", {"keys": [declared], "policy": ALLOWED, **site.archiving})
        assert refused["error_class"] in ("SigningAttributeRefused", "SigningUsageRefused")

    mislabelled = {**site.reference, "usage": "key_agreement", "regenerate": "never", "through_memory": True}
    assert site.run("provision", {"keys": [mislabelled], **site.archiving})["failed"]
    assert not site.read_vault("records/") and not site.read_vault("sealed/")

    to_file = {"dest": str(site.directory / "root.p12"), "password": PASSWORD}
    to_token = {"dest": site.token.key("copy")["key"], "format": "token", "pin": site.token.pin, "extractable": True}
    for destination in (to_file, to_token):
        exports = [{**destination, "keys": [{"key": site.reference["key"]}]}]
        refused = site.run("key_export", {"exports": exports, "key_owner": "owner", "policy": ALLOWED})
        assert "cannot be exported" in refused["msg"]
    assert site.list_extractable() == [True]


def test_the_option_is_ignored_for_a_key_file(site):
    result = site.succeed("private_key", keys=[site.declare(usage="certificate_signing", extractable=True)])
    assert result["changed"] and NO_EFFECT not in read_messages(result)


@pytest.mark.full
def test_a_yubihsm_gets_no_first_key_that_its_backup_omits_unasked(tmp_path, reported):
    host = story.Scene(tmp_path).machine("ca1")
    with devices.yubihsm(tmp_path) as device:
        host.store = device.store
        item = {"key": device.store.uri("YubiHSM", object="root"), "pin": device.store.pins["pin"], "purpose": "ca"}
        item.update(names=["Root"], certificate=str(host.folder / "root.pem"))
        options = {"keys": [item], "issuer": "self_signed", "policy": ALLOWED, "key_owner": "owner"}

        def count_problems(module: str, **more: object) -> int:
            reported.clear()
            result = host.run(module, **options, **more)
            assert not result.get("failed"), result["msg"]
            return len({message for message in reported if message.id == "ca-successor-without-backup"})

        def rotate() -> int:
            return count_problems("rotate", key_ids=[get_key_id(host.run("provision", **options))])

        for check_mode in (True, False):
            with pytest.raises(OptionError, match="undecided-ca-backup"):
                host.run("provision", **options, check_mode=check_mode)
        assert not device.list_objects("key")

        item["extractable"] = False
        assert [count_problems("provision"), rotate()] == [0, 0]

        del item["extractable"]
        assert count_problems("provision") == 0
        assert rotate() == 1
        assert not any(key.is_exportable for key in device.list_objects("key"))

        item["extractable"] = True
        assert [rotate(), rotate()] == [0, 0]
        key_id = get_key_id(host.run("provision", **options))
        assert [key.is_exportable for key in device.list_objects("key") if key.key_id == key_id] == [True]
