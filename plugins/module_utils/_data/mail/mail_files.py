# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Files that are one mail each, as programs keep them: as it is, compressed, or with notes around it (Apple's .emlx).

What is decrypted gets the same form again, so that a Maildir stays one and a name says what is in the file.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import compression
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import FAILED
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import containers, smime
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail.mail_outcome import Mail
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataError, DataTooLarge

#: Mail servers take no larger mails; several copies of one are in memory at once.
LARGEST = 96 << 20
#: The size of the mail, in bytes, is in the first line of an .emlx; a property list comes behind the mail.
_EMLX = re.compile(rb"[ \t]*(\d{1,10})[ \t]*\r?\n(?=[!-9;-~]+[ \t]*:)")
#: The MIME header for the bare CMS message from a winmail.dat.
_IN_TNEF = b"Content-Type: application/pkcs7-mime\r\nContent-Transfer-Encoding: binary\r\n\r\n"


def recover(data: bytes, keys: Sequence[Decryptor]) -> Mail:
    """Decrypt the mail in a file; what stands in the way is among its errors."""
    try:
        return _recover(data, keys, is_compressed=False)
    except DataError as error:
        return Mail(FAILED, (error,))


def begins_utf16(data: bytes) -> bool:
    """Whether a file is a text as Windows' editors save it under the name of Unicode."""
    return data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def read_text(data: bytes) -> bytes:
    """Such a text as others have it."""
    return data.decode("utf-16", "replace").encode()


def begins_emlx(data: bytes) -> bool:
    """Whether a file begins as Apple Mail writes them."""
    return _EMLX.match(data) is not None


def unwrap_emlx(data: bytes) -> bytes:
    """The message in an .emlx file. Other content, and a truncated file, is returned unchanged."""
    size_line = _EMLX.match(data)
    if size_line is None:
        return data
    end = size_line.end() + int(size_line[1])
    if end > len(data):
        return data
    return data[size_line.end() : end]


def _recover(data: bytes, keys: Sequence[Decryptor], is_compressed: bool) -> Mail:
    container_format = containers.recognise(data)
    if container_format in compression.KINDS and not is_compressed:
        decompressed, is_complete = compression.decompress(container_format, data, LARGEST)
        if not is_complete:
            raise DataTooLarge(f"the message is larger than {LARGEST >> 20} MiB and was not examined")
        result = _recover(decompressed, keys, is_compressed=True)
        if result.content is not None:
            result.content = compression.compress(container_format, result.content)
        return result

    if begins_utf16(data):
        return _recover(read_text(data), keys, is_compressed)

    containers.refuse(container_format, data)
    if container_format:
        message = containers.read_inside(container_format, data)
        if message is None:
            return Mail()
        if container_format == containers.TNEF:
            message = _IN_TNEF + message
        return smime.recover(message, keys)

    size_line = _EMLX.match(data)
    if size_line is not None:
        return _recover_emlx(data, size_line, keys)
    return smime.recover(data, keys)


def _recover_emlx(data: bytes, size_line: re.Match[bytes], keys: Sequence[Decryptor]) -> Mail:
    end = size_line.end() + int(size_line[1])
    if end > len(data):
        raise DataDamaged("the .emlx file is shorter than its first line says")

    result = smime.recover(data[size_line.end() : end], keys)
    if result.content is not None:
        result.content = b"%-10d\n" % len(result.content) + result.content + data[end:]
    return result
