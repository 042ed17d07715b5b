# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What each piece of evidence decides about archiving, exporting and removing a key, without any file."""

from __future__ import annotations

from dataclasses import replace

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import (
    ca_evidence,
    eligibility,
    encryption_evidence,
    signing_evidence,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.key_evidence import (
    CertificateFacts,
    Evidence,
    UnreadableEvidence,
)

SERVER = "1.3.6.1.5.5.7.3.1"
CODE = "1.3.6.1.5.5.7.3.3"
MAIL = "1.3.6.1.5.5.7.3.4"
EFS = "1.3.6.1.4.1.311.10.3.4"
SIGN = ("digitalSignature",)
ENCIPHER = ("keyEncipherment",)
UNREADABLE = (UnreadableEvidence("/keys", "/keys/cut.pem is truncated"),)

# The decisions take the algorithm from the facts. The public key only links the key to its certificates.
PUBLIC_KEY = (
    ec.generate_private_key(ec.SECP256R1()).public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
)
KEY_ID = "a" * 64


def key(bound_usage=None, algorithm="rsa-3072", container="pkcs8", allows_everything=False):
    return KeyFacts(KEY_ID, algorithm, PUBLIC_KEY, bound_usage, container, allows_everything)


def certificate(key_usage, purposes=None):
    secret_id = identity.secret_id(PUBLIC_KEY)
    return CertificateFacts("/keys/own.pem", "certificate", KEY_ID, secret_id, key_usage, purposes, b"")


def csr(key_usage):
    return replace(certificate(key_usage), kind="certificate request")


def certified(key_usage, purposes=None):
    """Return the evidence of a key transport key with one certificate."""
    return Evidence(TRANSPORT_KEY, named=(certificate(key_usage, purposes),))


TRANSPORT_KEY = key("key_transport")
WINDOWS_KEY = key(allows_everything=True)
OTHER_CERTIFICATE = replace(certificate(SIGN), key_id="b" * 64, secret_id="b" * 64)

ARCHIVABLE = {
    "usage in the key": Evidence(TRANSPORT_KEY),
    "usage in a token's attributes": Evidence(key("key_transport", container="token")),
    "usage in the receipt": Evidence(key(), receipt_usage="key_transport"),
    "new key beside an unreadable file": Evidence(TRANSPORT_KEY, not_readable=UNREADABLE, is_new=True),
    "archived key beside an unreadable file": Evidence(
        TRANSPORT_KEY, receipt_usage="key_transport", not_readable=UNREADABLE
    ),
    "usage of the key type": Evidence(key(algorithm="ml-kem-768")),
    "declared and vouched for": Evidence(key(), "key_transport", accept_declared_usage=True),
    "declared, with a CSR": Evidence(key(), "key_transport", named=(csr(ENCIPHER),)),
    "Windows key, certificate and CSR": Evidence(
        WINDOWS_KEY, "key_transport", named=(certificate(ENCIPHER), csr(ENCIPHER))
    ),
    "mail certificate": certified(ENCIPHER, (MAIL,)),
    "EFS certificate without a key usage": certified(None, (EFS,)),
    "chain in the named file": Evidence(TRANSPORT_KEY, named=(certificate(ENCIPHER), OTHER_CERTIFICATE)),
}
NOT_ARCHIVABLE = [
    (Evidence(key(algorithm="ed25519"), "key_transport"), errors.SigningOnlyTypeRefused),
    (Evidence(key(algorithm="x25519"), converted_from=("/id_ed25519",)), errors.ConvertedKeyRefused),
    (Evidence(key("key_transport", container="openssh")), errors.OpenSshKeyRefused),
    (Evidence(TRANSPORT_KEY, ssh_uses=("/authorized_keys",)), errors.SshUseRefused),
    (Evidence(key("signature", container="token")), errors.SigningAttributeRefused),
    (Evidence(key("signature"), "key_transport"), errors.SigningUsageRefused),
    (Evidence(TRANSPORT_KEY, "authentication"), errors.SigningUsageRefused),
    (Evidence(TRANSPORT_KEY, receipt_usage="signature"), errors.SigningUsageRefused),
    (Evidence(key(), accept_declared_usage=True), errors.UnknownUsageRefused),
    (Evidence(TRANSPORT_KEY, "key_agreement"), errors.UsageAlgorithmRefused),
    (Evidence(key("conflict"), "key_transport"), errors.UsageConflictRefused),
    (certified(SIGN + ENCIPHER), errors.SigningCertificateRefused),
    (certified(None), errors.NoKeyUsageRefused),
    (certified(ENCIPHER, (MAIL, CODE)), errors.ExtendedKeyUsageRefused),
    (certified(ENCIPHER, ()), errors.ExtendedKeyUsageRefused),
    (certified(("keyAgreement",)), errors.UsageConflictRefused),
    (Evidence(TRANSPORT_KEY, named=(OTHER_CERTIFICATE,)), errors.ForeignCertificateRefused),
    (Evidence(TRANSPORT_KEY, not_readable=UNREADABLE), errors.EvidenceNotReadable),
    (Evidence(key(), receipt_usage="key_transport", not_readable=UNREADABLE), errors.EvidenceNotReadable),
    (Evidence(key(), "key_transport", not_readable=UNREADABLE, is_new=True), errors.EvidenceNotReadable),
    (replace(certified(SIGN + ENCIPHER), is_new=True), errors.SigningCertificateRefused),
    (Evidence(key(), "key_transport"), errors.DeclaredUsageOnlyRefused),
    (Evidence(WINDOWS_KEY, "key_transport", accept_declared_usage=True), errors.DeclaredUsageOnlyRefused),
    (Evidence(WINDOWS_KEY, "key_transport", named=(csr(ENCIPHER),)), errors.DeclaredUsageOnlyRefused),
]


@pytest.mark.parametrize("name", ARCHIVABLE)
def test_a_key_with_a_confirmed_encryption_usage_is_archivable(name):
    assert eligibility.check_archivable(ARCHIVABLE[name]) == "key_transport"


@pytest.mark.parametrize(("evidence", "refusal"), NOT_ARCHIVABLE)
def test_each_reason_not_to_archive_has_its_error_class(evidence, refusal):
    with pytest.raises(refusal) as caught:
        eligibility.check_archivable(evidence)
    assert caught.type is refusal


@pytest.mark.parametrize(("purposes", "named"), [((MAIL, CODE), "codeSigning"), ((), "none")])
def test_the_refusal_names_the_forbidden_extended_key_usage(purposes, named):
    with pytest.raises(errors.ExtendedKeyUsageRefused, match=f"extended key usage {named},"):
        eligibility.check_archivable(certified(ENCIPHER, purposes))


@pytest.mark.parametrize(("paths", "listed"), [("abc", "a, b, c"), ("abcd", "a, b, c and 1 more")])
def test_a_refusal_has_the_short_key_id_and_at_most_three_files(paths, listed):
    with pytest.raises(errors.SshUseRefused, match=f"key {KEY_ID[:16]}: the key appears in {listed}, so"):
        eligibility.check_archivable(Evidence(TRANSPORT_KEY, ssh_uses=tuple(paths)))


@pytest.mark.parametrize(
    ("declared_usage", "key_usage", "refusal"),
    [
        (None, ENCIPHER, type(None)),
        ("signature", ENCIPHER, errors.SigningUsageRefused),
        (None, SIGN, errors.SigningCertificateRefused),
    ],
)
def test_other_evidence_counts_when_the_stored_usage_is_ignored(declared_usage, key_usage, refusal):
    evidence = Evidence(key("signature", container="token"), declared_usage, named=(certificate(key_usage),))
    assert eligibility.find_refusal_ignoring_stored_usage(evidence).__class__ is refusal


def test_only_a_declared_signing_usage_is_refused_before_the_key_exists():
    eligibility.check_declared_usage("/a.key", None)
    eligibility.check_declared_usage("/a.key", "key_transport")
    with pytest.raises(errors.SigningUsageRefused):
        eligibility.check_declared_usage("/a.key", "signature")


@pytest.mark.parametrize(
    ("registered", "frozen", "original_id", "refusal"),
    [
        (True, "it signed", None, errors.SigningRegisterRefused),
        (False, None, "b" * 64, errors.SigningRegisterRefused),
        (False, "", None, errors.FrozenRefused),
    ],
)
def test_the_vault_forbids_archiving_a_registered_or_frozen_key(registered, frozen, original_id, refusal):
    eligibility.check_against_vault(KEY_ID, False, None)
    with pytest.raises(refusal):
        eligibility.check_against_vault(KEY_ID, registered, frozen, original_id)


@pytest.mark.parametrize(
    ("evidence", "usage"),
    [
        (Evidence(key("signature")), "signature"),
        (Evidence(key(), "signature", accept_declared_usage=True), "signature"),
        (Evidence(key(), "signature", named=(certificate(SIGN),)), "signature"),
        (Evidence(key(), "signature", named=(certificate(SIGN, (CODE,)),)), "signature"),
        (Evidence(key("authentication"), ssh_uses=("/authorized_keys",)), "authentication"),
    ],
)
def test_a_signing_key_with_one_confirmed_usage_may_be_exported(evidence, usage):
    assert signing_evidence.check(evidence, usage, "/a.key") is None


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"facts": key("certificate_signing")}, "the key itself says certificate_signing"),
        ({"declared_usage": "authentication"}, "the task says authentication"),
        ({"receipt_usage": "key_transport"}, "receipt says key_transport"),
        ({"ssh_uses": ("/first", "/second")}, "it appears in /first, so it authenticates"),
        ({"named": (certificate(None),)}, "has no readable key usage, which allows everything"),
        ({"nearby": (certificate((*SIGN, "keyCertSign")),)}, "allows keyCertSign"),
        ({"named": (certificate(SIGN, (CODE, SERVER)),)}, "has the extended key usage serverAuth"),
        ({"named": (certificate(SIGN, ()),)}, "has the extended key usage none"),
    ],
)
def test_a_signing_key_with_a_second_usage_is_not_exported(changes, reason):
    evidence = replace(Evidence(key("signature")), **changes)
    with pytest.raises(errors.UsageConflictRefused, match=reason):
        signing_evidence.check(evidence, "signature", "/a.key")


@pytest.mark.parametrize(
    ("evidence", "refusal"),
    [
        (Evidence(key("signature"), not_readable=UNREADABLE), errors.EvidenceNotReadable),
        (Evidence(key(), "signature"), errors.DeclaredUsageOnlyRefused),
    ],
)
def test_a_signing_key_with_an_unconfirmed_usage_is_not_exported(evidence, refusal):
    with pytest.raises(refusal):
        signing_evidence.check(evidence, "signature", "/a.key")


@pytest.mark.parametrize(
    ("has_ca_constraint", "key_usage", "purposes", "is_ca"),
    [
        (False, ("keyCertSign",), (SERVER,), True),
        (True, SIGN, None, False),
        (True, None, None, True),
        (True, None, (SERVER,), False),
        (False, None, None, False),
    ],
)
def test_the_ca_constraint_counts_only_if_no_usage_is_stated(has_ca_constraint, key_usage, purposes, is_ca):
    assert ca_evidence.is_ca_certificate(has_ca_constraint, key_usage, purposes) is is_ca


@pytest.mark.parametrize(
    ("evidence", "reason"),
    [
        (Evidence(TRANSPORT_KEY), "its usage is key_transport"),
        (Evidence(key("conflict"), "authentication", named=(certificate(SIGN, (SERVER,)),)), "neither the key nor"),
        (Evidence(key(), "authentication", named=(certificate(SIGN, (CODE,)),)), "neither the key nor"),
        (Evidence(key("signature"), named=(certificate(None, (CODE, MAIL)),)), "allows encryption"),
    ],
)
def test_a_key_that_may_have_encrypted_is_kept_with_the_reason(evidence, reason):
    assert reason in encryption_evidence.may_have_encrypted(evidence)


def test_a_tls_key_on_a_token_that_allows_everything_has_only_signed():
    facts = key("signature", container="token", allows_everything=True)
    evidence = Evidence(facts, "authentication", named=(certificate(SIGN, (SERVER,)),))
    assert encryption_evidence.may_have_encrypted(evidence) is None


@pytest.mark.parametrize(
    ("facts", "declared_usage", "are_needed"),
    [
        (key("signature"), "signature", True),
        (key(algorithm="ed25519"), None, False),
        (key(container="openssh"), None, False),
        (TRANSPORT_KEY, None, False),
        (key(), "key_transport", False),
    ],
)
def test_certificates_are_needed_only_if_nothing_else_decides_about_encryption(facts, declared_usage, are_needed):
    assert encryption_evidence.depends_on_certificates(facts, declared_usage) is are_needed
