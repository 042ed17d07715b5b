# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which keys a task of key_archive covers, and what their decisions mean for the task."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import archive_plans
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.archive_decisions import (
    ArchiveDecision,
    ArchiveSpec,
    predict_new_key,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.archive_plans import Obstacles
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.keys_in_vault import KeysInVault

FILE = {"key": "/keys/a.key", "format": None}
AGE = {"key": "/keys/age.txt", "format": "age"}
UNRECORDED = Message("unrecorded-group", "No key is sealed to the group")


def build_row(key, key_id="1" * 64, **members):
    return {"key": key, "key_id": key_id, "lost": False, "container": "pkcs8", "signing_usage": None, **members}


def build_further(key, index=0, certificate=None):
    return {"index": index, "certificate": certificate, "row": build_row(key)}


def plan(items, states, declared_count=None, on_refusal="fail", obstacles=None, listed_count=None, **members):
    rows = [build_row(item["key"], **{"key_id": str(index) * 64, **members}) for index, item in enumerate(items)]
    refusal = {"class": "SigningUsageRefused", "message": "it signs"}
    decisions = [
        ArchiveDecision(index, rows[index], state, refusal if state == "refused" else None)
        for index, state in enumerate(states)
    ]
    keys = archive_plans.ReportedKeys(items, rows, declared_count or len(items), listed_count or len(items))
    in_vault = KeysInVault(frozenset(), {}, {row["key_id"]: () for row in rows}, frozenset())
    facts = archive_plans.Facts(keys, [], {}, in_vault, ArchiveSpec("alice", ()))
    return archive_plans.plan_task(facts, decisions, obstacles or Obstacles(), on_refusal)


def test_only_the_keys_that_a_real_run_would_generate_are_presumed():
    items = [{"key": "/a", "usage": "encryption"}, {"key": "/b", "usage": "encryption"}]
    rows = [build_row("/a"), build_row("/b")]

    assert archive_plans.presume_new_keys(items, rows, ["/b"]) == [rows[0], predict_new_key("/b", "encryption")]
    assert rows[1] == build_row("/b")


def test_declared_keys_come_before_matches_and_predecessors():
    items = [{**FILE, "key_owner": "first"}, {**AGE, "key_owner": "second"}]
    pattern = {"key": "/mail", "match": "*.key", "format": None, "key_owner": "third"}
    relay = {
        "identities": [build_further("/identity", 1), build_further("/removed", 1)],
        "patterns": [{"rows": [build_row("/mail/b.key")]}],
        "predecessors": [build_further("/old", 0, "/old.pem"), build_further("/removed")],
    }

    keys = archive_plans.list_keys(items, [pattern], [build_row(item["key"]) for item in items], relay, ["/removed"])

    locations = [FILE["key"], AGE["key"], "/identity", "/mail/b.key", "/old"]
    assert [item["key"] for item in keys.items] == [row["key"] for row in keys.rows] == locations
    assert [item["key_owner"] for item in keys.items] == ["first", "second", "second", "third", "first"]
    assert keys.items[-1]["certificate"] == "/old.pem"
    assert (keys.declared_count, keys.listed_count) == (3, 4)


@pytest.mark.parametrize(
    ("items", "states", "options", "must_fail", "stops", "refused_count"),
    [
        ([FILE], ["seal"], {}, False, False, 0),
        ([FILE], ["seal"], {"on_refusal": "skip"}, False, False, 0),
        ([FILE], ["refused"], {}, True, True, 1),
        ([AGE], ["refused"], {}, True, False, 1),
        ([FILE, AGE], ["seal", "refused"], {}, True, False, 1),
        ([AGE, FILE], ["refused", "refused"], {}, True, True, 2),
        ([FILE], ["refused"], {"on_refusal": "skip"}, False, False, 1),
        ([AGE, FILE], ["seal", "refused"], {"declared_count": 1}, False, False, 0),
    ],
)
def test_the_refusal_of_a_declared_key_fails_unless_it_is_skipped(
    items, states, options, must_fail, stops, refused_count
):
    planned = plan(items, states, **options)

    assert (planned.must_fail, planned.stops, len(planned.refused)) == (must_fail, stops, refused_count)


@pytest.mark.parametrize(
    ("state", "members", "is_refused", "is_sealed", "is_located"),
    [
        ("seal", {}, False, True, True),
        ("archived", {}, False, False, True),
        ("refused", {}, True, False, False),
        ("lost", {}, False, False, False),
        ("seal", {"key_id": None}, False, False, False),
        ("seal", {"container": "pkcs12"}, False, True, False),
    ],
)
def test_only_an_archived_original_is_expected_at_its_location(state, members, is_refused, is_sealed, is_located):
    planned = plan([FILE], [state], **members)

    assert (bool(planned.refused), bool(planned.to_seal), bool(planned.located)) == (is_refused, is_sealed, is_located)


@pytest.mark.parametrize(("on_refusal", "problems"), [("fail", []), ("skip", [UNRECORDED])])
def test_an_obstacle_refuses_its_keys_and_is_reported_once_unless_they_fail_the_task(on_refusal, problems):
    obstacles = Obstacles(refusals={0: UNRECORDED, 2: UNRECORDED})

    planned = plan([FILE] * 3, ["seal"] * 3, on_refusal=on_refusal, obstacles=obstacles)

    assert [decision.state for decision in planned.decisions] == ["refused", "seal", "refused"]
    assert planned.problems == problems


def test_a_doubt_is_reported_although_no_key_is_due():
    doubt = Message("ambiguous-agents", "No key is sealed")

    assert plan([FILE], ["archived"], obstacles=Obstacles(doubt=doubt)).problems == [doubt]


def test_the_refusal_of_a_match_is_logged_but_not_that_of_a_predecessor():
    planned = plan([FILE] * 3, ["seal", "refused", "refused"], declared_count=1, listed_count=2)

    assert [decision.index for decision in planned.to_log] == [1]
    assert [decision.index for decision in planned.refused_predecessors] == [2]


def test_a_key_at_an_omitted_location_is_sealed_but_not_located():
    planned = archive_plans.omit_locations(plan([FILE, AGE], ["seal", "seal"]), [FILE["key"]])

    assert len(planned.to_seal) == 2
    assert [decision.row["key"] for decision in planned.located] == [AGE["key"]]
