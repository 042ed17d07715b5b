# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine an imported key's owner: the one in the list, or else the e-mail address or UPN in its certificates."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from ..._base.errors import FormatError, OptionError
from ..._base.formats import csv_tables, names
from ..._pki.keys import certificate_parts, der
from ..._pki.usage.key_evidence import CertificateFacts
from . import import_list

_ALTERNATIVE_NAMES = "2.5.29.17"
_EMAIL_ADDRESS = "1.2.840.113549.1.9.1"
_UPN = "1.3.6.1.4.1.311.20.2.3"
_OTHER_NAME = 0xA0
_RFC822_NAME = 0x81
_EMPTY_SEQUENCE = b"\x30\x00"

#: What spreadsheets and databases write for a missing value. Errors such as #N/A and #REF! are translated (#NV,
#: #BEZUG!), so they are recognized by their form, which leaves #ops and #4711 as names.
_PLACEHOLDER = re.compile(r"#[^a-z]*[^a-z0-9]|Err:[0-9]+|(?i:n/a|unknown)|NULL|null|None|NaN|0|[-\u2013\u2014?#.]+")
#: The address in ``Name <address>``.
_BRACKETED_ADDRESS = re.compile(r"<[^<>@]+@[^<>@]+>")
_WORD_SEPARATOR = re.compile(r'[\s<>()",;:]')


def choose_owner(owners_by_line: dict[int, str], certificates: Iterable[CertificateFacts]) -> str:
    """Return an imported key's owner from the CSV list, or else the e-mail address or UPN in its certificates.

    Args:
        owners_by_line: The owner, or an empty string, in each line of the list whose file contains the key.

    Raises:
        OptionError: The key has no owner, several owners, or one with an invalid name or a placeholder.
    """
    owners = {_parse_owner(cell, line) for line, cell in owners_by_line.items() if cell}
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


def _parse_owner(cell: str, line: int) -> str:
    """Return the owner in a cell of the list: the address of ``Name <address>`` in lower case, or else the whole cell.

    A placeholder is refused: all its keys would belong to one owner, and be recovered together. So is an owner who
    has lost letters, whose keys no request would find.
    """
    if csv_tables.is_unreadable(cell):
        raise OptionError(import_list.explain_unreadable(f"the owner in line {line} of the list"))
    if _PLACEHOLDER.fullmatch(cell):
        raise OptionError(
            f"the owner in line {line} of the list is a spreadsheet error or a placeholder, such as #N/A; enter the "
            "owner, or empty the cell to use the certificate's address"
        )
    if not _BRACKETED_ADDRESS.search(cell):
        if "?" in cell:
            raise OptionError(
                f"the owner in line {line} of the list has a question mark, which programs write for a letter that "
                "their encoding lacks; correct the owner, and save the list as CSV UTF-8"
            )
        return cell

    words = _WORD_SEPARATOR.split(cell.lower())
    addresses = {word.strip("'") for word in words if "@" in word[1:-1]}
    if len(addresses) != 1:
        raise OptionError(f"the owner in line {line} of the list must have exactly one address; write Name <address>")
    return addresses.pop()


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
