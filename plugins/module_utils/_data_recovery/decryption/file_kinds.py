# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect from a file's first bytes whether it is an archive, a mail, a mailbox, a CMS file or an Outlook data file."""

from __future__ import annotations

from ..._base.errors import DataError
from . import archive_detection, compression
from .cms import messages
from .mail import containers, encrypted_parts, mail_files, mbox, mime

MESSAGE = "message"
CMS = "cms"
MBOX = "mbox"
OUTLOOK = "pst"
ARCHIVE = "archive"
OTHER = "other"
#: The kinds that contain many files.
CONTAINERS = (OUTLOOK, ARCHIVE)
#: The number of bytes at the start of a file that determine its kind.
DETECTION_SIZE = 64 * 1024
_COMMON_HEADERS = {b"from", b"to", b"subject", b"date", b"received", b"message-id", b"mime-version", b"content-type"}


def detect_kind(first_bytes: bytes) -> str:
    """Return the kind of a file (archive, message, mbox, cms or pst) from its first bytes; empty if it is unknown.

    A compressed or UTF-16 file is classified by its content.
    """
    if archive_detection.is_archive(first_bytes):
        return ARCHIVE
    if mail_files.is_utf16(first_bytes):
        even_length = len(first_bytes) // 2 * 2
        return detect_kind(mail_files.convert_utf16(first_bytes[:even_length]))

    container = containers.detect_format(first_bytes)
    if container in compression.KINDS:
        decompressed = _decompress_beginning(container, first_bytes)
        inner_kind = detect_kind(decompressed)
        if inner_kind in (MBOX, ARCHIVE) and not mail_files.is_utf16(decompressed):
            return inner_kind
        return MESSAGE
    if container == containers.OUTLOOK_DATA_FILE:
        return OUTLOOK
    if container or mail_files.is_emlx(first_bytes):
        return MESSAGE
    if mbox.is_mbox(first_bytes):
        return MBOX

    # Certificates and keys begin much like a CMS message, so a closer check is needed.
    if encrypted_parts.is_cms_message(messages.decode_first_bytes(first_bytes)):
        return CMS
    header_fields = mime.parse_entity(first_bytes.removeprefix(mime.BOM)).fields
    if any(field.name in _COMMON_HEADERS for field in header_fields):
        return MESSAGE
    return ""


def _decompress_beginning(kind: str, first_bytes: bytes) -> bytes:
    """Return the first kilobyte of a compressed file's content, or no bytes if it cannot be decompressed."""
    try:
        decompressed, _is_complete = compression.decompress(kind, first_bytes, 1024)
    except DataError:
        return b""
    return decompressed
