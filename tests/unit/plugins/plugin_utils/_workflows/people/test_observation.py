# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run skips only what cannot concern it."""

from dataclasses import replace
from unittest import mock

from ansible import constants

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.people import Concerned
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import (
    Cause,
    DeliveredKey,
    Delivery,
    Person,
    Stage,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.observation import PeopleNotes


def deliver(cause, key_id):
    return Delivery(1, cause, Stage.TAKEN, "station", "token", "", "", keys=(DeliveredKey(key_id),))


COLLEAGUE = Person(
    "b",
    deliveries=(deliver(Cause.DUE, "new"), deliver(Cause.ADOPTED, "adopted"), deliver(Cause.HISTORY, "recovered")),
    expired_key_ids=("expired",),
    former_key_ids=("of unknown origin",),
    unused_key_ids=("unused",),
)


def list_skipped(person):
    return Concerned([person], {"a": person, "b": COLLEAGUE}).list_colleagues_keys()


def test_only_the_keys_that_were_generated_for_a_colleague_are_skipped():
    assert list_skipped(Person("A")) == {"new", "expired", "unused"}


def test_a_former_owner_is_no_colleague():
    assert list_skipped(Person("A", former_owners=("B",))) == set()


def test_the_note_of_a_colleague_hides_no_key_in_ones_own():
    assert "new" not in list_skipped(Person("A", expired_key_ids=("new",)))


def test_a_later_task_reads_only_new_notes_and_sees_those_of_other_runs(tmp_path, monkeypatch):
    monkeypatch.setattr(constants, "DEFAULT_LOCAL_TMP", str(tmp_path))
    monkeypatch.setattr(SqliteVault, "is_remote", True)
    (tmp_path / "vault.db").touch(0o600)
    with SqliteVault(str(tmp_path / "vault.db")) as vault:
        first, _second = person_notes.add(vault, [Person("a"), Person("b")])
        notes = PeopleNotes(vault, "station", is_first=True)
        notes.read_people([])
        notes.keep()
        person_notes.add(vault, [replace(first, left="2027-01-01")])

        with mock.patch.object(vault, "_read", wraps=vault._read) as read:
            people = PeopleNotes(vault, "station", is_first=False).read_people([])

    assert {person.id: person.left for person in people.by_id.values()} == {"a": "2027-01-01", "b": ""}
    assert [len(call.args[0]) for call in read.call_args_list] == [1]
