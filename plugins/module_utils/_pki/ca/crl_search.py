# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the CRLs in a directory by their content, in PEM or DER, with bounded effort.

Whatever may be a CRL and was not examined causes a warning. No content of any other file leaves this module.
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
from . import crl_dates

#: The search stops with a warning after this many files, or after _MAX_TOTAL_SIZE bytes. It omits subdirectories.
_MAX_FILES = 10_000
#: A CRL must begin within this many bytes of its file.
_HEAD_SIZE = 1024 * 1024
_MAX_TOTAL_SIZE = 256 * 1024 * 1024
_PEM_BEGIN = b"-----BEGIN X509 CRL-----"
#: The first line of ``openssl crl -text``, whose PEM block may follow much later.
_TEXT_BEGIN = b"Certificate Revocation List (CRL):"


def find_crls(directory: str, warnings: list[str]) -> Iterator[tuple[str, bytes]]:
    """Yield the path and DER of each CRL in a directory, without its subdirectories, and add to ``warnings``."""
    try:
        with os.scandir(directory) as entries:
            names = [entry.name for entry in itertools.islice(entries, _MAX_FILES + 1)]
    except OSError as error:
        warnings.append(f"{directory} was not searched for an earlier CRL of the CA: {error.strerror}")
        return

    is_complete = len(names) <= _MAX_FILES
    remaining_size = _MAX_TOTAL_SIZE
    for name in sorted(names, key=lambda name: (not _suggests_crl(name), name)):
        if remaining_size <= 0:
            is_complete = False
            break
        path = os.path.join(directory, name)
        head = _read_head(path, warnings)
        remaining_size -= len(head)
        if crl_dates.read_issuer(head) is None and _PEM_BEGIN not in head and not head.startswith(_TEXT_BEGIN):
            continue
        try:
            content = safe_files.read_file(path, _MAX_TOTAL_SIZE, follow_links=True)
        except FileError as error:
            warnings.append(escape_controls(f"A CRL was not imported: {error}"))
            continue
        remaining_size -= len(content)
        for encoded in _decode(path, content, warnings):
            yield path, encoded

    if not is_complete:
        warnings.append(
            f"{directory} is too large to search completely for an earlier CRL of the CA. If it has one, move it and "
            "the CA certificate to a directory of their own"
        )


def _suggests_crl(name: str) -> bool:
    return "crl" in name.lower()


def _read_head(path: str, warnings: list[str]) -> bytes:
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
            warnings.append(escape_controls(f"{path} may be an earlier CRL, and was not imported: {error.strerror}"))
        return b""


def _decode(path: str, content: bytes, warnings: list[str]) -> Iterator[bytes]:
    """Yield the DER of each CRL in a file."""
    if crl_dates.read_issuer(content) is not None:
        yield content
        return
    for block in content.split(_PEM_BEGIN)[1:]:
        try:
            yield base64.b64decode(block.partition(b"-")[0])
        except binascii.Error:
            warnings.append(escape_controls(f"{path} has a damaged CRL, which was not imported"))
