# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How the host side of key_archive reports the keys that an item covers in addition to its key in use."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving.store import FurtherKeys
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.key_archive import classify_further_keys


def test_a_replaced_identity_is_reported_as_a_predecessor_of_its_item():
    further = [FurtherKeys(["a"]), FurtherKeys(), FurtherKeys(["b", "c"], replaced={"b"})]

    current, replaced = classify_further_keys([{"key": key} for key in "abc"], further)

    assert [(entry["index"], entry["row"]["key"]) for entry in current] == [(0, "a"), (2, "c")]
    assert replaced == [{"index": 2, "certificate": None, "row": {"key": "b"}}]
