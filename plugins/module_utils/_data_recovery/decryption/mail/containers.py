# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize and unpack file formats that contain emails or encrypted messages.

Compressed files, a winmail.dat (TNEF) with an S/MIME message, and Outlook's .msg (with the program msgconvert) can be
unpacked. For the other formats, the error names the format and the program that converts it to emails.
"""

from __future__ import annotations

import base64
import re
import struct
import subprocess
from collections.abc import Iterator

from ...._base.errors import DataDamaged, DataUnsupported
from ...._base.fs import memory_file
from .. import archive_detection, compression, encryption_markers, optional_programs

TNEF = "tnef"
OUTLOOK_MESSAGE = "msg"
OUTLOOK_DATA_FILE = "pst"
RIGHTS_MANAGED = "rpmsg"
DOVECOT = "dbox"
OPENPGP = "pgp"
ARCHIVE = "zip"
#: The formats by their magic bytes.
_FORMATS_BY_MAGIC = {
    b"\x78\x9f\x3e\x22": TNEF,
    b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1": OUTLOOK_MESSAGE,
    b"!BDN": OUTLOOK_DATA_FILE,
    archive_detection.ZIP_MAGIC: ARCHIVE,
    encryption_markers.RMS_MAGIC: RIGHTS_MANAGED,
    **compression.KIND_BY_MAGIC,
}


def _compile_magic_pattern() -> re.Pattern[bytes]:
    """Return a regular expression for the magic bytes, raw or in base64, of the file formats that may enclose emails.

    Examples are ZIP, gzip and Outlook's files.
    """
    alternatives = []
    for magic in _FORMATS_BY_MAGIC:
        complete_digits = len(magic) * 8 // 6  # the next base64 digit depends on the bytes that follow
        alternatives.append(re.escape(magic))
        alternatives.append(re.escape(base64.b64encode(magic)[:complete_digits]))
    return re.compile(b"|".join(alternatives))


_ANY_MAGIC = _compile_magic_pattern()
#: The first packet of an OpenPGP message (RFC 4880 section 5), which is an encrypted session key.
_PGP = re.compile(
    # Encrypted to a public key: the packet header, version 3, the key ID and the algorithm.
    rb"(?:\x84.|\x85..|\xc1[\x00-\xbf]|\xc1[\xc0-\xdf].)\x03.{8}[\x01\x02\x10\x12\x19]"
    # Encrypted with a passphrase: the packet header, version 4, the cipher and the type of key derivation.
    rb"|(?:\x8c|\xc3).\x04[\x01-\x0d][\x00\x01\x03]",
    re.DOTALL,
)
#: The first base64 digit of such a packet.
_PGP_IN_BASE64 = (b"h", b"w", b"j")
_DBOX = re.compile(rb"2 M[0-9a-f]+ C[0-9a-f]+\n\x01\x02N")
#: The error message for each format that is not unpacked.
_UNSUPPORTED_FORMATS = {
    OUTLOOK_DATA_FILE: "it is an Outlook data file (.pst) inside another file: save it separately and use that file as "
    "the source",
    ARCHIVE: "it is an archive (.zip) with encrypted content: save it separately and use that file as the source",
    RIGHTS_MANAGED: "it is protected by Microsoft's rights management (.rpmsg), whose keys belong to the tenant: a "
    "Microsoft 365 administrator can export such messages decrypted (eDiscovery)",
    OPENPGP: "it is encrypted with OpenPGP: save the encrypted part (often encrypted.asc) as a file, and decrypt that "
    "with gpg --decrypt, which needs the owner's OpenPGP key",
    DOVECOT: "it is in Dovecot's dbox format, which is unsupported: convert the mailbox with doveadm backup -u USER "
    "maildir:/a/new/folder:LAYOUT=fs and use that Maildir as the source",
}
#: The IDs of the TNEF attributes attMessageClass and attAttachData.
_TNEF_MESSAGE_CLASS = 0x00078008
_TNEF_ATTACHMENT_DATA = 0x0006800F
#: How many seconds msgconvert may take for one message.
_MSGCONVERT_TIMEOUT = 120


def may_start_at(data: bytes, offset: int, is_base64: bool) -> bool:
    """Return whether a file that may enclose encrypted mail, such as ZIP, may start at an offset of ``data``.

    ``is_base64`` says whether the data may be base64-encoded. This is a cheap filter that allows false positives;
    ``detect_format`` makes the exact check.
    """
    if _ANY_MAGIC.match(data, offset):
        return True

    # OpenPGP has no magic bytes, but its first byte always has the high bit set.
    first_byte = data[offset : offset + 1]
    if is_base64:
        return first_byte in _PGP_IN_BASE64
    return first_byte >= b"\x80"


def detect_format(content: bytes) -> str:
    """Identify by its first bytes a file that may enclose emails, and return its format, such as ``zip`` or ``pst``.

    Return "" for any other file.
    """
    for magic, container_format in _FORMATS_BY_MAGIC.items():
        if content.startswith(magic):
            if container_format == ARCHIVE and not archive_detection.is_archive(content):
                return ""
            return container_format
    if _PGP.match(content):
        return OPENPGP
    if _DBOX.match(content):
        return DOVECOT
    return ""


def reject_unsupported(container_format: str, content: bytes = b"") -> None:
    """Raise DataUnsupported, with advice, if a file or attachment has a format that cannot be decrypted here.

    ``container_format`` is the detected format, such as ``pgp``. An Outlook .pst file or a ZIP archive raises nothing
    if its ``content`` is given and contains nothing encrypted.
    """
    if container_format not in _UNSUPPORTED_FORMATS:
        return
    if (
        container_format in (OUTLOOK_DATA_FILE, ARCHIVE)
        and content
        and _has_no_encrypted_content(container_format, content)
    ):
        return
    raise DataUnsupported(_UNSUPPORTED_FORMATS[container_format])


def extract_message(container_format: str, content: bytes) -> bytes | None:
    """Return the S/MIME message in a winmail.dat, or the email in an Outlook .msg file.

    Return None for other formats, and if the file contains nothing encrypted.

    Raises:
        DataDamaged: The file is truncated or altered.
        DataUnsupported: The file has other content that would be lost, or msgconvert is not installed.
    """
    if container_format not in (TNEF, OUTLOOK_MESSAGE) or not encryption_markers.count_encrypted(content):
        return None
    if container_format == TNEF:
        return _extract_from_tnef(content)
    return _convert_outlook(content)


def _has_no_encrypted_content(container_format: str, content: bytes) -> bool:
    """Return whether a .pst or .zip file contains nothing encrypted. An unreadable .zip file counts as unencrypted."""
    # Imported lazily, because both formats are rare.
    from .. import archives
    from ..outlook import data_file

    with memory_file.open_with_content(content) as file:
        if container_format == OUTLOOK_DATA_FILE:
            return data_file.count_encrypted(file.fileno(), len(content)) == 0
        try:
            return not archives.has_encrypted_content(file)
        except (DataDamaged, DataUnsupported):  # its content is unknown, so it is treated as an ordinary attachment
            return True


def _convert_outlook(content: bytes) -> bytes:
    """Convert an Outlook .msg file to a MIME email with all its attachments, using the program msgconvert."""
    program = optional_programs.find(optional_programs.MSGCONVERT)
    if program is None:
        raise DataUnsupported(
            "it is an Outlook message (.msg) with encrypted content, which requires the program msgconvert: install "
            "it (Debian's packages libemail-outlook-message-perl and libemail-address-perl) and run again"
        )

    with memory_file.open_with_content(content) as file:
        command = [program, "--outfile", "-", f"/proc/self/fd/{file.fileno()}"]
        try:
            process = subprocess.run(  # noqa: S603
                command, check=True, pass_fds=[file.fileno()], capture_output=True, timeout=_MSGCONVERT_TIMEOUT
            )
        except subprocess.SubprocessError as error:
            raise DataDamaged("it is an Outlook message (.msg) that msgconvert cannot read") from error
    return bytes(process.stdout)


def _extract_from_tnef(content: bytes) -> bytes:
    """Return the S/MIME message that is the only attachment of a winmail.dat (TNEF), or raise DataUnsupported."""
    attachments = []
    is_smime = False
    for attribute_id, value in _walk_tnef(content):
        if attribute_id == _TNEF_ATTACHMENT_DATA:
            attachments.append(value)
        elif attribute_id == _TNEF_MESSAGE_CLASS and b"SMIME" in value.upper():
            is_smime = True

    if len(attachments) != 1 or not is_smime:
        raise DataUnsupported(
            "it is a winmail.dat (TNEF) with both encrypted and other content: unpack it with the program tnef "
            "(Debian's package of that name) and use the result as the source"
        )
    return attachments[0]


def _walk_tnef(content: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the numeric type and the value of each field of a winmail.dat, in which Outlook wraps mail attachments.

    The format, TNEF, is specified in [MS-OXTNEF] section 2.1.3.
    """
    offset = 6  # after the signature and the legacy key
    while offset + 9 <= len(content):
        # An attribute has a level (1 byte), an ID (4), a size (4), the value, and a checksum (2).
        attribute_id, size = struct.unpack_from("<II", content, offset + 1)
        if offset + 11 + size > len(content):
            raise DataDamaged("the winmail.dat (TNEF) is truncated")
        yield attribute_id, content[offset + 9 : offset + 9 + size]
        offset += 11 + size
