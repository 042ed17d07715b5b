# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a decision leaves work, and the remedies for it."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention.unfinished_decisions import (
    list_remaining_steps,
)


def _row(state: str, missing: str = "") -> dict:
    return {"key_id": "0" * 64, "key_owner": "alice", "changed": False, "state": state, "missing": missing}


def test_every_key_that_is_not_destroyed_is_counted_by_state():
    assert list_remaining_steps("destroy", [_row("destroyed"), _row("gone")]) == []
    rows = [_row("destroyed"), _row("not approved", "anna"), _row("not approved", "anna"), _row("expired")]
    expired, unapproved, awaited = map(str, list_remaining_steps("destroy", rows))
    assert expired == "1 key(s) expired: ask for a new decision."
    assert unapproved.startswith("2 key(s) not approved: collect more approvals")
    assert awaited == "Waiting for: anna."


def test_unprotected_keys_count_only_if_an_agent_is_awaited_or_no_key_is_protected():
    assert list_remaining_steps("protect", [_row("protected"), _row("not protected")]) == []
    assert list_remaining_steps("protect", [_row("protected"), _row("not protected", "anna")])
    assert list_remaining_steps("protect", [_row("not protected")])
