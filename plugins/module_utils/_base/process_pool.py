# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt on all cores, in forked worker processes that inherit the keys in memory.

- Tasks are assigned to the workers in turn, and results are returned in the order of the tasks. Enough tasks are
  pending that no worker is idle, and few enough that memory use does not depend on the amount of work.
- A private key is never sent anywhere: the workers are forked after the keys are loaded, and execute no other program.
- Keys on a token are used only by the process that has logged in, because C_Initialize does not survive a fork.
- If a worker dies, the work stops with an error, and the unfinished output is not moved to its final path.
- When the parent dies, even by SIGKILL, its pipes close: an idle worker exits at once, a busy one after its task.

``concurrent.futures.ProcessPoolExecutor`` cannot report every death. Its workers share one pipe for results. When one
is killed halfway through a large result, as it may be when memory runs out, that pipe stays open and the parent waits
for the rest for ever, with the keys in its memory (Python 3.9, 3.11 and 3.14). Here each worker has its own pipe.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import signal
import traceback
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Callable

from . import portability
from .errors import HostError, KeyopsError

#: The capacity of a result pipe, which is the most that Linux allows an unprivileged process (pipe(7)). Nearly every
#: result fits, so a worker does not have to wait until the results of other workers have been read.
_PIPE_SIZE = 1 << 20
_SET_PIPE_SIZE = 1031  # fcntl.F_SETPIPE_SZ, which Python has since 3.10
#: The number of pending tasks per worker. A task is small and fits in a pipe; a large result blocks until it is read.
_PENDING_PER_WORKER = 2
_MAX_BATCH_ITEMS = 32
_MAX_BATCH_BYTES = 2 << 20


def count_processes() -> int:
    """Return the default number of worker processes: one per core, or one on a system that cannot fork."""
    return portability.count_cores() if portability.IS_POSIX else 1


def count_processes_for(keys: Sequence[Any]) -> int:
    """Return how many processes may decrypt with these private keys: one if any is opaque, else one per core."""
    if any(key.is_opaque for key in keys):
        return 1
    return count_processes()


def split_into_batches(items: Iterable[Any], part_of: Callable[[Any], Any] = lambda _item: None) -> Iterator[list[Any]]:
    """Group consecutive emails or files, which have a ``size`` in bytes, into batches of limited length and size.

    Args:
        part_of: Returns a grouping key, such as an email's directory. Items with different keys never share a batch.
    """
    batch: list[Any] = []
    size = 0
    for item in items:
        starts_new_group = bool(batch) and part_of(batch[0]) != part_of(item)
        if starts_new_group or len(batch) >= _MAX_BATCH_ITEMS or size >= _MAX_BATCH_BYTES:
            yield batch
            batch = []
            size = 0
        batch.append(item)
        size += item.size
    if batch:
        yield batch


def map_in_order(work: Callable[[Any], Any], tasks: Iterable[Any], process_count: int) -> Iterator[Any]:
    """Apply ``work`` to each task in forked worker processes, and yield the results in the order of the tasks.

    Args:
        work: The function to apply. An exception from it stops the work. With only one process or one task, it runs in
            this process.
        tasks: Small values, of some kilobytes each, which are consumed lazily.

    Raises:
        HostError: A worker exited without a result.
        KeyopsError: ``work`` raised this error.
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

    with _start_workers(work, process_count) as workers:
        pending: deque[_Worker] = deque()  # the worker of each pending task, oldest first
        for index, task in enumerate(_chain(first, second, remaining)):
            if len(pending) == _PENDING_PER_WORKER * process_count:
                yield pending.popleft().receive()
            worker = workers[index % process_count]
            worker.send(task)
            pending.append(worker)
        while pending:
            yield pending.popleft().receive()


def _chain(first: Any, second: Any, rest: Iterator[Any]) -> Iterator[Any]:
    """Yield ``first``, ``second``, and then the items of ``rest``."""
    yield first
    yield second
    yield from rest


class _Worker:
    """The parent's handle of one worker process: its process ID and the pipes for tasks and results."""

    def __init__(self, pid: int, task_pipe: int, result_pipe: int) -> None:
        """Store a worker process's ID, and the descriptors of the pipes that send it tasks and receive its results."""
        self.pid = pid
        self._task_pipe = task_pipe
        self._result_pipe = result_pipe

    def send(self, task: Any) -> None:
        """Send a task to the worker process, and raise HostError if that has exited."""
        try:
            _write_message(self._task_pipe, pickle.dumps(task, pickle.HIGHEST_PROTOCOL))
        except OSError as error:
            raise self._build_exit_error() from error

    def receive(self) -> Any:
        """Wait for the worker's oldest pending task, and return its result or raise its error."""
        content = _read_message(self._result_pipe)
        if content is None:
            raise self._build_exit_error()
        succeeded, result = pickle.loads(content)  # noqa: S301 - from a fork of this process
        if not succeeded:
            raise result
        return result

    def close(self) -> None:
        """Close the pipes to the worker process, which makes it exit."""
        for descriptor in (self._task_pipe, self._result_pipe):
            with contextlib.suppress(OSError):
                os.close(descriptor)

    def _build_exit_error(self) -> HostError:
        """Build the error for a worker process that has exited unexpectedly."""
        return HostError("a decryption process exited unexpectedly, possibly for lack of memory. Run again")


@contextlib.contextmanager
def _start_workers(work: Callable[[Any], Any], count: int) -> Iterator[list[_Worker]]:
    """Fork and yield ``count`` worker processes, and kill and reap them when the context exits."""
    workers: list[_Worker] = []
    try:
        for _index in range(count):
            workers.append(_fork_worker(work, workers))
        yield workers
    finally:
        for worker in workers:
            worker.close()  # a worker exits when its task pipe closes
        for worker in workers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(worker.pid, signal.SIGKILL)  # the result of a busy worker is no longer needed
            os.waitpid(worker.pid, 0)


def _fork_worker(work: Callable[[Any], Any], other_workers: list[_Worker]) -> _Worker:
    """Fork a worker process that applies ``work`` to its tasks, and return its handle. The child never returns.

    The child closes its inherited copies of the pipes to ``other_workers``, the workers that were forked earlier.
    """
    task_reader, task_writer = os.pipe()
    result_reader, result_writer = os.pipe()
    with contextlib.suppress(OSError):  # a smaller pipe is only slower
        portability.fcntl.fcntl(result_writer, _SET_PIPE_SIZE, _PIPE_SIZE)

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
    """Run a worker's main loop: apply ``work`` to each task and send back its result or error, until the pipe ends."""
    while True:
        content = _read_message(task_pipe)
        if content is None:
            return

        reply: tuple[bool, Any]
        try:
            task = pickle.loads(content)  # noqa: S301 - from this process's parent
            reply = (True, work(task))
        except KeyopsError as error:
            reply = (False, type(error)(error.cause, error.remedy))
        except Exception as error:  # noqa: BLE001 - a defect; report only its location, as its message may hold content
            frame = traceback.extract_tb(error.__traceback__)[-1]
            location = f"{os.path.basename(frame.filename)}:{frame.lineno}"
            message = f"internal error {type(error).__name__} at {location}. This is a defect: please report it"
            reply = (False, HostError(message))
        _write_message(result_pipe, pickle.dumps(reply, pickle.HIGHEST_PROTOCOL))


def _write_message(descriptor: int, content: bytes) -> None:
    """Write a length-prefixed message to a pipe."""
    os.write(descriptor, len(content).to_bytes(8, "big"))
    remaining = memoryview(content)
    while remaining:
        written_size = os.write(descriptor, remaining)
        remaining = remaining[written_size:]


def _read_message(descriptor: int) -> bytes | None:
    """Read a length-prefixed message from a pipe, or return None if the pipe is closed."""
    header = _read_exactly(descriptor, 8)
    if header is None:
        return None
    return _read_exactly(descriptor, int.from_bytes(header, "big"))


def _read_exactly(descriptor: int, size: int) -> bytes | None:
    """Read exactly ``size`` bytes from a pipe, or return None if it is closed before that."""
    content = bytearray(size)
    view = memoryview(content)
    offset = 0
    while offset < size:
        count = os.readv(descriptor, [view[offset:]])
        if not count:
            return None
        offset += count
    return bytes(content)
