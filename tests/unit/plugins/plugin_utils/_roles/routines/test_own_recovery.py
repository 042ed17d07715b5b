# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A call of apply recovers only its own keys, and withholds those that are still missing."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import own_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.own_recovery import (
    Attempt,
    Recovery,
    complete,
    describe_recovered,
    select,
    summarize,
)

KEY = "/keys/a.key"
ITEMS = own_requests.Items(
    [
        {"key": KEY, "passphrase": "of a", "owner": "shop", "certificate": "/keys/a.pem"},
        {"key": "/keys/app", "match": "*.key", "passphrase": "of the pattern", "usage": "key_agreement"},
    ]
)
NO_QUORUM = Failure("too few approvals", "QuorumNotReached")


def requested(key=KEY, key_id="a", is_present=False):
    return {"request_id": "r", "key_id": key_id, "key": key, "is_present": is_present}


def combine(*attempts, check_mode=False):
    return summarize(attempts, ITEMS, {KEY, "/keys/app"}, check_mode)


@pytest.mark.parametrize("location", ["/keys/b.key", "/keys/b.key.next", "/keys/app/notes.txt"])
def test_the_key_of_another_list_has_no_item(location):
    assert not ITEMS.find_owning(location)


@pytest.mark.parametrize(
    ("location", "options"),
    [
        (KEY, {"key": KEY, "passphrase": "of a", "owner": "shop", "certificate": "/keys/a.pem"}),
        (
            f"{KEY}.0123456789abcdef",
            {"passphrase": "of a", "owner": "shop", "certificate": "/keys/a.pem.0123456789abcdef"},
        ),
        ("/keys/app/1.key", {"passphrase": "of the pattern"}),
    ],
)
def test_a_key_is_protected_as_its_item_declares(location, options):
    assert ITEMS.find_options(location) == options


@pytest.mark.parametrize(
    ("found", "expected_id", "is_present", "warning"),
    [
        ({}, "a", False, None),
        ({}, "", False, None),
        ({"exists": True, "key_id": "a"}, "a", True, None),
        ({"exists": True, "key_id": "b"}, "a", None, "another key belongs there"),
        ({}, "b", None, "another key belongs there"),
        ({"exists": True, "key_id": "a", "problem": "it is damaged"}, "a", None, "it is damaged"),
    ],
)
def test_only_a_free_destination_is_used(found, expected_id, is_present, warning):
    key = {"request_id": "r", "key_id": "a", "key": KEY}
    rows = {KEY: {"exists": False, "key_id": None, "problem": None, **found}}

    usable, warnings = own_requests.drop_obstructed([key], rows, {KEY: expected_id})

    assert usable == ([] if warning else [{**key, "is_present": is_present}])
    assert [warning in message.cause for message in warnings] == ([True] if warning else [])


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_recovered_key_is_withheld_only_in_check_mode(check_mode):
    recovery = combine(Attempt([requested()], ["a"], ["a"]), check_mode=check_mode)

    assert recovery.restored == {KEY: "a"} and not recovery.failures
    assert recovery.withheld == ({KEY} if check_mode else set())


def test_a_key_without_a_quorum_is_withheld_and_named():
    recovery = combine(Attempt([requested()], failure=NO_QUORUM))

    assert recovery.withheld == {KEY} and not recovery.restored
    assert recovery.failures == [Failure(f"Not recovered: {KEY}: too few approvals", "QuorumNotReached")]


def test_an_unapproved_request_does_not_count_if_another_recovers_its_key():
    recovery = combine(Attempt([requested()], failure=NO_QUORUM), Attempt([requested()], ["a"], ["a"]))

    assert not recovery.failures and not recovery.withheld


@pytest.mark.parametrize("location", [f"{KEY}.0123456789abcdef", "/keys/app/1.key"])
def test_a_missing_old_key_or_match_fails_but_withholds_no_item(location):
    recovery = combine(Attempt([requested(location)], failure=NO_QUORUM))

    assert recovery.failures and not recovery.withheld


def test_a_failure_to_close_a_request_is_reported():
    failure = Failure("the vault is read-only", "VaultForbidden")

    recovery = combine(Attempt([requested(is_present=True)], failure=failure))

    assert recovery.failures == [failure] and not recovery.withheld


def test_a_call_with_only_signing_and_absent_keys_needs_neither_host_nor_vault():
    tls = {"key": KEY, "purpose": "tls_server", "names": ["www.example.com"]}
    absent = {"key": "/keys/b.key", "usage": "key_agreement", "state": "absent"}

    assert complete(None, declarations.read([tls, absent]), {}, []) == Recovery()


@pytest.mark.parametrize(("check_mode", "outcome"), [(False, "was recovered"), (True, "would be recovered")])
def test_only_the_keys_that_were_written_are_named(check_mode, outcome):
    keys = [requested(), requested("/keys/app/present.key", "b", True), requested("/keys/app/refused.key", "c")]
    attempt = Attempt(keys, succeeded=["a", "b"], changed=["a"])

    assert describe_recovered(attempt, "web1", check_mode) == [f"web1: {KEY} {outcome} (key a...)"]


@pytest.mark.parametrize(
    ("only", "expected"),
    [
        ([], [KEY, "/keys/b.key", "/keys"]),
        (None, [KEY, "/keys/b.key", "/keys"]),
        ([KEY], [KEY]),
        (KEY, [KEY]),
        (f"{KEY},/keys/b.key", [KEY, "/keys/b.key"]),
        (["/keys", "/dev/sdb"], []),
    ],
)
def test_a_run_for_some_keys_recovers_only_those(only, expected):
    declared = declarations.read([{"key": KEY}, {"key": "/keys/b.key"}, {"key": "/keys", "match": "*.key"}])

    assert [item.key for item in select(declared, only)] == expected
