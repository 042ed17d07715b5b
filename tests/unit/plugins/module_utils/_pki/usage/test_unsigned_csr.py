# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only a key for encryption may have a request that nobody signed, and only the request that was written for it."""

from __future__ import annotations

import base64

import pytest
from cryptography import x509

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.generate import generate
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import (
    csr_profiles,
    external_csr,
    unsigned_csr,
)

NAMES = {"subject": "CN=mail", "subject_alt_name": [], "extended_key_usage": [], "certificate_authority": False}


def write(algorithm: str, usage: str) -> bytes:
    key = generate([(algorithm, usage)])[0]
    content = csr_profiles.build_desired_content(NAMES, usage, key.facts.key_id, algorithm)
    return external_csr.write_unsigned(content, key.facts.public_key)


@pytest.mark.parametrize(("algorithm", "usage"), [("rsa-2048", "key_transport"), ("ec-p384", "key_agreement")])
def test_a_key_that_decrypts_needs_no_signature(algorithm: str, usage: str) -> None:
    assert csr_profiles.is_valid(x509.load_pem_x509_csr(write(algorithm, usage)))


@pytest.mark.parametrize("usage", ["signature", "authentication", "certificate_signing"])
def test_a_key_that_signs_signs_its_request(usage: str) -> None:
    with pytest.raises(AssertionError):  # what was written does not count as a request
        write("ec-p256", usage)


def test_a_changed_request_is_none() -> None:
    written = write("ec-p256", "key_agreement")
    der = bytearray(pem.read_single_block(written, pem.CSR))
    changed = bytes(der).replace(b"mail", b"web1", 1)
    text = (
        b"-----BEGIN CERTIFICATE REQUEST-----\n" + base64.encodebytes(changed) + b"-----END CERTIFICATE REQUEST-----\n"
    )
    assert not unsigned_csr.is_unsigned(x509.load_pem_x509_csr(text))
    assert csr_profiles.read(text) is None
