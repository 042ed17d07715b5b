# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The order and the sizes of a scheduled job's batches, and when one is too late."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.hsm_keys import SharedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.batches import host_ties
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.batches.planning import History, plan
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.batches.timetable import Timetable


def list_order(ties, history):
    return "".join(Timetable(plan(ties, history, forks=2)).list_hosts())


@pytest.mark.parametrize(
    ("count", "forks", "sizes"),
    [(1, 5, [1]), (7, 1, [3, 3, 1]), (60, 30, [10, 20, 30]), (5000, 50, [10, 20, 40, 80, 160, *[250] * 18, 190])],
)
def test_batches_grow_from_a_small_one(count, forks, sizes):
    ties = {f"host{number}": () for number in range(count)}
    batches = plan(ties, History(), forks)
    assert [len(batch) for batch in batches] == sizes
    assert Timetable(batches).list_hosts() == list(ties)


def test_urgent_hosts_alternate_with_those_that_have_waited_longest():
    history = History(urgent=["b", "gone", "a"], visited=list("edabc"))
    assert list_order(dict.fromkeys("abcdef", ()), history) == "bfaedc"


def test_silent_hosts_come_last_even_if_they_are_urgent():
    assert list_order(dict.fromkeys("abc", ()), History(urgent=["a"], silent=["a"])) == "bca"


def test_all_hosts_of_a_silent_hsm_come_last():
    first, second, elsewhere = SharedKey("hung", "one"), SharedKey("hung", "two"), SharedKey("other", "one")
    ties = {"a": [first], "b": [first], "c": [second], "d": [elsewhere], "e": []}
    assert list_order(ties, History(urgent=["b"], silent=["a"], silent_hsms=["hung"])) == "deabc"


def test_hosts_of_cas_come_first_and_leave_room_for_others():
    ties = {**dict.fromkeys("abcd", ()), "x": [host_ties.CAS], "y": [host_ties.CAS, "key"], "z": ["key"]}
    assert plan(ties, History(urgent=["c"]), forks=2) == [list("xyzcab"), ["d"]]


def test_hosts_that_are_tied_through_others_share_a_batch():
    ties = {"a": [], "b": ["one"], "c": [], "d": ["two"], "e": ["one", "two"]}
    assert plan(ties, History(), forks=2) == [list("abed"), ["c"]]


@pytest.mark.parametrize(("elapsed", "postponed"), [(64, []), (66, list("def"))])
def test_a_batch_starts_if_it_fits_at_the_best_pace(elapsed, postponed):
    timetable = Timetable([["a"], list("bc"), list("de"), ["f"]], batch_start=5)
    timetable.end_batch(0, elapsed=15, time_limit=100)
    timetable.end_batch(1, elapsed, time_limit=100)
    assert timetable.postponed_hosts == postponed


@pytest.mark.parametrize(
    ("elapsed", "follows_short_run", "is_postponed"), [(60, False, False), (60, True, True), (86, False, True)]
)
def test_a_slow_first_batch_does_not_stop_a_job_that_used_to_fit(elapsed, follows_short_run, is_postponed):
    timetable = Timetable([["a"], ["b"]], follows_short_run=follows_short_run)
    timetable.end_batch(0, elapsed, time_limit=100)
    assert bool(timetable.postponed_hosts) == is_postponed


def test_the_last_play_has_only_one_host_that_has_succeeded():
    timetable = Timetable([list("abcd"), ["e"]], succeeded_hosts=list("bc"), postponed_hosts=["e"])
    assert timetable.list_closing_hosts() == list("abd")


def test_a_wait_for_the_vault_is_not_part_of_the_pace() -> None:
    timetable = Timetable([["a"], ["b", "c"], ["d"]], follows_short_run=True)
    timetable.end_batch(0, elapsed=55, time_limit=100, vault_wait=50)
    timetable.end_batch(1, elapsed=65, time_limit=100, vault_wait=50)
    assert timetable.paces == [5, 5] and not timetable.postponed_hosts
