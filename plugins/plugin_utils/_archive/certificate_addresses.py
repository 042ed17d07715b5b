# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the email addresses in the certificates of archived keys."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import record_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


def read(certificate: x509.Certificate) -> list[str]:
    """Return the addresses in a certificate's subject and alternative names. A malformed part raises its error."""
    attributes = certificate.subject.get_attributes_for_oid(x509.OID_EMAIL_ADDRESS)
    addresses = [str(attribute.value) for attribute in attributes]
    for extension in certificate.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            addresses += extension.value.get_values_for_type(x509.RFC822Name)
    return addresses


def normalize(address: str) -> str:
    """Return an address in the form in which addresses are compared: mail servers ignore case."""
    return address.strip().lower()


def collect(revisions: Sequence[Record]) -> set[str]:
    """Return the normalized addresses in all certificates of a key's archive records."""
    malformed = (ValueError, TypeError, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType)
    addresses: set[str] = set()
    for der in _list_certificates(revisions):
        with contextlib.suppress(*malformed):  # no mail client would encrypt to it
            certificate = x509.load_der_x509_certificate(der)
            addresses.update(normalize(address) for address in read(certificate))
    return addresses


def is_certified_for(revisions: Sequence[Record], name: str) -> bool:
    """Return whether a name is an address in a key's certificates. Certificates without its bytes are not parsed."""
    address = normalize(name)
    if "@" not in address or not address.isascii():
        return False
    if not any(address.encode() in der.lower() for der in _list_certificates(revisions)):
        return False
    return address in collect(revisions)


def _list_certificates(revisions: Sequence[Record]) -> set[bytes]:
    certificates: set[bytes] = set()
    for revision in revisions:
        certificates.update(revision.certificates)
    return certificates
