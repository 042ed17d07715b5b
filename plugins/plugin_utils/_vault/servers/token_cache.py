# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What all workers of a play know of a vault server, which is asked once: memory that Ansible shares with its forks.

The memory is made when this file is loaded, which open.py does before Ansible forks. It has no name that another user
could open. It is a file in memory only because file locks end with the process that holds them, so a killed worker
locks nobody out. Where the system has no such files (it is not Linux), every worker logs in by itself.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import memory_file

#: Seconds before its end at which a token is used no more.
_MARGIN = 30.0

_LIMIT = 1 << 20

_thread = threading.RLock()
#: One entry for each nested use of ``_locked`` in this process.
_holders: list[int] = []


def _reserve() -> int | None:
    try:
        return memory_file.create("keyops-tokens")
    except OSError:
        return None


_memory = _reserve()


def take_shared_token(cache_key: str, log_in: Callable[[], tuple[str, float]], refused: str = "") -> str:
    """The token that is kept under ``name``, or a new one from ``log_in``, which one worker does while others wait.

    Args:
        name: stands for server and credential, and tells nothing of them (a digest).
        log_in: returns a token and for how many seconds it is good.
        refused: a token that the server does not take any more.

    Raises:
        KeyopsError: what ``log_in`` raised, also for those who have waited for it meanwhile.
    """
    if _memory is None:
        token, _lifetime = log_in()
        return token

    # All processes of the machine share the monotonic clock.
    waiting_since = time.monotonic()
    with _locked(_memory):
        entries = _read(_memory)
        now = time.monotonic()
        token, expires_at = entries.get(cache_key, ("", 0.0))
        if token and token != refused and now < expires_at - _MARGIN:
            return str(token)

        failure_key = f"{cache_key} failed"
        failure = entries.get(failure_key)
        if failure:
            failed_at, class_name, message = failure
            if failed_at > waiting_since:
                error_class = getattr(_errors, class_name)
                raise error_class(message)

        try:
            token, lifetime = log_in()
        except _errors.KeyopsError as error:
            keep(failure_key, (time.monotonic(), type(error).__name__, str(error)))
            raise
        keep(cache_key, (token, time.monotonic() + lifetime))
        return token


def recall(cache_key: str) -> Any:
    """What another worker has kept under ``name``; None if nothing."""
    if _memory is None:
        return None
    with _locked(_memory):
        return _read(_memory).get(cache_key)


def keep(cache_key: str, value: Any) -> None:
    """Keep a value of JSON for the other workers. It must stay true while the play runs."""
    if _memory is None:
        return
    with _locked(_memory):
        entries = _read(_memory)
        entries[cache_key] = value
        _write(_memory, entries)


@contextlib.contextmanager
def _locked(descriptor: int) -> Iterator[None]:
    """For this thread alone. Whoever logs in with it may ask for what others have kept."""
    # POSIX locks belong to the process, not to the open file that a fork shares: the first one of a process takes it.
    with _thread:
        _holders.append(descriptor)
        try:
            if len(_holders) == 1:
                fcntl.lockf(descriptor, fcntl.LOCK_EX)
            yield
        finally:
            _holders.pop()
            if not _holders:
                fcntl.lockf(descriptor, fcntl.LOCK_UN)


def _read(descriptor: int) -> dict[str, Any]:
    content = os.pread(descriptor, _LIMIT, 0)
    if not content:
        return {}
    try:
        return dict(json.loads(content))
    except ValueError:  # A worker was killed while it was writing.
        return {}


def _write(descriptor: int, entries: dict[str, Any]) -> None:
    content = json.dumps(entries).encode()
    os.ftruncate(descriptor, 0)
    os.pwrite(descriptor, content, 0)
