# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the signers of a CMS SignedData message (RFC 5652 section 5), using only the message itself.

Each signature is verified with the certificate in the message, but that certificate is not validated against any CA.
The description is a text for people. It always states if the signature does not verify or could not be checked.
"""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Iterator
from typing import Any

from ...._base.algorithms import MLDSA, find_signature_scheme
from ...._base.errors import DataError, DataUnsupported, FormatError, record_missing_library
from ...._base.formats import x509_loading
from ...._base.formats.serial_numbers import SerialNumber
from ...._pki.keys import der
from . import ber_walk, opaque_content, recipients
from .ber_walk import Buffer

try:
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
except ImportError as error:
    record_missing_library(error)

_MESSAGE_DIGEST = der.oid("1.2.840.113549.1.9.4")
_PSS = der.oid("1.2.840.113549.1.1.10")
_INVALID_SIGNATURE = "the signature does not verify"
_NOT_CHECKED = "the signature was not checked"


def describe_signers(message: Buffer, content: bytes) -> list[str]:
    """Return the subject of each signer of a CMS SignedData message, for display.

    A remark in parentheses follows if the signature over ``content`` is invalid or could not be checked.
    """
    try:
        start, stop = opaque_content.find_fields(message)
        fields = list(recipients.walk_fields(message, start, stop))

        certificates: list[bytes] = []
        for field in fields:
            if field.tag == 0xA0:  # certificates
                certificates.extend(_walk_set_members(message, field))

        signer_infos = [recipients.parse_as_der(encoded) for encoded in _walk_set_members(message, fields[-1])]
        return [_describe_signer(signer_info, certificates, content) for signer_info in signer_infos]
    except (DataError, FormatError, IndexError, ValueError):
        return [f"somebody whose signature cannot be read ({_NOT_CHECKED})"]


def _walk_set_members(message: Buffer, field: recipients.Field) -> Iterator[bytes]:
    """Yield the complete encoding of each member of an ASN.1 SET in a message."""
    offset = field.content_start
    for _tag, _start, _stop, end in ber_walk.walk_children(message, field.content_start, field.content_stop):
        yield bytes(message[offset:end])
        offset = end


def _describe_signer(signer_info: der.Element, certificates: list[bytes], content: bytes) -> str:
    """Return the subject of a SignerInfo's certificate, with a note if the signature is invalid or was not checked."""
    fields = signer_info.children()
    for encoded in certificates:
        try:
            certificate = x509_loading.load_certificate(encoded)
        except FormatError:
            continue
        if not _identifies_certificate(fields[1], certificate):
            continue

        problem = _find_signature_problem(fields, certificate, content)
        subject = certificate.subject.rfc4514_string()
        if problem:
            return f"{subject} ({problem})"
        return subject
    return f"somebody whose certificate is not in the message ({_NOT_CHECKED})"


def _identifies_certificate(signer_id: der.Element, certificate: x509.Certificate) -> bool:
    """Return whether a SignerIdentifier names this certificate, by issuer and serial number or by key identifier."""
    if signer_id.tag == der.SEQUENCE:
        issuer, serial = signer_id.children()
        number = SerialNumber.decode(serial.expect(der.INTEGER).body)
        return bool(number == certificate.serial_number and issuer.whole == certificate.issuer.public_bytes())

    try:
        extension = certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier)
    except x509.ExtensionNotFound:
        return False
    return bool(extension.value.digest == signer_id.body)


def _find_signature_problem(signer_fields: list[der.Element], certificate: x509.Certificate, content: bytes) -> str:
    """Verify the signature in the fields of a SignerInfo. Return the reason if it is not verified, and "" if it is."""
    try:
        public_key: Any = certificate.public_key()
        hash_name = recipients.read_hash_name(signer_fields[2])
    except (ValueError, UnsupportedAlgorithm, DataUnsupported):  # such as ML-DSA on an old library, or SHAKE256
        return _NOT_CHECKED

    remaining_fields = signer_fields[3:]
    signed_bytes = content
    if remaining_fields[0].tag == 0xA0:  # signedAttrs
        signed_attributes = remaining_fields.pop(0)
        digest = _read_message_digest(signed_attributes)
        if not hmac.compare_digest(digest, hashlib.new(hash_name, content).digest()):
            return _INVALID_SIGNATURE
        signed_bytes = der.write(der.SET, signed_attributes.body)

    algorithm_fields = remaining_fields[0].children()
    signature = remaining_fields[1].body
    hash_algorithm = getattr(hashes, hash_name.upper())()
    try:
        if isinstance(public_key, rsa.RSAPublicKey):
            rsa_padding: Any = padding.PKCS1v15()
            if algorithm_fields[0].whole == _PSS:
                rsa_padding = padding.PSS(padding.MGF1(hash_algorithm), _read_salt_size(algorithm_fields[1]))
            public_key.verify(signature, signed_bytes, rsa_padding, hash_algorithm)
        elif isinstance(public_key, ec.EllipticCurvePublicKey):
            public_key.verify(signature, signed_bytes, ec.ECDSA(hash_algorithm))
        elif find_signature_scheme(public_key, "Public") == MLDSA:
            public_key.verify(signature, signed_bytes)
        else:
            return _NOT_CHECKED
    except InvalidSignature:
        return _INVALID_SIGNATURE
    except UnsupportedAlgorithm:
        return _NOT_CHECKED
    return ""


def _read_message_digest(signed_attributes: der.Element) -> bytes:
    """Return the value of the message-digest attribute among a signer's signed attributes."""
    values_by_type = {}
    for attribute in signed_attributes.children():
        fields = attribute.children()
        values_by_type[fields[0].whole] = fields[1]
    return values_by_type[_MESSAGE_DIGEST].children()[0].body


def _read_salt_size(parameters: der.Element) -> int:
    """Return the salt length in RSASSA-PSS parameters, which is 20 by default (RFC 4055 section 3.1)."""
    sizes = [field.children()[0].integer() for field in parameters.children() if field.tag == 0xA2]
    if not sizes:
        return 20
    return sizes[0]
