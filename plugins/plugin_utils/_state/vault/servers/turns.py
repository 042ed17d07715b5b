# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let the workers of one run take turns, and share numbers, such as the last one of a series.

Both only save HTTP requests. Callers must stay correct if two workers have the same turn, or if a number is wrong.

- A turn is a lock on one byte of an unnamed file, which is created on import, before Ansible forks. The system releases
  the lock of a killed worker.
- No call blocks on a lock. If a holder stalls, the waiting workers move the turn to the next byte.
- The file is a hash table of numbers. A name that loses its slot to another name has the number 0 again.
"""

from __future__ import annotations

import hashlib
import os
import random
import struct
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from .....module_utils._base import portability
from .....module_utils._base.fs import memory_file

#: After this many stalled holders, the server is the likely cause, and a worker continues without a turn.
_MAX_STALLS = 3
#: The range of the seconds between two attempts to lock.
_MIN_PAUSE = 0.004
_MAX_PAUSE = 0.06

#: The hash of a name, and its number.
_SLOT = struct.Struct("QQ")
_SLOT_COUNT = 1 << 16


def _create_file() -> int | None:
    """Create the shared file and return its descriptor, or None if the system cannot create or lock one."""
    if not portability.IS_POSIX:
        return None
    with suppress(OSError):  # only Linux has in-memory files, and this one holds no secret
        return memory_file.create("keyops-turns")
    try:
        with tempfile.TemporaryFile() as file:
            return os.dup(file.fileno())
    except OSError:
        return None


_descriptor = _create_file()


@contextmanager
def take(name: str, stall_timeout: float) -> Iterator[None]:
    """Run a ``with`` block when no other process has the turn of this name, or one has had it for too many seconds."""
    if _descriptor is None:
        yield
        return

    offset = _acquire(_descriptor, name, stall_timeout)
    try:
        yield
    finally:
        if offset is not None:
            portability.fcntl.lockf(_descriptor, portability.fcntl.LOCK_UN, 1, offset)


def get_number(name: str) -> int:
    """Return the number that any worker has last set for this name, or 0."""
    if _descriptor is None:
        return 0
    name_hash = _hash(name)
    slot = os.pread(_descriptor, _SLOT.size, _locate_slot(name_hash))
    owner, number = _SLOT.unpack(slot.ljust(_SLOT.size, b"\0"))
    return int(number) if owner == name_hash else 0


def set_number(name: str, number: int) -> None:
    """Set the number of this name for all workers."""
    if _descriptor is None:
        return
    name_hash = _hash(name)
    with suppress(OSError):  # on a full disk, the other workers ask the server
        os.pwrite(_descriptor, _SLOT.pack(name_hash, number), _locate_slot(name_hash))


def _acquire(descriptor: int, name: str, stall_timeout: float) -> int | None:
    """Wait for a turn, and return the offset of the locked byte; or None to continue without a turn."""
    moves_name = f"{name} moves"
    count_name = f"{name} turns"
    started_at = progressed_at = time.monotonic()
    earlier_moves = get_number(moves_name)
    last_progress = None
    while True:
        moves = get_number(moves_name)
        offset = _hash(name) + moves
        try:
            portability.fcntl.lockf(descriptor, portability.fcntl.LOCK_EX | portability.fcntl.LOCK_NB, 1, offset)
        except BlockingIOError, PermissionError:
            progress = (moves, get_number(count_name))
        except OSError:
            return None  # the file system has no locks
        else:
            set_number(count_name, get_number(count_name) + 1)
            return offset

        now = time.monotonic()
        if progress != last_progress:
            last_progress = progress
            progressed_at = now
        elif now - progressed_at > stall_timeout:
            set_number(moves_name, moves + 1)
        if moves - earlier_moves >= _MAX_STALLS or now - progressed_at > _MAX_STALLS * stall_timeout:
            return None

        # A long wait means that many workers are waiting, so each of them can try less often.
        pause = min(_MIN_PAUSE + (now - started_at) / 10, _MAX_PAUSE)
        time.sleep(pause * random.uniform(0.5, 1))  # noqa: S311


def _hash(name: str) -> int:
    """Return a hash of 56 bits, which is a valid file offset."""
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:7], "big")


def _locate_slot(name_hash: int) -> int:
    return name_hash % _SLOT_COUNT * _SLOT.size
