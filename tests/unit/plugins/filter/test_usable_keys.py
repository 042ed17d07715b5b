# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The filter _usable_keys, with which a mistake stops only its item."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleTemplatePluginError

from ansible_collections.keyops.lifecycle.plugins.filter._usable_keys import usable_keys
from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.filter.recovery_places import recovery_places
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import build_rotation_base

MAIL = {"key": "/keys/mail.key", "usage": "key_agreement"}
PATTERN = {"key": "/keys", "match": "enc-*.pem", "usage": "key_agreement"}


def separate(keys, module):
    items = usable_keys(keys, module)
    failures = {item["key"]: item["_failure"]["msg"] for item in items if "_failure" in item}
    return [item for item in items if "_failure" not in item], failures


@pytest.mark.parametrize("module", ["key_archive", "key_recovery", "lost_key_info", "private_key_info"])
def test_a_list_without_mistakes_is_converted_as_by_key_options(module):
    assert usable_keys([MAIL, PATTERN], module) == key_options([MAIL, PATTERN], module)


@pytest.mark.parametrize("module", ["key_archive", "key_recovery"])
@pytest.mark.parametrize("mistake", [{"pasphrase": "secret"}, {"passphrase": 1234}, {"usage": "mail"}])
def test_a_module_that_changes_something_does_not_get_the_item(module, mistake):
    items, failures = separate([{**MAIL, "key": "/a.key", **mistake}, MAIL], module)

    assert items == key_options([MAIL], module)
    assert list(failures) == ["/a.key"]
    assert "secret" not in failures["/a.key"] and "1234" not in failures["/a.key"]


def test_a_search_gets_the_readable_part_of_the_item():
    readable = {"key": "/a.key", "passphrase": "secret", "certificate": "/a.pem"}

    items, failures = separate([{**readable, "usage": "web", "relaod": "nginx"}], "private_key_info")

    assert items == [readable]
    assert failures["/a.key"].startswith("/a.key: unsupported option relaod")


@pytest.mark.parametrize("key", ["a.key", "pkcs11:bad", "pkcs11:token=a;object=b?pin-value=654321", None])
def test_a_search_does_not_get_an_invalid_location(key):
    items, failures = separate([{**MAIL, "key": key}, MAIL], "private_key_info")

    assert items == [MAIL]
    assert len(failures) == 1 and "654321" not in str(failures)


def test_a_key_with_two_items_is_not_archived():
    items, failures = separate([MAIL, MAIL, PATTERN], "key_archive")

    assert items == [PATTERN]
    assert "two items name the same key" in failures[MAIL["key"]]


def test_no_pattern_is_archived_while_a_key_is_unknown():
    items, failures = separate([{"path": "/keys/enc-1.pem", "usage": "signature"}, PATTERN, MAIL], "key_archive")

    assert [item["key"] for item in items] == [MAIL["key"]]
    assert list(failures) == ["keyops_keys", "/keys"]


@pytest.mark.parametrize(
    "place", ["/keys/mail.key", "/keys/mail.key.next", build_rotation_base(MAIL["key"], "/old") + ".next"]
)
def test_no_key_is_recovered_without_the_passphrase_that_a_mistake_hides(place):
    keys = [{**MAIL, "pasphrase": "secret", "rotation_dir": "/old"}]
    rows = [{"key_id": "0" * 64, "requested_place": place, "revisions": []}]

    assert recovery_places(rows, usable_keys(keys, "key_recovery"), "mail1", keys) == []


def test_a_mistake_in_the_list_as_a_whole_is_an_error():
    with pytest.raises(AnsibleTemplatePluginError, match="a list of keys was expected"):
        usable_keys(["/a.key"], "key_archive")
    with pytest.raises(AnsibleTemplatePluginError, match="keyops_issuer: it must be"):
        usable_keys([MAIL], "private_key_info", "ca")
