# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The five usages and what each means in a certificate. One key has one usage (NIST SP 800-57 Part 1, section 5.2).

Everything here is an allow-list: a key usage bit, an extended key usage or a usage that is not named is refused.
The bits of a usage are stated once, in _pki/keys/usage_attribute.py, because a key carries them inside itself.

Sources:

- key usage bits: RFC 5280 section 4.2.1.3.
- id-kp-*: RFC 5280 section 4.2.1.12 (serverAuth, clientAuth, codeSigning, emailProtection, timeStamping, OCSPSigning),
  RFC 9336 (documentSigning), RFC 4945 section 5.1.3.12 (ipsecIKE), RFC 6187 section 2.2.2 (secureShellClient and
  secureShellServer), RFC 4556 section 3.2 and appendix C (PKINIT client and KDC).
- 1.3.6.1.4.1.311.*: Microsoft [MS-GPEF] and [MS-WCCE]: EFS 10.3.4 and 10.3.4.1 ([MS-GPEF] section 2.2.1), smart card
  logon 20.2.2, document signing 10.3.12, BitLocker 67.1.1, document encryption 80.1 (PowerShell's Protect-CmsMessage).
- certificate_signing: in a CA certificate an EKU limits what it may issue (CA/Browser Forum Baseline Requirements,
  section 7.1.2.10.6), so all named ones are allowed.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from ..._base import algorithms
from ..._base.errors import OptionError
from ..keys.usage_attribute import KEY_USAGE_BITS, USAGE_BITS, classify_bits

SIGNING = frozenset(algorithms.SIGNING)
NONSIGNING = frozenset(algorithms.NONSIGNING)

ANY_EXTENDED_KEY_USAGE = "2.5.29.37.0"

#: Names that the option extended_key_usage understands: RFC 5280's, and short ones where there is no such name.
EXTENDED_KEY_USAGES = {
    "serverAuth": "1.3.6.1.5.5.7.3.1",
    "clientAuth": "1.3.6.1.5.5.7.3.2",
    "codeSigning": "1.3.6.1.5.5.7.3.3",
    "emailProtection": "1.3.6.1.5.5.7.3.4",
    "timeStamping": "1.3.6.1.5.5.7.3.8",
    "OCSPSigning": "1.3.6.1.5.5.7.3.9",
    "ipsecIKE": "1.3.6.1.5.5.7.3.17",
    "secureShellClient": "1.3.6.1.5.5.7.3.21",
    "secureShellServer": "1.3.6.1.5.5.7.3.22",
    "documentSigning": "1.3.6.1.5.5.7.3.36",
    "pkinitClient": "1.3.6.1.5.2.3.4",
    "pkinitKdc": "1.3.6.1.5.2.3.5",
    "smartcardLogon": "1.3.6.1.4.1.311.20.2.2",
    "msDocumentSigning": "1.3.6.1.4.1.311.10.3.12",
    "msEFS": "1.3.6.1.4.1.311.10.3.4",
    "msEFSRecovery": "1.3.6.1.4.1.311.10.3.4.1",
    "msBitLocker": "1.3.6.1.4.1.311.67.1.1",
    "msDocumentEncryption": "1.3.6.1.4.1.311.80.1",
}
SERVER_AUTH = EXTENDED_KEY_USAGES["serverAuth"]
EMAIL_PROTECTION = EXTENDED_KEY_USAGES["emailProtection"]

_ENCRYPTION = ("emailProtection", "msEFS", "msEFSRecovery", "msBitLocker", "msDocumentEncryption")
_AUTHENTICATION = (
    "serverAuth",
    "clientAuth",
    "ipsecIKE",
    "secureShellClient",
    "secureShellServer",
    "pkinitClient",
    "pkinitKdc",
    "smartcardLogon",
)
_SIGNATURE = ("codeSigning", "emailProtection", "timeStamping", "OCSPSigning", "documentSigning", "msDocumentSigning")

#: The extended key usages that a usage allows, by name.
ALLOWED_EXTENDED_KEY_USAGES = {
    "signature": _SIGNATURE,
    "certificate_signing": tuple(EXTENDED_KEY_USAGES),
    "authentication": _AUTHENTICATION,
    "key_transport": _ENCRYPTION,
    "key_agreement": _ENCRYPTION,
}

#: The extended key usages allowed for an archivable key, as dotted OIDs.
NONSIGNING_EXTENDED_KEY_USAGES = frozenset(EXTENDED_KEY_USAGES[name] for name in _ENCRYPTION)

_EFS = frozenset({EXTENDED_KEY_USAGES["msEFS"], EXTENDED_KEY_USAGES["msEFSRecovery"]})
_TLS = frozenset({EXTENDED_KEY_USAGES["serverAuth"], EXTENDED_KEY_USAGES["clientAuth"]})
#: What a TLS handshake may do with a key in addition to signing. Neither protects stored data.
TLS_EXCHANGE_BITS = frozenset({"keyEncipherment", "keyAgreement"})
#: What the stock server profiles of Dogtag and FreeIPA add, whatever the CSR requests. TLS uses neither.
_STOCK_SERVER_BITS = frozenset({"dataEncipherment", "nonRepudiation"})

#: The bits of the keyUsage extension that do not sign.
NONSIGNING_BITS = frozenset({"keyEncipherment", "dataEncipherment", "keyAgreement", "encipherOnly", "decipherOnly"})


def list_key_usage_bits(usage: str, algorithm: str = "") -> tuple[str, ...]:
    """Return the names of the keyUsage bits that a CSR requests for this usage, in bit order."""
    if algorithms.is_kem(algorithm):
        return ("keyEncipherment",)  # RFC 9935 allows no other
    return tuple(bit for bit in KEY_USAGE_BITS if bit in USAGE_BITS[usage])


def list_extended_key_usages(usage: str, requested: list[str]) -> tuple[str, ...]:
    """Convert the names or OIDs in the option ``extended_key_usage`` to dotted OIDs, in order.

    An unknown OID could mean anything, so it is not allowed for an archivable key.

    Raises:
        OptionError: The key's usage does not allow an item, or an item is listed twice.
    """
    allowed = {name: EXTENDED_KEY_USAGES[name] for name in ALLOWED_EXTENDED_KEY_USAGES[usage]}
    oids = []
    for item in requested:
        oid = EXTENDED_KEY_USAGES.get(item, item)
        if oid not in allowed.values() and not (usage in SIGNING and is_custom_oid(oid)):
            choices = ", ".join(allowed)
            if usage in SIGNING:
                choices += ", or a dotted OID that has no name here"
            raise OptionError(
                f"extended_key_usage: {item!r} is not allowed for a key with the usage {usage}; choose from {choices}"
            )
        oids.append(oid)

    if len(set(oids)) != len(oids):
        raise OptionError("extended_key_usage: lists the same usage twice")
    return tuple(oids)


def is_custom_oid(oid: str) -> bool:
    """Return whether a string is a valid OID other than a known extended key usage or anyExtendedKeyUsage."""
    known = (*EXTENDED_KEY_USAGES.values(), ANY_EXTENDED_KEY_USAGE)
    return re.fullmatch(r"[0-2](\.(0|[1-9][0-9]*))+", oid) is not None and oid not in known


def format_extended_key_usage(oid: str) -> str:
    """Return the name of an extended key usage, or its OID if it is unknown."""
    if oid == ANY_EXTENDED_KEY_USAGE:
        return "anyExtendedKeyUsage"
    for name, known_oid in EXTENDED_KEY_USAGES.items():
        if known_oid == oid:
            return name
    return oid


def is_for_efs(key_usage: Collection[str] | None, purposes: Collection[str] | None, is_ca: bool) -> bool:
    """Return whether a certificate has no keyUsage, and extended key usages only for Windows file encryption (EFS).

    The key may be used only for the listed purposes (RFC 5280 section 4.2.1.12), and only a CA's key may verify
    certificates (section 4.2.1.9). Never apply this to a CSR, since the CA may issue something else.

    Args:
        key_usage: The names of the bits, or None without the extension.
        purposes: The extended key usages as names or dotted OIDs, or None without the extension.
    """
    return key_usage is None and not is_ca and bool(purposes) and _convert_purposes_to_oids(purposes) <= _EFS


def is_for_tls(key_usage: Collection[str] | None, purposes: Collection[str] | None) -> bool:
    """Return whether a certificate limits its key to TLS, and lets it sign there: the usage ``authentication``.

    Its only extended key usages (``purposes``) are serverAuth and clientAuth. Its key usage is absent (None), or is
    digitalSignature, perhaps with keyEncipherment or keyAgreement. With serverAuth, it may also have dataEncipherment
    or nonRepudiation. Without serverAuth it may not: Dogtag's KRA encrypts stored keys to such a certificate.
    """
    oids = _convert_purposes_to_oids(purposes)
    if not oids or not oids <= _TLS:
        return False
    tolerated_bits = TLS_EXCHANGE_BITS
    if EXTENDED_KEY_USAGES["serverAuth"] in oids:
        tolerated_bits |= _STOCK_SERVER_BITS
    return key_usage is None or set(key_usage) - tolerated_bits == {"digitalSignature"}


def certificate_matches_usage(
    usage: str, key_usage: Collection[str] | None, purposes: Collection[str] | None, is_ca: bool
) -> bool:
    """Return whether a certificate's key usage and extended key usages (``purposes``) suit its key's ``usage``.

    None is a missing extension. A certificate without a key usage, as from ``openssl req -x509`` or keytool, suits
    ``authentication`` unless it has a purpose of another usage. Only eligibility.py decides whether a key is
    archivable.
    """
    bits = frozenset(key_usage or ())
    if usage in NONSIGNING:
        only_encrypts = classify_bits(bits) == usage and not list_non_encryption_purposes(key_usage, purposes)
        return only_encrypts or is_for_efs(key_usage, purposes, is_ca)

    allowed = _convert_purposes_to_oids(ALLOWED_EXTENDED_KEY_USAGES[usage])
    if not all(oid in allowed or is_custom_oid(oid) for oid in _convert_purposes_to_oids(purposes)):
        return False
    if usage == "certificate_signing":
        return is_ca and (key_usage is None or bits - {"digitalSignature", "cRLSign"} == {"keyCertSign"})
    if usage == "authentication" and (key_usage is None or is_for_tls(key_usage, purposes)):
        return True
    return bool(bits) and bits <= USAGE_BITS[usage]


def list_non_encryption_purposes(
    key_usage: Collection[str] | None, purposes: Collection[str] | None
) -> tuple[str, ...]:
    """Return a certificate's extended key usages that allow more than encryption, in the form given.

    ``clientAuth`` is harmless together with ``emailProtection`` if the key usage is keyEncipherment, perhaps with
    dataEncipherment. Both extensions must allow a purpose, and client authentication needs digitalSignature or
    keyAgreement.
    """
    allowed = NONSIGNING_EXTENDED_KEY_USAGES
    bits = set(key_usage or ())
    only_enciphers = "keyEncipherment" in bits and bits <= {"keyEncipherment", "dataEncipherment"}
    if only_enciphers and EXTENDED_KEY_USAGES["emailProtection"] in _convert_purposes_to_oids(purposes):
        allowed |= {EXTENDED_KEY_USAGES["clientAuth"]}
    return tuple(purpose for purpose in purposes or () if EXTENDED_KEY_USAGES.get(purpose, purpose) not in allowed)


def _convert_purposes_to_oids(purposes: Collection[str] | None) -> set[str]:
    return {EXTENDED_KEY_USAGES.get(purpose, purpose) for purpose in purposes or ()}
