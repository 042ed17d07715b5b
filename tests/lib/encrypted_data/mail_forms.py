# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build mails and mailboxes in the formats that mail programs, gateways and exports produce.

openssl encrypts only a few bodies. Each mail combines one of them with a unique Message-ID, so thousands build quickly.
"""

from __future__ import annotations

import base64
import bz2
import gzip
import lzma
import random
import struct
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from encrypted_data.encrypted_mail import Person

DECRYPTED = "decrypted"
KEPT = "kept"
FAILED = "failed"
_BODY_COUNT = 12
#: The kinds of mail, repeated according to their frequency. ``stranger`` is encrypted to another recipient.
KINDS = (
    "encrypted",
    "encrypted",
    "encrypted",
    "plain",
    "stranger",
    "attached",
    "forwarded",
    "footer",
    "signed",
    "tnef",
)


@dataclass(frozen=True)
class SampleMail:
    """A test mail and the expected result of decrypting it.

    Attributes:
        identifier: The Message-ID.
        content: The mail, with LF line endings.
        status: The expected status: ``DECRYPTED``, ``KEPT`` or ``FAILED``.
        text: Bytes that the output must contain: the decrypted secret, or an unchanged part of the mail.
    """

    identifier: str
    content: bytes
    status: str
    text: bytes


class MailGenerator:
    """A generator of mails that are encrypted to ``owner``, encrypted to another recipient, or unencrypted."""

    def __init__(self, owner: Person, stranger: Person) -> None:
        """Encrypt a few mail bodies to ``owner`` and one to ``stranger``, for reuse in all generated mails."""
        secrets = [b"secret %d of the owner" % number for number in range(_BODY_COUNT)]
        self.own = [(secret, owner.encrypt(_build_text_entity(secret), "-aes-256-cbc")) for secret in secrets]
        self.foreign = stranger.encrypt(_build_text_entity(b"not for the owner"), "-aes-256-cbc")
        self._count = 0

    def write(self, kind: str = "") -> SampleMail:
        """Return a new test mail of a kind such as ``plain`` or ``encrypted``; by default of a random kind."""
        if not kind:
            kind = random.choice(KINDS)
        self._count += 1
        identifier = f"<{self._count}@example.com>"
        head = b"Message-ID: %s\nFrom: a@example.com\nSubject: %s\n" % (identifier.encode(), kind.encode())
        if kind == "plain":
            body = b"Hello,\n\nFrom Monday on I am away.\nFrom \n\nplain text of %d\n" % self._count
            return SampleMail(identifier, head + b"\n" + body, KEPT, b"plain text of %d\n" % self._count)
        if kind == "stranger":
            encoded = base64.encodebytes(self.foreign)
            return SampleMail(identifier, head + _ENCRYPTED_HEADERS + encoded, FAILED, encoded[:60])
        secret, message = random.choice(self.own)
        return SampleMail(identifier, head + _FORMS[kind](message), DECRYPTED, secret)


def _build_text_entity(text: bytes) -> bytes:
    """Return a MIME entity of type text/plain that contains the text."""
    return b"Content-Type: text/plain\r\n\r\nFrom here:\r\n%s\r\n" % text


_ENCRYPTED_HEADERS = b"Content-Type: application/pkcs7-mime; name=smime.p7m\nContent-Transfer-Encoding: base64\n\n"


def _attach(message: bytes) -> bytes:
    """Return a multipart/mixed entity with the CMS message as an attachment."""
    parts = (
        b"Content-Type: text/plain\n\nFrom Monday on, see there.\n",
        _ENCRYPTED_HEADERS + base64.encodebytes(message),
    )
    inner = b"".join(b"--b\n" + part for part in parts)
    return b'Content-Type: multipart/mixed; boundary="b"\n\n' + inner + b"--b--\n"


def _forward(message: bytes) -> bytes:
    """Return a multipart/mixed entity with an encrypted mail attached as message/rfc822."""
    mail = b"Subject: the first\n" + _ENCRYPTED_HEADERS + base64.encodebytes(message)
    return _attach(b"").replace(_ENCRYPTED_HEADERS, b"Content-Type: message/rfc822\n\n" + mail)


def _wrap_in_signature(message: bytes) -> bytes:
    """Return a multipart/signed entity that wraps the CMS message and has a dummy signature."""
    head = b'Content-Type: multipart/signed; protocol="application/pkcs7-signature"; boundary="s"\n\n--s\n'
    signature = b"\n--s\nContent-Type: application/pkcs7-signature\n\nMII=\n--s--\n"
    return head + _ENCRYPTED_HEADERS + base64.encodebytes(message) + signature


def _build_tnef(message: bytes) -> bytes:
    """Return a MIME part in Outlook's container format (winmail.dat), with the CMS message as its attachment."""

    def attribute(level: int, name: int, data: bytes) -> bytes:
        """Encode one field of an Outlook winmail.dat file, with the numeric ID ``name``, its data and a checksum.

        ``level`` is 1 for a field of the message, and 2 for a field of an attachment.
        """
        return struct.pack("<BII", level, name, len(data)) + data + struct.pack("<H", sum(data) & 0xFFFF)

    parts = ((1, 0x78008, b"IPM.Note.SMIME\0"), (2, 0x69002, bytes(14)), (2, 0x6800F, message))
    content = struct.pack("<IH", 0x223E9F78, 1) + b"".join(attribute(*part) for part in parts)
    head = b"Content-Type: application/ms-tnef; name=winmail.dat\nContent-Transfer-Encoding: base64\n\n"
    return head + base64.encodebytes(content)


_FORMS: dict[str, Callable[[bytes], bytes]] = {
    "encrypted": lambda message: _ENCRYPTED_HEADERS + base64.encodebytes(message),
    "attached": _attach,
    "forwarded": _forward,
    "footer": lambda message: (
        _ENCRYPTED_HEADERS + base64.encodebytes(message) + b"\n-- \nA gateway's footer: keep it!\n"
    ),
    "signed": _wrap_in_signature,
    "tnef": _build_tnef,
}
FOOTER = b"A gateway's footer: keep it!"

#: Variants in mbox files: of a mail's "From " line, of the first bytes of the file, and of the line endings.
FROM_LINES = (b"From a@example.com Mon Jan  1 00:00:00 2024\n", b"From - Mon Jan  1 00:00:00 2024\n", b"From \n")
MAILBOX_PREFIXES = (b"", b"\xef\xbb\xbf", b"\n", b">")
LINE_ENDS: tuple[Callable[[bytes], bytes], ...] = (
    lambda mail: mail,
    lambda mail: mail.replace(b"\n", b"\r\n"),
    lambda mail: mail.replace(b"\n", b"\r\r\n"),
    lambda mail: mail.replace(b"\n", b"\r"),
    lambda mail: mail.replace(b"\n\n", b"\r\n\r\n", 1),
)


def build_mailbox(mails: Sequence[SampleMail]) -> bytes:
    """Return an mbox file in which each mail has random irregularities that real mail programs produce."""
    pieces = [random.choice(MAILBOX_PREFIXES)]
    for mail in mails:
        from_line = random.choice(FROM_LINES)
        quoted_from_line = random.choice((b"", b">From b@example.com\n"))
        convert_line_endings = random.choice(LINE_ENDS)
        separator = random.choice((b"", b"\n"))
        pieces.append(convert_line_endings(from_line + quoted_from_line + mail.content + separator))
    return b"".join(pieces)


def build_emlx(mail: bytes) -> bytes:
    """Return a mail in Apple Mail's .emlx format."""
    return b'%-10d\n%s<?xml version="1.0"?>\n<plist><dict/></plist>\n' % (len(mail), mail)


def compress_zstd(content: bytes) -> bytes:
    """Compress content with Zstandard, as Dovecot does in a Maildir."""
    return subprocess.run(["zstd", "-qc"], input=content, capture_output=True, check=True).stdout


COMPRESSIONS: dict[str, Callable[[bytes], bytes]] = {
    ".gz": gzip.compress,
    ".bz2": bz2.compress,
    ".xz": lzma.compress,
}


def read_normalized(folder: Path) -> bytes:
    """Return the decompressed content of a file, or of all files under a directory, with normalized line endings."""
    paths = sorted(folder.rglob("*"))
    if not paths:
        paths = [folder]

    contents = []
    for path in paths:
        if path.is_file():
            content = _decompress(path.read_bytes())
            contents.append(content.replace(b"\r", b"\n").replace(b"\n\n", b"\n"))
    return b"\n".join(contents)


def _decompress(content: bytes) -> bytes:
    """Remove gzip, bzip2, xz and Zstandard compression, in this order, where the magic number matches."""
    if content.startswith(b"\x1f\x8b"):
        content = gzip.decompress(content)
    if content.startswith(b"BZh"):
        content = bz2.decompress(content)
    if content.startswith(b"\xfd7z"):
        content = lzma.decompress(content)
    if content.startswith(b"\x28\xb5\x2f\xfd"):
        content = subprocess.run(["zstd", "-dqc"], input=content, capture_output=True, check=True).stdout
    return content
