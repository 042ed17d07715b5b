# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which keys private_key expects on a host, and what it records and reports afterwards."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import lost_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.displaced_keys import Displacement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import (
    generation_plans,
    undeclared_roots,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.generation_plans import Findings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.hsm_sharers import Conflict
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.known_roots import KnownRoot, Place

KEY = "pkcs11:token=t;object=www"
SUCCESSOR = "pkcs11:token=t;object=www.next"
CONFLICT = Conflict(KEY, "hsm", "web2", "shared")
ROOT = KnownRoot("root", frozenset(), (Place("ca1", "/old.key"),))


def build_item(**options):
    defaults = {"key": KEY, "state": "present", "usage": "authentication", "lost": "fail"}
    return {**defaults, "shared_hsm": None, "certificate": "/www.pem", "certificate_authority": False, **options}


def build_displacement(location=KEY, is_refused=False):
    return Displacement(KeyLocation.parse(location), "former", "lost", (), is_refused)


@pytest.mark.parametrize(
    ("options", "is_shared", "is_bound"),
    [
        ({}, False, False),
        ({"shared_hsm": "hsm"}, True, True),
        ({"shared_hsm": "hsm", "state": "absent"}, False, False),
        ({"shared_hsm": "hsm", "lost": "replace"}, True, False),
    ],
)
def test_a_shared_key_binds_a_host_unless_it_may_be_replaced(options, is_shared, is_bound):
    items = [build_item(**options)]

    assert bool(generation_plans.list_shared_items(items)) == is_shared
    assert bool(generation_plans.list_bound_items(items)) == is_bound


@pytest.mark.parametrize(
    ("usage", "sources", "expected", "former", "recorded", "ca_key", "conflict"),
    [
        ("authentication", [], None, None, None, None, None),
        ("authentication", ["token"], None, "token", "token", None, None),
        ("certificate_signing", ["token"], "token", "token", "token", "token", None),
        ("certificate_signing", ["token", "archived"], "archived", None, "archived", None, None),
        ("certificate_signing", ["file"], "file", None, None, "file", None),
        ("certificate_signing", ["token", "shared"], "shared", "token", "token", "token", CONFLICT),
        ("encryption", ["archived", "shared"], "archived", None, "archived", None, None),
    ],
)
def test_archived_keys_ca_keys_and_shared_keys_are_expected(
    usage, sources, expected, former, recorded, ca_key, conflict
):
    def select(source):
        return {KEY: source} if source in sources else {}

    archived = lost_keys.ExpectedKeys({"/other": "other"}, select("archived"))
    if_missing = dict.fromkeys(select("shared"), CONFLICT)

    known = generation_plans.combine_known_keys(
        [build_item(usage=usage)], archived, select("token"), select("file"), if_missing
    )

    mappings = (known.expected.in_task, known.former, known.recorded, known.unarchived, known.if_missing)
    assert [mapping.get(KEY) for mapping in mappings] == [expected, former, recorded, ca_key, conflict]
    assert known.expected.on_host == archived.on_host


@pytest.mark.parametrize(("key", "is_expected"), [(KEY, True), (SUCCESSOR, False)])
def test_a_token_key_without_a_certificate_is_expected_unless_it_is_a_successor(key, is_expected):
    items = [build_item(key=key, certificate=None)]

    known = generation_plans.combine_known_keys(items, lost_keys.ExpectedKeys({}, {}), {key: "token"}, {}, {})

    assert (key in known.expected.in_task) == is_expected


def test_a_moved_root_is_expected_with_the_other_keys():
    expected = generation_plans.expect_roots(lost_keys.ExpectedKeys({}, {"/a": "archived"}), {KEY: ROOT})

    assert expected.in_task == {"/a": "archived", KEY: "root"}


def test_a_refused_former_key_is_not_held():
    displaced = {"/a": build_displacement("/a", is_refused=True), "/b": build_displacement("/b")}

    findings = generation_plans.classify_held_keys({"/a": "a", "/b": "b", "/c": "c"}, displaced)

    assert findings == Findings({"/b": "b", "/c": "c"}, [displaced["/a"]], [displaced["/b"]])


def test_a_key_in_conflict_with_a_sharer_is_not_accepted():
    assert Findings({KEY: "own", "/a": "a"}, conflicts={KEY: CONFLICT}).accepted == {"/a": "a"}


@pytest.mark.parametrize(
    ("action", "state", "locations"),
    [
        ("created", "present", {KEY: ""}),
        ("replaced", "present", {KEY: ""}),
        ("removed", "absent", {KEY: ""}),
        ("kept", "present", {}),
        ("lost", "present", {}),
    ],
)
def test_no_archived_key_is_expected_in_place_of_a_new_or_removed_key(action, state, locations):
    rows = [{"key": KEY, "action": action, "state": state}]

    assert generation_plans.plan_locations([build_item()], rows, Findings({}), {}) == locations


@pytest.mark.parametrize(
    ("archived", "conflicts", "locations"),
    [
        ({"/old": "former"}, {}, {KEY: "former"}),
        ({KEY: "lost"}, {}, {KEY: ""}),
        ({"/old": "former"}, {KEY: CONFLICT}, {}),
    ],
)
def test_a_former_key_that_is_back_is_expected_if_it_is_archived(archived, conflicts, locations):
    findings = Findings({KEY: "former"}, rolled_back=[build_displacement()], conflicts=conflicts)

    assert generation_plans.plan_locations([build_item()], [], findings, archived) == locations


@pytest.mark.parametrize(
    ("shared_hsm", "held", "locations"),
    [("hsm", {KEY: ""}, {SUCCESSOR: ""}), ("hsm", {KEY: "own"}, {}), ("hsm", {}, {}), (None, {KEY: ""}, {})],
)
def test_a_host_that_gives_up_a_shared_key_gives_up_its_successor(shared_hsm, held, locations):
    archived = dict.fromkeys([KEY, SUCCESSOR, f"{KEY}.0123456789abcdef", "pkcs11:token=t;object=mail.next"], "archived")

    assert (
        generation_plans.plan_locations([build_item(shared_hsm=shared_hsm)], [], Findings(held), archived) == locations
    )


@pytest.mark.parametrize(
    ("options", "unarchived", "moved_roots", "error"),
    [
        ({}, [], {}, None),
        ({"certificate_authority": True}, [], {}, lost_keys.explain_lost_ca_key(KEY, "lost")),
        ({"usage": "certificate_signing"}, [KEY], {}, lost_keys.explain_lost_ca_key(KEY, "lost")),
        ({}, [KEY], {}, lost_keys.explain_lost_unarchived_key(KEY, "lost")),
        ({"certificate_authority": True}, [KEY], {KEY: ROOT}, undeclared_roots.explain(KEY, ROOT)),
    ],
    ids=["archived", "declared CA", "recorded CA", "other key", "moved root"],
)
def test_a_lost_key_without_an_archive_has_its_own_message(options, unarchived, moved_roots, error):
    items = [build_item(**options)]

    errors = generation_plans.explain_unarchived_losses(items, {KEY: "lost"}, unarchived, moved_roots)

    assert repr(errors.get(KEY)) == repr(error)
