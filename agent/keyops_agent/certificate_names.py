# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the people and services whose data archived keys protect, from the certificates in their records.

A certificate counts only if it has the key's public key. Its issuer is not verified, so anyone can forge its names.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from cryptography import x509

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import x509_loading
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import archived_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import alternative_names
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.explanations import (
    format_key_count,
)
from keyops_agent.listings import Line, Listing


class CertificateNames:
    """The names in the certificates of a letter's keys, which may be added in batches."""

    def __init__(self) -> None:
        """Start without any keys."""
        self._names: set[str] = set()
        self._unnamed_count = 0

    def add(self, revisions_by_key: Mapping[str, Sequence[Record]]) -> None:
        """Collect the names from all revisions, so that a newer certificate cannot hide an older one."""
        for key_id, revisions in revisions_by_key.items():
            certificates = archived_certificates.list_for_key(revisions, key_id)
            names = {_read_names(certificate) for certificate in certificates} - {""}
            self._names |= names
            if not names:
                self._unnamed_count += 1

    def describe(self) -> Line:
        """Return the line that states whose data the keys protect, and counts the keys for which that is unknown."""
        if not self._names:
            return "Whose data: unknown, because no certificate names anyone. Ask the officer."
        unknown = f"; unknown for {format_key_count(self._unnamed_count)}" if self._unnamed_count else ""
        return Listing(f"Whose data (names in certificates, not verified{unknown}):", self._names)


def _read_names(der: bytes) -> str:
    """Return a certificate's names, like ``Berta Beck / berta@example.com``, or "" if none can be read."""
    try:
        certificate = x509_loading.load_certificate(der)
        with x509_loading.translate_errors():
            subject = certificate.subject
        alt_names = x509_loading.find_extension(certificate, x509.SubjectAlternativeName)
    except FormatError:
        return ""

    names = [str(item.value) for item in subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)]
    if names:
        names += [str(item.value) for item in subject.get_attributes_for_oid(x509.NameOID.EMAIL_ADDRESS)]
    elif subject:
        names.append(subject.rfc4514_string({x509.NameOID.EMAIL_ADDRESS: "email"}))
    for alt_name in alt_names or ():
        names.append(alternative_names.format_name(alt_name).removeprefix("email:").removeprefix("DNS:"))
    return " / ".join(dict.fromkeys(names))
