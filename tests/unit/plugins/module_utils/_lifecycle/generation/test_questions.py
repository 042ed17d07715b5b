# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the host side of private_key asks the controller before it changes a key."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import FILE, TOKEN
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.generation import questions
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.generation.store import PlannedAction
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_removal import Removal

BOTH = {"locate": True, "find_namesakes": True}
UNLOCATED = {"unlocated": {"old": "encryption"}}
NAMESAKES = {"namesakes": ["other"]}
UNCONFIRMED = {
    "unconfirmed": [
        {
            "key": "key",
            "key_id": "id",
            "reason": "decrypts",
            "sealed_key": "sealed",
            "is_signing_key": False,
            "is_waived": False,
        }
    ]
}
ON_TOKEN = {"on_tokens": {"key": "id"}}


def plan(action, key_id=None, kind=FILE, removal=None):
    existing = SimpleNamespace(facts=SimpleNamespace(key_id=key_id)) if key_id else None
    return PlannedAction(SimpleNamespace(usage="encryption", kind=kind), existing, action, removal=removal)


def build_receipt(usage="encryption", place=None):
    return Receipt("old", usage, "sealed", 1, "digest", place)


def build_removal(reason=None, is_ca=False):
    return Removal("key", "id", reason, "sealed", is_signing_key=False, is_waived=False, is_ca=is_ca)


@pytest.mark.parametrize(
    ("decisions", "receipt", "namesakes", "allowed", "question"),
    [
        ([plan("create")], build_receipt(), [], BOTH, UNLOCATED),
        ([plan("create")], build_receipt(), [], {}, None),
        ([plan("create")], build_receipt(place=""), [], BOTH, None),
        ([plan("create")], build_receipt(usage="key_agreement"), [], BOTH, None),
        ([plan("none")], build_receipt(), [], BOTH, None),
        ([plan("create"), plan("keep", "old")], build_receipt(), [], BOTH, None),
        ([plan("create"), plan("keep", "new")], build_receipt(), ["other"], BOTH, NAMESAKES),
        ([plan("create")], build_receipt(), ["other"], {"locate": True}, UNLOCATED),
        ([plan("keep", "a"), plan("adjust", "b")], build_receipt(), ["other"], BOTH, None),
    ],
)
def test_the_host_asks_where_keys_are_expected_only_if_it_matters(decisions, receipt, namesakes, allowed, question):
    assert questions.ask_for_locations(decisions, [receipt], {}, namesakes, allowed) == question


@pytest.mark.parametrize(
    ("kind", "removal", "relay", "question"),
    [
        (TOKEN, None, {"unshared": []}, None),
        (FILE, build_removal(), {"unshared": []}, None),
        (FILE, build_removal("decrypts"), {}, UNCONFIRMED),
        (TOKEN, build_removal(), {}, None),
        (TOKEN, build_removal(), {"unshared": []}, ON_TOKEN),
        (TOKEN, build_removal("decrypts"), {"unshared": []}, {**UNCONFIRMED, **ON_TOKEN}),
        (TOKEN, build_removal(is_ca=True), {"unshared": []}, {**ON_TOKEN, "irreplaceable": ["key"]}),
    ],
)
def test_the_host_asks_once_before_it_destroys_a_decryption_key_or_a_key_on_a_token(kind, removal, relay, question):
    decisions = [plan("remove", "id", kind, removal)]

    assert questions.ask_for_confirmation(decisions, None, relay) == question
    assert questions.ask_for_confirmation(decisions, "confirmed", relay) is None


def test_an_unknown_step_is_refused():
    with pytest.raises(OptionError):
        questions.ask_for_confirmation([], "other", {})
