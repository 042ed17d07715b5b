# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Work in several processes: the order of the results, errors, processes that die, and how much is under way."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, process_pool


def children() -> str:
    with open(f"/proc/self/task/{os.getpid()}/children", encoding="ascii") as file:
        return file.read()


@pytest.mark.parametrize("count", [1, 2, 5])
def test_results_come_in_the_order_of_the_tasks(count: int) -> None:
    before = children()
    assert list(process_pool.map_in_order(lambda task: task * task, range(200), count)) == [
        task * task for task in range(200)
    ]
    assert list(process_pool.map_in_order(str, [], count)) == []
    assert list(process_pool.map_in_order(str, [7], count)) == ["7"]
    large = list(process_pool.map_in_order(lambda task: bytes([task]) * 3_000_000, range(9), count))
    assert [(len(content), content[:1]) for content in large] == [(3_000_000, bytes([task])) for task in range(9)]
    assert children() == before


def test_tasks_are_taken_as_they_are_needed() -> None:
    taken = 0

    def tasks() -> Iterator[int]:
        nonlocal taken
        for number in range(1, 1001):
            taken = number
            yield number

    results = process_pool.map_in_order(lambda task: task, tasks(), 2)
    assert next(results) == 1
    assert taken < 10
    results.close()  # type: ignore[attr-defined]


def test_errors_and_dead_processes_end_the_work() -> None:
    before = children()

    def refused(task: int) -> int:
        if task == 5:
            raise errors.FileError("five")
        return task

    def killed(task: int) -> int:
        if task == 5:
            os.kill(os.getpid(), signal.SIGKILL)
        return task

    results: list[int] = []
    with pytest.raises(errors.FileError, match="five"):
        results.extend(process_pool.map_in_order(refused, range(50), 2))
    with pytest.raises(errors.HostError, match=r"ZeroDivisionError at test_process_pool\.py"):
        results.extend(process_pool.map_in_order(lambda task: task // (task - 5), range(50), 2))
    with pytest.raises(errors.HostError, match="exited unexpectedly"):
        results.extend(process_pool.map_in_order(killed, range(50), 2))
    assert children() == before


def test_a_worker_killed_halfway_through_its_result_is_an_error() -> None:
    """The case in which ProcessPoolExecutor hangs."""
    write = os.write

    def write_half(descriptor: int, content: bytes) -> int:
        if len(content) > 1_000_000:
            write(descriptor, content[: len(content) // 2])
            os.kill(os.getpid(), signal.SIGKILL)
        return write(descriptor, content)

    def work(size: int) -> bytes:
        pytest.MonkeyPatch().setattr(os, "write", write_half)  # in the worker only
        return bytes(size)

    with pytest.raises(errors.HostError):
        list(process_pool.map_in_order(work, [1, 3_000_000, 1], 2))


@pytest.mark.parametrize("size", [1, 3_000_000], ids=["idle", "sending a result"])
def test_workers_exit_when_their_parent_is_killed(size: int) -> None:
    program = (
        f"import os; from {process_pool.__name__} import map_in_order\n"
        f"for result in map_in_order(bytes, [{size}] * 9, 3): os.kill(os.getpid(), 9)"
    )
    path = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    # The workers inherit standard output, so this returns only when the last of them has exited.
    done = subprocess.run([sys.executable, "-c", program], stdout=subprocess.PIPE, env=path, timeout=120, check=False)
    assert done.returncode == -signal.SIGKILL
