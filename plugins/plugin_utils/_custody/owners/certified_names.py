# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whom a certificate identifies, from the certificate itself or from the options of its CSR.

An email address alone is not enough: the certificate of a server or a CA often names an administrator as its contact,
and must outlive that person's departure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base.errors import FormatError, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._pki.usage import csr_profiles, usages
from ....module_utils._protocol.csr_content import PartialContentOptions
from ..._certificates import email_addresses
from ..._state.ledger import owner_spellings

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_SERVER_AUTH = "1.3.6.1.5.5.7.3.1"
_EMAIL_PROTECTION = "1.3.6.1.5.5.7.3.4"


@dataclass(frozen=True)
class CertifiedNames:
    """Whom a certificate identifies.

    Attributes:
        addresses: Its normalized email addresses.
        is_personal: Whether they identify its holder rather than a contact.
        is_server: Whether a TLS server can present it. A workstation's certificate for client authentication may name
            a host too, so a host's name counts only if no extended key usage restricts the certificate.
        common_name: That of a certificate's subject; empty for a CSR.
    """

    addresses: frozenset[str] = frozenset()
    is_personal: bool = False
    is_server: bool = False
    common_name: str = field(default="", compare=False)

    def list_people(self, key_owner: str) -> frozenset[str]:
        """Return the addresses whose departure ends the certificate, given the owner of its key.

        A team's certificate may also list its members. It is the team's alone if the team's address owns the key.
        """
        if not self.is_personal:
            return frozenset()
        owner = owner_spellings.normalize(key_owner)
        return frozenset([owner]) if owner in self.addresses else self.addresses


def read_certificate(der: bytes) -> CertifiedNames:
    """Return the names in a certificate. A malformed one has none, because no client would accept it."""
    try:
        certificate = x509_loading.load_certificate(der)
        with x509_loading.translate_errors():
            addresses = email_addresses.read(certificate)
            common_names = certificate.subject.get_attributes_for_oid(x509.OID_COMMON_NAME)
            extensions = [extension.value for extension in certificate.extensions]
    except FormatError:
        return CertifiedNames()

    purposes = []
    alt_names = []
    is_ca = False
    for extension in extensions:
        if isinstance(extension, x509.ExtendedKeyUsage):
            purposes = [purpose.dotted_string for purpose in extension]
        elif isinstance(extension, x509.SubjectAlternativeName):
            alt_names = list(extension)
        elif isinstance(extension, x509.BasicConstraints):
            is_ca = extension.ca
    names_host = any(isinstance(name, (x509.DNSName, x509.IPAddress)) for name in alt_names)
    common_name = " ".join(str(attribute.value) for attribute in common_names)
    names = replace(_classify(addresses, purposes, names_host, is_ca), common_name=common_name)
    if not (alt_names or purposes):  # it may be an old certificate of a server that is named only in the subject
        return replace(names, is_personal=False)
    return names


def read_csr(content: csr_profiles.Content) -> CertifiedNames:
    """Return the names in a CSR."""
    return _read_names(content.subject, content.alt_names, content.purposes, content.certificate_authority)


def read_csr_options(options: Mapping[str, Any], usage: str) -> CertifiedNames:
    """Return the names that a CSR with these validated options would have, or raise OptionError."""
    content = PartialContentOptions(
        subject=options["subject"],
        subject_alt_name=options["subject_alt_name"],
        extended_key_usage=options["extended_key_usage"],
        certificate_authority=usage == "certificate_signing",
    )
    subject, alt_names = csr_profiles.parse_names(content)
    purposes = usages.list_extended_key_usages(usage, content["extended_key_usage"])
    return _read_names(subject, alt_names, purposes, is_ca=content["certificate_authority"])


def _read_names(
    subject: x509.Name, alt_names: Collection[str], purposes: Collection[str], is_ca: bool
) -> CertifiedNames:
    addresses = [str(attribute.value) for attribute in subject.get_attributes_for_oid(x509.OID_EMAIL_ADDRESS)]
    addresses += [name.removeprefix("email:") for name in alt_names if name.startswith("email:")]
    names_host = any(name.startswith(("DNS:", "IP:")) for name in alt_names)
    return _classify(addresses, purposes, names_host, is_ca)


def _classify(addresses: Collection[str], purposes: Collection[str], names_host: bool, is_ca: bool) -> CertifiedNames:
    is_for_server = names_host or _SERVER_AUTH in purposes
    is_personal = not is_ca and (_EMAIL_PROTECTION in purposes or not is_for_server)
    can_serve = _SERVER_AUTH in purposes or (names_host and not purposes)
    is_server = can_serve and not is_personal and not is_ca
    return CertifiedNames(frozenset(map(owner_spellings.normalize, addresses)), is_personal, is_server)
