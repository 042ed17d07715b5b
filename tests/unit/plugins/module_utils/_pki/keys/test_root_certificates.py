# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A root is a certificate that its own key has signed, not one whose two names are equal."""

from __future__ import annotations

import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import certificate_signature, root_certificates


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])


def _issue(*, is_link: bool, issuer: str = "CA", has_identifiers: bool = False) -> bytes:
    key = ec.generate_private_key(ec.SECP256R1())
    signer = ec.generate_private_key(ec.SECP256R1()) if is_link else key
    start = datetime.datetime(2025, 1, 1, tzinfo=datetime.timezone.utc)
    builder = x509.CertificateBuilder(_name(issuer), _name("CA"), key.public_key(), 1, start, start.replace(year=2035))
    if has_identifiers:
        builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
        builder = builder.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), False)
    return builder.sign(signer, hashes.SHA256()).public_bytes(serialization.Encoding.DER)


@pytest.mark.parametrize("has_identifiers", [False, True])
@pytest.mark.parametrize("is_link", [False, True])
def test_signature_tells_root_from_link(is_link: bool, has_identifiers: bool) -> None:
    certificate = _issue(is_link=is_link, has_identifiers=has_identifiers)
    assert root_certificates.is_root(certificate) is not is_link
    assert root_certificates.is_loaded_root(x509.load_der_x509_certificate(certificate)) is not is_link


def test_own_signature_under_another_name_makes_no_root() -> None:
    assert not root_certificates.is_root(_issue(is_link=False, issuer="Former CA"))


@pytest.mark.parametrize("is_link", [False, True])
def test_identifiers_decide_if_signature_cannot_be_checked(is_link: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    unsupported = certificate_signature.Verification.UNSUPPORTED
    monkeypatch.setattr(certificate_signature, "verify_issuer", lambda *_certificates: unsupported)
    assert root_certificates.is_root(_issue(is_link=is_link, has_identifiers=True)) is not is_link
