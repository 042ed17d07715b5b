# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the names for which hosts have certified one decryption key.

Hosts that share a key on purpose have a name in common, such as an email address. A clone has only names of its own.
"""

from __future__ import annotations

from collections.abc import Set

from ....module_utils._base.errors import FormatError, record_missing_library
from ....module_utils._base.formats import x509_loading

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


def read(der: bytes) -> frozenset[str]:
    """Return a certificate's alternative names and email addresses, or else its subject; none if it is malformed."""
    try:
        with x509_loading.translate_errors():
            certificate = x509_loading.load_certificate(der)
            addresses = certificate.subject.get_attributes_for_oid(x509.OID_EMAIL_ADDRESS)
            names = [str(address.value) for address in addresses]
            for extension in certificate.extensions:
                if isinstance(extension.value, x509.SubjectAlternativeName):
                    names += [str(name.value) for name in extension.value]
            names = names or [_name_subject(certificate.subject)]
    except FormatError:
        return frozenset()
    return frozenset(name.lower() for name in names)


def _name_subject(subject: x509.Name) -> str:
    """Return a subject as text. A lone common name has no prefix, so that it equals the same alternative name."""
    common_names = subject.get_attributes_for_oid(x509.OID_COMMON_NAME)
    if common_names and len(subject) == 1:
        return str(common_names[0].value)
    return subject.rfc4514_string()


def are_different(first: Set[str], second: Set[str]) -> bool:
    """Return whether the names of two certificates are known, and none is in both."""
    return bool(first and second) and first.isdisjoint(second)
