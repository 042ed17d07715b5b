# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operator's selection becomes recovery requests without PINs, which recovery_request adds."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyReferenceError, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import requested_keys

NOTHING = {
    **dict.fromkeys(["keys", "email", "disk", "destination"]),
    "key_ids": [],
    "all": False,
    "skip_requested": False,
}
ON_TOKEN = "pkcs11:token=ops;object=mail?module-path=/lib/p11.so"
LOST = [
    {"key": "/a.key", "key_id": "a", "request_owner": "anna", "request_id": None},
    {"key": "/b.key", "key_id": "b", "request_owner": "ben", "request_id": "open"},
]
ANNA = {"key_owner": "anna", "keys": [{"key_id": "a", "key": "/a.key"}]}
BEN = {"key_owner": "ben", "keys": [{"key_id": "b", "key": "/b.key"}]}
BY_ID = {"key_owner": "host", "keys": [{"key_id": "c"}]}


@pytest.mark.parametrize(
    ("selected", "locations", "requests"),
    [
        ({}, None, [ANNA, BEN]),
        ({"skip_requested": True}, None, [ANNA]),
        ({"key_ids": ["c"]}, None, [BY_ID]),
        ({"key_ids": ["c"]}, ["/a.key", "/b.key"], [BY_ID, ANNA, BEN]),
        ({"keys": [{"key_id": "c", "key": None, "pin": "secret"}]}, None, [BY_ID]),
        ({"all": True}, None, [{"key_owner": "host"}]),
        ({"email": "a@example.com"}, None, [{"key_owner": "host", "email": "a@example.com"}]),
        ({"disk": "db1", "destination": "/run/k"}, None, [{"disk": "db1", "destination": "/run/k"}]),
    ],
)
def test_a_selection_becomes_one_request_for_each_owner(selected, locations, requests):
    selection = NOTHING | selected
    requested_keys.validate(selection, locations)
    lost = LOST if requested_keys.includes_lost(selection, locations) else []
    assert requested_keys.plan(selection, "host", lost) == requests


@pytest.mark.parametrize(
    ("selected", "locations"),
    [
        ({}, []),
        ({"all": True}, ["/a.key"]),
        ({"email": "a@b", "key_ids": ["c"]}, None),
        ({"disk": "db1", "all": True}, None),
    ],
)
def test_a_contradictory_selection_is_refused(selected, locations):
    with pytest.raises(OptionError, match="cannot be combined"):
        requested_keys.validate(NOTHING | selected, locations)


def test_a_pin_in_a_destination_is_never_returned():
    item = {"key_id": "c", "key": f"{ON_TOKEN}&pin-value=7654", "pin": None}
    with pytest.raises(KeyReferenceError, match="use the option pin") as refusal:
        requested_keys.validate(NOTHING | {"keys": [item]}, None)
    assert "7654" not in str(refusal.value)


def test_a_pin_applies_to_its_key_and_that_key_s_predecessors():
    predecessor = ON_TOKEN.replace("mail", "mail." + "b" * 16)
    keys = [{"key_id": "a", "key": key, "pin": None} for key in (ON_TOKEN, predecessor, "/a.key", None)]
    keys.append({"key_id": "a", "key": ON_TOKEN, "pin": "own"})
    sources = [{"key": ON_TOKEN, "pin": "declared"}, {"key": ON_TOKEN, "pin": None}, {"key": None, "pin": "other"}]
    assert [item["pin"] for item in requested_keys.add_pins(keys, sources)] == [
        "declared",
        "declared",
        None,
        None,
        "own",
    ]


def test_the_pin_of_a_uri_with_an_id_applies_only_to_predecessors_on_its_token():
    source = {"key": "pkcs11:token=hsm;object=mail;id=%01?module-path=/lib/a.so", "pin": "declared"}
    predecessor = f"pkcs11:object=mail.{'b' * 16};token=hsm?module-path=/lib/a.so"
    others = [predecessor.replace(part, "other") for part in ("mail", "hsm", "a.so")]
    keys = [{"key_id": "a", "key": key, "pin": None} for key in (predecessor, *others)]
    assert [item["pin"] for item in requested_keys.add_pins(keys, [source])] == ["declared", None, None, None]


def test_extractable_applies_to_its_key_and_that_key_s_predecessors():
    locations = (ON_TOKEN, ON_TOKEN.replace("mail", "mail." + "b" * 16), ON_TOKEN.replace("mail", "other"), None)
    keys = [{"key_id": "a", "key": key, "pin": None, "extractable": False} for key in locations]
    completed = requested_keys.add_pins(keys, [{"key": ON_TOKEN, "pin": None, "extractable": True}])
    assert [item["extractable"] for item in completed] == [True, True, False, False]
