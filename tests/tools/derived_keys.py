# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compute each slow PBKDF2 result only once for all processes under ``preload.py``.

Tests open the same encrypted key files again and again, and each time costs up to half a second by design. The first
call computes the real result. It is stored as the target of a symbolic link, which is created atomically.
"""

from __future__ import annotations

import hashlib
from contextlib import suppress
from os import readlink, symlink  # by name, because tests of faults replace these in ``os``

#: Fewer iterations take no longer than the rest of a module's call.
_MIN_ITERATIONS = 50_000
_compute = hashlib.pbkdf2_hmac


def share_in(directory: str) -> None:
    """Make ``hashlib.pbkdf2_hmac`` keep its results in this directory, and reuse those of other processes."""

    def pbkdf2_hmac(hash_name: str, password: bytes, salt: bytes, iterations: int, dklen: int | None = None) -> bytes:
        if iterations < _MIN_ITERATIONS:
            return _compute(hash_name, password, salt, iterations, dklen)

        arguments = repr((hash_name, bytes(password), bytes(salt), iterations, dklen))
        path = f"{directory}/derived-{hashlib.sha256(arguments.encode()).hexdigest()}"
        try:
            return bytes.fromhex(readlink(path))
        except FileNotFoundError:
            key = _compute(hash_name, password, salt, iterations, dklen)
        except PermissionError:  # the process has changed its user
            return _compute(hash_name, password, salt, iterations, dklen)

        with suppress(FileExistsError):  # another process has stored the same key
            symlink(key.hex(), path)
        return key

    hashlib.pbkdf2_hmac = pbkdf2_hmac
