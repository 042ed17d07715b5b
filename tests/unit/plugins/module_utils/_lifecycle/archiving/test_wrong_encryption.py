# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's row tells a certificate for the wrong kind of encryption from evidence of signing."""

from __future__ import annotations

from itertools import permutations

import pytest
from auditing import gathered_facts as made

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import examined_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.key_evidence import Evidence
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.key_archive import build_facts_row

KEY = made.new_key()


def examine(*key_usages, **facts):
    """Evaluate an EC key that has one certificate for each of these key usage bits."""
    issued = [made.certificate(KEY, usage=(bit,)) for bit in key_usages]
    nearby = tuple(certificate_reading.read_der(made.der(certificate), "/k.crt") for certificate in issued)
    usual = {"key_id": made.key_id_of(KEY), "algorithm": "ec-p256", "container": "pkcs8", "bound_usage": None}
    evidence = Evidence(KeyFacts(public_key=made.spki(KEY), **{**usual, **facts}), "key_agreement", nearby=nearby)
    return examined_keys.evaluate_key({"key": "/k", "usage": "key_agreement"}, evidence, None)


@pytest.mark.parametrize(
    ("facts", "error_class", "is_wrong_encryption"),
    [
        ({}, "UsageConflictRefused", True),
        ({"bound_usage": "conflict"}, "UsageConflictRefused", False),
        (
            {"container": "token", "bound_usage": "signature", "allows_everything": True},
            "SigningAttributeRefused",
            True,
        ),
    ],
)
def test_the_row_states_the_cause_of_a_conflict(facts, error_class, is_wrong_encryption):
    row = build_facts_row(examine("keyEncipherment", **facts))
    assert (row["refusal"]["class"], "wrong_encryption" in row) == (error_class, is_wrong_encryption)


def test_the_wrong_kind_of_encryption_hides_no_signing_certificate_of_a_copy():
    for copies in permutations([examine("keyEncipherment"), examine("digitalSignature"), examine()]):
        refusals = {type(key.refusal).__name__ for key in examined_keys.apply_refusals_to_copies(list(copies))}
        assert refusals == {"SigningCertificateRefused"}


def test_a_lack_of_evidence_does_not_hide_the_wrong_kind_of_encryption():
    for key in examined_keys.apply_refusals_to_copies([examine("keyEncipherment"), examine()]):
        assert examined_keys.is_wrong_encryption(key.refusal)
