# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A play's pattern must match a host, and must not hide a mistyped name."""

from __future__ import annotations

import pytest
from ansible.parsing.dataloader import DataLoader

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_patterns import require_match

GROUPS = {"all": ["web1", "web2", "db1", "fd00::1"], "web": ["web1", "web2"], "empty": []}


@pytest.mark.parametrize(
    "pattern",
    ["all:!localhost", "web1, db1", "web:db1", "web:&web1", "web[0:1]", "web*", "~web(1|9)", "fd00::1", "localhost"],
)
def test_patterns_that_match(pattern):
    assert require_match(pattern, GROUPS, DataLoader()) is None


@pytest.mark.parametrize(
    ("pattern", "named"),
    [
        ("web1,DB1", r"DB1 \(did you mean db1\?\),"),
        ("all:!wbe", r"wbe \(did you mean web\?\),"),
        ("web1 mail", "mail,"),
        ("empty", "empty,"),
        ("web:&db1", "web:&db1,"),
        ("mail*", r"mail\*,"),
        ("~(", r"~\(,"),
    ],
)
def test_patterns_that_are_refused(pattern, named):
    with pytest.raises(InventoryMistake, match=f"No host of the inventory matches {named}"):
        require_match(pattern, GROUPS, DataLoader())
