# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Work on every core, in processes that have the keys in their memory from the fork on.

- Tasks are handed out and results come back in one order, in turn; so many are under way that no process waits, and so
  few that memory does not depend on how much there is to do.
- A private key is never sent anywhere: the processes are forked when the keys are open, and nothing is executed.
- Keys on a token are used by the one process that has logged in (C_Initialize does not survive a fork).
- A process that dies ends the work with an error: nothing of it got a name.
- When the parent dies, even by SIGKILL, its pipes close: an idle worker exits at once, a busy one after its task.

``concurrent.futures.ProcessPoolExecutor`` cannot report every death. Its workers share one pipe for results. When one
is killed halfway through a large result, as it may be when memory runs out, that pipe stays open and the parent waits
for the rest for ever, with the keys in its memory (Python 3.9, 3.11 and 3.14). Here each worker has its own pipe.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pickle
import signal
import traceback
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Callable

from ansible_collections.keyops.lifecycle.plugins.module_utils import _platform
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import HostError, KeyopsError

#: An answer fits into its pipe nearly always, so that no process waits until others' answers have been read. As much as
#: Linux gives to anybody (pipe(7)).
_PIPE = 1 << 20
_SET_PIPE_SIZE = 1031  # fcntl.F_SETPIPE_SZ, which Python has since 3.10
#: Tasks under way for each process. A task is small and fits in a pipe; a result may be large, and is waited for.
_UNDER_WAY = 2
_BATCH_ITEMS = 32
_BATCH_BYTES = 2 << 20


def count_processes() -> int:
    """One for each core."""
    return _platform.count_cores()


def count_processes_for(keys: Sequence[Any]) -> int:
    """How many processes decrypt with these ``Decryptor``s."""
    if any(key.on_token for key in keys):
        return 1
    return count_processes()


def make_batches(items: Iterable[Any], part_of: Callable[[Any], Any] = lambda _item: None) -> Iterator[list[Any]]:
    """Items that have a ``size``, in their order: as many together as make a task, and only those of one part."""
    batch: list[Any] = []
    size = 0
    for item in items:
        starts_new_group = bool(batch) and part_of(batch[0]) != part_of(item)
        if starts_new_group or len(batch) >= _BATCH_ITEMS or size >= _BATCH_BYTES:
            yield batch
            batch = []
            size = 0
        batch.append(item)
        size += item.size
    if batch:
        yield batch


def work_in_order(work: Callable[[Any], Any], tasks: Iterable[Any], process_count: int) -> Iterator[Any]:
    """What ``work`` makes of each task, in the order of the tasks.

    Args:
        work: called in another process, unless ``count`` is 1; what it raises ends the work.
        tasks: small (some kilobytes each); taken as they are needed.
        count: processes.

    Raises:
        HostError: a process ended without an answer.
        KeyopsError: what ``work`` raised.
    """
    remaining = iter(tasks)
    first = next(remaining, None)
    if first is None:
        return
    second = None
    if process_count > 1:
        second = next(remaining, None)
    if second is None:
        yield work(first)
        yield from map(work, remaining)
        return

    with _started(work, process_count) as workers:
        pending: deque[_Worker] = deque()  # the worker of each pending task, oldest first
        for index, task in enumerate(_chain(first, second, remaining)):
            if len(pending) == _UNDER_WAY * process_count:
                yield pending.popleft().answer()
            worker = workers[index % process_count]
            worker.send(task)
            pending.append(worker)
        while pending:
            yield pending.popleft().answer()


def _chain(first: Any, second: Any, rest: Iterator[Any]) -> Iterator[Any]:
    yield first
    yield second
    yield from rest


class _Worker:
    """The parent's end of one process."""

    def __init__(self, pid: int, task_pipe: int, result_pipe: int) -> None:
        self.process = pid
        self._tasks = task_pipe
        self._answers = result_pipe

    def send(self, task: Any) -> None:
        try:
            _write(self._tasks, pickle.dumps(task, pickle.HIGHEST_PROTOCOL))
        except OSError as error:
            raise self._explain_death() from error

    def answer(self) -> Any:
        content = _read(self._answers)
        if content is None:
            raise self._explain_death()
        succeeded, result = pickle.loads(content)  # noqa: S301 - from a fork of this process
        if not succeeded:
            raise result
        return result

    def close(self) -> None:
        for descriptor in (self._tasks, self._answers):
            with contextlib.suppress(OSError):
                os.close(descriptor)

    def _explain_death(self) -> HostError:
        return HostError("a decryption process exited unexpectedly, possibly for lack of memory. Run again")


@contextlib.contextmanager
def _started(work: Callable[[Any], Any], count: int) -> Iterator[list[_Worker]]:
    workers: list[_Worker] = []
    try:
        for _index in range(count):
            workers.append(_fork(work, workers))
        yield workers
    finally:
        for worker in workers:
            worker.close()  # a worker exits when its task pipe closes
        for worker in workers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(worker.process, signal.SIGKILL)  # the result of a busy worker is no longer needed
            os.waitpid(worker.process, 0)


def _fork(work: Callable[[Any], Any], other_workers: list[_Worker]) -> _Worker:
    task_reader, task_writer = os.pipe()
    result_reader, result_writer = os.pipe()
    with contextlib.suppress(OSError):  # a smaller pipe is only slower
        fcntl.fcntl(result_writer, _SET_PIPE_SIZE, _PIPE)

    pid = os.fork()
    if pid:
        os.close(task_reader)
        os.close(result_writer)
        return _Worker(pid, task_writer, result_reader)

    status = 1
    try:
        # Otherwise this process would keep the other workers' pipes open, and they would not exit.
        for other in other_workers:
            other.close()
        os.close(task_writer)
        os.close(result_reader)
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        _serve(work, task_reader, result_writer)
        status = 0
    finally:
        os._exit(status)  # the parent's cleanup must not run a second time
    raise AssertionError("unreachable")


def _serve(work: Callable[[Any], Any], task_pipe: int, result_pipe: int) -> None:
    while True:
        content = _read(task_pipe)
        if content is None:
            return

        reply: tuple[bool, Any]
        try:
            task = pickle.loads(content)  # noqa: S301 - from this process's parent
            reply = (True, work(task))
        except KeyopsError as error:
            reply = (False, type(error)(str(error)))
        except Exception as error:  # noqa: BLE001 - a defect; report only its location, as its message may hold content
            frame = traceback.extract_tb(error.__traceback__)[-1]
            location = f"{os.path.basename(frame.filename)}:{frame.lineno}"
            message = f"internal error {type(error).__name__} at {location}. This is a defect: please report it"
            reply = (False, HostError(message))
        _write(result_pipe, pickle.dumps(reply, pickle.HIGHEST_PROTOCOL))


def _write(descriptor: int, content: bytes) -> None:
    os.write(descriptor, len(content).to_bytes(8, "big"))
    remaining = memoryview(content)
    while remaining:
        written_size = os.write(descriptor, remaining)
        remaining = remaining[written_size:]


def _read(descriptor: int) -> bytes | None:
    """The next content; None at the end."""
    header = _read_exactly(descriptor, 8)
    if header is None:
        return None
    return _read_exactly(descriptor, int.from_bytes(header, "big"))


def _read_exactly(descriptor: int, size: int) -> bytes | None:
    content = bytearray(size)
    view = memoryview(content)
    offset = 0
    while offset < size:
        count = os.readv(descriptor, [view[offset:]])
        if not count:
            return None
        offset += count
    return bytes(content)
