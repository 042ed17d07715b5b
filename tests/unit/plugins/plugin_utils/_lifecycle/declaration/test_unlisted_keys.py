# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery to a file without an item is announced as unencrypted."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.list_advice import DECLARE_OTHER_ROLE
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import unlisted_keys

IDENTITY = "#age-0123456789abcdef"


def warn(*destinations: str) -> list[str]:
    found = unlisted_keys.describe("web1", "deploy", destinations, ["/keys//a.key", "/keys/age.txt"], is_written=False)
    return [message.format() for message in found]


@pytest.mark.parametrize(
    "destination",
    [
        "/keys/a.key",
        "/keys/a.key.next",
        "/keys/a.key.0123456789abcdef",
        f"/keys/age.txt{IDENTITY}",
        "pkcs11:token=ops;object=mail?module-path=/lib/p11.so",
    ],
)
def test_a_key_with_an_item_or_on_a_token_causes_no_warning(destination: str) -> None:
    assert not warn(destination)


def test_one_warning_names_the_files_their_protection_and_the_line_to_add() -> None:
    (warning,) = warn("/keys/a.key", "/keys/b.key", "/keys/c.key")
    assert "no item for /keys/b.key, /keys/c.key." in warning
    assert "unencrypted, with owner deploy and mode 0600." in warning
    assert warning.endswith(DECLARE_OTHER_ROLE)


def test_an_existing_identity_file_keeps_its_owner_and_mode() -> None:
    (warning,) = warn(f"/keys/other.txt{IDENTITY}")
    assert "no item for /keys/other.txt." in warning and "keeps its own" in warning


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
