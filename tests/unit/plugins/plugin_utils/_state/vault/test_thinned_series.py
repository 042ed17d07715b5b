# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Numbered objects of which some were destroyed."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import thinned_series
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

SERIES = "approvals/handover/1/2/"


class StrictVault(MemoryVault):
    """A vault that refuses every listing."""

    def _list(self, prefix, after, limit):
        raise VaultForbidden("this credential may not list that")


def read(vault):
    return [(path.rsplit("/", 1)[1], content) for path, content in thinned_series.walk(vault, SERIES)]


def test_the_others_are_read_and_no_number_comes_twice():
    vault = MemoryVault()
    vault.create({f"{SERIES}junk": b"x", f"{SERIES}007": b"x"})
    for number in range(1, 12):
        thinned_series.add(vault, SERIES, bytes([number]))
    vault.destroy([f"{SERIES}{number}" for number in (1, 2, 5, 11)])
    thinned_series.add(vault, SERIES, b"new")
    left = [(str(number), bytes([number])) for number in (3, 4, 6, 7, 8, 9, 10)]
    assert read(vault) == [*left, ("12", b"new")]


def test_without_the_right_to_list_it_is_neither_read_nor_extended():
    vault = StrictVault()
    with pytest.raises(VaultForbidden):
        thinned_series.add(vault, SERIES, b"a")
    with pytest.raises(VaultForbidden):
        read(vault)
