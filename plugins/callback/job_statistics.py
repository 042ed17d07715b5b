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
  - For the playbook C(people), it has the numbers of people who are listed, have a change or have a problem.
  - Only numbers, key references and one digest are read from the results of M(keyops.lifecycle.key_archive),
    M(keyops.lifecycle.disk_keys), M(keyops.lifecycle.provisioned_keys), M(keyops.lifecycle.private_key),
    M(keyops.lifecycle.rotated_keys), M(keyops.lifecycle.fleet_audit) and M(keyops.lifecycle.lifecycle_log_info).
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

from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

from ..plugin_utils._ansible.ansible_internals import get_callback_host, unpack_callback_result
from ..plugin_utils._ansible.job_statistics import Statistics, name_counted_module


class CallbackModule(CallbackBase):
    """Count finished tasks, and write the file after each counted one, so that a killed run leaves its statistics."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "keyops.lifecycle.job_statistics"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self, *arguments: Any, **options: Any) -> None:
        """Initialize the Ansible callback with empty statistics."""
        super().__init__(*arguments, **options)
        self._statistics = Statistics()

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
        self._statistics.finish(stats.failures, stats.dark)
        self._write_statistics()

    def _record_failure(self, result: Any) -> None:
        self._statistics.take_failure(get_callback_host(result))
        self._write_statistics()

    def _count_task_result(self, result: Any, status: dict[str, Any] | None = None) -> None:
        """If a task has worked on keys or verified the event log, count its result and rewrite the statistics file.

        ``status`` has the flag ``failed`` or ``unreachable`` to add to the result.
        """
        task, returned = unpack_callback_result(result)
        outcome = {**returned, **(status or {})}
        action = name_counted_module(getattr(task, "resolved_action", None) or task.action)
        check_mode = bool(task.check_mode)
        has_counts = self._statistics.take(action, outcome, task.args or {}, check_mode)
        has_keys = self._statistics.take_keys(get_callback_host(result), action, outcome, check_mode)
        has_people = self._statistics.take_people(get_callback_host(result), action, outcome)
        if has_counts or has_keys or has_people:
            self._write_statistics()

    def _write_statistics(self) -> None:
        """Write the statistics to the file that the option ``path`` names, if it is set."""
        path = self.get_option("path")
        if path:
            self._statistics.write(Path(path))
