# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt files that each hold one email: plain, compressed, or with metadata around it (Apple Mail's .emlx).

The decrypted email is stored in the same form again, so that a Maildir remains valid and file names still match the
content.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence

from ...._base.errors import DataDamaged, DataError, DataTooLarge
from .. import compression
from ..cms.decryptor import Decryptor
from ..item_outcomes import FAILED
from . import containers, smime
from .mail_outcome import MailResult

#: Mail servers accept no larger emails, and several copies of an email are in memory at once.
MAX_SIZE = 96 << 20
#: The first line of an .emlx file, which gives the size of the email in bytes. A property list follows the email.
_EMLX_SIZE_LINE = re.compile(rb"[ \t]*(\d{1,10})[ \t]*\r?\n(?=[!-9;-~]+[ \t]*:)")
#: The MIME header for the bare CMS message from a winmail.dat.
_BINARY_CMS_HEADER = b"Content-Type: application/pkcs7-mime\r\nContent-Transfer-Encoding: binary\r\n\r\n"


def recover(data: bytes, keys: Sequence[Decryptor]) -> MailResult:
    """Decrypt the content of a file that holds one email. Errors in the data are returned in the result, not raised."""
    try:
        return _unpack_and_decrypt(data, keys, is_compressed=False)
    except DataError as error:
        return MailResult(FAILED, (error,))


def is_utf16(data: bytes) -> bool:
    """Return whether a file starts with a UTF-16 byte-order mark, as text that Windows editors save as "Unicode"."""
    return data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def convert_utf16(data: bytes) -> bytes:
    """Convert UTF-16 text to UTF-8."""
    return data.decode("utf-16", "replace").encode()


def is_emlx(data: bytes) -> bool:
    """Return whether a file starts like an .emlx file of Apple Mail."""
    return _EMLX_SIZE_LINE.match(data) is not None


def unwrap_emlx(data: bytes) -> bytes:
    """Return the email in an .emlx file of Apple Mail. Other content, and a truncated file, is returned unchanged."""
    size_line = _EMLX_SIZE_LINE.match(data)
    if size_line is None:
        return data
    end = size_line.end() + int(size_line[1])
    if end > len(data):
        return data
    return data[size_line.end() : end]


def _unpack_and_decrypt(data: bytes, keys: Sequence[Decryptor], is_compressed: bool) -> MailResult:
    """Extract the email from a file's content, and decrypt it.

    The file may be plain, compressed or in UTF-16, or come from Outlook (winmail.dat, .msg) or Apple Mail (.emlx).

    Args:
        is_compressed: Whether the data came from a compressed file. Only one layer of compression is removed.
    """
    container_format = containers.detect_format(data)
    if container_format in compression.KINDS and not is_compressed:
        decompressed, is_complete = compression.decompress(container_format, data, MAX_SIZE)
        if not is_complete:
            raise DataTooLarge(f"the message is larger than {MAX_SIZE >> 20} MiB and was not examined")
        result = _unpack_and_decrypt(decompressed, keys, is_compressed=True)
        if result.content is not None:
            result.content = compression.compress(container_format, result.content)
        return result

    if is_utf16(data):
        return _unpack_and_decrypt(convert_utf16(data), keys, is_compressed)

    containers.reject_unsupported(container_format, data)
    if container_format:
        message = containers.extract_message(container_format, data)
        if message is None:
            return MailResult()
        if container_format == containers.TNEF:
            message = _BINARY_CMS_HEADER + message
        return smime.recover(message, keys)

    size_line = _EMLX_SIZE_LINE.match(data)
    if size_line is not None:
        return _recover_emlx(data, size_line, keys)
    return smime.recover(data, keys)


def _recover_emlx(data: bytes, size_line: re.Match[bytes], keys: Sequence[Decryptor]) -> MailResult:
    """Decrypt the email in an .emlx file of Apple Mail, and rebuild the file with the new size and the old metadata.

    Such a file has a line with the email's size, which ``size_line`` has matched, then the email, then metadata.
    """
    end = size_line.end() + int(size_line[1])
    if end > len(data):
        raise DataDamaged("the .emlx file is shorter than its first line says")

    result = smime.recover(data[size_line.end() : end], keys)
    if result.content is not None:
        result.content = b"%-10d\n" % len(result.content) + result.content + data[end:]
    return result
