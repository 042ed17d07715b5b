# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Share login tokens and facts about a vault server among the workers of a play, so that each is requested only once.

The cache is an in-memory file that is created when this module is imported, which open.py does before Ansible forks. It
has no name that another user could open. It is a file only because a file lock is released when its process exits, so
a killed worker blocks no other. On a system without such files (any but Linux), every worker logs in by itself.
"""

from __future__ import annotations

import contextlib
import json
import os
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _errors, _platform
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import memory_file

#: A token is no longer used when it expires within this many seconds.
_EXPIRY_MARGIN = 30.0

_MAX_CACHE_BYTES = 1 << 20

_thread_lock = threading.RLock()
#: One entry for each nested use of ``_locked`` in this process.
_lock_stack: list[int] = []


def _create_cache_file() -> int | None:
    """Create the cache's in-memory file and return its descriptor, or None if the system cannot create one."""
    if not _platform.IS_POSIX:
        return None
    try:
        return memory_file.create("keyops-tokens")
    except OSError:
        return None


_cache_descriptor = _create_cache_file()


def get_shared_token(cache_key: str, log_in: Callable[[], tuple[str, float]], refused: str = "") -> str:
    """Return the cached login token, or a new one from ``log_in``. One worker logs in while the others wait.

    Args:
        cache_key: A digest that identifies the server and the credential without revealing them.
        log_in: A function that returns a token and its lifetime in seconds.
        refused: A token that the server no longer accepts.

    Raises:
        KeyopsError: The login failed. The workers that were waiting for that login raise the same error.
    """
    if _cache_descriptor is None:
        token, _lifetime = log_in()
        return token

    # All processes of the machine share the monotonic clock.
    waiting_since = time.monotonic()
    with _locked(_cache_descriptor):
        entries = _read(_cache_descriptor)
        now = time.monotonic()
        token, expires_at = entries.get(cache_key, ("", 0.0))
        if token and token != refused and now < expires_at - _EXPIRY_MARGIN:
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
            set_value(failure_key, (time.monotonic(), type(error).__name__, str(error)))
            raise
        set_value(cache_key, (token, time.monotonic() + lifetime))
        return token


def get_value(cache_key: str) -> Any:
    """Return the value that any Ansible worker has cached under this key, or None."""
    if _cache_descriptor is None:
        return None
    with _locked(_cache_descriptor):
        return _read(_cache_descriptor).get(cache_key)


def set_value(cache_key: str, value: Any) -> None:
    """Cache a JSON-serializable value for all Ansible workers. The value must remain correct while the play runs."""
    if _cache_descriptor is None:
        return
    with _locked(_cache_descriptor):
        entries = _read(_cache_descriptor)
        entries[cache_key] = value
        _write(_cache_descriptor, entries)


@contextlib.contextmanager
def _locked(descriptor: int) -> Iterator[None]:
    """Lock the cache against other threads and processes. The lock is reentrant, because a login uses the cache."""
    # A POSIX lock belongs to the process, not to the open file that forks share. Only the outermost use takes it.
    with _thread_lock:
        _lock_stack.append(descriptor)
        try:
            if len(_lock_stack) == 1:
                _platform.fcntl.lockf(descriptor, _platform.fcntl.LOCK_EX)
            yield
        finally:
            _lock_stack.pop()
            if not _lock_stack:
                _platform.fcntl.lockf(descriptor, _platform.fcntl.LOCK_UN)


def _read(descriptor: int) -> dict[str, Any]:
    """Return all entries of the cache file that the Ansible workers share. A damaged file counts as empty."""
    content = os.pread(descriptor, _MAX_CACHE_BYTES, 0)
    if not content:
        return {}
    try:
        return dict(json.loads(content))
    except ValueError:  # A worker was killed while it was writing.
        return {}


def _write(descriptor: int, entries: dict[str, Any]) -> None:
    """Replace the content of the cache file with these entries."""
    content = json.dumps(entries).encode()
    os.ftruncate(descriptor, 0)
    os.pwrite(descriptor, content, 0)
