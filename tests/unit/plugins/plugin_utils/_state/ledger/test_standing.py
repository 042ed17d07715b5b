# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The standing of keys, owners and hosts, and the rights and requests that it takes."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    BannedRefused,
    HostRefused,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    certificate_standing,
    freeze_standing,
    standing,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.certificate_chains import Leaf
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    departures,
    freezes,
    host_states,
    notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.host_states import (
    COMPROMISED,
    REBUILT,
    RETIRED,
)
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

KEY_ID = "a" * 64
OTHER_ID = "b" * 64


class RestrictedVault(MemoryVault):
    """A vault that reads only below ``freezes/``, as every duty may, and lists nothing. It counts the batches."""

    batches = 0

    def _exists(self, names):  # pylint: disable=arguments-renamed
        return frozenset(self._read(names))

    def _read(self, names):  # pylint: disable=arguments-renamed
        self.batches += 1
        if not all(name.startswith(paths.FREEZES) for name in names):
            raise VaultForbidden("the policy forbids this read")
        return super()._read(names)

    def _list(self, prefix, after, limit):
        raise VaultForbidden("the policy forbids listing")


@pytest.fixture
def vault():
    return RestrictedVault()


@pytest.mark.parametrize("is_damaged", [False, True])
def test_any_object_at_its_path_bans_a_key(vault, is_damaged):
    bans.add(vault, {KEY_ID: "web1"}, "stolen")
    if is_damaged:
        vault.tamper(paths.ban(KEY_ID), b"damaged")

    assert standing.find_banned(vault, [KEY_ID, OTHER_ID, None]) == {KEY_ID}
    assert standing.read_ban_times(vault, [KEY_ID, OTHER_ID]).keys() == {KEY_ID}
    with pytest.raises(BannedRefused, match=r"^/stolen\.key "):
        standing.require_not_banned(vault, {"/other.key": OTHER_ID, "/stolen.key": KEY_ID})


def test_keys_are_departed_until_their_owner_returns(vault):
    departures.add_state(vault, "Alice", departures.LEFT, "resigned")
    departures.add_keys(vault, "Alice", [KEY_ID])
    assert standing.find_departed_owners(vault, ["ALICE ", "bob"]) == {"alice"}
    assert standing.find_departed_keys(vault, [KEY_ID, OTHER_ID]) == {KEY_ID}

    departures.add_state(vault, "alice", departures.RETURNED, "hired")
    assert not standing.find_departed_owners(vault, ["alice"])
    assert not standing.find_departed_keys(vault, [KEY_ID])


def test_the_latest_report_decides_but_a_retirement_ends_no_compromise(vault):
    histories = {
        "new": [],
        "stolen": [COMPROMISED],
        "old": [RETIRED],
        "scrapped": [COMPROMISED, RETIRED],
        "rebuilt": [COMPROMISED, REBUILT],
    }
    for host, reports in histories.items():
        for state in reports:
            host_states.add(vault, host, state, "a reason")

    states = standing.read_hosts(vault, histories)

    assert {host for host in states if states[host].is_compromised} == {"stolen", "scrapped"}
    assert {host for host in states if states[host].is_rebuilt} == {"rebuilt"}
    assert standing.find_retired(vault, histories) == {"old", "scrapped"}
    assert standing.find_out_of_service(vault, histories) == {"stolen", "old", "scrapped"}


def test_a_damaged_report_counts_as_a_compromise(vault):
    vault.create({paths.host_state(notes.hash_host("web1"), 1): b"damaged"})
    with pytest.raises(HostRefused, match="web1 is compromised"):
        standing.require_in_service(vault, "web1")


def test_listings_name_banned_and_departed_keys():
    vault = MemoryVault()
    bans.add(vault, {KEY_ID: "web1", OTHER_ID: ""}, "stolen")
    departures.add_state(vault, "alice", departures.LEFT, "resigned")
    departures.add_keys(vault, "alice", [OTHER_ID])

    assert standing.list_banned(vault) == {KEY_ID, OTHER_ID}
    assert standing.list_banned_with_host(vault, "web1") == {KEY_ID}
    assert standing.list_departed_keys(vault) == {OTHER_ID}


def test_a_missing_right_is_not_taken_for_good_standing(vault):
    freezes.freeze(vault, KEY_ID, "it signs")
    with pytest.raises(VaultForbidden):
        freeze_standing.find_fully_frozen(vault, [KEY_ID])
    with pytest.raises(VaultForbidden):
        certificate_standing.find_revoked(vault, [Leaf(b"any certificate")])
    with pytest.raises(VaultForbidden):
        standing.list_banned(vault)


@pytest.mark.parametrize(
    "find",
    [
        standing.find_banned,
        standing.find_departed_keys,
        standing.find_departed_owners,
        standing.find_out_of_service,
        freeze_standing.find_frozen,
    ],
)
def test_many_subjects_in_good_standing_take_one_batch(vault, find):
    assert not find(vault, [f"{number:064x}" for number in range(100)])
    assert vault.batches == 1
