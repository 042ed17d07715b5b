# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _finish_run."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from ..module_utils._protocol._finish_run import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._finish_run import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.ansible_internals import evaluate
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._lifecycle.batches import timetable
from ..plugin_utils._oversight.report import job_artifact, job_result, play_hosts, summary
from ..plugin_utils._workflows.validation import inventory_mistakes
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Report how a playbook has ended."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        options = task.params
        result: TaskResult = {"changed": False}
        postponed = self._close_timetable() if options["after_batches"] == "scheduled" else []
        own_name = self._variables["inventory_hostname"]
        active = self._variables["ansible_play_hosts"]
        everyone = self._variables["ansible_play_hosts_all"]
        # Under such a strategy, run_once is ignored. Each host then has its own summary, and the last does the rest.
        runs_alone = self._lets_hosts_run_ahead()
        is_last = not runs_alone or job_artifact.note_finished_host(own_name, active)
        needs_all = options["result_of"] not in job_result.OF_ONE_HOST
        names = everyone if is_last and needs_all else [own_name]
        hosts = play_hosts.read(self._variables, names, options["after_batches"])
        own = next(host for host in hosts if host.name == own_name)

        if is_last and options["warns_of_mistakes"]:
            for warning in inventory_mistakes.list_closing_warnings(self._read_play_hosts()):
                self._warn(warning)  # at once, so that the summary comes last
        if options["steps"]:
            summarized = [own] if runs_alone else hosts
            result["msg"] = summary.format_summary(summarized, options["steps"], task.check_mode, postponed)
            self._show_report(result["msg"])
        if is_last and options["result_of"]:
            for_play = replace(own, has_failed=len(active) < len(everyone))
            read_variable = partial(evaluate, self._templar, self._variables)
            job = job_result.read(options["result_of"], hosts, for_play, read_variable)
            job.add_postponed(postponed)
            result.update(job_artifact.finish(job, options["is_part"]))
        return result

    def _close_timetable(self) -> list[str]:
        """Count the hosts of all scheduled batches as hosts of this play, and return the postponed ones."""
        planned = timetable.load()
        timetable.discard()
        if planned.batches:
            active = {*self._variables["ansible_play_hosts"], *planned.succeeded_hosts}
            self._variables = {
                **self._variables,
                "ansible_play_hosts": sorted(active),
                "ansible_play_hosts_all": planned.list_started_hosts(),
            }
        return planned.postponed_hosts
