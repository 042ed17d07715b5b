# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The statistics of a run with several calls of the role apply."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.apply_statistics import ApplyStatistics
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.job_statistics import APPLY, Statistics

FAIL = "keyops.lifecycle._fail"
TASK = "keyops.lifecycle.apply : Any task"


def rotation(key: str, outcome: str = "unchanged") -> dict:
    return {"outcomes": {key: {"outcome": outcome}}, "expires": {key: "1970-01-02T00:00:00Z"}}


def follow(*results: dict) -> tuple[Statistics, dict]:
    statistics, calls = Statistics(), ApplyStatistics()
    for result in results:
        calls.end_task("web", APPLY, TASK, result)
        statistics.take_keys("web", APPLY, result, False)
    return statistics, calls.dump(statistics.list_hosts_with_failed_keys(APPLY))["apply"]


def test_the_keys_of_all_calls_are_reported() -> None:
    statistics, calls = follow(rotation("/shop"), rotation("/blog", "renewed"))
    assert {key: row["expires"] for key, row in statistics.rotation["web"].items()} == {"/shop": 86400, "/blog": 86400}
    assert (calls["reached_hosts"], calls["failed_hosts"]) == (["web"], [])


@pytest.mark.parametrize(
    "failure",
    [
        rotation("/shop", "failed"),
        {"outcomes": {"/shop": {"outcome": "failed"}}},
        {"services": {"errors": {"/shop": {}}}, **rotation("/shop", "renewed")},
    ],
)
def test_a_later_call_hides_no_failed_key(failure: dict) -> None:
    statistics, calls = follow({"fails_later": True, **failure}, rotation("/shop"))
    assert statistics.failed_keys == {"web": ["/shop"]}
    assert statistics.rotation["web"]["/shop"]["outcome"] == "failed"
    assert calls["failed_hosts"] == ["web"]


@pytest.mark.parametrize(
    ("last", "failed_hosts"),
    [({"is_resumed": True, **rotation("/a", "rotated")}, []), ({"unreachable": True}, ["web"])],
)
def test_a_key_has_failed_unless_its_call_finishes_it(last: dict, failed_hosts: list[str]) -> None:
    first = {"_unfinished": ["/a"]}
    statistics, calls = follow({**first, "outcomes": {}, "expires": {"/a": None}}, last)
    assert list(statistics.failed_keys) == calls["failed_hosts"] == failed_hosts


def test_the_archived_keys_count_once_for_each_call() -> None:
    archived = {"archived": {"results": [{"key": "/a", "state": "archived", "changed": True}]}}
    resumed = {"is_resumed": True, **archived}
    statistics, _calls = follow({"waits": True}, resumed, resumed, archived, resumed)
    assert statistics.keys["archived"] == 2


def test_a_failed_key_that_the_renewals_skip_has_a_row() -> None:
    statistics, _calls = follow({**rotation("/blog"), "outcomes": {"/shop": {"outcome": "failed"}}})
    assert statistics.rotation["web"]["/shop"] == {"outcome": "failed", "expires": None, "is_masked": False}


def test_an_unreachable_host_is_neither_reached_nor_failed() -> None:
    _statistics, calls = follow({"unreachable": True})
    assert calls["reached_hosts"] == calls["failed_hosts"] == []


@pytest.mark.parametrize(
    ("action", "task_name", "counts"),
    [
        (APPLY, TASK, True),
        (FAIL, TASK, True),
        (FAIL, "keyops.lifecycle.rotate : Any task", False),
        ("ansible.builtin.command", TASK, False),
    ],
)
def test_only_the_roles_own_failures_count(action: str, task_name: str, counts: bool) -> None:
    calls = ApplyStatistics()
    calls.end_task("web", action, task_name, {"failed": True})
    assert bool(calls.failed) == bool(calls.dump([])) == counts


@pytest.mark.parametrize(("condition", "counts"), [("__keyops_keys != []", True), ("site_has_tls", False)])
def test_a_skipped_call_counts_only_if_it_has_no_keys(condition: str, counts: bool) -> None:
    calls = ApplyStatistics()
    calls.skip_task("web", APPLY, {"false_condition": condition})
    assert bool(calls.reached) == bool(calls.dump([])) == counts
