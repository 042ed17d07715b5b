# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host finds out about a key before it removes it."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.removal_evidence import (
    OperatorRequest,
)

KEY_ID = "a" * 64


def inspect_signing_key(directory, algorithm):
    """Assess the removal of a key with a bound signing usage, whose task names cert.pem in the directory."""
    key = ec.generate_private_key(ec.SECP256R1()) if algorithm == "ec-p256" else ed25519.Ed25519PrivateKey.generate()
    public_key = key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    facts = KeyFacts(KEY_ID, algorithm, public_key, "signature", "pkcs8")
    candidate = key_removal.Candidate("a.key", facts, None, certificates=[str(directory / "cert.pem")])
    return key_removal.inspect([candidate], str(directory / "state"))[0]


def test_a_key_with_an_unreadable_certificate_may_have_encrypted_data(tmp_path):
    assert not inspect_signing_key(tmp_path, "ec-p256").needs_archive

    (tmp_path / "cert.pem").write_text("damaged")
    removal = inspect_signing_key(tmp_path, "ec-p256")
    with pytest.raises(NotArchivedRefused, match="cannot be read"):
        key_removal.authorize(removal, [OperatorRequest(KEY_ID, "a.key")])


def test_an_unreadable_certificate_does_not_keep_a_key_whose_type_only_signs(tmp_path):
    (tmp_path / "cert.pem").write_text("damaged")
    assert not inspect_signing_key(tmp_path, "ed25519").needs_archive
