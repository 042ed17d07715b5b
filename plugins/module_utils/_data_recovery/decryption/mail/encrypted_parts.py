# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which parts of an email may be encrypted, from their declared type and name and from their first bytes.

The type and the name are chosen by the sender, or by an attacker who wants the part to be overlooked. So a part that
starts like an encrypted message is treated as one, whatever it declares, and a part that is declared as one is always
examined. If such a part cannot be decrypted, the reason is reported; it is never reported as unencrypted.
"""

from __future__ import annotations

import binascii
import re

from ...._base.errors import DataUnsupported
from .. import encryption_markers
from . import containers, mime

MESSAGE = "message"
MAIL = "mail"
LATE_HEADER = "late header"
CONTAINER = "container"
_MAIL_TYPES = (b"message/rfc822", b"message/global", b"message/news")
_PKCS7_TYPES = (b"application/pkcs7-mime", b"application/x-pkcs7-mime")
#: The media types of detached signatures. SignedData in such a part is left alone, but encrypted content still counts.
_SIGNATURE_TYPES = (b"application/pkcs7-signature", b"application/x-pkcs7-signature")
_CMS_EXTENSIONS = (b".p7m", b".p7z")
#: How many of a part's first bytes are examined.
_SAMPLE_SIZE = 1024
_NOT_SPACE = re.compile(rb"\S")
#: The first byte of a CMS message in DER, base64, PEM, quoted-printable, base64 of PEM, and base64 of base64. Base64
#: may also be preceded by any characters outside its alphabet.
_CMS_FIRST_BYTES = frozenset((b"0", b"M", b"-", b"=", b"L", b"T"))
#: A header can only give a relevant file name if it contains the extension, or syntax that could disguise it.
_FILE_NAME_HINT = re.compile(rb"\.p7|\.eml|=\?|[*\\(]")
#: The start of a ContentInfo. Group 1 is the last arc of a PKCS#7 type: signed (2), enveloped (3), signed and enveloped
#: (4) or encrypted (6). The other alternative matches CompressedData and AuthEnvelopedData.
_CONTENT_INFO_START = re.compile(
    rb"\x30(?:[\x00-\x80]|[\x81-\x88].{1,8}?)\x06"
    rb"(?:\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07([\x02\x03\x04\x06])|\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x09\x10\x01[\x09\x17])",
    re.DOTALL,
)


def classify(data: bytes, end: int, entity: mime.Entity) -> str:
    """Return the kind of possibly encrypted content in a MIME part that is not multipart, or "" if there is none.

    The kinds are ``MESSAGE`` (CMS data), ``MAIL`` (an attached email), ``CONTAINER`` (a file, such as ZIP, that may
    contain either) and ``LATE_HEADER`` (an email whose real header is in the body, because a program has put a header
    of its own before it).

    Args:
        data: The bytes from which the entity was parsed.
        end: The offset in ``data`` after the part.

    Raises:
        DataUnsupported: The part is encrypted with OpenPGP, or is a fragment of a split message.
    """
    # By the declared media type.
    if entity.media_type in _PKCS7_TYPES:
        return MESSAGE
    if entity.media_type in _MAIL_TYPES:
        return MAIL
    if entity.media_type == b"message/partial":
        raise DataUnsupported(
            "it is one part of a split message: save all parts, join them in order with sed -s '1,/^\\r*$/d' 1.eml "
            "2.eml >whole.eml, and use the result as the source"
        )

    # By the first bytes of the body. Cheap tests come first, so that most parts are never decoded.
    first_character = _NOT_SPACE.search(data, entity.body_offset, end)
    if first_character is not None:
        start = first_character.start()
        first_byte = first_character[0]
        may_be_base64 = b"64" in entity.header
        if containers.may_start_at(data, start, may_be_base64) and _is_container(data, start, end, entity):
            return CONTAINER
        may_be_message = first_byte in _CMS_FIRST_BYTES or (may_be_base64 and not first_byte.isalnum())
        if may_be_message and _is_cms_body(data, start, end, entity):
            return MESSAGE

    # By the file name.
    header = entity.header.lower()
    if b"name" in header and _FILE_NAME_HINT.search(header):
        for name in mime.read_file_names(entity):
            if name.endswith(_CMS_EXTENSIONS):
                return MESSAGE
            if name.endswith(b".eml"):
                return MAIL

    if mime.find_late_header(entity, data, end) >= 0:
        return LATE_HEADER
    return ""


def _is_container(data: bytes, start: int, end: int, entity: mime.Entity) -> bool:
    """Return whether the MIME body between two offsets starts like a file that may enclose emails, such as ZIP.

    ``entity`` is the part's parsed header, which gives the body's transfer encoding.
    """
    sample = data[start : min(end, start + _SAMPLE_SIZE)]
    decoded = mime.decode_leniently(sample, mime.get_transfer_encoding(entity))
    return bool(containers.detect_format(decoded))


def _is_cms_body(data: bytes, start: int, end: int, entity: mime.Entity) -> bool:
    """Return whether the MIME body between two offsets starts like a CMS message other than a detached signature.

    Raises:
        DataUnsupported: The body is an ASCII-armored OpenPGP message.
    """
    sample = data[start : min(end, start + _SAMPLE_SIZE)]
    decoded = _decode_sample(sample, entity)
    if decoded.startswith(b"-----BEGIN PGP MESSAGE"):
        containers.reject_unsupported(containers.OPENPGP)

    match = _CONTENT_INFO_START.match(decoded)
    if match is None:
        return False
    is_only_signature = match[1] == b"\x02" and entity.media_type in _SIGNATURE_TYPES
    return not is_only_signature


def reject_encrypted_text(body: bytes, encoding: bytes) -> None:
    """Raise DataUnsupported if a base64-encoded text part, such as an attached mailbox, contains encrypted content.

    Such content is base64-encoded twice, so the final scan of the whole email for leftover ciphertext would miss it.
    """
    if encoding != b"base64":
        return
    sample = mime.decode_leniently(body[:_SAMPLE_SIZE], encoding)
    if not mime.is_text(sample):
        return
    if encryption_markers.count_encrypted(mime.decode_leniently(body, encoding)):
        raise DataUnsupported("an attachment has encrypted content: save it separately and use that file as the source")


def is_cms_message(content: bytes) -> bool:
    """Return whether the bytes start like a signed, encrypted or compressed CMS message in DER or BER."""
    return _CONTENT_INFO_START.match(content) is not None


def is_detached_signature(entity: mime.Entity) -> bool:
    """Return whether a MIME part is declared as a detached S/MIME or OpenPGP signature."""
    return entity.media_type in _SIGNATURE_TYPES or entity.media_type == b"application/pgp-signature"


def _decode_sample(sample: bytes, entity: mime.Entity) -> bytes:
    """Decode the first bytes of a MIME body: remove its transfer encoding, and then any PEM or further base64."""
    encoding = mime.get_transfer_encoding(entity)
    if encoding == b"base64":
        sample = mime.decode_leniently(sample, b"base64").lstrip()
    elif encoding == b"quoted-printable":
        sample = binascii.a2b_qp(sample).lstrip()

    if sample.startswith(b"-----BEGIN ") and not sample.startswith(b"-----BEGIN PGP"):
        _begin_line, _newline, sample = sample.partition(b"\n")
    if sample[:1] == b"M":  # the base64 of an ASN.1 SEQUENCE
        return mime.decode_leniently(sample[:256], b"base64")
    return sample
