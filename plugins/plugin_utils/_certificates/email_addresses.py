# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the email addresses in a certificate."""

from __future__ import annotations

from ...module_utils._base.errors import FormatError, record_missing_library
from ...module_utils._base.formats import x509_loading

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


def parse(der: bytes) -> set[str]:
    """Return the normalized addresses in a DER certificate; none if it is malformed."""
    try:
        with x509_loading.translate_errors():
            addresses = read(x509_loading.load_certificate(der))
    except FormatError:  # no mail client would encrypt to it
        return set()
    return {normalize(address) for address in addresses}
