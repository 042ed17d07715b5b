# SPDX-License-Identifier: GPL-3.0-or-later

"""How a host assesses a key, when it gets a permit to destroy the key, and what that permit covers."""

from __future__ import annotations

import datetime
import errno
import os
from dataclasses import replace
from unittest import mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import receipt_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_removal, removal_reasons
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.removal_evidence import (
    Ban,
    EarlierNote,
    OperatorRequest,
    ProvenSuccessor,
    RecoverableArchive,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens.key_pairs import Pair
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import evidence_gathering

KEY_ID = "a" * 64
OTHER_ID = "b" * 64
SEALED = "c" * 64
DECRYPTION_KEY = key_removal.Removal("/a.key", KEY_ID, "it decrypts", SEALED, is_signing_key=False, is_waived=False)
SIGNING_KEY = replace(DECRYPTION_KEY, reason=None, sealed_key=None, is_signing_key=True)


class Key:
    """A new key whose host keeps its files in ``directory``."""

    def __init__(self, directory, bound_usage="signature", algorithm="ec-p256"):
        self.directory = directory
        self.state_dir = str(directory / "state")
        if algorithm == "ec-p256":
            self._private_key, self._hash = ec.generate_private_key(ec.SECP256R1()), hashes.SHA256()
        else:
            self._private_key, self._hash = ed25519.Ed25519PrivateKey.generate(), None
        public_key = self._private_key.public_key().public_bytes(
            serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        )
        self.facts = KeyFacts(canonical.hash_bytes(public_key), algorithm, public_key, bound_usage, "pkcs8")

    def certify(self, is_ca=False):
        """Write a self-signed certificate, and return its path. Lacking a key usage, it allows encryption."""
        name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test")])
        now = datetime.datetime.now(datetime.timezone.utc)
        end = now + datetime.timedelta(days=1)
        builder = x509.CertificateBuilder(name, name, self._private_key.public_key(), 1, now, end)
        builder = builder.add_extension(x509.BasicConstraints(is_ca, None), critical=True)
        path = self.directory / "cert.pem"
        path.write_bytes(builder.sign(self._private_key, self._hash).public_bytes(serialization.Encoding.PEM))
        return str(path)

    def inspect(self, declared_usage=None, **options):
        candidate = key_removal.Candidate("a.key", self.facts, declared_usage, **options)
        (removal,) = key_removal.inspect([candidate], self.state_dir)
        return removal


def permit_for(key_id):
    return key_removal.grant(key_id, [OperatorRequest(key_id, "/a.key")])


def write_file(path, content):
    path.write_bytes(content)
    path.chmod(0o600)
    return safe_files.read_existing(str(path))


@pytest.mark.parametrize(
    ("bound", "declared", "needs_archive", "is_signing_key", "is_ca"),
    [
        ("signature", None, False, True, False),
        (None, "signature", True, True, False),
        (None, None, True, False, False),
        ("key_agreement", None, True, False, False),
        ("key_agreement", "signature", True, False, False),
        ("certificate_signing", None, False, True, True),
        (None, "certificate_signing", True, True, True),
    ],
)
def test_assessment_by_bound_and_declared_usage(tmp_path, bound, declared, needs_archive, is_signing_key, is_ca):
    removal = Key(tmp_path, bound).inspect(declared)
    assert (removal.needs_archive, removal.is_signing_key, removal.is_ca) == (needs_archive, is_signing_key, is_ca)


def test_the_assessment_names_the_archive_in_the_receipt(tmp_path):
    key = Key(tmp_path, "key_agreement")
    assert key.inspect().sealed_key is None
    receipt_files.write_receipts(key.state_dir, [Receipt(key.facts.key_id, "key_agreement", SEALED, 1, OTHER_ID)])
    assert key.inspect().sealed_key == SEALED


@pytest.mark.parametrize("source", ["named", "embedded", "beside the key", "beside an earlier path"])
def test_a_certificate_that_allows_encryption_keeps_a_signing_key(tmp_path, source):
    key = Key(tmp_path)
    certificate = key.certify()
    (tmp_path / "new").mkdir()
    options = {
        "named": {"certificates": [certificate]},
        "embedded": {"embedded": evidence_gathering.read_named_certificates([certificate])},
        "beside the key": {"paths": [str(tmp_path / "a.key")]},
        "beside an earlier path": {"paths": [str(tmp_path / "new" / "a.key"), str(tmp_path / "a.key")]},
    }
    assert "allows encryption" in key.inspect(**options[source]).reason


@pytest.mark.parametrize(("algorithm", "needs_archive"), [("ec-p256", True), ("ed25519", False)])
def test_a_damaged_certificate_counts_only_if_the_key_type_can_decrypt(tmp_path, algorithm, needs_archive):
    key = Key(tmp_path, algorithm=algorithm)
    path = tmp_path / "cert.pem"
    assert not key.inspect(certificates=[str(path)]).needs_archive
    path.write_text("damaged")
    assert key.inspect(certificates=[str(path)]).needs_archive == needs_archive


@pytest.mark.parametrize("algorithm", ["ec-p256", "ed25519"])
@pytest.mark.parametrize("is_ca", [True, False])
def test_a_certificate_shows_whether_a_signing_key_is_a_cas(tmp_path, algorithm, is_ca):
    key = Key(tmp_path, algorithm=algorithm)
    assert key.inspect(certificates=[key.certify(is_ca)]).is_ca == is_ca


def test_a_decryption_key_is_assessed_without_its_certificates(tmp_path):
    key = Key(tmp_path, "key_agreement")
    assert key.inspect(certificates=[key.certify(is_ca=True)]) == key.inspect()


@pytest.mark.parametrize(
    ("removal", "is_irreplaceable"),
    [
        (DECRYPTION_KEY, False),
        (replace(DECRYPTION_KEY, is_waived=True), True),
        (SIGNING_KEY, False),
        (replace(SIGNING_KEY, is_waived=True), False),
        (replace(SIGNING_KEY, is_ca=True), True),
    ],
)
def test_only_a_cas_key_and_a_waived_decryption_key_are_irreplaceable(removal, is_irreplaceable):
    assert removal.is_irreplaceable == is_irreplaceable


def test_a_decryption_key_needs_its_confirmed_archive():
    archive = RecoverableArchive(KEY_ID, SEALED, ("anna", "ben"))
    assert key_removal.authorize(DECRYPTION_KEY, [archive]).evidence == archive
    with pytest.raises(NotArchivedRefused):
        key_removal.authorize(DECRYPTION_KEY, [OperatorRequest(KEY_ID, "/a.key")])


def test_a_successor_is_a_reason_only_for_a_key_that_has_only_signed():
    successor = ProvenSuccessor(KEY_ID, OTHER_ID)
    assert key_removal.authorize(SIGNING_KEY, [successor]).evidence == successor
    assert key_removal.authorize(replace(DECRYPTION_KEY, is_waived=True), [successor]) is None


def test_by_default_a_key_may_be_a_cas_and_may_have_encrypted_data():
    assert key_removal.grant(KEY_ID, [Ban(KEY_ID)]) is None
    assert key_removal.grant(KEY_ID, [ProvenSuccessor(KEY_ID, OTHER_ID)], is_ca=False) is None


def test_one_sufficient_kind_of_evidence_is_enough():
    assert removal_reasons.would_suffice([Ban, OperatorRequest], is_ca=True, only_signs=True)
    assert not removal_reasons.would_suffice([], is_ca=False, only_signs=True)


@pytest.mark.parametrize(("is_ca", "cause"), [(True, "it is a CA's"), (False, "nothing proves that it is dispensable")])
def test_the_warning_says_why_a_key_is_kept(is_ca, cause):
    assert cause in removal_reasons.explain_kept("/a.key", KEY_ID, is_ca).cause


def test_a_file_is_removed_only_with_the_permit_for_its_key(tmp_path):
    facts = Key(tmp_path).facts
    path = tmp_path / "a.key"
    old = write_file(path, b"old")
    with pytest.raises(AssertionError, match="a permit covers only"):
        key_removal.remove_file(permit_for(OTHER_ID), facts, str(path), old)
    assert path.exists()

    key_removal.remove_file(permit_for(facts.key_id), facts, str(path), old)
    assert not path.exists()


def test_a_file_is_replaced_only_with_the_permit_for_its_key(tmp_path):
    facts = Key(tmp_path).facts
    path = tmp_path / "a.key"
    old = write_file(path, b"old")
    new = safe_files.NewFile(str(path), b"new")
    with pytest.raises(AssertionError, match="a permit covers only"):
        key_removal.replace_files([key_removal.Replacement(permit_for(OTHER_ID), facts, old, new)])
    assert path.read_bytes() == b"old"

    key_removal.replace_files([key_removal.Replacement(permit_for(facts.key_id), facts, old, new)])
    assert path.read_bytes() == b"new"


def create_identity():
    """Return the key ID and the line of a new age identity."""
    key = age.build_key(os.urandom(32))
    return key.facts.key_id, age.encode_identity(key).strip() + b"\n"


@pytest.mark.parametrize("other_line", ["identity", "damaged"])
def test_an_identity_file_stays_while_it_may_have_another_key(tmp_path, other_line):
    key_id, line = create_identity()
    rest = b"# a comment\n" + (create_identity()[1] if other_line == "identity" else b"damaged\n")
    path = tmp_path / "keys.txt"
    key_removal.remove_identities({key_id: permit_for(key_id)}, write_file(path, line + rest))
    assert path.read_bytes() == rest


def test_the_last_identity_goes_with_its_file_and_only_with_its_own_permit(tmp_path):
    key_id, line = create_identity()
    path = tmp_path / "keys.txt"
    old = write_file(path, b"# a comment\n" + line)
    with pytest.raises(AssertionError, match="a permit covers only"):
        key_removal.remove_identities({key_id: permit_for(OTHER_ID)}, old)
    assert path.read_bytes() == old.content

    key_removal.remove_identities({key_id: permit_for(key_id)}, old)
    assert not path.exists()


def test_an_identity_file_is_unchanged_if_its_attributes_cannot_be_copied(tmp_path, monkeypatch):
    key_id, line = create_identity()
    path = tmp_path / "keys.txt"
    old = write_file(path, line + create_identity()[1])
    os.setxattr(path, "user.purpose", b"backups")
    monkeypatch.setattr(os, "setxattr", mock.Mock(side_effect=OSError(errno.EPERM, "not permitted")))
    with pytest.raises(FileError):
        key_removal.remove_identities({key_id: permit_for(key_id)}, old)
    assert path.read_bytes() == old.content


def test_a_key_on_a_token_is_destroyed_only_with_the_permit_for_it():
    private = mock.MagicMock(key_id=KEY_ID, kind="private", label="www")
    with pytest.raises(AssertionError, match="a permit covers only"):
        key_removal.destroy_on_token(permit_for(OTHER_ID), Pair(private, None))
    private.handle.destroy.assert_not_called()

    key_removal.destroy_on_token(permit_for(KEY_ID), Pair(private, None))
    private.handle.destroy.assert_called_once()


def test_a_leftover_without_a_key_id_is_destroyed_with_the_permit_from_its_note():
    private = mock.MagicMock(key_id=None, kind="private", label="keyops-removed-0123")
    permit = key_removal.grant("", [EarlierNote("", private.label, "REQUESTED")])
    key_removal.destroy_on_token(permit, Pair(private, None), private.label)
    private.handle.destroy.assert_called_once()
