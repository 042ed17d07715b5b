# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The five usages: what belongs together."""

from __future__ import annotations

import subprocess

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import usages

SIGNING_BITS = {"digitalSignature", "nonRepudiation", "keyCertSign", "cRLSign"}


def test_every_usage_is_signing_or_nonsigning() -> None:
    assert set(option_specs.USAGES) == usages.SIGNING | usages.NONSIGNING
    assert not usages.SIGNING & usages.NONSIGNING
    assert set(usages.ALLOWED_EXTENDED_KEY_USAGES) == set(option_specs.USAGES)


@pytest.mark.parametrize("usage", option_specs.USAGES)
def test_bits(usage: str) -> None:
    bits = set(usages.list_key_usage_bits(usage))
    assert bits and (bits <= SIGNING_BITS) == (usage in usages.SIGNING)
    assert (bits <= usages.NONSIGNING_BITS) == (usage in usages.NONSIGNING)


#: What OpenSSL calls the OIDs; those that it does not know are checked against their sources in usages.py alone.
OPENSSL_NAMES = {
    "serverAuth": "TLS Web Server Authentication",
    "clientAuth": "TLS Web Client Authentication",
    "codeSigning": "Code Signing",
    "emailProtection": "E-mail Protection",
    "timeStamping": "Time Stamping",
    "OCSPSigning": "OCSP Signing",
    "ipsecIKE": "ipsec Internet Key Exchange",
    "secureShellClient": "SSH Client",
    "secureShellServer": "SSH Server",
    "pkinitClient": "PKINIT Client Auth",
    "pkinitKdc": "Signing KDC Response",
    "smartcardLogon": "Microsoft Smartcard Login",
    "msEFS": "Microsoft Encrypted File System",
}


@pytest.mark.parametrize(("name", "theirs"), OPENSSL_NAMES.items())
def test_openssl_has_the_same_oid(name: str, theirs: str) -> None:
    command = ["openssl", "asn1parse", "-genstr", f"OID:{usages.EXTENDED_KEY_USAGES[name]}"]
    output = subprocess.run(command, capture_output=True, check=True, text=True).stdout
    assert output.rstrip().endswith(f":{theirs}")


@pytest.mark.parametrize("usage", option_specs.USAGES)
def test_extended_key_usages(usage: str) -> None:
    for name, oid in usages.EXTENDED_KEY_USAGES.items():
        if name in usages.ALLOWED_EXTENDED_KEY_USAGES[usage]:
            assert (
                usages.list_extended_key_usages(usage, [name])
                == usages.list_extended_key_usages(usage, [oid])
                == (oid,)
            )
        else:
            with pytest.raises(errors.OptionError):
                usages.list_extended_key_usages(usage, [oid])
    if usage in usages.SIGNING:
        assert usages.list_extended_key_usages(usage, ["1.2.3"]) == ("1.2.3",)
    else:  # it may be for anything, and the key is archived
        with pytest.raises(errors.OptionError):
            usages.list_extended_key_usages(usage, ["1.2.3"])
    for beyond in (usages.ANY_EXTENDED_KEY_USAGE, "anyExtendedKeyUsage", "", "1.2.3 ", "3.1"):
        with pytest.raises(errors.OptionError):
            usages.list_extended_key_usages(usage, [beyond])


def test_only_encryption_for_nonsigning_keys() -> None:
    allowed = {"1.3.6.1.5.5.7.3.4", "1.3.6.1.4.1.311.10.3.4", "1.3.6.1.4.1.311.10.3.4.1"}
    assert allowed | {"1.3.6.1.4.1.311.67.1.1", "1.3.6.1.4.1.311.80.1"} == usages.NONSIGNING_EXTENDED_KEY_USAGES


@pytest.mark.parametrize(
    ("bits", "purposes", "is_tls"),
    [
        ("digitalSignature nonRepudiation keyEncipherment dataEncipherment", "serverAuth clientAuth", True),
        ("digitalSignature dataEncipherment keyAgreement", "serverAuth", True),
        ("digitalSignature nonRepudiation keyEncipherment dataEncipherment", "clientAuth", False),
        ("digitalSignature dataEncipherment", "serverAuth emailProtection", False),
        ("digitalSignature dataEncipherment", "", False),
        ("nonRepudiation keyEncipherment dataEncipherment", "serverAuth", False),
        ("digitalSignature dataEncipherment keyCertSign", "serverAuth", False),
        ("digitalSignature nonRepudiation cRLSign", "serverAuth", False),
    ],
)
def test_only_a_server_certificate_may_have_the_bits_of_stock_profiles(bits: str, purposes: str, is_tls: bool) -> None:
    assert usages.is_for_tls(bits.split(), purposes.split()) == is_tls
    assert usages.certificate_matches_usage("authentication", bits.split(), purposes.split(), False) == is_tls
    for usage in usages.NONSIGNING:
        assert not usages.certificate_matches_usage(usage, bits.split(), purposes.split(), False)
