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
#: Seconds, and for how many bytes there is one more.
_PATIENCE, _BYTES_A_SECOND = 600, 1 << 20


@contextlib.contextmanager
def unpack(content: Any, beside: str | None) -> Iterator[unpacked.Unpacked | None]:
    """The mails of an open data file, as long as the context lasts; None when nothing in it is encrypted.

    Args:
        content: the file.
        beside: as of ``unpacked.hidden_folder``.

    Raises:
        DataDamaged, DataUnsupported: it cannot be read, or ``readpst`` is missing.
        FileError: the disk is full.
    """
    file = content.fileno()
    size = os.fstat(file).st_size
    encrypted = data_file.count_encrypted(file, size)
    if not encrypted:
        yield None
        return
    program = optional_programs.find(optional_programs.READPST)
    if program is None:
        raise DataUnsupported(
            "it is an Outlook data file with encrypted content, which requires the program readpst: install the "
            "package pst-utils and run again"
        )
    with unpacked.hidden_folder(beside) as folder:
        _run(program, file, size, folder)
        # Below one folder, named as the data file calls itself.
        mails = os.path.join(folder, "mails", *os.listdir(os.path.join(folder, "mails"))[:1])
        missing = encrypted - _settle(mails)
        yield unpacked.Unpacked(mails, _explain_missing(missing) if missing > 0 else None)


def _explain_missing(count: int) -> DataUnsupported:
    """What is to be reported when encrypted messages are not among the mails."""
    return DataUnsupported(
        f"readpst skipped {count} encrypted message{'s' * (count > 1)} in damaged parts of the data file or outside "
        "any folder: open the file in Outlook, with the owner's key in Windows"
    )


def _run(program: str, file: int, size: int, folder: str) -> None:
    os.mkdir(os.path.join(folder, "mails"))
    source = os.path.join(folder, "Outlook")  # a data file without a name of its own gets this one
    os.symlink(f"/proc/self/fd/{file}", source)
    # -D: the deleted items, too. -j 0: one process, so the numbers of the mails do not change.
    command = [program, "-e", "-D", "-q", "-j", "0", "-o", os.path.join(folder, "mails"), source]
    patience = _PATIENCE + size // _BYTES_A_SECOND
    try:
        subprocess.run(command, pass_fds=[file], capture_output=True, timeout=patience, check=False)  # noqa: S603
    except subprocess.TimeoutExpired as error:
        raise DataDamaged("it is an Outlook data file that readpst did not finish reading") from error
    unpacked.require_space(folder)


def _settle(folder: str) -> int:
    """How many encrypted messages the mails have, whose numbers of chance are replaced."""
    total = 0
    for parent, dummy, names in os.walk(folder):
        for name in names:
            with open(os.path.join(parent, name), "r+b") as mail:
                if os.fstat(mail.fileno()).st_size > mail_files.LARGEST:  # nobody looks into it, either
                    total += encrypted_marks.count_in_pieces(iter(lambda: mail.read(_PIECE), b""))
                    continue
                content = mail.read()
                total += sum(encrypted_marks.count_encrypted(content).values())
                mail.seek(0)
                mail.truncate()
                mail.write(_replace_numbers(content))
    return total


def _replace_numbers(content: bytes) -> bytes:
    """The mail with other marks between its parts; no sender can know them and write them into a text."""
    numbers = dict.fromkeys(_NUMBER.findall(content))
    for order, number in enumerate(numbers):
        content = content.replace(_MARK + number, b"%s%d_" % (_MARK, order))
    digest = hashlib.sha256(content).hexdigest()[:16].encode()
    for order in range(len(numbers)):
        content = content.replace(b"%s%d_" % (_MARK, order), b"%s%d.%s_" % (_MARK, order, digest))
    return content
