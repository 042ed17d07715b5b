# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Stored locations match declared ones in any spelling, and two tokens with one label stay apart."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import spellings
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import (
    replaced_keys,
    rotation_files,
    served_notes,
)

OLD_ID = "a" * 64
NEW_ID = "b" * 64


def locate(library, label="mail", token="token=ops"):
    return f"pkcs11:{token};object={label}?module-path={library}"


FIRST = locate("/one/a.so")
SECOND = locate("/two/b.so")
MOVED = locate("/new/a.so")


@pytest.mark.parametrize(
    "declared",
    [
        FIRST,
        MOVED,
        FIRST + "&pin-source=file:/pin",
        FIRST.replace("pkcs11:", "PKCS11:"),
        FIRST.replace("mail", "m%61il"),
        "pkcs11:object=mail;type=private;token=ops;serial=2;id=%01?module-path=/one/a.so",
    ],
)
def test_any_spelling_matches(declared):
    stored = ["/mail.key", FIRST, locate("/one/a.so", "www"), locate("/one/a.so", token="token=other")]
    assert spellings.match([declared], stored) == {declared: FIRST}


@pytest.mark.parametrize(
    ("declared", "stored", "matches"),
    [
        ([SECOND, FIRST], [FIRST], {FIRST: FIRST}),
        ([SECOND, MOVED], [FIRST], {MOVED: FIRST}),
        ([MOVED, SECOND], [FIRST, SECOND], {MOVED: FIRST, SECOND: SECOND}),
        ([locate("/c.so")], [FIRST, SECOND], {locate("/c.so"): SECOND}),
        ([locate("/two/b.so", "mail.next")], [FIRST, SECOND, locate("/one/a.so", "mail.next")], {}),
        (["//keys/./a.key", "/keys/b.key"], ["/keys/a.key"], {"//keys/./a.key": "/keys/a.key"}),
    ],
)
def test_a_stored_location_matches_only_the_most_similar_one(declared, stored, matches):
    assert spellings.match(declared, stored) == matches


@pytest.mark.parametrize(
    ("stored", "reached"),
    [
        (locate("/evil.so&pin-source=/etc/shadow", "mail.next"), locate("/one/a.so", "mail.next")),
        (locate("/evil.so", "www;id=%01"), locate("/one/a.so", "www;id=%01")),
        (locate("/evil.so", token="token=other"), None),
        ("/mail.key", "/mail.key"),
    ],
)
def test_only_declared_libraries_reach_a_stored_location(stored, reached):
    assert spellings.reach_through(stored, [FIRST]) == reached


def test_only_another_spelling_shares_a_pin():
    assert spellings.find_equivalent(FIRST.replace("mail", "m%61il"), [SECOND, FIRST]) == FIRST
    assert spellings.find_equivalent(MOVED, [FIRST]) is None


def test_replaced_keys_are_remembered_under_every_spelling(tmp_path):
    state = str(tmp_path)
    replaced_keys.add(state, FIRST, OLD_ID, ())
    replaced_keys.add(state, MOVED, NEW_ID, [OLD_ID[:16]])
    assert set(replaced_keys.read(state, FIRST)) == {OLD_ID, NEW_ID}
    assert replaced_keys.read(state, locate("/one/a.so", "www")) == {}

    replaced_keys.discard(state, MOVED, OLD_ID)
    assert set(replaced_keys.read(state, FIRST)) == {NEW_ID}


def test_a_pending_switch_under_another_spelling_concerns_only_its_own_keys(tmp_path):
    rotation_files.write_pending_switch(str(tmp_path), rotation_files.PendingSwitch(FIRST, NEW_ID, OLD_ID))
    pending = rotation_files.read_pending_switch(str(tmp_path), MOVED)
    assert pending.concerns(MOVED, [NEW_ID])
    assert not pending.concerns(MOVED, ["c" * 64])


def test_a_pending_notification_survives_another_spelling(tmp_path):
    state = str(tmp_path)
    pending = served_notes.ServedNote(OLD_ID, "old", pending=True, running=("nginx",))
    served_notes.write(state, FIRST, pending)
    assert served_notes.read(state, MOVED) == pending

    loaded = served_notes.ServedNote(NEW_ID, "new")
    served_notes.write(state, MOVED, loaded)
    assert served_notes.read(state, MOVED) == loaded
    assert served_notes.read(state, FIRST).pending
    assert served_notes.list_awaited_services(state) == set()
