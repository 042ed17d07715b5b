# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A certificate on a token follows its key through the lifecycle."""

from __future__ import annotations

import itertools
import shutil
from pathlib import Path

import pytest
from faults import durable_steps
from hsm import tokens
from hsm.token_site import TokenSite, get_key_id
from pkcs11.exceptions import DeviceMemory
from plays import host_side, problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import new_objects


def store_by_hand(site: TokenSite, key_id: str, label: str) -> None:
    der = site.directory / "by-hand.der"
    der.write_bytes(host_side.openssl("x509", "-in", site.certificate, "-outform", "DER"))
    site.token.tool("--write-object", str(der), "--type", "cert", "--id", key_id[:40], "--label", label)


def test_the_option_stores_the_certificate_and_removal_takes_it_along(tmp_path):
    site = TokenSite(tmp_path, "signature")
    key_id = get_key_id(site.provision())
    assert site.list_objects("cert", "ID") == []

    site.item["certificate_on_token"] = True
    assert site.provision()["changed"]
    assert site.list_objects("cert", "ID") == [("mail", key_id[:40])]
    assert not site.provision()["changed"]

    site.item["state"] = "absent"
    site.provision()
    assert "Object" not in site.token.objects()


def test_a_certificate_that_was_stored_by_hand_stays_current_under_its_label(tmp_path):
    site = TokenSite(tmp_path, "signature")
    key_id = get_key_id(site.provision())
    store_by_hand(site, key_id, "alias")

    assert site.renew()["changed"]
    assert site.has_current_certificate("alias")
    site.rotate(key_id)
    assert site.has_current_certificate("alias")
    assert site.list_objects("cert", "ID") == [("alias", site.list_objects("privkey", "ID")[0][1])]


@pytest.mark.parametrize("remedy", ["delete", "replace"])
def test_an_outdated_certificate_on_the_token_is_a_problem_whose_remedy_works(tmp_path, monkeypatch, remedy):
    def refuse(*_arguments: object) -> None:
        raise DeviceMemory

    site = TokenSite(tmp_path, "signature")
    key_id = get_key_id(site.provision())
    store_by_hand(site, key_id, "alias")
    monkeypatch.setattr(new_objects, "create", refuse)
    assert site.renew()["changed"] and not site.has_current_certificate("alias")

    def use_own_tools(_problem: object) -> None:
        site.token.tool("--delete-object", "--type", "cert", "--label", "alias")
        if remedy == "replace":
            store_by_hand(site, key_id, "alias")

    problem_ends.check("outdated-certificate-on-token", site.apply, "with the token's own tools", use_own_tools)


@pytest.mark.full
def test_a_certificate_that_the_token_does_not_get_is_not_installed_and_not_ordered_again(tmp_path):
    site = TokenSite(tmp_path, "signature", certificate_on_token=True)
    site.provision()
    before = site.certificate.read_bytes()

    assert site.renew(pin=None)["error_class"] == "OptionError"
    assert site.certificate.read_bytes() == before
    (kept,) = (site.host.folder / "state" / "uninstalled").iterdir()
    kept_text = kept.read_text()

    assert site.renew()["changed"]
    assert site.has_current_certificate()
    assert site.certificate.read_text().splitlines()[1] in kept_text


def test_hosts_with_different_certificates_of_one_key_agree_on_one(tmp_path):
    site = TokenSite(tmp_path, "signature", certificate_on_token=True)
    site.provision()
    first = site.item
    request = {"path": str(tmp_path / "other.csr"), "subject": "CN=other"}
    second = {**first, "request": request, "certificate": str(tmp_path / "other.pem")}

    def provision_second() -> dict:
        site.item = second
        return site.provision(state_dir=str(tmp_path / "other-state"))

    assert provision_second()["changed"]
    assert not provision_second()["changed"]
    site.item = first
    assert not site.provision()["changed"]
    assert len(site.list_objects("cert", "ID")) == 1


@pytest.mark.parametrize(
    ("changes", "message"),
    [({"key": "/mail.key", "pin": None}, "applies only to a key on a token"), ({}, "the key has no certificate")],
)
def test_the_option_needs_a_token_and_a_certificate(tmp_path, changes, message):
    item = {"key": "pkcs11:token=ops;object=mail?module-path=/lib.so", "pin": "user-pin", "usage": "signature"}
    host = story.Scene(tmp_path).machine("mail1")
    with pytest.raises(OptionError, match=f"certificate_on_token: {message}"):
        host.run("private_key", keys=[{**item, "certificate_on_token": True, **changes}])


def copy_tree(source: Path, destination: Path) -> None:
    shutil.rmtree(destination, ignore_errors=True)
    shutil.copytree(source, destination)


@pytest.mark.full
@pytest.mark.parametrize(("usage", "renews"), [("signature", True), ("signature", False), ("key_agreement", False)])
def test_the_next_run_repairs_a_kill_after_any_write_to_the_token(tmp_path, monkeypatch, usage, renews):
    directory = tmp_path / "site"
    directory.mkdir(mode=0o700)
    monkeypatch.setenv("XDG_STATE_HOME", str(directory / "controller"))
    site = TokenSite(directory, usage)
    key_id = get_key_id(site.provision())
    store_by_hand(site, key_id, "mail")
    copy_tree(directory, tmp_path / "saved")

    def work() -> None:
        site.renew() if renews else site.rotate(key_id)

    for number in itertools.count(1):
        copy_tree(tmp_path / "saved", directory)
        if not durable_steps.run_until_step(work, number, writes=(), libraries=[tokens.SOFTHSM]).was_killed:
            break
        site.provision() if renews else site.rotate(key_id)
        assert site.has_current_certificate(), number
        assert site.list_objects("cert", "ID") == site.list_objects("privkey", "ID"), number
    assert number > 2
