# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The CSR attribute challengePassword (RFC 2985 section 5.4.1), with which SCEP authorizes an enrolment.

The password is stored in plain text, so such a CSR is a secret and leaves its host only after ``remove``.
"""

from __future__ import annotations

import re

from ..._base.errors import OptionError
from ..keys import der

_OID = der.oid("1.2.840.113549.1.9.7")
_ATTRIBUTES_TAG = 0xA0
_UTF8_STRING = 0x0C
_PRINTABLE_STRING = 0x13
_PRINTABLE = re.compile(rb"[A-Za-z0-9 '()+,./:=?-]+")


def read_option(text: str | None) -> bytes | None:
    """Validate and encode the option ``challenge_password``, or raise OptionError."""
    if text is None:
        return None
    if not (0 < len(text) <= 255 and text.isprintable()):
        raise OptionError("challenge_password: it must have 1 to 255 printable characters, without a line break")
    return text.encode()


def add(attributes: der.Element, password: bytes) -> der.Element:
    """Return a CSR's attributes with the password added, as a PrintableString if possible (as RFC 2985 recommends)."""
    tag = _PRINTABLE_STRING if _PRINTABLE.fullmatch(password) else _UTF8_STRING
    value = der.write(tag, password)
    encoded = [attribute.whole for attribute in attributes.children()]
    encoded.append(der.write(der.SEQUENCE, _OID, der.write(der.SET, value)))
    return der.read(der.write(_ATTRIBUTES_TAG, *sorted(encoded)))


def occurs_in(data: bytes) -> bool:
    """Return whether the challengePassword OID occurs anywhere in the data, which need not be valid DER."""
    return _OID in data


def find(csr: bytes) -> bytes | None:
    """Return the challenge password of a DER CSR, or None."""
    fields = der.read_sequence(csr)[0].children()
    attributes = []
    for field in fields[3:]:
        attributes += field.children()

    for attribute in attributes:
        if attribute.body.startswith(_OID):
            values = attribute.children()[-1].children()
            return b"".join(value.body for value in values)
    return None


def remove(csr: bytes) -> bytes:
    """Return a DER CSR with its challenge password emptied. It can still be parsed, but its signature is invalid."""
    if not occurs_in(csr) or find(csr) is None:
        return csr

    info, *signature = der.read_sequence(csr)
    *fields, attributes = info.children()
    others = [attribute.whole for attribute in attributes.children() if not attribute.body.startswith(_OID)]
    without_password = der.read(der.write(_ATTRIBUTES_TAG, *others))
    fields.append(add(without_password, b""))
    emptied = der.write(der.SEQUENCE, *(field.whole for field in fields))
    return der.write(der.SEQUENCE, emptied, *(part.whole for part in signature))
