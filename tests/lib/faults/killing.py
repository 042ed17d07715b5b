# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run functions in forked processes, which start quickly because they import nothing, and kill them with SIGKILL."""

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
    """Run ``work`` in a forked process, and kill the process if it still runs after ``kill_after`` seconds.

    Returns:
        Whether the process was killed, and the seconds from the start of ``work`` until the process exited.
    """
    reading, writing = os.pipe()

    def begin_and_work() -> None:
        """Tell the parent process through a pipe that the child has started, and then run ``work``."""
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
    """Start ``work`` in a forked process, which exits with status 0 on success, and return the process ID."""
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
    """Run ``work``, and kill the current process once ``number`` calls of the functions in ``effects`` have returned.

    Call this only in a child process, because the functions are never restored.

    Args:
        effects: The functions to count, each as its class or module and its name.
    """
    countdown = iter(range(number - 1, -1, -1))

    def count_calls(effect: Callable) -> Callable:
        """Wrap a function so that its calls count towards the number after which the process kills itself."""

        def wrapped(*arguments: object, **options: object) -> object:
            """Call the original function, and kill this process if that was the last call of the countdown."""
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
    """Kill every process whose environment contains ``mark`` (``NAME=value``), and return how many there were.

    Ansible's workers leave their parent's process group and session, so only the variable identifies them.
    """
    killed: set[int] = set()
    while pids := find_processes_with(mark) - killed:
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        killed |= pids
    return len(killed)


def find_processes_with(mark: str) -> set[int]:
    """Return the IDs of the other live processes whose environment contains ``mark`` (``NAME=value``)."""
    pids = set()
    for path in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):
            if mark.encode() in path.read_bytes().split(b"\0"):
                pids.add(int(path.parent.name))
    return pids - {os.getpid()}
