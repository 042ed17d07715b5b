# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the CRLs in a directory by their content, in PEM or DER, with bounded effort.

Whatever may be a CRL and was not examined is listed as a doubt. No content of any other file leaves this module.
"""

from __future__ import annotations

import base64
import binascii
import itertools
import os
import stat
from collections.abc import Iterator

from ..._base.errors import FileError
from ..._base.formats.names import escape_controls
from ..._base.fs import bounded_reads, safe_files
from ..._base.messages import Message
from ..._base.remedies import offer
from . import crl_dates

#: The search stops with a doubt after this many files, or after _MAX_TOTAL_SIZE bytes. It omits subdirectories.
_MAX_FILES = 10_000
#: A CRL must begin within this many bytes of its file.
_HEAD_SIZE = 1024 * 1024
_MAX_TOTAL_SIZE = 256 * 1024 * 1024
_PEM_BEGIN = b"-----BEGIN X509 CRL-----"
#: The first line of ``openssl crl -text``, whose PEM block may follow much later.
_TEXT_BEGIN = b"Certificate Revocation List (CRL):"


def find_crls(directory: str, doubts: list[Message]) -> Iterator[tuple[str, bytes]]:
    """Yield the path and DER of each CRL in a directory, without its subdirectories, and add to ``doubts``."""
    try:
        with os.scandir(directory) as entries:
            names = [entry.name for entry in itertools.islice(entries, _MAX_FILES + 1)]
    except OSError as error:
        doubts.append(_describe_directory(directory, f"cannot be searched ({error.strerror})"))
        return

    is_complete = len(names) <= _MAX_FILES
    remaining_size = _MAX_TOTAL_SIZE
    for name in sorted(names, key=lambda name: (not _suggests_crl(name), name)):
        if remaining_size <= 0:
            is_complete = False
            break
        path = os.path.join(directory, name)
        head = _read_head(path, doubts)
        remaining_size -= len(head)
        if crl_dates.read_issuer(head) is None and _PEM_BEGIN not in head and not head.startswith(_TEXT_BEGIN):
            continue
        try:
            content = safe_files.read_file(path, _MAX_TOTAL_SIZE, follow_links=True)
        except FileError as error:
            doubts.append(describe_file(path, f"cannot be read ({error})"))
            continue
        remaining_size -= len(content)
        for encoded in _decode(path, content, doubts):
            yield path, encoded

    if not is_complete:
        doubts.append(_describe_directory(directory, "is too large to search completely"))


def describe_file(path: str, defect: str) -> Message:
    """Return the message for a file that may be an earlier CRL of the CA, and whose entries were not imported."""
    move = offer("move it to another directory", "move_file", path=path)
    return Message(
        "unread-earlier-crl",
        escape_controls(f"The CA's CRL could lack revocations, because the earlier CRL {path} {defect}"),
        "Replace that file with a readable, intact copy. If it is not a CRL of this CA's key, " + move + ".",
        place=path,
    )


def _describe_directory(directory: str, defect: str) -> Message:
    return Message(
        "unread-earlier-crl",
        escape_controls(f"The CA's CRL could lack the revocations of earlier CRLs, because {directory} {defect}"),
        offer("Move the CA certificate and its earlier CRLs to a readable directory of their own.", "correct"),
        place=directory,
    )


def _suggests_crl(name: str) -> bool:
    return "crl" in name.lower()


def _read_head(path: str, doubts: list[Message]) -> bytes:
    """Return the first bytes of a regular file, or none. Other users' keys are often unreadable, and no problem."""
    try:
        if not stat.S_ISREG(os.stat(path).st_mode):
            return b""
        file = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC)
        try:
            return bounded_reads.read_descriptor(file, _HEAD_SIZE)
        finally:
            os.close(file)
    except OSError as error:
        # A link to the CRL that is about to be signed has no target yet.
        if _suggests_crl(os.path.basename(path)) and not isinstance(error, FileNotFoundError):
            doubts.append(describe_file(path, f"cannot be read ({error.strerror})"))
        return b""


def _decode(path: str, content: bytes, doubts: list[Message]) -> Iterator[bytes]:
    """Yield the DER of each CRL in a file."""
    if crl_dates.read_issuer(content) is not None:
        yield content
        return
    for block in content.split(_PEM_BEGIN)[1:]:
        try:
            yield base64.b64decode(block.partition(b"-")[0])
        except binascii.Error:
            doubts.append(describe_file(path, "is damaged"))
