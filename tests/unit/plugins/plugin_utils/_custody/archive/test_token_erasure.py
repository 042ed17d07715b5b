# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""With ``protected_keys``, hsm_token erases no token that is in use; on SoftHSM, verified with pkcs11-tool."""

from __future__ import annotations

import pytest
from plays import problem_ends
from rotation import removal_site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    TokenNotEmpty,
    VaultRolledBack,
    WrongPin,
)

JUNK = {"algorithm": "ec-p256", "usage": "key_agreement", "label": "junk"}


@pytest.fixture
def site(tmp_path):
    site = removal_site.Site(tmp_path)
    site.use_token()
    site.declare("ca", "certificate_signing")
    return site


def build_item(site, **options):
    """Return the item of ``keyops_tokens`` that erases the token."""
    store = site.token.store
    serial = site.host.run("hsm_token", tokens=[{"uri": store.uri("ops")}], vault=None)["results"][0]["serial"]
    return {"uri": store.uri("ops"), **store.pins, "reinitialize": True, "destroy_objects": serial, **options}


def erase(site, item=None, **options):
    """Run hsm_token as the role provision does."""
    options.setdefault("protected_keys", [key["key"] for key in site.keys])
    options.setdefault("vault", {"path": str(site.firm.path), "create": True} if site.firm.path.exists() else None)
    return site.host.run("hsm_token", tokens=[item or build_item(site)], **options)


def test_token_with_a_declared_key_is_kept(site, reported):
    key_id = site.generate(vault=None)
    for check_mode in (True, False):
        result = erase(site, check_mode=check_mode, vault=None)
        assert not result["changed"] and "holds the declared key" in reported.pop().cause

    item = build_item(site)
    problem_ends.check(
        "token-not-erased",
        problem_ends.call(lambda: erase(site, item, vault=None)),
        "Remove reinitialize and destroy_objects",
        lambda _problem: item.update(reinitialize=False, destroy_objects=None),
    )
    assert site.has(key_id)


def test_token_with_a_key_of_another_host_is_kept(site, reported):
    key_id = site.generate()
    site.host.name = "mail2"
    result = erase(site, protected_keys=[])
    assert not result["changed"] and "is in use on mail1" in reported.pop().cause
    assert site.has(key_id)


def test_rolled_back_vault_cannot_tell_that_a_token_is_unused(site):
    site.firm.scene.generate(site.firm.scene.machine("early"), usage="signature")
    site.token.make(JUNK)
    site.roll_back()
    with pytest.raises(VaultRolledBack, match="is not erased"):
        erase(site)
    assert "junk" in site.token.objects()


@pytest.mark.parametrize("options", [{}, {"pin": "a new user PIN"}], ids=["known PIN", "lost PIN"])
def test_used_token_is_erased(site, options):
    site.firm.scene.generate(site.firm.scene.machine("early"), usage="signature")
    site.token.make(JUNK)
    assert erase(site, build_item(site, **options))["results"][0]["action"] == "initialized"
    site.token.store.pins.update(options)
    assert "junk" not in site.token.objects()


def test_module_alone_erases_a_token_in_use(site):
    key_id = site.generate()
    assert erase(site, protected_keys=None)["changed"]
    assert not site.has(key_id)


@pytest.mark.parametrize("has_public_key", [True, False])
def test_mistyped_pin_does_not_hide_a_declared_key(site, has_public_key):
    key_id = site.generate()
    if not has_public_key:
        site.token.tool("--delete-object", "--type", "pubkey", "--label", "ca")
    with pytest.raises(WrongPin):
        erase(site, build_item(site, pin="a mistyped PIN"))
    assert site.has(key_id)


def test_successor_of_a_declared_key_keeps_the_token(site):
    site.token.make({**JUNK, "label": "ca.next"})
    assert not erase(site)["changed"]


def test_key_that_appears_after_the_inspection_is_not_erased(site):
    item = build_item(site)

    def generate_meanwhile(step, relay):
        if step is None:
            site.token.make(JUNK)
        return relay

    site.host.on_relay = generate_meanwhile
    with pytest.raises(TokenNotEmpty, match="meanwhile"):
        erase(site, item)
    assert "junk" in site.token.objects()


def test_provision_erases_once(site, monkeypatch):
    site.token.make(JUNK)
    monkeypatch.setenv("SOFTHSM2_CONF", site.token.store.environment["SOFTHSM2_CONF"])
    tokens = [build_item(site)]
    status, output = site.play("provision", keyops_tokens=tokens)
    assert status == 0, output
    objects = site.token.objects()
    assert "junk" not in objects and "Private Key" in objects

    status, output = site.play("provision", keyops_tokens=tokens)
    assert status != 0 and "changed=0" in output and "is not erased, because" in output, output
    assert site.token.objects() == objects
