# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closed list of reasons to destroy a key."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import removal_evidence as facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.removal_reasons import (
    Reason,
    would_suffice,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import ca_evidence

KEY = "a" * 64
OTHER = "b" * 64
SEALED = "c" * 64
#: A decryption key, a signing key and a CA's key.
KINDS = (
    {"only_signs": False, "is_ca": False},
    {"only_signs": True, "is_ca": False},
    {"only_signs": True, "is_ca": True},
)
RELAYED = {
    facts.Ban(KEY): [Reason.BANNED, Reason.BANNED, None],
    facts.ReportedTheft(KEY): [Reason.BANNED] * 3,
    facts.OperatorRequest(KEY, "/a.key"): [Reason.REQUESTED] * 3,
    facts.AcceptedLoss(KEY, "/a.key"): [Reason.REQUESTED, Reason.REQUESTED, None],
    facts.RecoverableArchive(KEY, SEALED, ("anna", "ben")): [Reason.RECOVERABLE] * 3,
    facts.VerifiedExport(KEY, "/a.p12"): [Reason.COPY_REMAINS] * 3,
    facts.ProvenSuccessor(KEY, OTHER): [None, Reason.SUPERSEDED, None],
    facts.RetiredHolder(KEY, "web1", ("web2",)): [None, Reason.SUPERSEDED, None],
    facts.UnusedSuccessor(KEY, "/a.key.next"): [Reason.NEVER_USED] * 3,
    facts.UndeliveredKey(KEY, "0123"): [Reason.NEVER_USED, Reason.NEVER_USED, None],
}
REASONS = {
    **RELAYED,
    facts.VerifiedDuplicate(KEY, "mail"): [Reason.COPY_REMAINS] * 3,
    facts.RehearsalKey(KEY, "0123"): [Reason.NEVER_USED] * 3,
    facts.EarlierNote(KEY, "keyops-removed-0123", "REQUESTED"): [Reason.REQUESTED] * 3,
}
each_evidence = pytest.mark.parametrize("evidence", REASONS, ids=lambda evidence: type(evidence).__name__)


def test_the_table_has_every_kind_of_evidence():
    assert {type(evidence) for evidence in REASONS} == set(facts.RemovalEvidence.__subclasses__())


@each_evidence
def test_reason_for_a_decryption_key_a_signing_key_and_a_ca(evidence):
    permits = [key_removal.grant(KEY, [evidence], **kind) for kind in KINDS]
    assert [permit and permit.reason for permit in permits] == REASONS[evidence]


@each_evidence
def test_evidence_about_one_key_permits_nothing_for_another(evidence):
    assert [key_removal.grant(OTHER, [evidence], **kind) for kind in KINDS] == [None] * 3


@pytest.mark.parametrize("kind", KINDS)
def test_no_permit_without_evidence(kind):
    assert key_removal.grant(KEY, [], **kind) is None


def test_the_controller_predicts_what_the_host_decides():
    for evidence, reasons in RELAYED.items():
        assert [would_suffice([type(evidence)], **kind) for kind in KINDS] == [bool(reason) for reason in reasons]


def test_evidence_reaches_the_host_unchanged():
    assert facts.decode(json.loads(json.dumps(facts.encode(RELAYED)))) == list(RELAYED)


@pytest.mark.parametrize(("key_id", "sealed_key"), [(OTHER, SEALED), (KEY, OTHER)])
def test_only_the_archive_in_the_keys_own_receipt_counts(key_id, sealed_key):
    removal = key_removal.Removal("/a.key", KEY, "it decrypts", SEALED, is_signing_key=False, is_waived=False)
    archive = facts.RecoverableArchive(key_id, sealed_key, ("anna",))
    with pytest.raises(NotArchivedRefused):
        key_removal.authorize(removal, [archive, facts.OperatorRequest(KEY, "/a.key")])
    assert key_removal.authorize(replace(removal, is_waived=True), [archive]) is None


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
