# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closed list of reasons to destroy a key."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.removal_reasons import (
    Circumstances,
    Reason,
    find_reason,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import ca_evidence

KINDS = ({}, {"only_signs": True}, {"only_signs": True, "is_ca": True})


@pytest.mark.parametrize(
    ("fact", "reasons"),
    [
        ("is_banned", [Reason.BANNED] * 3),
        ("is_named", [Reason.REQUESTED] * 3),
        ("is_loss_accepted", [Reason.REQUESTED, Reason.REQUESTED, None]),
        ("is_recoverable", [Reason.RECOVERABLE] * 3),
        ("has_verified_copy", [Reason.COPY_REMAINS] * 3),
        ("is_superseded", [None, Reason.SUPERSEDED, None]),
        ("is_unused", [Reason.NEVER_USED] * 3),
    ],
)
def test_reason_for_a_decryption_key_a_signing_key_and_a_ca(fact, reasons):
    assert [find_reason(Circumstances(**kind, **{fact: True})) for kind in KINDS] == reasons


@pytest.mark.parametrize("kind", KINDS)
def test_no_permit_without_a_reason(kind):
    assert key_removal.grant("0" * 64, Circumstances(**kind)) is None


@pytest.mark.parametrize(
    ("has_constraint", "key_usage", "purposes", "is_ca"),
    [
        (True, None, None, True),
        (True, ["keyCertSign"], ["serverAuth"], True),
        (False, ["keyCertSign"], None, True),
        (True, None, ["serverAuth"], False),
        (True, ["digitalSignature"], None, False),
        (False, None, None, False),
    ],
)
def test_self_signed_server_certificate_is_not_a_ca(has_constraint, key_usage, purposes, is_ca):
    assert ca_evidence.is_ca_certificate(has_constraint, key_usage, purposes) == is_ca
