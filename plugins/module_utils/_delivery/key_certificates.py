# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select, from certificates of any origin, those that a key's owner receives with it.

Old mail names the certificate to which it was encrypted, so the owner needs every certificate of the key.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import ca_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts


def parse_all(certificates: Iterable[bytes]) -> list[CertificateFacts]:
    """Parse DER certificates, without repetitions. As damaged notes in the vault, malformed ones count for nothing."""
    parsed = []
    for certificate in dict.fromkeys(certificates):
        with contextlib.suppress(FormatError):
            facts = certificate_reading.read_der(certificate, "the vault")
            if facts.kind == certificate_parts.CERTIFICATE:
                ca_replies.build_path([facts], facts.key_id)  # this parses its names
                parsed.append(facts)
    return parsed


def only_encrypts(certificate: CertificateFacts) -> bool:
    """Return whether a certificate gives its owner no means to sign with the key."""
    if certificate.is_for_efs:
        return True
    bits = set(certificate.key_usage or ())
    return bool(bits) and bits <= usages.NONSIGNING_BITS and not certificate.is_authority


def find_chain(certificate: CertificateFacts, candidates: Sequence[CertificateFacts]) -> list[bytes]:
    """Return the DER certificates of the CAs above a certificate, as far as they are among the candidates."""
    others = [candidate for candidate in candidates if candidate.key_id != certificate.key_id]
    path = ca_replies.build_path([certificate, *others], certificate.key_id)
    return [issuer.der for issuer in path[1:]]
