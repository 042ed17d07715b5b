# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which evidence shows that a key may have encrypted data."""

from __future__ import annotations

from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.encryption_evidence import (
    depends_on_certificates,
    may_have_encrypted,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.key_evidence import CertificateFacts, Evidence

SERVER = "1.3.6.1.5.5.7.3.1"
CODE = "1.3.6.1.5.5.7.3.3"
MAIL = "1.3.6.1.5.5.7.3.4"
ANY = "2.5.29.37.0"
SIGN = ("digitalSignature",)
BOTH = ("digitalSignature", "keyEncipherment")

FOREIGN = KeyFacts("a" * 64, "rsa-2048", b"", None, "pkcs8")
SIGNING = replace(FOREIGN, bound_usage="signature")


def _certificate(key_usage: tuple[str, ...] | None, *purposes: str) -> CertificateFacts:
    return CertificateFacts(
        "/mail.pem", "certificate", FOREIGN.key_id, FOREIGN.key_id, key_usage, purposes or None, b""
    )


def _csr(key_usage: tuple[str, ...] | None, *purposes: str) -> CertificateFacts:
    return replace(_certificate(key_usage, *purposes), kind="certificate request")


TLS = _certificate(BOTH, SERVER)
ENCRYPTING = _certificate(BOTH, MAIL)

MAY_HAVE_ENCRYPTED = {
    "bound to key agreement": Evidence(replace(FOREIGN, bound_usage="key_agreement")),
    "bound to key transport, declared to sign": Evidence(replace(FOREIGN, bound_usage="key_transport"), "signature"),
    "bound to sign, declared to decrypt": Evidence(SIGNING, "key_transport"),
    "bound to sign, with a receipt": Evidence(SIGNING, receipt_usage="key_transport"),
    "bound to several usages": Evidence(replace(FOREIGN, bound_usage="conflict"), "signature"),
    "on a token that allows everything": Evidence(replace(SIGNING, allows_everything=True), "signature"),
    "foreign": Evidence(FOREIGN),
    "foreign, declared to sign": Evidence(FOREIGN, "signature", named=(_certificate(SIGN, MAIL),)),
    "foreign, declared to authenticate": Evidence(FOREIGN, "authentication"),
    "foreign, TLS certificate only nearby": Evidence(FOREIGN, "authentication", nearby=(TLS,)),
    "foreign, TLS certificate without a declaration": Evidence(FOREIGN, named=(TLS,)),
    "foreign, only a TLS CSR": Evidence(FOREIGN, "authentication", named=(_csr(BOTH, SERVER),)),
    "foreign, TLS certificate of another key": Evidence(FOREIGN, "authentication", named=(replace(TLS, key_id="b"),)),
    "foreign, TLS and mail certificates": Evidence(FOREIGN, "authentication", named=(TLS,), nearby=(ENCRYPTING,)),
    "named certificate encrypts": Evidence(SIGNING, named=(ENCRYPTING,)),
    "nearby certificate agrees on keys": Evidence(SIGNING, nearby=(_certificate(("keyAgreement",)),)),
    "certificate for TLS and mail": Evidence(SIGNING, named=(_certificate(BOTH, SERVER, MAIL),)),
    "certificate without usages": Evidence(SIGNING, named=(_certificate(None),)),
    "certificate for mail without a key usage": Evidence(SIGNING, named=(_certificate(None, MAIL),)),
    "certificate for any purpose": Evidence(SIGNING, named=(_certificate(None, ANY),)),
    "CSR asks for encryption": Evidence(SIGNING, named=(_csr(BOTH, MAIL),)),
    "OpenSSH, declared to decrypt": Evidence(replace(FOREIGN, container="openssh"), "key_transport"),
    "OpenSSH, with a receipt": Evidence(replace(FOREIGN, container="openssh"), receipt_usage="key_transport"),
}
ONLY_SIGNED = {
    "algorithm cannot encrypt": Evidence(replace(FOREIGN, algorithm="ed25519"), named=(ENCRYPTING,)),
    "bound to sign": Evidence(SIGNING),
    "bound to authenticate": Evidence(replace(FOREIGN, bound_usage="authentication")),
    "signing certificate": Evidence(SIGNING, named=(_certificate(SIGN, MAIL),)),
    "TLS certificate": Evidence(SIGNING, named=(TLS,)),
    "code signing certificate without a key usage": Evidence(SIGNING, named=(_certificate(None, CODE),)),
    "CSR without usages": Evidence(SIGNING, named=(_csr(None),)),
    "encrypting certificate of another key": Evidence(SIGNING, nearby=(replace(ENCRYPTING, key_id="b"),)),
    "foreign TLS key": Evidence(FOREIGN, "authentication", named=(TLS,)),
    "OpenSSH": Evidence(replace(FOREIGN, container="openssh")),
}


@pytest.mark.parametrize("name", MAY_HAVE_ENCRYPTED)
def test_a_key_that_may_have_encrypted_has_a_reason(name):
    assert may_have_encrypted(MAY_HAVE_ENCRYPTED[name])


@pytest.mark.parametrize("name", ONLY_SIGNED)
def test_a_key_that_has_only_signed_has_none(name):
    assert may_have_encrypted(ONLY_SIGNED[name]) is None


def test_certificates_are_skipped_only_where_they_cannot_change_the_answer():
    for evidence in (*MAY_HAVE_ENCRYPTED.values(), *ONLY_SIGNED.values()):
        if depends_on_certificates(evidence.facts, evidence.declared_usage):
            continue
        for certificate in (TLS, ENCRYPTING):
            assert may_have_encrypted(replace(evidence, named=(certificate,))) == may_have_encrypted(evidence)
