# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the mail archive of a departed employee: thousands of mails in twelve formats, some not decryptable."""

from __future__ import annotations

import gzip
import random
from collections.abc import Callable, Sequence
from pathlib import Path

from encrypted_data import mail_forms
from encrypted_data.mail_forms import MailGenerator, SampleMail

MailWriter = Callable[[Path, Sequence[SampleMail]], object]


def _build_file_writer(ending: str, pack: Callable[[bytes], bytes] = lambda mail: mail, folder: str = "") -> MailWriter:
    """Return a function that writes one file per mail.

    Args:
        ending: The suffix of each file name.
        pack: Converts a mail to the content of its file.
        folder: The subdirectory. With ``{}`` in it, the mails are spread over seven subdirectories.
    """

    def write(path: Path, mails: Sequence[SampleMail]) -> None:
        """Write each mail to its own numbered file below ``path``."""
        for number, mail in enumerate(mails):
            directory = path / folder.format(number % 7)
            directory.mkdir(parents=True, exist_ok=True)
            (directory / f"{number}{ending}").write_bytes(pack(mail.content))

    return write


def _write_mailbox(path: Path, mails: Sequence[SampleMail]) -> None:
    """Write the mails to an mbox file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"".join(b"From - Mon Jan  1 00:00:00 2024\n" + mail.content + b"\n" for mail in mails))


def _write_irregular_mailbox(path: Path, mails: Sequence[SampleMail]) -> None:
    """Write the mails to an mbox file with random irregularities, such as mixed line endings."""
    path.write_bytes(mail_forms.build_mailbox(mails))


def _write_gzip_mailbox(path: Path, mails: Sequence[SampleMail]) -> None:
    path.write_bytes(gzip.compress(mail_forms.build_mailbox(mails)))


def _write_thunderbird_export(path: Path, mails: Sequence[SampleMail]) -> None:
    """Write two mail folders and an index file in Thunderbird's layout."""
    middle = len(mails) // 2
    _write_mailbox(path / "Inbox", mails[:middle])
    _write_mailbox(path / "Inbox.sbd/Projects", mails[middle:])
    (path / "Inbox.msf").write_bytes(b'// <!-- <mdb:mork:z v="1.4"/> -->\n')


#: The writer of each storage format. ``export`` also writes an index file, which contains no mail.
FORMS: dict[str, MailWriter] = {
    "inbox": _write_mailbox,
    "odd-inbox": _write_irregular_mailbox,
    "old.mbox.gz": _write_gzip_mailbox,
    "export": _write_thunderbird_export,
    "Maildir": _build_file_writer(".host:2,S", folder="cur"),
    "Maildir-gzip": _build_file_writer(".host:2,S", gzip.compress, "cur"),
    "eml": _build_file_writer(".eml", folder="{}/deep"),
    "windows-eml": _build_file_writer(".eml", lambda mail: b"\xef\xbb\xbf" + mail.replace(b"\n", b"\r\n")),
    "emlx": _build_file_writer(".emlx", mail_forms.build_emlx, "{}.mbox/Messages"),
    "mac": _build_file_writer("", lambda mail: mail.replace(b"\n", b"\r")),
    "twice-converted": _build_file_writer(".eml", lambda mail: mail.replace(b"\n", b"\r\r\n")),
    "getmail": _build_file_writer("", lambda mail: b"Received: by getmail6\n\n\xef\xbb\xbf" + mail, "new"),
}


def write_archive(folder: Path, post: MailGenerator, count: int) -> dict[str, list[SampleMail]]:
    """Write ``count`` mails, spread over all storage formats, and return the mails by format.

    One mail in a hundred is encrypted to another recipient and cannot be decrypted.
    """
    readable_kinds = [kind for kind in mail_forms.KINDS if kind != "stranger"]
    mails = []
    for number in range(count):
        kind = "stranger" if number % 100 == 50 else random.choice(readable_kinds)
        mails.append(post.write(kind))
    random.shuffle(mails)

    mails_by_format = {}
    for number, (name, write) in enumerate(FORMS.items()):
        mails_by_format[name] = mails[number :: len(FORMS)]
        write(folder / name, mails_by_format[name])
    return mails_by_format
