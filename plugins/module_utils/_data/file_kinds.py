# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a file is, by how it begins: an archive, a mail, a mailbox, an encrypted file, Outlook's data file."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import archive_marks, compression
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import (
    containers,
    encrypted_parts,
    mail_files,
    mbox,
    mime,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataError

MESSAGE = "message"
CMS = "cms"
MBOX = "mbox"
OUTLOOK = "pst"
ARCHIVE = "archive"
OTHER = "other"
#: These are many files each.
CONTAINERS = (OUTLOOK, ARCHIVE)
#: How much of a file says what it is.
LOOKED_AT = 64 * 1024
_USUAL_FIELDS = {b"from", b"to", b"subject", b"date", b"received", b"message-id", b"mime-version", b"content-type"}


def recognise(begin: bytes) -> str:
    """The kind of a file that begins so, in its compression if it has one; empty when nothing says it."""
    if archive_marks.begins_archive(begin):
        return ARCHIVE
    if mail_files.begins_utf16(begin):
        return recognise(mail_files.read_text(begin[: len(begin) // 2 * 2]))
    container = containers.recognise(begin)
    if container in compression.KINDS:
        plain = _decompress_beginning(container, begin)
        inside = recognise(plain)
        return inside if inside in (MBOX, ARCHIVE) and not mail_files.begins_utf16(plain) else MESSAGE
    if container == containers.OUTLOOK_FOLDER:
        return OUTLOOK
    if container or mail_files.begins_emlx(begin):
        return MESSAGE
    if mbox.begins_mailbox(begin):
        return MBOX
    # Certificates and keys begin in a similar way.
    if encrypted_parts.is_message(messages.read_beginning(begin)):
        return CMS
    if {field.name for field in mime.read(begin.removeprefix(mime.BOM)).fields} & _USUAL_FIELDS:
        return MESSAGE
    return ""


def _decompress_beginning(kind: str, begin: bytes) -> bytes:
    try:
        return compression.decompress(kind, begin, 1024)[0]
    except DataError:
        return b""
