# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Files that hold mails or encrypted messages and are neither: how they begin, and what is done with each.

What is compressed, a winmail.dat (TNEF) with an S/MIME message in it, and Outlook's .msg (with the program msgconvert)
are opened here. Of the others the error names the format and the program that turns it into mails.
"""

from __future__ import annotations

import base64
import re
import struct
import subprocess
from collections.abc import Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import (
    archive_marks,
    compression,
    encrypted_marks,
    optional_programs,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataUnsupported
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import memory_file

TNEF = "tnef"
OUTLOOK = "msg"
OUTLOOK_FOLDER = "pst"
RIGHTS_MANAGED = "rpmsg"
DOVECOT = "dbox"
OPENPGP = "pgp"
ARCHIVE = "zip"
_BEGINNINGS = {
    b"\x78\x9f\x3e\x22": TNEF,
    b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1": OUTLOOK,
    b"!BDN": OUTLOOK_FOLDER,
    archive_marks.ZIP: ARCHIVE,
    encrypted_marks.RIGHTS_MANAGED: RIGHTS_MANAGED,
    **compression.BEGINNINGS,
}
#: The same in base64, whose last digit depends on what follows.
_ANY = re.compile(
    b"|".join(re.escape(form) for mark in _BEGINNINGS for form in (mark, base64.b64encode(mark)[: len(mark) * 8 // 6]))
)
#: The first packet of an OpenPGP message (RFC 4880 section 5): a session key, encrypted to a key (version 3, key ID,
#: algorithm) or with a passphrase (version 4, cipher, how the key is derived).
_PGP = re.compile(
    rb"(?:\x84.|\x85..|\xc1[\x00-\xbf]|\xc1[\xc0-\xdf].)\x03.{8}[\x01\x02\x10\x12\x19]|(?:\x8c|\xc3).\x04[\x01-\x0d][\x00\x01\x03]",
    re.DOTALL,
)
_PGP_IN_BASE64 = (b"h", b"w", b"j")
_DBOX = re.compile(rb"2 M[0-9a-f]+ C[0-9a-f]+\n\x01\x02N")
_OTHERS = {
    OUTLOOK_FOLDER: "it is an Outlook data file (.pst) inside another file: save it separately and use that file as "
    "the source",
    ARCHIVE: "it is an archive (.zip) with encrypted content: save it separately and use that file as the source",
    RIGHTS_MANAGED: "it is protected by Microsoft's rights management (.rpmsg), whose keys belong to the tenant: a "
    "Microsoft 365 administrator can export such messages decrypted (eDiscovery)",
    OPENPGP: "it is encrypted with OpenPGP: save the encrypted part (often encrypted.asc) as a file, and decrypt that "
    "with gpg --decrypt, which needs the owner's OpenPGP key",
    DOVECOT: "it is in Dovecot's dbox format, which is unsupported: convert the mailbox with doveadm backup -u USER "
    "maildir:/a/new/folder:LAYOUT=fs and use that Maildir as the source",
}
_CLASS = 0x00078008
_DATA = 0x0006800F
#: Seconds for one message.
_PATIENCE = 120


def may_begin(data: bytes, place: int, in_base64: bool) -> bool:
    """Whether such a file may begin at this place, as it is or in base64; ``recognise`` says whether it does."""
    if _ANY.match(data, place):
        return True
    return data[place : place + 1] in _PGP_IN_BASE64 if in_base64 else data[place : place + 1] >= b"\x80"


def recognise(content: bytes) -> str:
    """The format of a file; empty when it is none of these."""
    for mark, kind in _BEGINNINGS.items():
        if content.startswith(mark):
            return "" if kind == ARCHIVE and not archive_marks.begins_archive(content) else kind
    if _PGP.match(content):
        return OPENPGP
    return DOVECOT if _DBOX.match(content) else ""


def refuse(kind: str, content: bytes = b"") -> None:
    """Raise DataUnsupported for a file that is not read; for a .pst or .zip only if something in it is encrypted."""
    if kind in _OTHERS and not (kind in (OUTLOOK_FOLDER, ARCHIVE) and content and _is_plain(kind, content)):
        raise DataUnsupported(_OTHERS[kind])


def read_inside(kind: str, content: bytes) -> bytes | None:
    """The encrypted message or the mail that a file of Outlook is made of; None when nothing in it is encrypted.

    Raises:
        DataDamaged: it is cut off or altered.
        DataUnsupported: there is more in it than can be read, or a program is missing.
    """
    if kind not in (TNEF, OUTLOOK) or not encrypted_marks.count_encrypted(content):
        return None
    return _read_tnef(content) if kind == TNEF else _convert_outlook(content)


def _is_plain(kind: str, content: bytes) -> bool:
    # Not at the top: both are rare.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data import archives
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data.outlook import data_file

    with memory_file.opened(content) as file:
        if kind == OUTLOOK_FOLDER:
            return data_file.count_encrypted(file.fileno(), len(content)) == 0
        try:
            return not archives.has_encrypted(file)
        except (DataDamaged, DataUnsupported):  # an ordinary attachment; nobody can tell what was in it
            return True


def _convert_outlook(content: bytes) -> bytes:
    """A .msg as the mail that it was, with all that is attached."""
    program = optional_programs.find(optional_programs.MSGCONVERT)
    if program is None:
        raise DataUnsupported(
            "it is an Outlook message (.msg) with encrypted content, which requires the program msgconvert: install "
            "it (Debian's packages libemail-outlook-message-perl and libemail-address-perl) and run again"
        )
    with memory_file.opened(content) as file:
        command = [program, "--outfile", "-", f"/proc/self/fd/{file.fileno()}"]
        options: dict[str, Any] = {"pass_fds": [file.fileno()], "capture_output": True, "timeout": _PATIENCE}
        try:
            mail = subprocess.run(command, check=True, **options).stdout  # noqa: S603
        except subprocess.SubprocessError as error:
            raise DataDamaged("it is an Outlook message (.msg) that msgconvert cannot read") from error
    return bytes(mail)


def _read_tnef(content: bytes) -> bytes:
    attributes = list(_walk_tnef(content))
    attached = [value for name, value in attributes if name == _DATA]
    is_mail = any(name == _CLASS and b"SMIME" in value.upper() for name, value in attributes)
    if len(attached) != 1 or not is_mail:
        raise DataUnsupported(
            "it is a winmail.dat (TNEF) with both encrypted and other content: unpack it with the program tnef "
            "(Debian's package of that name) and use the result as the source"
        )
    return attached[0]


def _walk_tnef(content: bytes) -> Iterator[tuple[int, bytes]]:
    """Name and value of every attribute ([MS-OXTNEF] section 2.1.3)."""
    place = 6  # behind signature and key
    while place + 9 <= len(content):
        name, size = struct.unpack_from("<II", content, place + 1)
        if place + 11 + size > len(content):
            raise DataDamaged("the winmail.dat (TNEF) is truncated")
        yield name, content[place + 9 : place + 9 + size]
        place += 11 + size
