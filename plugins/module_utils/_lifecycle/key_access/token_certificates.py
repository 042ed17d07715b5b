# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a token's certificates, which are usage evidence for every key of the task, whatever their labels and IDs."""

from __future__ import annotations

from collections.abc import Iterable

from ..._base.errors import FormatError
from ..._pki.tokens import objects
from ..._pki.tokens.library import TokenFacts
from ..._pki.tokens.objects import TokenObject
from ..._pki.usage import certificate_reading, untrusted_files
from ..._pki.usage.key_evidence import CertificateFacts


def read(
    token_objects: Iterable[TokenObject], token: TokenFacts
) -> tuple[tuple[CertificateFacts, ...], tuple[str, ...]]:
    """Parse a token's certificate objects; return the certificates, and a message for each that is not valid X.509."""
    certificates: list[CertificateFacts] = []
    problems: list[str] = []
    for token_object in token_objects:
        if token_object.kind != "certificate":
            continue
        source = untrusted_files.format_path(f"the object {token_object.label!r} on the token {token.label!r}")
        value = objects.read_attributes(token_object.handle, ("VALUE",)).get("VALUE")
        try:
            certificates.append(certificate_reading.read_der(bytes(value or b""), source))
        except FormatError:
            problems.append(f"{source}: it is marked as a certificate, but cannot be parsed as one")
    return tuple(certificates), tuple(problems)
