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
_holders: list[int] = []


def _reserve() -> int | None:
    try:
        return memory_file.create("keyops-tokens")
    except OSError:
        return None


_memory = _reserve()


def take_shared_token(name: str, log_in: Callable[[], tuple[str, float]], refused: str = "") -> str:
    """The token that is kept under ``name``, or a new one from ``log_in``, which one worker does while others wait.

    Args:
        name: stands for server and credential, and tells nothing of them (a digest).
        log_in: returns a token and for how many seconds it is good.
        refused: a token that the server does not take any more.

    Raises:
        KeyopsError: what ``log_in`` raised, also for those who have waited for it meanwhile.
    """
    if _memory is None:
        return log_in()[0]
    asked = time.monotonic()
    with _locked(_memory):
        # The monotonic clock is one for all processes of the machine.
        kept = _read(_memory)
        now = time.monotonic()
        token, until = kept.get(name, ("", 0.0))
        if token and token != refused and now < until - _MARGIN:
            return str(token)
        failed = kept.get(f"{name} failed")
        if failed and failed[0] > asked:
            raise getattr(_errors, failed[1])(failed[2])
        try:
            token, seconds = log_in()
        except _errors.KeyopsError as error:
            keep(f"{name} failed", (time.monotonic(), type(error).__name__, str(error)))
            raise
        keep(name, (token, time.monotonic() + seconds))
        return token


def recall(name: str) -> Any:
    """What another worker has kept under ``name``; None if nothing."""
    if _memory is None:
        return None
    with _locked(_memory):
        return _read(_memory).get(name)


def keep(name: str, value: Any) -> None:
    """Keep a value of JSON for the other workers. It must stay true while the play runs."""
    if _memory is not None:
        with _locked(_memory):
            _write(_memory, {**_read(_memory), name: value})


@contextlib.contextmanager
def _locked(memory: int) -> Iterator[None]:
    """For this thread alone. Whoever logs in with it may ask for what others have kept."""
    # POSIX locks belong to the process, not to the open file that a fork shares: the first one of a process takes it.
    with _thread:
        _holders.append(memory)
        try:
            if len(_holders) == 1:
                fcntl.lockf(memory, fcntl.LOCK_EX)
            yield
        finally:
            _holders.pop()
            if not _holders:
                fcntl.lockf(memory, fcntl.LOCK_UN)


def _read(memory: int) -> dict[str, Any]:
    content = os.pread(memory, _LIMIT, 0)
    try:
        return dict(json.loads(content)) if content else {}
    except ValueError:  # its writer was killed
        return {}


def _write(memory: int, kept: dict[str, Any]) -> None:
    content = json.dumps(kept).encode()
    os.ftruncate(memory, 0)
    os.pwrite(memory, content, 0)
