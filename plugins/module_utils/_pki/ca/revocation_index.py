# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""An index of a CA's revocations, with which an issuance need not read them (docs/formats.md).

It is derived from the records, and written only after all of them were read and compared with the CRL. It is current
only while the directory ``revoked`` and both CRL files are unchanged, so a killed run, a lost file or a restored
backup all cause the records to be read again.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable

from ..._base.errors import StateError
from ..._base.formats import canonical
from ..._base.fs import safe_directories, safe_files
from .ca_records import CRL_DER, CRL_PEM, KEY_COMPROMISE, Records, Revocation

_NAME = "revoked.index"
_FORMAT = "keyops-revoked-index/1"
_HEADER_SIZE = len(_FORMAT) + 1 + 64 + 1
_LINE = re.compile(rb"([0-9a-f]{64}) ([0-9TZ:-]{20})\n")
_LINE_SIZE = 64 + 1 + 20 + 1


def collect_compromise_times(revocations: Iterable[Revocation]) -> dict[str, str]:
    """Return the time of revocation of each key that was revoked as compromised, by key ID."""
    return {
        revocation.key_id: revocation.revoked_at for revocation in revocations if revocation.reason == KEY_COMPROMISE
    }


def is_current(records: Records) -> bool:
    """Return whether the index exists, and the revocations and the CRL are as they were when it was written."""
    with records.open_file(_NAME) as file:
        if file is None:
            return False
        status = os.fstat(file)
        header = os.read(file, _HEADER_SIZE)

    # If the index was written in the same tick of the file system's clock as the last revocation, a further change in
    # that tick has left the directory's times as they were.
    directory = _read_status(records, "revoked")
    if directory is None or directory.st_ctime_ns >= status.st_mtime_ns:
        return False
    return header == _build_header(records, status.st_size - _HEADER_SIZE)


def find_compromise_time(records: Records, key_id: str) -> str | None:
    """Search a current index for the time at which a key was revoked as compromised. Raise StateError if damaged."""
    with records.open_file(_NAME) as file:
        if file is None:
            raise _build_damage_error(records)
        start = 0
        end = (os.fstat(file).st_size - _HEADER_SIZE) // _LINE_SIZE
        while start < end:
            middle = (start + end) // 2
            line = _LINE.fullmatch(os.pread(file, _LINE_SIZE, _HEADER_SIZE + middle * _LINE_SIZE))
            if line is None:
                raise _build_damage_error(records)
            listed_id = line[1].decode()
            if listed_id == key_id:
                return line[2].decode()
            if listed_id < key_id:
                start = middle + 1
            else:
                end = middle
    return None


def update(records: Records, revocations: Iterable[Revocation]) -> None:
    """Write the index unless it is current. The caller holds the lock, and the CRL lists exactly these revocations."""
    if is_current(records):
        return
    lines = []
    for key_id, time in sorted(collect_compromise_times(revocations).items()):
        line = f"{key_id} {time}\n".encode()
        if _LINE.fullmatch(line):  # anything else is not the ID of a key
            lines.append(line)
    body = b"".join(lines)
    content = _build_header(records, len(body)) + body
    safe_files.replace(safe_files.NewFile(os.path.join(records.path, _NAME), content, 0o644))


def _build_header(records: Records, body_size: int) -> bytes:
    """Return the first line of an index of this size, for the present state of the revocations and the CRL."""
    numbers = [body_size]
    for name in ("revoked", CRL_PEM, CRL_DER):
        status = _read_status(records, name)
        if status is None:
            numbers += [0, 0, 0, 0]
        else:
            numbers += [status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns]
    digest = canonical.hash_bytes(" ".join(map(str, numbers)).encode())
    return f"{_FORMAT} {digest}\n".encode()


def _read_status(records: Records, name: str) -> os.stat_result | None:
    """Return the status of an entry of the CA's directory, or None if it is missing."""
    path = os.path.join(records.path, name)
    try:
        return os.stat(path)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error


def _build_damage_error(records: Records) -> StateError:
    return StateError(f"{os.path.join(records.path, _NAME)} is damaged: remove it and run again")
