# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A journal keeps its table through restatements, interruptions and concurrent writers, at a bounded cost."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import journal
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault


def write(vault, entries):
    journal.update(vault, paths.observed_keys, "a", lambda _table: entries)


def read(vault):
    return journal.read(vault, paths.observed_keys, ["a"])["a"]


def build_entries(count, value):
    return {f"key{number}": {"value": value} for number in range(count)}


@pytest.mark.parametrize(("size", "most_notes"), [(3, 1), (250, 10)])
def test_the_notes_to_read_do_not_grow_with_history(size, most_notes):
    vault = MemoryVault()
    for number in range(40):
        entries = {**build_entries(size, 0), f"temporary{number}": {"value": number}}
        write(vault, entries)
        table = read(vault)
        assert table.entries == entries and table.last - table.since < most_notes

        write(vault, entries)
        assert read(vault) == table


def test_no_entry_is_missing_after_any_write(monkeypatch):
    vault = MemoryVault()
    write(vault, build_entries(250, 0))
    create = vault.create
    sizes = set()

    def create_and_read(objects):
        created = create(objects)
        sizes.add(len(read(vault).entries))
        return created

    monkeypatch.setattr(vault, "create", create_and_read)
    for value in range(1, 6):
        write(vault, build_entries(250, value))
    assert sizes == {250} and read(vault).since > 1


def test_a_concurrent_change_is_kept():
    vault = MemoryVault()

    def revise(table):
        write(vault, {"theirs": {"value": 1}})
        return {**table.entries, "ours": {"value": 2}}

    journal.update(vault, paths.observed_keys, "a", revise)
    assert read(vault).entries.keys() == {"ours", "theirs"}


def test_a_damaged_note_empties_the_table_until_the_next_write():
    vault = MemoryVault()
    write(vault, build_entries(2, 0))
    vault.create({paths.observed_keys("a", 2): b"{"})
    assert read(vault).entries == {}

    write(vault, build_entries(2, 0))
    assert read(vault).entries == build_entries(2, 0)


def test_a_deleted_note_is_an_error_for_a_writer():
    vault = MemoryVault()
    write(vault, build_entries(1, 0))
    vault.destroy([paths.observed_keys("a", 1)])
    with pytest.raises(VaultError, match="was deleted"):
        write(vault, build_entries(1, 1))
