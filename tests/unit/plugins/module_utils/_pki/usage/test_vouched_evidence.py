# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which certificates of a key are ignored because the operator vouches for them, and what a refusal proposes."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import (
    certificate_reading,
    eligibility,
    vouched_certificates,
    vouched_evidence,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.key_evidence import Evidence

KEY = rsa.generate_private_key(65537, 2048)
OTHER_KEY = ec.generate_private_key(ec.SECP256R1())
PUBLIC_KEY = KEY.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)

# Extensions, as an OID and a DER value.
ENCIPHER_ONLY = ("2.5.29.15", "03020001")
KEY_ENCIPHERMENT = ("2.5.29.15", "03020520")
KEY_AGREEMENT = ("2.5.29.15", "03020308")
SERVER_AUTH = ("2.5.29.37", "300a06082b06010505070301")
MAIL_POLICY = (certificate_reading.APPLICATION_POLICIES, "300c300a06082b06010505070304")

# Parts of the DER that the tests replace.
RSA_WITH_SHA256 = "06092a864886f70d01010b"
UNKNOWN_ALGORITHM = "06092a864886f70d01017f"


def build_name(text):
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])


def certify(*extensions, key=KEY, subject="own", signer=KEY, issuer="own"):
    builder = x509.CertificateBuilder(
        issuer_name=build_name(issuer),
        subject_name=build_name(subject),
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=datetime.fromisoformat("2020-01-01"),
        not_valid_after=datetime.fromisoformat("2040-01-01"),
    )
    for oid, value in extensions:
        extension = x509.UnrecognizedExtension(x509.ObjectIdentifier(oid), bytes.fromhex(value))
        builder = builder.add_extension(extension, critical=False)
    der = builder.sign(signer, hashes.SHA256()).public_bytes(Encoding.DER)
    return certificate_reading.read_der(der, f"/keys/{subject}.pem")


def build_request():
    builder = x509.CertificateSigningRequestBuilder().subject_name(build_name("own"))
    return certificate_reading.read_der(builder.sign(KEY, hashes.SHA256()).public_bytes(Encoding.DER), "/keys/own.csr")


def alter(certificate, old, new):
    assert bytes.fromhex(old) in certificate.der
    return replace(certificate, der=certificate.der.replace(bytes.fromhex(old), bytes.fromhex(new)))


def certify_with_duplicate_extension(**options):
    certificate = certify(("1.2.3.4.5.6", "0500"), ("1.2.3.4.5.7", "0500"), **options)
    return alter(certificate, "06052a03040507", "06052a03040506")


def fingerprint(certificate):
    return hashlib.sha256(certificate.der).hexdigest()


def in_key_file(certificate):
    return replace(certificate, source="/keys/both.pem", is_in_key_file=True)


def gather(*found, vouched=(), mark=None, **attributes):
    """Return the evidence of the declared key, next to which these certificates were found."""
    facts = KeyFacts("a" * 64, "rsa-2048", PUBLIC_KEY, mark, "pkcs8", False)
    attributes = {"accept_declared_usage": True, **attributes}
    evidence = Evidence(facts, "key_transport", nearby=found, vouched=frozenset(vouched), **attributes)
    (completed,) = vouched_evidence.add_obstacles([evidence], found)
    return completed


def read_refusal(evidence, error_class=errors.NoKeyUsageRefused):
    with pytest.raises(error_class) as raised:
        eligibility.check_archivable(evidence)
    return str(raised.value)


SILENT = certify()
SECOND_SILENT = certify(subject="second", issuer="second")
ONLY_ENCIPHERS = certify(ENCIPHER_ONLY)
REQUEST = build_request()
ISSUED = certify(key=OTHER_KEY, subject="client")
LISTED = [fingerprint(SILENT)]


# --- one certificate ---


def test_a_number_that_is_no_fingerprint_is_named_as_the_cause():
    with pytest.raises(errors.OptionError, match="is a number that does not have 64 digits"):
        vouched_certificates.parse([1234])


def test_the_traits_of_a_silent_certificate_allow_vouching():
    expected = vouched_certificates.Traits(fingerprint(SILENT), "rsa-2048", True, None, False, True)
    assert vouched_certificates.read_traits(SILENT) == expected


FORBIDDING_TRAITS = {
    "purpose": (certify(SERVER_AUTH), "has_extended_key_usage", True),
    # A search reports no purposes if another extension is unreadable.
    "application policy": (replace(certify(MAIL_POLICY), extended_key_usage=None), "has_extended_key_usage", True),
    "duplicate extension": (certify_with_duplicate_extension(), "has_readable_extensions", False),
    "another issuer's name": (certify(issuer="other"), "is_self_signed", False),
    "another key's signature": (certify(signer=OTHER_KEY), "is_self_signed", False),
    "CSR": (REQUEST, "is_self_signed", False),
}


@pytest.mark.parametrize("name", FORBIDDING_TRAITS)
def test_no_entry_is_proposed_for_a_certificate_with_a_forbidding_trait(name):
    certificate, trait, value = FORBIDDING_TRAITS[name]
    assert getattr(vouched_certificates.read_traits(certificate), trait) is value
    assert vouched_evidence.choose_entry(certificate) is None


# --- what the key has issued ---


def test_only_certificates_that_their_own_keys_have_not_signed_may_have_been_issued():
    assert vouched_evidence.list_issued_by_others([SILENT, REQUEST, ISSUED, ISSUED]) == [ISSUED]


def with_unknown_signature(certificate):
    return alter(certificate, RSA_WITH_SHA256, UNKNOWN_ALGORITHM)


CANDIDATES = {
    "signed with the key": (ISSUED, True),
    "signed with the key under another name": (certify(key=OTHER_KEY, issuer="other"), True),
    "signed with another key under the same name": (certify(key=OTHER_KEY, signer=OTHER_KEY), False),
    "for the key itself": (certify(subject="alias"), False),
    "unknown signature, the key's name": (with_unknown_signature(ISSUED), True),
    "unknown signature, another name": (with_unknown_signature(certify(key=OTHER_KEY, issuer="other")), False),
}


@pytest.mark.parametrize("name", CANDIDATES)
def test_the_signature_shows_the_issuer_and_otherwise_any_of_its_names(name):
    candidate, is_issued = CANDIDATES[name]
    assert (candidate in vouched_evidence.select_issued([SECOND_SILENT, SILENT], [candidate])) is is_issued


def test_malformed_extensions_do_not_hide_the_issuer():
    issued = with_unknown_signature(certify_with_duplicate_extension(key=OTHER_KEY, subject="client"))
    assert vouched_evidence.select_issued([certify_with_duplicate_extension()], [issued]) == (issued,)


def test_a_key_without_a_certificate_is_no_issuer():
    assert vouched_evidence.select_issued([REQUEST], [ISSUED]) == ()


# --- the decision ---

ARCHIVABLE = {
    "listed fingerprint": gather(SILENT, vouched=LISTED),
    "listed word": gather(ONLY_ENCIPHERS, vouched=["encipherOnly"]),
    "encipherOnly in the key's file": gather(in_key_file(ONLY_ENCIPHERS), vouched=["encipherOnly"]),
    "recovered into one file": gather(
        in_key_file(SILENT), vouched=LISTED, mark="key_transport", receipt_usage="key_transport"
    ),
    "another certificate in the key's file": gather(SILENT, in_key_file(certify(KEY_ENCIPHERMENT)), vouched=LISTED),
    "issuer with a certificate for encryption": gather(certify(KEY_ENCIPHERMENT), ISSUED),
}


@pytest.mark.parametrize("name", ARCHIVABLE)
def test_a_key_is_archivable_if_no_remaining_certificate_objects(name):
    assert eligibility.check_archivable(ARCHIVABLE[name]) == "key_transport"


def test_a_key_that_has_issued_a_certificate_cannot_be_vouched_for():
    message = read_refusal(gather(SILENT, ISSUED, vouched=LISTED))
    assert "It cannot be vouched for: the key has issued /keys/client.pem" in message


@pytest.mark.parametrize("known", [{}, {"mark": "key_transport"}, {"receipt_usage": "key_transport"}], ids=str)
def test_a_silent_certificate_in_a_key_file_needs_both_a_mark_and_a_receipt(known):
    message = read_refusal(gather(SILENT, in_key_file(SILENT), vouched=LISTED, **known))
    assert "It cannot be vouched for: /keys/both.pem has it together with a private key" in message


def test_nothing_is_ignored_in_a_task_without_the_list():
    evidence = replace(gather(SILENT), vouched=None)
    assert not vouched_evidence.is_ignored(evidence, SILENT)
    assert "vouch" not in read_refusal(evidence)


@pytest.mark.parametrize(("found", "remedy"), [((SILENT,), "Vouch for the key too"), ((), "Give a certificate")])
def test_an_ignored_certificate_does_not_confirm_the_declared_usage(found, remedy):
    evidence = gather(*found, vouched=LISTED, accept_declared_usage=False)
    assert remedy in read_refusal(evidence, errors.DeclaredUsageOnlyRefused)


# --- the proposal ---


def test_the_fingerprint_is_proposed_for_a_silent_certificate():
    message = read_refusal(gather(SILENT, accept_declared_usage=False))
    assert "has no readable key usage" in message
    assert "vouch that this key only decrypts" in message
    assert message.endswith(f"keyops_vouched_certificates: ['{fingerprint(SILENT)}']")


def test_the_word_is_proposed_for_encipher_only():
    message = read_refusal(gather(ONLY_ENCIPHERS), errors.UsageConflictRefused)
    assert "allows only encipherOnly, which does not show" in message
    assert "vouch that each RSA key" in message
    assert message.endswith("keyops_vouched_certificates: ['encipherOnly']")


@pytest.mark.parametrize(("count", "is_repeated"), [(8, True), (9, False)])
def test_the_proposal_repeats_only_a_short_list(count, is_repeated):
    entries = [str(digit) * 64 for digit in range(count)]
    message = read_refusal(gather(SILENT, vouched=entries))
    assert (entries[0] in message) is is_repeated
    assert f"'{fingerprint(SILENT)}'" in message


@pytest.mark.parametrize(
    ("entries", "is_reported"), [([], False), (["encipherOnly"], False), (LISTED, False), (["0" * 64], True)]
)
def test_a_list_with_only_other_fingerprints_is_pointed_out(entries, is_reported):
    text = vouched_evidence.explain_vouching(gather(SILENT, vouched=entries), [SILENT])
    assert ("None of the listed entries matches" in text) is is_reported


OBJECTIONS = {
    "silent CSR": REQUEST,
    "purpose TLS": certify(KEY_ENCIPHERMENT, SERVER_AUTH),
    "wrong kind of encryption": certify(KEY_AGREEMENT),
}


@pytest.mark.parametrize("name", OBJECTIONS)
def test_an_objection_that_vouching_would_leave_is_reported_instead(name):
    alone = read_refusal(replace(gather(OBJECTIONS[name]), vouched=None), errors.ArchiveRefusal)
    assert read_refusal(gather(SILENT, OBJECTIONS[name])) == alone


def test_vouching_is_not_proposed_for_a_key_whose_mark_allows_everything():
    evidence = gather(SILENT)
    evidence = replace(evidence, facts=replace(evidence.facts, allows_everything=True))
    assert "keyops_vouched_certificates" not in read_refusal(evidence)


def test_the_wrong_kind_of_encryption_is_marked_as_such():
    with pytest.raises(errors.UsageConflictRefused) as raised:
        eligibility.check_archivable(gather(certify(KEY_AGREEMENT)))
    assert raised.value.is_wrong_encryption
