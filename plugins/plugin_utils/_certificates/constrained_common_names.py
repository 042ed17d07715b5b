# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of a new certificate whose common name some verifiers reject under the name constraints of its chain.

If a certificate has no DNS name, verifiers check its common name as a host name: OpenSSL if it has a dot, Java also if
it is a single word, and GnuTLS whatever it is, but only for a server. RFC 5280 requires none of this.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence

from ...module_utils._base.errors import CertificateRefused, FormatError, record_missing_library
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._pki.ca import name_constraints
from ...module_utils._pki.usage import usages
from ...module_utils._protocol.issuer_types import IssuedRow
from . import issued

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_JAVA_HOST_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9-]*(?:\.[A-Za-z0-9][A-Za-z0-9-]*)*")
_NUMBERS = re.compile(r"[0-9.]+")


def check(certificate: issued.IssuedCertificate, key: str) -> list[Message]:
    """Return advice that begins with ``key`` if Java or GnuTLS rejects the certificate's common name."""
    _subject, alt_names = certificate.names
    attributes = certificate.chain[0].subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    if not attributes or any(name.startswith("DNS:") for name in alt_names):
        return []
    common_name = str(attributes[-1].value)
    verifiers = _list_checking_verifiers(certificate, common_name)
    if not verifiers or not _is_forbidden_host_name(common_name, certificate.chain[1:]):
        return []

    change = "add a permitted host name to names"
    if certificate.facts.is_authority:
        change = "give the CA a name of several words"
    cause = (
        f"{key}: its certificate is rejected by {' and '.join(verifiers)}, where the common name "
        f"{escape_controls(common_name)} counts as a host name that the CA's name constraints forbid"
    )
    remedy = Remedy(f"If such a program must accept it, {change}, and have it certified again")
    return [Message("constrained-common-name", cause, remedy, key, certificate.facts.key_id)]


def check_signed(rows: Sequence[IssuedRow]) -> list[Message]:
    """Return the advice for the certificates in a CA's result."""
    advice = []
    for index, row in enumerate(rows):
        text = row.get("issued")
        if text:
            with contextlib.suppress(CertificateRefused):  # an unreadable certificate has no name to warn of
                advice += check(issued.read(text), f"requests[{index}]")
    return advice


def _list_checking_verifiers(certificate: issued.IssuedCertificate, common_name: str) -> list[str]:
    """Return the verifiers that take this common name for a host name."""
    verifiers = []
    if _JAVA_HOST_NAME.fullmatch(common_name) and not _NUMBERS.fullmatch(common_name):
        verifiers.append("Java")
    is_server = usages.SERVER_AUTH in (certificate.facts.extended_key_usage or ())
    if is_server and not certificate.facts.is_authority:
        verifiers.append("GnuTLS")
    return verifiers


def _is_forbidden_host_name(name: str, cas: Sequence[x509.Certificate]) -> bool:
    values: list[x509.ExtensionType] = []
    for ca in cas:
        # A CA whose extensions only this library cannot parse must not stop the installation.
        with contextlib.suppress(FormatError), x509_loading.translate_errors():
            values += [extension.value for extension in ca.extensions]
    constraints = [value for value in values if isinstance(value, x509.NameConstraints)]
    return any(name_constraints.list_forbidden(limits, [(x509.DNSName, name)]) for limits in constraints)
