# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Work in forked processes, which start at once because nothing is imported again, and their end by kill -9."""

from __future__ import annotations

import os
import signal
import sys
import time
import traceback
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

Work = Callable[[], object]


def run_in_child(work: Work, kill_after: float | None = None) -> tuple[bool, float]:
    """Run ``work`` in a forked process and kill -9 that, when it still runs, after so many seconds of work.

    Returns:
        Whether it was killed, and the seconds from the begin of its work to its end.
    """
    reading, writing = os.pipe()

    def begin_and_work() -> None:
        os.write(writing, b".")
        work()

    pid = fork(begin_and_work)
    os.close(writing)
    os.read(reading, 1)
    begin = time.monotonic()
    if kill_after is not None:
        time.sleep(kill_after)
        os.kill(pid, signal.SIGKILL)  # the child is not reaped yet, so its PID cannot have been reused
    status = os.waitpid(pid, 0)[1]
    os.close(reading)
    assert os.WIFSIGNALED(status) or os.WEXITSTATUS(status) == 0, "the work failed before it was killed"
    return os.WIFSIGNALED(status), time.monotonic() - begin


def fork(work: Work) -> int:
    """Start the work in a forked process, whose exit status is 0 when it succeeds; returns its number."""
    loaded = sys.modules["pkcs11"]._loaded if "pkcs11" in sys.modules else {}
    assert not loaded, f"a forked process cannot use what this one has loaded; unload it where that is done: {loaded}"
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            work()
            code = 0
        except BaseException:  # noqa: BLE001 - the traceback is printed, and the parent sees the exit status
            traceback.print_exc(file=sys.stderr)
        finally:
            sys.stderr.flush()
            os._exit(code)  # skip the test runner's exit handlers
    return pid


def die_after(number: int, work: Work, effects: Iterable[tuple[object, str]]) -> None:
    """In a child, which is thrown away: the process kills itself when so many effects have happened.

    Args:
        effects: what has them: a class or module, and the name of its function.
    """
    countdown = iter(range(number - 1, -1, -1))

    def count_calls(effect: Callable) -> Callable:
        def wrapped(*arguments: object, **options: object) -> object:
            result = effect(*arguments, **options)
            remaining = next(countdown)
            if remaining == 0:
                os.kill(os.getpid(), signal.SIGKILL)
            return result

        return wrapped

    for owner, name in effects:
        setattr(owner, name, count_calls(getattr(owner, name)))
    work()


def kill_all_with(mark: str) -> int:
    """kill -9 every process whose environment holds this mark (``NAME=value``); returns how many there were.

    Ansible's workers leave their parent's process group and session, so the mark is what holds a run together.
    """
    killed: set[int] = set()
    while pids := processes_with(mark) - killed:
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        killed |= pids
    return len(killed)


def processes_with(mark: str) -> set[int]:
    """The processes whose environment holds the mark, without those that are dead already."""
    pids = set()
    for path in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):
            if mark.encode() in path.read_bytes().split(b"\0"):
                pids.add(int(path.parent.name))
    return pids - {os.getpid()}
