# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Two calls of apply on one host may not have different items for one path."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import applied_items
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations

SHOP = {"key": "/etc/tls/shop.key", "purpose": "tls_server", "names": ["shop.example.com"]}
ISSUER = {"self_signed": {"days": 90}}


def call(*items, host="web1", caller="the role web", **options):
    applied_items.add(host, caller, declarations.read(items), options.get("issuer", ISSUER))


@pytest.mark.parametrize(
    ("change", "option"),
    [
        ({"names": ["blog.example.com"]}, "request"),
        ({"algorithm": "rsa-4096"}, "algorithm"),
        ({"state": "absent"}, "state"),
        ({"issuer": {"self_signed": {"days": 30}}}, "issuer"),
        ({"reload": ["postfix"]}, "reload"),
        ({"passphrase": "correct horse"}, "passphrase"),
        ({"key": "/etc/tls//shop.key", "mode": "0640"}, "mode"),
    ],
)
def test_another_item_for_a_key_is_refused(change, option):
    call(SHOP)
    with pytest.raises(InventoryMistake, match=f"the role mail.*the role web.*They differ in [^.]*{option}") as refusal:
        call({**SHOP, **change}, caller="the role mail")
    assert "correct horse" not in str(refusal.value)


def test_another_default_issuer_is_refused():
    call(SHOP)
    with pytest.raises(InventoryMistake, match="They differ in issuer"):
        call(SHOP, issuer={"self_signed": {"days": 30}})


def test_two_keys_may_not_share_a_certificate_file():
    call({**SHOP, "certificate": "/etc/tls/site.pem"})
    with pytest.raises(InventoryMistake, match=r"/etc/tls/site\.pem: .* the other for /etc/tls/blog\.key"):
        call({**SHOP, "key": "/etc/tls/blog.key", "certificate": "/etc/tls/site.pem"})


def test_an_equivalent_item_is_accepted_and_the_first_still_counts():
    call({**SHOP, "issuer": {"vault": {"role": "web", "token": "first"}}})
    call({**SHOP, "state": "present", "mode": None}, caller="the play", issuer={"vault": {"token": "2", "role": "web"}})
    with pytest.raises(InventoryMistake, match=r"earlier call \(from the role web\)"):
        call(SHOP)


def test_a_refused_call_and_another_host_claim_nothing():
    blog = {**SHOP, "key": "/etc/tls/blog.key"}
    call(SHOP)
    call(blog, host="web2")
    with pytest.raises(InventoryMistake):
        call(blog, {**SHOP, "mode": "0640"})
    call({**blog, "mode": "0640"})
