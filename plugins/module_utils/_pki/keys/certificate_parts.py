# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Split DER certificates (RFC 5280) and CSRs (PKCS#10, RFC 2986) into their fields.

Nothing is verified. No library is used, so the result does not depend on a library's version.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from ..._base.errors import FormatError
from . import der
from .der import Element

CERTIFICATE = "certificate"
CSR = "certificate request"

#: extensionRequest (PKCS#9, RFC 2985 section 5.4.2) and Microsoft's older one (szOID_CERT_EXTENSIONS, [MS-WCCE]).
_EXTENSION_REQUESTS = ("1.2.840.113549.1.9.14", "1.3.6.1.4.1.311.2.1.14")
_BOOLEAN = 0x01
_ATTRIBUTES = 0xA0
_VERSION = 0xA0
_EXTENSIONS = 0xA3
_KEY_IDENTIFIER = 0x80

#: The kind, the signed fields, the public key, and a function that parses the extension lists on demand.
_SignedParts = tuple[str, list[Element], Element, Callable[[], list[Element]]]


@dataclass(frozen=True)
class Parts:
    """The fields of a certificate or CSR.

    Attributes:
        kind: ``CERTIFICATE`` or ``CSR``.
        fields: The signed fields, starting with the serial number (or the CSR's version).
        public_key: The DER SubjectPublicKeyInfo, exactly as encoded.
        extensions: The value of each extension by dotted OID, or None if they are malformed.
        der: The whole certificate or CSR, without trailing bytes.
    """

    kind: str
    fields: Sequence[Element]
    public_key: bytes
    extensions: Mapping[str, bytes] | None
    der: bytes


def read(data: bytes, tolerant: bool) -> Parts:
    """Parse a DER certificate or CSR.

    Args:
        data: The DER, optionally followed by OpenSSL's trust settings.
        tolerant: If the extensions are malformed, set the result's ``extensions`` to None instead of raising.

    Raises:
        FormatError: The data is neither a certificate nor a CSR.
    """
    outer, signed_parts = _parse_signed_structure(data)
    kind, fields, public_key, read_extension_lists = signed_parts
    try:
        extensions = _read_extensions(read_extension_lists())
    except FormatError:
        if not tolerant:
            raise
        extensions = None
    return Parts(kind, fields, public_key.whole, extensions, outer.whole)


@functools.lru_cache(maxsize=64)  # each plan of a rotation asks again
def read_key_identifiers(data: bytes) -> tuple[bytes, bytes]:
    """Return a certificate's subject and authority key identifiers, each empty if it is missing or malformed."""
    extensions = read(data, tolerant=True).extensions or {}
    try:
        subject = der.read(extensions.get("2.5.29.14", b"\x04\x00")).body
        fields = der.read_sequence(extensions.get("2.5.29.35", b"\x30\x00"))
    except FormatError:
        return b"", b""
    return subject, b"".join(field.body for field in fields if field.tag == _KEY_IDENTIFIER)


def read_public_key(data: bytes) -> tuple[bytes, bytes]:
    """Return the public key and the DER of a certificate or CSR; this is twice as fast as ``read``."""
    outer, signed_parts = _parse_signed_structure(data)
    _kind, _fields, public_key, _read_lists = signed_parts
    return public_key.whole, outer.whole


def normalize_name(name: Element) -> bytes:
    """Return a distinguished name without its string types, which may differ between subject and issuer fields."""
    bodies = []
    for rdn in name.children():
        for attribute in rdn.children():
            bodies += [field.body for field in attribute.children()]
    return b"\0".join(bodies)


def _parse_signed_structure(data: bytes) -> tuple[Element, _SignedParts]:
    """Return the outer SEQUENCE of a certificate or CSR, and the fields of its signed part."""
    # OpenSSL's TRUSTED CERTIFICATE has a second element, the trust settings.
    elements = der.read(der.write(der.SEQUENCE, data)).children()
    if not elements:
        raise FormatError("it has no END line, or is not base64")

    outer = elements[0].expect(der.SEQUENCE)
    children = outer.children()
    if [child.tag for child in children] != [der.SEQUENCE, der.SEQUENCE, der.BIT_STRING]:
        raise FormatError("it is neither a certificate nor a CSR")

    fields = children[0].children()
    if len(fields) < 5:
        return outer, _read_csr_fields(fields)
    return outer, _read_certificate_fields(fields)


def _read_certificate_fields(fields: list[Element]) -> _SignedParts:
    """Parse a TBSCertificate (RFC 5280 section 4.1); version, unique identifiers and extensions are optional."""
    if fields[0].tag == _VERSION:
        fields = fields[1:]
    if [element.tag for element in fields[:6]] != [der.INTEGER] + [der.SEQUENCE] * 5:
        raise FormatError("it is neither a certificate nor a CSR")
    tagged = [element for element in fields[6:] if element.tag == _EXTENSIONS]
    return CERTIFICATE, fields, fields[5], lambda: [der.read(element.body) for element in tagged]


def _read_csr_fields(fields: list[Element]) -> _SignedParts:
    """Parse a CertificationRequestInfo (RFC 2986 section 4.1)."""
    tags = [der.INTEGER, der.SEQUENCE, der.SEQUENCE, _ATTRIBUTES]
    # Some programs omit empty attributes, contrary to the RFC; OpenSSL accepts that too.
    if [element.tag for element in fields] not in (tags, tags[:3]):
        raise FormatError("it is neither a certificate nor a CSR")
    return CSR, fields, fields[2], lambda: _read_requested_extensions(fields[3:])


def _read_requested_extensions(attribute_sets: list[Element]) -> list[Element]:
    """Return the extension lists in a CSR's extensionRequest attributes."""
    attributes = []
    for attribute_set in attribute_sets:
        attributes += attribute_set.children()

    extension_lists = []
    for attribute in attributes:
        members = attribute.expect(der.SEQUENCE).children()
        if [member.tag for member in members] != [der.OID, der.SET]:
            raise FormatError("an attribute is malformed")
        if der.read_oid(members[0]) in _EXTENSION_REQUESTS:
            extension_lists += members[1].children()
    return extension_lists


def _read_extensions(extension_lists: list[Element]) -> dict[str, bytes]:
    """Return the value of each extension by dotted OID; raise FormatError for a malformed or duplicate one."""
    extensions = []
    for extension_list in extension_lists:
        extensions += extension_list.expect(der.SEQUENCE).children()

    values: dict[str, bytes] = {}
    for extension in extensions:
        # Extension ::= SEQUENCE {OID, critical BOOLEAN DEFAULT FALSE, OCTET STRING}
        fields = [element for element in extension.expect(der.SEQUENCE).children() if element.tag != _BOOLEAN]
        if [element.tag for element in fields] != [der.OID, der.OCTET_STRING]:
            raise FormatError("an extension is malformed")
        oid = der.read_oid(fields[0])
        if oid in values:
            raise FormatError(f"it has the extension {oid} twice")
        values[oid] = fields[1].body
    return values
