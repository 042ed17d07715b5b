# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An Ansible callback that records the CPU time of each worker for production.py, and can profile it.

``KEYOPS_BENCH_WORKERS`` names the file, which gets one line of JSON for each measurement. If ``KEYOPS_BENCH_PROFILES``
names a directory, that gets a file for ``pstats`` from each worker, and one from the main process.
"""

from __future__ import annotations

import atexit
import cProfile
import json
import os
import pstats
import re
import resource
import time
from pathlib import Path
from typing import Any

from ansible.executor.process.worker import WorkerProcess
from ansible.plugins.callback import CallbackBase

_PROFILES = os.environ.get("KEYOPS_BENCH_PROFILES")
_start, _bootstrap = WorkerProcess.start, WorkerProcess._bootstrap


class _Profile:
    """The CPU time of the functions in all threads of this process, from now on."""

    def __init__(self) -> None:
        self._profiler = cProfile.Profile(time.process_time)
        self._profiler.enable()

    def stop(self) -> None:
        self._profiler.disable()

    def save(self, name: str) -> None:
        self.stop()
        pstats.Stats(self._profiler).dump_stats(Path(_PROFILES or "") / f"{name}.prof")


def _record(process: str, worker: WorkerProcess, cpu: float) -> None:
    line = json.dumps({"process": process, "task": worker._task._uuid, "host": worker._host.name, "cpu": cpu})
    with open(os.environ["KEYOPS_BENCH_WORKERS"], "a", encoding="utf-8") as file:
        file.write(f"{line}\n")


class CallbackModule(CallbackBase):
    """Charges each worker its own time, that of its children, and that of the main process until the next worker."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "worker_probe"

    def __init__(self) -> None:
        super().__init__()
        self._number = 0
        self._latest: tuple[WorkerProcess, float] | None = None
        self._profile = _Profile() if _PROFILES else None
        if self._profile:
            atexit.register(self._profile.save, "00-main")

        def start(worker: WorkerProcess) -> None:
            self._start_worker(worker)

        def bootstrap(worker: WorkerProcess, **options: Any) -> Any:
            return self._run_worker(worker, **options)

        WorkerProcess.start, WorkerProcess._bootstrap = start, bootstrap

    def v2_playbook_on_stats(self, stats: object) -> None:
        self._charge_latest_worker()

    def _charge_latest_worker(self) -> None:
        if self._latest:
            worker, cpu_before = self._latest
            _record("main", worker, time.process_time() - cpu_before)

    def _start_worker(self, worker: WorkerProcess) -> None:
        self._charge_latest_worker()
        self._latest = (worker, time.process_time())
        self._number += 1
        _start(worker)

    def _run_worker(self, worker: WorkerProcess, **options: Any) -> Any:
        if self._profile:
            self._profile.stop()
        profile = _Profile() if _PROFILES else None
        status = _bootstrap(worker, **options)
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        _record("worker", worker, time.process_time() + children.ru_utime + children.ru_stime)
        if profile:
            action = re.sub(r".*\.", "", worker._task.action)
            profile.save(f"{self._number:02}-{worker._host.name}-{action}")
        return status
