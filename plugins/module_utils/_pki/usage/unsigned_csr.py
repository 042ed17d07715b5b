# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Unsigned CSRs for keys that cannot sign, by type or on a smart card: id-alg-noSignature (RFC 5272, appendix C.1).

A hash of the CSR replaces the signature, and proves nothing. Only a CSR for encryption may have this form, because a
certificate for another person's key does not let an attacker decrypt anything.
"""

from __future__ import annotations

import hashlib
from typing import Any

from ..._base.errors import FormatError, record_missing_library
from ..keys import der

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

#: AlgorithmIdentifier: id-alg-noSignature, NULL.
IDENTIFIER = bytes.fromhex("300c06082b060105050706020500")
#: keyEncipherment, dataEncipherment, keyAgreement, encipherOnly and decipherOnly sign nothing.
_SIGNING_BITS = ("digital_signature", "content_commitment", "key_cert_sign", "crl_sign")


def build_signature_value(info: bytes) -> bytes:
    """Return the hash that replaces the signature of a CertificationRequestInfo, as a DER OCTET STRING."""
    # The RFC specifies SHA-1, and nothing depends on it.
    return der.write(der.OCTET_STRING, hashlib.sha1(info, usedforsecurity=False).digest())


def is_unsigned(csr: Any) -> bool:
    """Return whether a CSR uses id-alg-noSignature with the correct hash, and requests no signing key usage."""
    try:
        info, identifier, signature = der.read_sequence(csr.public_bytes(Encoding.DER))
        if identifier.whole != IDENTIFIER or signature.bits() != build_signature_value(info.whole):
            return False
        usage = csr.extensions.get_extension_for_class(x509.KeyUsage).value
    except (FormatError, ValueError, x509.ExtensionNotFound):
        return False
    return not any(getattr(usage, bit) for bit in _SIGNING_BITS)
