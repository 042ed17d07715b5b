# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import generation_plans
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes, overwrites
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.overwrites import Overwrite
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

FIRST, SECOND, THIRD = (digit * 64 for digit in "123")
KEY = "/keys/data.pem"


def note(vault, *key_ids):
    for key_id in key_ids:
        location_notes.record_changes(vault, "app1", {KEY: key_id}, location_notes.find_expected(vault, "app1"))


@pytest.mark.parametrize(
    ("history", "present", "overwritten"),
    [
        pytest.param([(KEY, FIRST)], FIRST, [], id="unchanged"),
        pytest.param([(KEY, FIRST)], "", [], id="missing"),
        pytest.param([(KEY, FIRST)], SECOND, [FIRST], id="new key not yet archived"),
        pytest.param([(KEY, FIRST), (KEY, SECOND)], SECOND, [FIRST], id="new key archived"),
        pytest.param([(KEY, FIRST), (KEY, SECOND)], THIRD, [FIRST, SECOND], id="twice"),
        pytest.param([(KEY, FIRST), (KEY, ""), (KEY, SECOND)], SECOND, [], id="location freed first"),
        pytest.param([(KEY, FIRST), (KEY, SECOND), (KEY, "")], THIRD, [FIRST], id="only the new key replaced"),
        pytest.param([(KEY, FIRST), ("/moved", FIRST)], SECOND, [], id="moved first"),
        pytest.param([(KEY, FIRST), (KEY, SECOND), ("/old", FIRST)], SECOND, [], id="back elsewhere"),
        pytest.param([(KEY, FIRST), (KEY, SECOND)], FIRST, [], id="back at its location"),
        pytest.param([(KEY, FIRST), (f"{KEY}.next", SECOND)], SECOND, [], id="interrupted rotation"),
        pytest.param([("/match", FIRST), ("/match", SECOND)], THIRD, [], id="location without an item"),
    ],
)
def test_only_an_unknown_key_in_place_of_an_expected_one_is_an_overwrite(history, present, overwritten):
    assert [key.former_id for key in overwrites.trace(history, {KEY: present}) if not key.is_return] == overwritten


def test_summaries_do_not_hide_an_overwrite():
    vault = MemoryVault()
    note(vault, FIRST, SECOND, *["", SECOND] * 8)
    assert overwrites.find(vault, {"app1": {KEY: SECOND}}) == {"app1": [Overwrite(KEY, FIRST, SECOND)]}


@pytest.mark.parametrize(("noted", "expected"), [([FIRST], {}), ([FIRST, SECOND, THIRD], {KEY: THIRD})])
def test_giving_up_ends_the_report_and_keeps_the_present_key_expected(noted, expected):
    vault = MemoryVault()
    note(vault, *noted)
    overwrites.give_up(vault, "app1", {KEY: THIRD})
    assert overwrites.find(vault, {"app1": {KEY: THIRD}}) == {"app1": []}
    assert location_notes.find_expected(vault, "app1") == expected

    history = location_notes.read_histories(vault, ["app1"])
    overwrites.give_up(vault, "app1", {KEY: THIRD})
    assert location_notes.read_histories(vault, ["app1"]) == history


@pytest.mark.parametrize(
    ("action", "outcome", "host", "is_reported"),
    [
        ("recover", "success", "app1", False),
        ("recover", "refused", "app1", True),
        ("recover", "success", "app2", True),
        ("archive", "success", "app1", True),
    ],
)
def test_key_that_was_recovered_to_the_host_is_not_unknown(action, outcome, host, is_reported):
    event = SimpleNamespace(action=action, outcome=outcome, host=host, keys=[(SECOND, "")])
    assert bool(overwrites.exclude_recoveries([Overwrite(KEY, FIRST, SECOND)], "app1", [event])) == is_reported


def test_only_lost_replace_gives_up_the_former_keys_of_a_present_key():
    items = [{"key": key, "lost": "replace"} for key in (KEY, "/removed", "/missing")]
    items.append({"key": "/kept", "lost": "fail"})
    findings = generation_plans.Findings({KEY: FIRST, "/removed": "", "/kept": SECOND})
    assert generation_plans.select_accepted_losses(items, findings) == {KEY: FIRST}
