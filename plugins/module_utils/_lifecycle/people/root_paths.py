# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the root that a person is told to trust, and the CAs that an authentic one vouches for.

Any archiver can put a certificate into the vault. So a root counts only if the inventory or the issuer has supplied
it. The CAs below it may come from anywhere, because each signature is verified.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence

from ..._base.errors import FormatError
from ..._base.formats import x509_loading
from ..._pki.ca import trusted_cas
from ..._pki.discovery import describe
from ..pkcs12 import key_certificates


def find(certificate: bytes, authentic: Sequence[bytes], others: Sequence[bytes]) -> list[bytes]:
    """Return the DER CAs from a certificate's issuer up to an authentic root; none if there is no such path."""
    cas = key_certificates.parse_all(authentic)
    # Of a renewed CA's certificates, the one that lasts longest is found first.
    cas.sort(key=lambda ca: describe.describe_certificate(ca)["not_after"] or "", reverse=True)
    cas += [ca for ca in key_certificates.parse_all(others) if ca.is_authority]

    visited = {certificate}
    paths = deque([[certificate]])
    while paths:
        path = paths.popleft()
        for ca in cas:
            if ca.der in visited or not has_issued(ca.der, path[-1]):
                continue
            if ca.der in authentic and describe.describe_certificate(ca)["self_signed"]:
                return [*path[1:], ca.der]
            visited.add(ca.der)
            paths.append([*path, ca.der])
    return []


def list_vouched_cas(authentic: Sequence[bytes], others: Sequence[bytes]) -> list[bytes]:
    """Return the authentic DER certificates, and those CAs among the others that have a verified path to one."""
    candidates = [ca.der for ca in key_certificates.parse_all(others) if ca.is_authority]
    vouched = list(authentic)
    for issuer in vouched:  # also visits those that it appends
        for candidate in candidates:
            if candidate not in vouched and has_issued(issuer, candidate):
                vouched.append(candidate)
    return vouched


def has_issued(ca: bytes, certificate: bytes) -> bool:
    """Return whether a CA has signed a certificate. Both are DER."""
    try:
        with x509_loading.translate_errors():
            return trusted_cas.has_issued(x509_loading.load_certificate(ca), x509_loading.load_certificate(certificate))
    except FormatError:  # an old certificate may be malformed, and is delivered all the same
        return False
