# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Summaries of a host's location notes save reading them, and never change their result."""

from __future__ import annotations

import random

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import numbered
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import CountingVault, MemoryVault


def note_rotations(vault: MemoryVault, numbers: range) -> None:
    for number in numbers:
        previous = location_notes.find_expected(vault, "mail1")
        location_notes.record_changes(vault, "mail1", {"/mail.key": f"{number:064x}"}, previous)


def test_summaries_give_the_same_result_as_the_notes_alone() -> None:
    vault = MemoryVault()
    key_ids = ["", *(f"{number:064x}" for number in range(6))]
    for _round in range(100):
        changes = {f"/keys//{random.randrange(8)}": random.choice(key_ids) for _change in range(2)}
        location_notes.record_changes(vault, "mail1", changes, location_notes.find_expected(vault, "mail1"))

        unsummarized = MemoryVault()
        unsummarized.create(vault.read(path for path in vault.list("places/") if "summary" not in path))
        assert location_notes.find_expected(vault, "mail1") == location_notes.find_expected(unsummarized, "mail1")
    assert len(vault.list("places/summary/")) > 5


def test_a_long_history_costs_little_more() -> None:
    costs = []
    for count in (24, 240):
        vault = CountingVault()
        note_rotations(vault, range(count))
        vault.requested = 0
        note_rotations(vault, range(count, count + 6))
        costs.append(vault.requested / 6)
    assert costs[1] < costs[0] + 16


@pytest.mark.parametrize("last_note", [0, -1, 1000, "1"])
def test_an_invalid_summary_hides_nothing_and_is_superseded(last_note: object) -> None:
    vault = MemoryVault()
    note_rotations(vault, range(10))
    members = {"format": "keyops-places-summary/1", "host": "mail1", "created": "", "last_note": last_note, "keys": []}
    assert vault.create({paths.location_summary(notes.hash_host("mail1"), 2): canonical.dumps(members)})

    assert location_notes.find_expected(vault, "mail1") == {"/mail.key": f"{9:064x}"}
    note_rotations(vault, range(10, 11))
    assert location_notes.find_expected(vault, "mail1") == {"/mail.key": f"{10:064x}"}
    assert len(vault.list("places/summary/")) == 3


def test_the_end_of_a_series_of_any_length_is_found() -> None:
    vault = MemoryVault()
    lengths = {f"s{length}": length for length in range(40)}
    for name, length in lengths.items():
        vault.create({paths.key_locations(name, number): bytes([number]) for number in range(1, length + 1)})

    assert numbered.find_ends(vault, paths.key_locations, lengths) == lengths
    recent = numbered.read_backward(vault, paths.key_locations, lengths, lambda content: content[0] < 7)
    assert recent == {name: [bytes([number]) for number in range(7, end + 1)] for name, end in lengths.items()}


def test_a_superseded_key_outlasts_summaries_until_it_is_released() -> None:
    vault = MemoryVault()
    former_id, new_id = "a" * 64, "b" * 64

    def note(location: str, key_id: str) -> None:
        location_notes.record_changes(vault, "mail1", {location: key_id}, location_notes.find_expected(vault, "mail1"))

    note("/mail.key", former_id)
    note("/mail.key", new_id)
    for number in range(20):
        note(f"/other-{number}.key", f"{number:064x}")
    assert len(vault.list("places/summary/")) > 1
    assert location_notes.list_superseded(location_notes.find_expected(vault, "mail1")) == {former_id: "/mail.key"}

    location_notes.record_release(vault, "mail1", "/mail.key", former_id)
    expected = location_notes.find_expected(vault, "mail1")
    assert expected["/mail.key"] == new_id and not location_notes.list_superseded(expected)
