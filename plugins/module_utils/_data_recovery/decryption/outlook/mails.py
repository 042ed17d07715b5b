# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extract the mails of an Outlook data file (.pst, .ost) with the program ``readpst``.

- ``readpst`` exits without an error when the disk is full, and when it skips what it cannot read. Its status and
  messages are therefore ignored. Instead, its output is compared with the number of encrypted messages in the data file
  (``data_file``).
- ``readpst`` receives no key.
- ``readpst`` puts a random number into each MIME boundary. These numbers are replaced, so that the same data file
  always gives the same mails.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from ...._base.errors import DataDamaged, DataUnsupported
from .. import encryption_markers, extracted_files, optional_programs
from ..mail import mail_files
from . import data_file

_BOUNDARY_PREFIX = b"-LibPST-iamunique-"
_BOUNDARY_NUMBER = re.compile(_BOUNDARY_PREFIX + rb"(\d+_)")
_CHUNK_SIZE = 4 << 20
#: The timeout of ``readpst`` in seconds. It grows by one second for every ``_BYTES_PER_SECOND`` bytes of the data file.
_BASE_TIMEOUT = 600
_BYTES_PER_SECOND = 1 << 20


@contextlib.contextmanager
def unpack(outlook_file: Any, parent: str | None) -> Iterator[extracted_files.ExtractedFiles | None]:
    """Extract an Outlook data file's mails into a temporary directory and yield that, or None if none is encrypted.

    Args:
        outlook_file: The open data file.
        parent: The directory in which to create the temporary directory, or None for the system's default.

    Raises:
        DataDamaged, DataUnsupported: The file cannot be read, or ``readpst`` is not installed.
        FileError: The disk is full.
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

    with extracted_files.create_temporary_directory(parent) as directory:
        _run_readpst(program, descriptor, size, directory)

        # readpst writes everything into one subdirectory, which has the data file's internal name.
        mail_directory = os.path.join(directory, "mails")
        subdirectories = os.listdir(mail_directory)
        if subdirectories:
            mail_directory = os.path.join(mail_directory, subdirectories[0])

        extracted_count = _normalize_and_count(mail_directory)
        problem = None
        if extracted_count < encrypted_count:
            problem = _build_skipped_error(encrypted_count - extracted_count)
        yield extracted_files.ExtractedFiles(mail_directory, problem)


def _build_skipped_error(count: int) -> DataUnsupported:
    """Build the error that reports how many encrypted messages ``readpst`` has failed to extract."""
    plural = "s" if count > 1 else ""
    return DataUnsupported(
        f"readpst skipped {count} encrypted message{plural} in damaged parts of the data file or outside "
        "any folder: open the file in Outlook, with the owner's key in Windows"
    )


def _run_readpst(program: str, descriptor: int, size: int, directory: str) -> None:
    """Run ``readpst`` to extract the mails of an open Outlook data file into the subdirectory "mails"."""
    mail_directory = os.path.join(directory, "mails")
    os.mkdir(mail_directory)
    source = os.path.join(directory, "Outlook")  # a data file without an internal name gets this one
    os.symlink(f"/proc/self/fd/{descriptor}", source)

    # -D includes deleted items. -j 0 uses one process, so that the numbering of the mails is reproducible.
    command = [program, "-e", "-D", "-q", "-j", "0", "-o", mail_directory, source]
    timeout = _BASE_TIMEOUT + size // _BYTES_PER_SECOND
    try:
        subprocess.run(command, pass_fds=[descriptor], capture_output=True, timeout=timeout, check=False)  # noqa: S603
    except subprocess.TimeoutExpired as error:
        raise DataDamaged("it is an Outlook data file that readpst did not finish reading") from error
    extracted_files.require_space(directory)


def _normalize_and_count(directory: str) -> int:
    """Rewrite the email files below ``directory`` with reproducible MIME boundaries instead of random ones.

    Return the number of encrypted messages that the files contain.
    """
    total = 0
    for parent, _subdirectories, names in os.walk(directory):
        for name in names:
            with open(os.path.join(parent, name), "r+b") as mail:
                if os.fstat(mail.fileno()).st_size > mail_files.MAX_SIZE:  # too large to be parsed later, too
                    chunks = iter(lambda: mail.read(_CHUNK_SIZE), b"")
                    total += encryption_markers.count_in_chunks(chunks)
                    continue

                content = mail.read()
                total += sum(encryption_markers.count_encrypted(content).values())
                mail.seek(0)
                mail.truncate()
                mail.write(_normalize_boundaries(content))
    return total


def _normalize_boundaries(content: bytes) -> bytes:
    """Replace the random numbers in the MIME boundaries that ``readpst`` wrote with reproducible values.

    The new boundaries include a digest of the mail, so a sender cannot predict them and put them into a text.
    """
    distinct_numbers = list(dict.fromkeys(_BOUNDARY_NUMBER.findall(content)))
    for index, number in enumerate(distinct_numbers):
        content = content.replace(_BOUNDARY_PREFIX + number, b"%s%d_" % (_BOUNDARY_PREFIX, index))

    digest = hashlib.sha256(content).hexdigest()[:16].encode()
    for index in range(len(distinct_numbers)):
        content = content.replace(b"%s%d_" % (_BOUNDARY_PREFIX, index), b"%s%d.%s_" % (_BOUNDARY_PREFIX, index, digest))
    return content
