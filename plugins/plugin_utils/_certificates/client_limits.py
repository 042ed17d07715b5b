# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of a new TLS server certificate that is valid, but that common clients reject.

A warning names the certificate by its names. So it is the same when the certificate is signed and when it is installed,
and Ansible shows it once.
"""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Sequence

from ...module_utils._base.errors import CertificateRefused
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._pki.keys import certificate_parts, identity
from ...module_utils._pki.usage import usages
from ...module_utils._protocol.issuer_types import IssuedRow
from . import issued

#: It also applies to private CAs (Apple's support article 103769).
_APPLE_LIFETIME = datetime.timedelta(days=825)
_REJECTING_CLIENTS = {"ed25519": "Browsers", "ed448": "Browsers", "ec-p521": "Chrome and Edge"}


def check(certificate: issued.IssuedCertificate) -> list[Message]:
    """Return advice for each limit of clients that a server's certificate exceeds."""
    purposes = certificate.facts.extended_key_usage or ()
    if certificate.description["ca"] or usages.EXTENDED_KEY_USAGES["serverAuth"] not in purposes:
        return []
    subject, alt_names = certificate.names
    name = escape_controls(alt_names[0] if alt_names else subject)

    advice = []
    start, end = certificate.validity
    if end - start > _APPLE_LIFETIME:
        cause = (
            f"macOS and iOS reject the server certificate for {name}, because it lasts more than "
            f"{_APPLE_LIFETIME.days} days"
        )
        advice.append(Message("lifetime-rejected-by-clients", cause, key_id=certificate.facts.key_id))
    public_key = certificate_parts.read(certificate.facts.der, tolerant=True).public_key
    algorithm = identity.read_algorithm_name(public_key)
    if algorithm in _REJECTING_CLIENTS:
        clients = _REJECTING_CLIENTS[algorithm]
        cause = f"{clients} reject the server certificate for {name}, because its key is {algorithm}"
        advice.append(Message("algorithm-rejected-by-clients", cause, key_id=certificate.facts.key_id))
    return advice


def check_signed(rows: Sequence[IssuedRow]) -> list[Message]:
    """Return the advice for the certificates in a CA's result."""
    advice = []
    for row in rows:
        text = row.get("issued")
        if text:
            with contextlib.suppress(CertificateRefused):  # key_certificate reports an unreadable one
                advice += check(issued.read(text))
    return advice
