# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which reasons to renew replace a person's key."""

from __future__ import annotations

from itertools import combinations_with_replacement
from types import SimpleNamespace

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.due_reasons import Check, Reason
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import delivery_plans

KEY = SimpleNamespace(key_id="a" * 64, not_after="2031-01-01T00:00:00Z")
OBSERVED = SimpleNamespace(timestamp="2030-01-01T00:00:00Z")


def test_only_exposed_and_unrecoverable_keys_are_unusable():
    person = SimpleNamespace(revocations=(), trusted_from=0)
    delivery = SimpleNamespace(number=1)
    unusable = {check for check in Check if delivery_plans.is_unusable(person, delivery, KEY, [Reason(check, "")])}
    assert unusable == {Check.BANNED, Check.REVOKED, Check.ARCHIVE_LOST, Check.ARCHIVE_SIGNS}


def test_a_key_is_due_only_for_expiry_or_a_requested_move_to_a_new_issuer():
    for checks in combinations_with_replacement(Check, 2):
        is_moved = Check.GENERATED_BEFORE in checks and bool({Check.ISSUER_CHANGED, Check.TERMS_CHANGED} & {*checks})
        expected = Check.EXPIRY in checks or is_moved
        assert delivery_plans._is_due(KEY, [Reason(check, "") for check in checks], OBSERVED) == expected, checks


def test_futile_reasons_make_no_key_due():
    reasons = [Reason(check, "", futility="A new certificate would be no better") for check in Check]
    assert not delivery_plans._is_due(KEY, reasons, OBSERVED)
