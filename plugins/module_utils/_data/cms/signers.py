# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Who signed a message (RFC 5652 section 5), as far as the message itself shows it.

The signature is verified with the certificate that the message carries, and this against no authority. What is said of
a signer is a text for people: it always says when the signature does not fit, or could not be checked.
"""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import ber_walk, recipients
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataError,
    FormatError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der

try:
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
except ImportError as error:
    note_missing_library(error)

_MESSAGE_DIGEST = der.oid("1.2.840.113549.1.9.4")
_PSS = der.oid("1.2.840.113549.1.1.10")
_NOT_FITTING = "the signature does not verify"
_NOT_CHECKED = "the signature was not checked"


def name_signers(message: Any, content: bytes) -> list[str]:
    """The signers of a message with this content, as people read them."""
    try:
        dummy, start, stop, dummy = ber_walk.read_element(message, 0, len(message))
        explicit = list(ber_walk.walk_children(message, start, stop))[1]
        inside = ber_walk.read_element(message, explicit[1], explicit[2])
        parts = list(recipients.walk_with_starts(message, inside[1], inside[2]))
        certificates = [
            bytes(message[child[4] : child[3]])
            for part in parts
            if part[0] == 0xA0
            for child in _walk_with_starts(message, part)
        ]
        infos = [
            recipients.as_der(bytes(message[child[4] : child[3]])) for child in _walk_with_starts(message, parts[-1])
        ]
        return [_name_signer(info, certificates, content) for info in infos]
    except (DataError, FormatError, IndexError, ValueError):
        return [f"somebody whose signature cannot be read ({_NOT_CHECKED})"]


def _walk_with_starts(message: Any, part: tuple[int, ...]) -> Iterator[tuple[int, ...]]:
    place = part[1]
    for child in ber_walk.walk_children(message, part[1], part[2]):
        yield (*child, place)
        place = child[3]


def _name_signer(info: der.Element, certificates: list[bytes], content: bytes) -> str:
    fields = info.children()
    for encoded in certificates:
        try:
            certificate = x509.load_der_x509_certificate(encoded)
        except ValueError:
            continue
        if _is_named(fields[1], certificate):
            problem = _find_problem(fields, certificate.public_key(), content)
            return certificate.subject.rfc4514_string() + (f" ({problem})" if problem else "")
    return f"somebody whose certificate is not in the message ({_NOT_CHECKED})"


def _is_named(named: der.Element, certificate: Any) -> bool:
    if named.tag == der.SEQUENCE:
        issuer, serial = named.children()
        return bool(serial.integer() == certificate.serial_number and issuer.whole == certificate.issuer.public_bytes())
    try:
        extension = certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier)
    except x509.ExtensionNotFound:
        return False
    return bool(extension.value.digest == named.body)


def _find_problem(fields: list[der.Element], public_key: Any, content: bytes) -> str:
    """What is wrong with a signature; empty when it fits."""
    name = recipients.read_hash(fields[2])
    signed = content
    rest = fields[3:]
    if rest[0].tag == 0xA0:
        attributes = {attribute.children()[0].whole: attribute.children()[1] for attribute in rest[0].children()}
        digest = attributes[_MESSAGE_DIGEST].children()[0].body
        if not hmac.compare_digest(digest, hashlib.new(name, content).digest()):
            return _NOT_FITTING
        signed = der.write(der.SET, rest[0].body)
        rest = rest[1:]
    method = rest[0].children()
    signature = rest[1].body
    algorithm = getattr(hashes, name.upper())()
    try:
        if isinstance(public_key, rsa.RSAPublicKey):
            scheme: Any = padding.PKCS1v15()
            if method[0].whole == _PSS:
                scheme = padding.PSS(padding.MGF1(algorithm), _read_salt_size(method[1]))
            public_key.verify(signature, signed, scheme, algorithm)
        elif isinstance(public_key, ec.EllipticCurvePublicKey):
            public_key.verify(signature, signed, ec.ECDSA(algorithm))
        else:
            return _NOT_CHECKED
    except InvalidSignature:
        return _NOT_FITTING
    except UnsupportedAlgorithm:
        return _NOT_CHECKED
    return ""


def _read_salt_size(parameters: der.Element) -> int:
    """Of RSASSA-PSS (RFC 4055 section 3.1): 20 unless it says otherwise."""
    sizes = [field.children()[0].integer() for field in parameters.children() if field.tag == 0xA2]
    return sizes[0] if sizes else 20
