# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's index of the event log saves reading it, and never changes what the status learns from it."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_index, event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.controller_state import get_state_directory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import CountingVault


def append(vault: Vault, action: str, count: int = 1, outcome: str = "success") -> None:
    for _number in range(count):
        event_log.append(vault, action=action, outcome=outcome, actor="tester", host="mail1")


def read_numbers(vault: Vault) -> list[int]:
    """Return the numbers of the events that the status gets, and store the index as it does."""
    events, index = activity.read_events_and_index(vault)
    event_index.store(vault, index)
    return [event.number for event in events]


def create_log(rotations: int = 60) -> CountingVault:
    vault = CountingVault()
    append(vault, "recover")
    append(vault, "rotate", rotations)
    return vault


def list_index_files() -> list[Path]:
    return list(get_state_directory().glob("event-index/*"))


def test_the_cost_does_not_depend_on_the_length_of_the_log() -> None:
    costs = []
    for rotations in (60, 600):
        vault = create_log(rotations)
        assert read_numbers(vault) == [1]
        append(vault, "archive", outcome="alarm")
        vault.requested = 0
        assert read_numbers(vault) == [1, rotations + 2]
        costs.append(vault.requested)
    assert 0 < costs[1] <= costs[0] < 10


def test_the_archived_keys_are_remembered_without_reading_their_events_again() -> None:
    vault = create_log()
    key_ids = [f"{number:064x}" for number in range(1, 61)]
    for key_id in key_ids:
        event_log.append(
            vault, action="archive", outcome="success", actor="tester", host="", keys=[(key_id, "record 1")]
        )
    read_numbers(vault)
    vault.requested = 0

    _events, index = activity.read_events_and_index(vault)

    assert index.key_ids == set(key_ids)
    assert 0 < vault.requested < 10


def test_a_log_that_was_restored_and_has_grown_again_is_read_anew() -> None:
    assert read_numbers(create_log()) == [1]
    restored = create_log(10)
    append(restored, "deposit")
    append(restored, "rotate", 100)
    assert read_numbers(restored) == [1, 12]


def test_an_event_that_fills_a_gap_is_read() -> None:
    vault = create_log()
    append(vault, "deposit", 2)
    content = vault.read([paths.event(62)])[paths.event(62)]
    vault.tamper(paths.event(62), None)
    assert read_numbers(vault) == read_numbers(vault) == [1, 63]
    vault.create({paths.event(62): content})
    assert read_numbers(vault) == [1, 62, 63]


@pytest.mark.parametrize(
    ("old", "new"), [(b"{", b""), (b"events/0", b"../0"), (b'"events/000000000001"],"format', b'],"other')]
)
def test_a_damaged_index_is_ignored(old: bytes, new: bytes) -> None:
    vault = create_log()
    read_numbers(vault)
    (path,) = list_index_files()
    assert old in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(old, new))
    assert read_numbers(vault) == [1]


def test_an_unusable_state_directory_is_explained(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "file"))
    with pytest.raises(StateError, match="XDG_STATE_HOME"):
        read_numbers(create_log())


def test_the_status_stores_the_index_except_in_check_mode(scene: story.Scene) -> None:
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}) as vault:
        append(vault, "rotate", 50)

    host.run("archive_status", check_mode=True, recovery_groups=scene.groups())
    assert not list_index_files()
    host.run("archive_status", recovery_groups=scene.groups())
    assert list_index_files()
    (row,) = host.run("archive_status", recovery_groups=scene.groups(), find=key_id)["results"]
    assert [event["action"] for event in row["history"]] == ["provision", "archive"]
