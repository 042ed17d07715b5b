# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which parts of a mail are to be decrypted: by what they call themselves, and by how they begin.

What a part says of itself is its sender's word, or that of somebody who wants it to be overlooked. So what begins like
an encrypted message is one, whatever its type and name are, and what is called one is looked at. What then cannot be
decrypted has a reason: it is never reported as not encrypted.
"""

from __future__ import annotations

import binascii
import re

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import encrypted_marks
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import containers, mime
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataUnsupported

MESSAGE = "message"
MAIL = "mail"
LATE_HEADER = "late header"
CONTAINER = "container"
_MAILS = (b"message/rfc822", b"message/global", b"message/news")
_PKCS7 = (b"application/pkcs7-mime", b"application/x-pkcs7-mime")
#: Of these only an encrypted content counts: a detached signature, and what else stands for itself.
_SIGNATURES = (b"application/pkcs7-signature", b"application/x-pkcs7-signature")
_NAMES = (b".p7m", b".p7z")
#: How many of a part's first bytes are examined.
_LOOKED_AT = 1024
_NOT_SPACE = re.compile(rb"\S")
#: How these begin: DER, base64 of it, PEM, quoted-printable; base64 of PEM, and of base64. In front of base64 may be
#: anything that is none.
_FIRST = frozenset((b"0", b"M", b"-", b"=", b"L", b"T"))
#: What a header has that names such a part.
_MAY_NAME = re.compile(rb"\.p7|\.eml|=\?|[*\\(]")
#: ContentInfo: signed (2), enveloped (3), both (4), encrypted (6); compressed, authenticated-enveloped.
_BEGIN = re.compile(
    rb"\x30(?:[\x00-\x80]|[\x81-\x88].{1,8}?)\x06"
    rb"(?:\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07([\x02\x03\x04\x06])|\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x09\x10\x01[\x09\x17])",
    re.DOTALL,
)


def classify(data: bytes, end: int, entity: mime.Entity) -> str:
    """What a part without parts is; empty when it is nothing that may be encrypted.

    ``MESSAGE`` is a message that may be encrypted, ``MAIL`` a mail of its own, ``CONTAINER`` a file in which either may
    be. ``LATE_HEADER`` is a mail whose header comes behind a blank line.

    Args:
        data: what the entity was read from.
        end: of the part in it.

    Raises:
        DataUnsupported: it is encrypted in a way that is not read.
    """
    # By the declared media type.
    if entity.kind in _PKCS7:
        return MESSAGE
    if entity.kind in _MAILS:
        return MAIL
    if entity.kind == b"message/partial":
        raise DataUnsupported(
            "it is one part of a split message: save all parts, join them in order with sed -s '1,/^\\r*$/d' 1.eml "
            "2.eml >whole.eml, and use the result as the source"
        )

    # By the first bytes of the body. Cheap tests come first, so that most parts are never decoded.
    first_character = _NOT_SPACE.search(data, entity.body, end)
    if first_character is not None:
        start = first_character.start()
        first_byte = first_character[0]
        may_be_base64 = b"64" in entity.header
        if containers.may_begin(data, start, may_be_base64) and _is_container(data, start, end, entity):
            return CONTAINER
        may_be_message = first_byte in _FIRST or (may_be_base64 and not first_byte.isalnum())
        if may_be_message and _is_cms_body(data, start, end, entity):
            return MESSAGE

    # By the file name.
    header = entity.header.lower()
    if b"name" in header and _MAY_NAME.search(header):
        for name in mime.read_file_names(entity):
            if name.endswith(_NAMES):
                return MESSAGE
            if name.endswith(b".eml"):
                return MAIL

    if mime.find_late_header(entity, data, end) >= 0:
        return LATE_HEADER
    return ""


def _is_container(data: bytes, start: int, end: int, entity: mime.Entity) -> bool:
    """Return whether the MIME body between two offsets starts like a container format, such as TNEF or ZIP."""
    sample = data[start : min(end, start + _LOOKED_AT)]
    decoded = mime.decode_leniently(sample, mime.encoding_of(entity))
    return bool(containers.recognise(decoded))


def _is_cms_body(data: bytes, start: int, end: int, entity: mime.Entity) -> bool:
    """Return whether the MIME body between two offsets starts like a CMS message other than a detached signature.

    Raises:
        DataUnsupported: The body is an ASCII-armored OpenPGP message.
    """
    sample = data[start : min(end, start + _LOOKED_AT)]
    decoded = _read_beginning(sample, entity)
    if decoded.startswith(b"-----BEGIN PGP MESSAGE"):
        containers.refuse(containers.OPENPGP)

    match = _BEGIN.match(decoded)
    if match is None:
        return False
    is_only_signature = match[1] == b"\x02" and entity.kind in _SIGNATURES
    return not is_only_signature


def require_plain_text(body: bytes, encoding: bytes) -> None:
    """Raise DataUnsupported for a text in base64 that has something encrypted in it, such as an attached mailbox.

    That is in base64 twice, so the last look at the whole mail (``encrypted_marks``) does not see it.
    """
    if encoding != b"base64":
        return
    sample = mime.decode_leniently(body[:_LOOKED_AT], encoding)
    if not mime.is_text(sample):
        return
    if encrypted_marks.count_encrypted(mime.decode_leniently(body, encoding)):
        raise DataUnsupported("an attachment has encrypted content: save it separately and use that file as the source")


def is_message(content: bytes) -> bool:
    """Whether a content without a header begins like such a message in DER or BER."""
    return _BEGIN.match(content) is not None


def is_signature(entity: mime.Entity) -> bool:
    """Whether a part calls itself a detached signature."""
    return entity.kind in _SIGNATURES or entity.kind == b"application/pgp-signature"


def _read_beginning(sample: bytes, entity: mime.Entity) -> bytes:
    """The first bytes of a part without its encodings."""
    encoding = mime.encoding_of(entity)
    if encoding == b"base64":
        sample = mime.decode_leniently(sample, b"base64").lstrip()
    elif encoding == b"quoted-printable":
        sample = binascii.a2b_qp(sample).lstrip()

    if sample.startswith(b"-----BEGIN ") and not sample.startswith(b"-----BEGIN PGP"):
        _begin_line, _newline, sample = sample.partition(b"\n")
    if sample[:1] == b"M":  # the base64 of an ASN.1 SEQUENCE
        return mime.decode_leniently(sample[:256], b"base64")
    return sample
