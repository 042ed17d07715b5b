# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table and the history, without any host."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop import history, table
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop.history import (
    HOST,
    LEAF,
    Depth,
    Event,
    History,
    Move,
    Place,
    Step,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop.table import Facts, State
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import OUTAGE, SCOPES

ERROR = {"class": "FileError", "message": "the disk is full"}
PREPARE = Move("/a", Step.PROVIDE, subject="/a.next", level=LEAF, place=Place.SUCCESSOR, depth=Depth.CERTIFICATE)


def describe(state, key="/a", level=LEAF):
    return Facts(key=key, state=state, in_use="old", successor="new", level=level)


def follow(*keys, scope="apply"):
    """Return the groups of moves that the table chooses if each succeeds, and no fact changes."""
    events = History(Event(Move(facts.key, Step.FIND)) for facts in keys)
    routes = [(facts, table.list_route(facts, SCOPES[scope])) for facts in keys]
    groups = []
    while moves := table.choose(events, routes):
        groups.append(moves)
        events.add(map(Event, moves))
    return groups


@pytest.mark.parametrize("scope", SCOPES)
@pytest.mark.parametrize("state", State)
def test_every_route_ends_with_a_verdict_and_repeats_no_move(state, scope):
    moves = [move for group in follow(describe(state), scope=scope) for move in group]
    assert len(moves) == len(set(moves))
    assert moves[-1].step is Step.EVALUATE


def test_a_ca_is_switched_before_its_members_are_prepared_together():
    groups = follow(describe(State.READY, "/a"), describe(State.READY, "/b"), describe(State.READY, "/ca", level=1))
    renewals = [(group[0].step, [move.key for move in group]) for group in groups if group[0].place is Place.SUCCESSOR]
    assert renewals == [
        (Step.PROVIDE, ["/ca"]),
        (Step.SWITCH, ["/ca"]),
        (Step.PROVIDE, ["/a", "/b"]),
        (Step.SWITCH, ["/a", "/b"]),
    ]


@pytest.mark.parametrize("state", State)
def test_an_outage_only_renews(state):
    renewal, verdict = table.list_route(describe(state), OUTAGE)
    assert (renewal.place, renewal.depth, verdict.step) == (Place.IN_USE, Depth.RENEWAL, Step.EVALUATE)


def test_a_switch_is_finished_only_with_a_confirmation():
    switched = describe(State.SWITCHED)
    for facts, is_finished in ((switched, False), (replace(switched, can_finish=True), True)):
        assert any(move.step is Step.FINISH for move in table.list_route(facts, SCOPES["apply"])) == is_finished


def test_a_successor_is_not_provided_again_after_its_switch():
    events = History([Event(PREPARE, key_id="new")])
    in_use = Move("/a", Step.PROVIDE, subject="new", depth=Depth.CERTIFICATE)
    assert events.covers(in_use)
    assert not events.covers(replace(in_use, depth=Depth.RENEWAL))
    assert not events.covers(replace(in_use, subject="old"))


def test_a_reopened_move_is_no_longer_covered():
    events = History([Event(PREPARE), Event(Move("/a", Step.RETRY, level=LEAF), reopens=[Step.PROVIDE])])
    assert not events.covers(PREPARE)


def test_services_are_owed_one_notification_even_if_the_host_has_failed():
    events = History([Event(replace(PREPARE, step=Step.SWITCH), needs_serving=True)])
    events.add([Event(Move(HOST, Step.EVALUATE), error=ERROR, stops=True)])
    (owed,) = table.choose(events)
    assert (owed.key, owed.step) == ("/a", Step.SERVE)
    events.add([Event(owed)])
    assert table.choose(events) == []


def test_events_pass_through_json():
    events = [
        Event(PREPARE, key_id="new", changed=True, needs_serving=True, details={"is_generated": True}),
        Event(Move("/a", Step.RETRY), error=ERROR, stops=True, reopens=[Step.SWITCH], is_predicted=True),
    ]
    loaded = history.load(json.loads(json.dumps(history.dump(events))))
    assert loaded == [replace(events[0], reopens=[]), events[1]]
