# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which requested keys are withheld, and which lost keys are offered for a request."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import unlisted_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import item_descriptions

IDENTITY = "#age-0123456789abcdef"


@pytest.fixture(name="is_withheld")
def _is_withheld(monkeypatch):
    def is_withheld(location, *descriptions, has_passphrase_option=False):
        monkeypatch.setattr(item_descriptions, "read_all", lambda _vault, _hosts: {"web1": descriptions})
        declared = unlisted_keys.list_coverage(["/keys//a.key", "/keys/age.txt"], ["/app/./*.key"])
        destination = unlisted_keys.Destination("a" * 64, location, (), has_passphrase_option)
        return bool(unlisted_keys.find_withheld(None, "web1", declared, ["web1"], [destination]))

    return is_withheld


@pytest.mark.parametrize(
    "location",
    ["/keys/a.key", "/keys/a.key.next", "/keys/a.key.0123456789abcdef", f"/keys/age.txt{IDENTITY}", "/app/1.key"],
)
def test_old_keys_and_matches_have_their_item(is_withheld, location):
    assert not is_withheld(location)


@pytest.mark.parametrize("location", ["/keys/b.key", f"/keys/other.txt{IDENTITY}", "pkcs11:token=ops;object=mail"])
def test_a_key_without_an_item_is_withheld_whatever_its_description_says(is_withheld, location):
    assert is_withheld(location)
    assert is_withheld(location, item_descriptions.Description(location, is_in_inventory=True))


@pytest.mark.parametrize("location", ["/keys/a.key", "/keys/a.key.0123456789abcdef"])
def test_an_encrypted_key_waits_for_the_option_passphrase(is_withheld, location):
    description = item_descriptions.Description("/keys/a.key", is_encrypted=True)
    assert is_withheld(location, description)
    assert not is_withheld(location, description, has_passphrase_option=True)


@pytest.mark.parametrize(
    ("row", "selected"),
    [
        ({}, "/keys/b.key"),
        ({"key": f"/keys/other.txt{IDENTITY}"}, "/keys/other.txt"),
        ({"named": True}, None),
        ({"state": "sound"}, None),
        ({"key": "/keys/b.key.0123456789abcdef"}, None),
        ({"key": "/keys/{{ name }}.key"}, None),
    ],
)
def test_the_printed_request_has_only_current_lost_keys_without_an_item(row: dict, selected: str | None) -> None:
    lost = unlisted_keys.select_lost([{"key": "/keys/b.key", "key_id": "b", "state": "lost", "named": False, **row}])
    assert lost == ({selected: "b"} if selected else {})
