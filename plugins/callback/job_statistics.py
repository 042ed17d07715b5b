# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the statistics of a scheduled job. plugin_utils/_ansible/job_statistics.py does the counting."""

from __future__ import annotations

DOCUMENTATION = r"""
name: job_statistics
type: aggregate
short_description: Write the statistics of a run and the head of the event log to a file
version_added: 1.0.0
description:
  - Writes a JSON file for each run of C(ansible-playbook). It has the numbers of keys that were archived, already
    archived, refused or left pending, the numbers of failed and unreachable hosts, whether the event log verified, and
    the log's head. The runner of the role C(schedule) converts it to metrics.
  - It also names the hosts and keys that failed, including lost keys, and has each key's outcome and its certificate's
    expiry time after a rotation. Of a failing audit, it has the lost keys among the 100 most severe findings.
  - It lists the hosts of the inventory, and states whether the run had a limit.
  - For the role C(apply), it names the hosts that the role has reached, and those on which the role has failed, even if
    the play has rescued or ignored the failure.
  - If the run is terminated, the file names the hosts for which it was waiting.
  - For the playbook C(people), it has the numbers of people who are listed, have a change or have a problem.
  - Only numbers, key references, error classes and a digest are read from the roles C(apply), C(provision), C(rotate)
    and C(people), and from M(keyops.lifecycle.key_archive), M(keyops.lifecycle.disk_keys),
    M(keyops.lifecycle.private_key), M(keyops.lifecycle.fleet_audit) and M(keyops.lifecycle.lifecycle_log_info).
    Tasks with C(no_log) are not counted.
requirements:
  - Enable it with C(callbacks_enabled = keyops.lifecycle.job_statistics), and set O(path).
options:
  path:
    description: Path of the file, which is replaced on each run. If it is not set, nothing is written.
    type: path
    env:
      - name: KEYOPS_JOB_STATISTICS
    ini:
      - section: callback_keyops_job_statistics
        key: path
author:
  - keyops.lifecycle maintainers (@keyops)
"""

import atexit
import io
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

from ..plugin_utils._ansible import run_problems
from ..plugin_utils._ansible.apply_statistics import ApplyStatistics
from ..plugin_utils._ansible.job_statistics import APPLY, Statistics
from ..plugin_utils._oversight.report.host_progress import HostProgress

#: In seconds. Only a run that is killed without notice loses the results since the last write.
_WRITE_INTERVAL = 30


class CallbackModule(CallbackBase):
    """Count finished tasks. Write the file when the run ends or is terminated, and at intervals until then."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "keyops.lifecycle.job_statistics"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self, *arguments: Any, **options: Any) -> None:
        """Initialize the Ansible callback with empty statistics."""
        super().__init__(*arguments, **options)
        self._statistics = Statistics()
        self._progress = HostProgress()
        self._apply = ApplyStatistics()
        self._main_process = os.getpid()
        self._last_write = time.monotonic()
        self._is_prepared = False

    def v2_playbook_on_start(self, playbook: Any) -> None:
        """Prepare to leave complete output and statistics if the run ends early."""
        if self._is_prepared or not self.get_option("path"):
            return
        self._is_prepared = True
        if isinstance(sys.stdout, io.TextIOWrapper):  # Ansible does not flush its output to a file
            sys.stdout.reconfigure(line_buffering=True)
        atexit.register(self._write_statistics)

        def write_and_terminate(signal_number: int, _frame: object) -> None:
            try:
                self._write_statistics()
            finally:
                signal.signal(signal_number, former_handler)
                signal.raise_signal(signal_number)

        former_handler = signal.getsignal(signal.SIGTERM)
        signal.signal(signal.SIGTERM, write_and_terminate)

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Record that the previous play or batch has ended, and which hosts the inventory has."""
        self._progress.end_batch()
        if self._is_prepared:
            variables = play.get_variable_manager().get_vars()
            self._progress.take_inventory(variables["groups"]["all"], is_limited=bool(variables.get("ansible_limit")))

    def v2_playbook_on_no_hosts_matched(self) -> None:
        """Record that a play has no host."""
        self._apply.has_empty_play = True

    def v2_runner_on_start(self, host: Any, task: Any) -> None:
        """Record that the run waits for a host."""
        self._progress.start_task(str(host.get_name()), _name_action(task))

    def v2_runner_on_skipped(self, result: Any) -> None:
        """Record that the run no longer waits for a host."""
        host = str(result.host.get_name())
        action = _name_action(result.task)
        self._progress.skip_task(host, action)
        self._apply.skip_task(host, action, result.result)

    def v2_runner_on_ok(self, result: Any) -> None:
        """Add the result of a task that succeeded on a host to the statistics."""
        self._count_task_result(result)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Add the result of a task that failed on a host to the statistics."""
        self._count_task_result(result, {"failed": True})  # callbacks get results without it
        if not ignore_errors:
            self._record_failure(result)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        """Add the result of a task whose host was unreachable to the statistics."""
        self._count_task_result(result, {"unreachable": True})
        self._record_failure(result)

    def v2_playbook_on_stats(self, stats: Any) -> None:
        """Record the failed and unreachable hosts at the end of the playbook."""
        self._progress.end_batch()
        self._statistics.finish(stats.failures, stats.dark)
        for problem in run_problems.read():
            self._statistics.take_problem(problem.host, problem.place)
        self._write_statistics()

    def _record_failure(self, result: Any) -> None:
        host = str(result.host.get_name())
        self._statistics.take_failure(host, self._progress.is_unreachable(host))
        self._apply.interrupted.update(self._progress.inventory if result.task.run_once else [host])

    def _count_task_result(self, result: Any, status: dict[str, Any] | None = None) -> None:
        """Count a task's result. ``status`` has the flag ``failed`` or ``unreachable`` to add to it."""
        task = result.task
        host = str(result.host.get_name())
        outcome = {**result.result, **(status or {})}
        action = _name_action(task)
        self._progress.end_task(host, action, outcome)
        self._apply.end_task(host, action, str(task.get_name()), outcome)

        check_mode = bool(task.check_mode)
        self._statistics.take(action, outcome, task.args or {}, check_mode)
        self._statistics.take_keys(host, action, outcome, check_mode)
        self._statistics.take_people(host, action, outcome)
        if time.monotonic() - self._last_write >= _WRITE_INTERVAL:
            self._write_statistics()

    def _write_statistics(self) -> None:
        """Write the statistics to the file that the option ``path`` names, if it is set."""
        path = self.get_option("path")
        if path and os.getpid() == self._main_process:  # a worker inherits the signal handler, and outdated statistics
            calls = self._apply.dump(self._statistics.list_hosts_with_failed_keys(APPLY))
            self._statistics.write(Path(path), **self._progress.dump(), **calls)
        self._last_write = time.monotonic()


def _name_action(task: Any) -> str:
    return str(task.resolved_action or task.action)
