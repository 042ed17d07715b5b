# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The mails of Outlook's data file (.pst, .ost), which the program ``readpst`` takes out of it.

- ``readpst`` ends without an error when the disk is full, and when it leaves out what it cannot read. So nothing that
  it says counts: what it wrote is held to the encrypted messages that the data file has (``data_file``).
- It gets no key.
- It separates the parts of a mail by a number of chance, which is replaced: the same data file gives the same mails.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import encrypted_marks, optional_programs, unpacked
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mail_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.outlook import data_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataUnsupported

_MARK = b"-LibPST-iamunique-"
_NUMBER = re.compile(_MARK + rb"(\d+_)")
_PIECE = 4 << 20
#: The timeout of ``readpst`` in seconds. It grows by one second for every ``_BYTES_A_SECOND`` bytes of the data file.
_PATIENCE = 600
_BYTES_A_SECOND = 1 << 20


@contextlib.contextmanager
def unpack(outlook_file: Any, parent: str | None) -> Iterator[unpacked.Unpacked | None]:
    """The mails of an open data file, as long as the context lasts; None when nothing in it is encrypted.

    Args:
        content: the file.
        beside: as of ``unpacked.hidden_folder``.

    Raises:
        DataDamaged, DataUnsupported: it cannot be read, or ``readpst`` is missing.
        FileError: the disk is full.
    """
    descriptor = outlook_file.fileno()
    size = os.fstat(descriptor).st_size
    encrypted_count = data_file.count_encrypted(descriptor, size)
    if not encrypted_count:
        yield None
        return

    program = optional_programs.find(optional_programs.READPST)
    if program is None:
        raise DataUnsupported(
            "it is an Outlook data file with encrypted content, which requires the program readpst: install the "
            "package pst-utils and run again"
        )

    with unpacked.hidden_folder(parent) as directory:
        _run(program, descriptor, size, directory)

        # readpst writes everything into one subdirectory, which has the data file's internal name.
        mail_directory = os.path.join(directory, "mails")
        subdirectories = os.listdir(mail_directory)
        if subdirectories:
            mail_directory = os.path.join(mail_directory, subdirectories[0])

        extracted_count = _settle(mail_directory)
        problem = None
        if extracted_count < encrypted_count:
            problem = _explain_missing(encrypted_count - extracted_count)
        yield unpacked.Unpacked(mail_directory, problem)


def _explain_missing(count: int) -> DataUnsupported:
    """What is to be reported when encrypted messages are not among the mails."""
    plural = "s" if count > 1 else ""
    return DataUnsupported(
        f"readpst skipped {count} encrypted message{plural} in damaged parts of the data file or outside "
        "any folder: open the file in Outlook, with the owner's key in Windows"
    )


def _run(program: str, descriptor: int, size: int, directory: str) -> None:
    mail_directory = os.path.join(directory, "mails")
    os.mkdir(mail_directory)
    source = os.path.join(directory, "Outlook")  # a data file without an internal name gets this one
    os.symlink(f"/proc/self/fd/{descriptor}", source)

    # -D includes deleted items. -j 0 uses one process, so that the numbering of the mails is reproducible.
    command = [program, "-e", "-D", "-q", "-j", "0", "-o", mail_directory, source]
    timeout = _PATIENCE + size // _BYTES_A_SECOND
    try:
        subprocess.run(command, pass_fds=[descriptor], capture_output=True, timeout=timeout, check=False)  # noqa: S603
    except subprocess.TimeoutExpired as error:
        raise DataDamaged("it is an Outlook data file that readpst did not finish reading") from error
    unpacked.require_space(directory)


def _settle(directory: str) -> int:
    """How many encrypted messages the mails have, whose numbers of chance are replaced."""
    total = 0
    for parent, _subdirectories, names in os.walk(directory):
        for name in names:
            with open(os.path.join(parent, name), "r+b") as mail:
                if os.fstat(mail.fileno()).st_size > mail_files.LARGEST:  # too large to be parsed later, too
                    chunks = iter(lambda: mail.read(_PIECE), b"")
                    total += encrypted_marks.count_in_pieces(chunks)
                    continue

                content = mail.read()
                total += sum(encrypted_marks.count_encrypted(content).values())
                mail.seek(0)
                mail.truncate()
                mail.write(_replace_numbers(content))
    return total


def _replace_numbers(content: bytes) -> bytes:
    """The mail with other marks between its parts; no sender can know them and write them into a text."""
    distinct_numbers = list(dict.fromkeys(_NUMBER.findall(content)))
    for index, number in enumerate(distinct_numbers):
        content = content.replace(_MARK + number, b"%s%d_" % (_MARK, index))

    digest = hashlib.sha256(content).hexdigest()[:16].encode()
    for index in range(len(distinct_numbers)):
        content = content.replace(b"%s%d_" % (_MARK, index), b"%s%d.%s_" % (_MARK, index, digest))
    return content
