# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine an imported key's owner: the one in the list, or else the e-mail address or UPN in its certificates."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import names
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, der
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

_ALTERNATIVE_NAMES = "2.5.29.17"
_EMAIL_ADDRESS = "1.2.840.113549.1.9.1"
_UPN = "1.3.6.1.4.1.311.20.2.3"
_OTHER_NAME = 0xA0
_RFC822_NAME = 0x81
_EMPTY_SEQUENCE = b"\x30\x00"


def choose_owner(owners_by_line: dict[int, str], certificates: Iterable[CertificateFacts]) -> str:
    """Return an imported key's owner from the CSV list, or else the e-mail address or UPN in its certificates.

    Args:
        owners_by_line: The owner, or an empty string, in each line of the list whose file contains the key.

    Raises:
        OptionError: The key has no owner, several owners, or one with an invalid name.
    """
    owners = set(owners_by_line.values()) - {""}
    if len(owners) > 1:
        lines = ", ".join(str(line) for line, owner in owners_by_line.items() if owner)
        raise OptionError(f"the lines {lines} of the list give this key different owners; give it one")

    if not owners:
        for certificate in certificates:
            address = _find_email_or_upn(certificate)
            if address:
                owners.add(address)
    if len(owners) != 1:
        cause = "contain different addresses" if owners else "have no e-mail address or UPN"
        raise OptionError(f"the key's certificates {cause}; add its owner to the list")

    owner = owners.pop()
    try:
        names.check_name(owner, "the owner")
    except FormatError as error:
        raise OptionError(f"{error}; correct it in the list") from error
    return owner


def _find_email_or_upn(certificate: CertificateFacts) -> str | None:
    """Return a certificate's first e-mail address or UPN in lower case; None or "" if it has no readable one.

    Owners are compared exactly, and CAs capitalize the same address differently over the years.
    """
    if certificate.kind != certificate_parts.CERTIFICATE:
        return None
    try:
        parts = certificate_parts.read(certificate.der, tolerant=True)
        address = next(_iterate_emails_and_upns(parts), b"")
        return address.decode().strip().lower()
    except (FormatError, ValueError, IndexError):  # then the list must name the owner
        return None


def _iterate_emails_and_upns(parts: certificate_parts.Parts) -> Iterator[bytes]:
    """Yield a certificate's e-mail addresses from the SANs, then those from the subject, and then its UPNs."""
    extensions = parts.extensions or {}
    alternative_names = der.read_sequence(extensions.get(_ALTERNATIVE_NAMES, _EMPTY_SEQUENCE))
    for name in alternative_names:
        if name.tag == _RFC822_NAME:
            yield name.body

    subject = parts.fields[4]
    attributes = []
    for relative_name in subject.children():
        for attribute in relative_name.children():
            attributes.append(attribute.children())
    for oid, value in attributes:
        if der.read_oid(oid) == _EMAIL_ADDRESS:
            yield value.body

    other_names = [name.children() for name in alternative_names if name.tag == _OTHER_NAME]
    for oid, value in other_names:
        if der.read_oid(oid) == _UPN:
            yield der.read(value.body).body
