# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only a complete and fresh listing rules a path out."""

from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.rare_objects import (
    MIN_SUBJECTS,
    RareObjects,
)

BANS = [f"freezes/ban/key{number}" for number in range(MIN_SUBJECTS)]


def test_every_question_has_its_own_listing():
    rare = RareObjects(mock.Mock(side_effect=[iter([]), iter(["key3"])]))
    assert rare.drop_missing([*BANS, "records/key3/1"]) == ["records/key3/1"]
    assert rare.drop_missing(BANS) == ["freezes/ban/key3"]


def test_few_subjects_need_no_listing():
    list_level = mock.Mock()
    asked = BANS[1:] + [f"freezes/name/{number}" for number in range(100)]
    assert RareObjects(list_level).drop_missing(asked) == asked
    list_level.assert_not_called()


def test_a_denial_rules_nothing_out_and_is_not_provoked_again():
    list_level = mock.Mock(side_effect=VaultForbidden("no"))
    rare = RareObjects(list_level)
    assert rare.drop_missing(BANS) == rare.drop_missing(BANS) == BANS
    list_level.assert_called_once()


def test_a_long_listing_is_read_to_its_end():
    names = [*map(str, range(10_000)), "key3"]
    assert RareObjects(lambda _prefix: iter(names)).drop_missing(BANS) == ["freezes/ban/key3"]
