# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code continues with a vault that a release restored from a backup (tests/released/write_restores.py)."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import acceptances

from .recordings import SINCE_1_3, Load

pytestmark = SINCE_1_3


def test_a_lost_ban_fails_the_status_until_it_is_restored_and_a_dismissed_one_stays_out(load: Load) -> None:
    old = load("lost-bans")
    dismissed, lost = old.facts["banned"]
    assert f"stolen keys may be in use: {lost}." in old.play("status", succeeds=False).message

    old.play("merge", keyops_vault_copy=old.facts["copy"], keyops_accept_rollback="disk failure")
    with old.open_vault() as vault:
        assert standing.find_banned(vault, [dismissed, lost]) == {lost}


def test_an_accepted_rollback_covers_only_the_heads_that_it_names(load: Load) -> None:
    old = load("lost-bans")
    named = Head(**old.facts["lost_head"])
    other = Head(named.number, "1" * 64)
    with old.open_vault() as vault:
        assert acceptances.find_unaccepted(vault, [named, other]) == [other]


def test_a_trusted_copy_has_restored_its_bans_and_is_not_merged_again(load: Load) -> None:
    old = load("trusted-copy")
    with old.open_vault() as vault:
        assert standing.find_banned(vault, old.facts["banned"]) == set(old.facts["banned"])
    assert not old.play("merge", keyops_vault_copy=old.facts["copy"], keyops_accept_rollback="disk failure").changed
