# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The filter _has_keys_to_archive, which saves the role archive from evaluating all items for each of its options."""

from __future__ import annotations

from collections import UserDict
from itertools import product
from pathlib import Path

import pytest
import yaml
from ansible.errors import AnsibleTemplatePluginError

from ansible_collections.keyops.lifecycle.plugins.filter._has_keys_to_archive import has_keys_to_archive
from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options

TASKS = Path(__file__).resolve().parents[4] / "roles/archive/tasks/archive.yml"
MAIL = {"key": "/mail.key", "purpose": "smime_encryption", "names": ["anna@example.com"]}
ITEMS = [
    MAIL,
    {**MAIL, "archive": False},
    {**MAIL, "state": "absent"},
    {"key": "/www.key", "usage": "signature"},
    {"key": "/unknown.key"},
]


class CountingItem(UserDict):
    """An item that counts the reads of its options, for each of which Ansible may render a template."""

    reads = 0

    def __getitem__(self, name):
        self.reads += 1
        return super().__getitem__(name)


def test_result_agrees_with_key_options():
    for keys in ([], *map(list, product(ITEMS, repeat=2))):
        assert has_keys_to_archive(keys) == bool(key_options(keys, "key_archive")), keys


def test_an_invalid_item_is_passed_over_and_an_invalid_list_is_refused():
    invalid = {"key": "/www.key", "usgae": "signature"}
    assert not has_keys_to_archive([invalid])
    assert has_keys_to_archive([invalid, MAIL])
    with pytest.raises(AnsibleTemplatePluginError, match="a list of keys was expected"):
        has_keys_to_archive(["/www.key"])


def test_items_after_the_first_archived_one_are_not_read():
    first, second = CountingItem(MAIL), CountingItem(MAIL)

    assert has_keys_to_archive([first, second])
    assert first.reads > 0
    assert second.reads == 0


def test_only_one_option_of_the_role_evaluates_all_archived_items():
    (task,) = yaml.safe_load(TASKS.read_text())
    options = task["keyops.lifecycle.key_archive"]

    assert [name for name, value in options.items() if "__keyops_to_archive" in str(value)] == ["keys"]
