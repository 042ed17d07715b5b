# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _finish_run.

1. Read how each host has ended. If the user's tasks may have ended one, leave the rest to the last play: only there
   does Ansible tell such a host from one that has failed.
2. In the last play, account for each host that has not reached the end of the main play.
3. Show the summary, set ``keyops_result``, and return the verdict.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

from ..module_utils._base import messages
from ..module_utils._protocol._finish_run import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._finish_run import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, run_problems, task_messages
from ..plugin_utils._ansible.ansible_internals import evaluate
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._lifecycle.batches import timetable
from ..plugin_utils._oversight.report import job_artifact, job_result, play_hosts, roll_call, summary, verdict
from ..plugin_utils._oversight.report.play_hosts import Host
from ..plugin_utils._workflows.validation import inventory_mistakes
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Report how a playbook has ended."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        options = task.params
        planned = self._close_timetable() if options["after_batches"] == "scheduled" else timetable.Timetable()
        own_name = self._variables["inventory_hostname"]
        active = self._variables["ansible_play_hosts"]
        everyone = self._variables["ansible_play_hosts_all"]
        # Under such a strategy, run_once is ignored. Each host then has its own summary, and the last does the rest.
        runs_alone = self._lets_hosts_run_ahead()
        is_last = not runs_alone or job_artifact.note_finished_host(own_name, active)
        needs_all = options["result_of"] not in job_result.OF_ONE_HOST
        hosts = self._read_hosts_at_end(everyone if is_last and needs_all else [own_name], options)  # 1

        is_closing_play = bool(options["after_batches"] or options["after_play"])
        has_later_play = not is_closing_play and options["searched_hosts"] is None
        is_in_doubt = is_last and has_later_play and _may_be_ended(hosts)
        if is_in_doubt:
            roll_call.leave_open(active)
            if active:  # otherwise Ansible may end the run now
                return {"changed": False}

        result: TaskResult = {"changed": False, "failures": {}}
        if is_closing_play:  # 2
            hosts, result["failures"] = _account_for(hosts, options["result_of"], active, planned.succeeded_hosts)

        own = next(host for host in hosts if host.name == own_name)
        if is_last:  # 3
            self._report_at_end(hosts, options)  # at once, so that the summary comes last
        if options["steps"]:
            summarized = [own] if runs_alone else hosts
            postponed = planned.postponed_hosts
            result["msg"] = summary.format_summary(summarized, options["steps"], task.check_mode, postponed)
            self._show_report(result["msg"])
        if is_last and options["result_of"]:
            for_play = replace(own, has_failed=len(active) < len(everyone))
            result.update(self._publish_result(options["result_of"], hosts, for_play, planned, options["is_part"]))
        if is_last and not is_in_doubt:
            result["verdict"] = self._count_endings(hosts, options, planned.postponed_hosts)
            result["unfinished_hosts"] = [host.name for host in hosts if host.is_unfinished]
            roll_call.close()
        return result

    def _close_timetable(self) -> timetable.Timetable:
        """Count the hosts of all scheduled batches as hosts of this play, and return the timetable."""
        planned = timetable.load()
        timetable.discard()
        if planned.batches:
            active = {*self._variables["ansible_play_hosts"], *planned.succeeded_hosts}
            self._variables = {
                **self._variables,
                "ansible_play_hosts": sorted(active),
                "ansible_play_hosts_all": planned.list_started_hosts(),
            }
        return planned

    def _read_hosts_at_end(self, names: Sequence[str], options: Options) -> list[Host]:
        variables = self._variables
        if options["after_play"]:  # the causes of the failures are noted under that name
            variables = {**variables, "ansible_play_name": options["after_play"]}
        return play_hosts.read(variables, names, options["after_batches"])

    def _report_at_end(self, hosts: Sequence[Host], options: Options) -> None:
        with messages.hold() as closing:
            if options["warns_of_mistakes"]:
                inventory_mistakes.report(self._read_play_hosts())
        self._display_warnings(task_messages.publish({}, closing, self._variables["inventory_hostname"]))
        for host in hosts:
            if host.is_unfinished:
                task_messages.publish({}, [verdict.explain_unfinished()], host.name)

    def _publish_result(
        self, playbook: str, hosts: Sequence[Host], own: Host, planned: timetable.Timetable, is_part: bool
    ) -> TaskResult:
        read_variable = partial(evaluate, self._templar, self._variables)
        job = job_result.read(playbook, hosts, own, read_variable)
        job.add_problems(run_problems.read())
        job.add_postponed(planned.postponed_hosts)
        return job_artifact.finish(job, is_part)

    def _count_endings(self, hosts: Sequence[Host], options: Options, postponed: Sequence[str]) -> dict[str, int]:
        if options["result_of"] == "audit":
            everyone = self._variables["ansible_play_hosts_all"]
            return verdict.count_audited(hosts[0], len(everyone), partial(self._read_hosts_at_end, everyone, options))
        if options["searched_hosts"] is not None:
            return verdict.count_searched(_mark_ended(self._read_hosts_at_end(options["searched_hosts"], options)))
        return verdict.count(hosts, options["steps"], postponed)


def _may_be_ended(hosts: Sequence[Host]) -> bool:
    """Return whether a host has left the play within the user's own tasks, and the last play will look at it."""
    missing = [host.name for host in hosts if host.has_failed]
    call = roll_call.load()
    if not (missing and call.is_open):
        return False
    from ..plugin_utils._roles.routines import progress  # it loads the code of all errands

    return any(progress.is_in_own_tasks(name, call.start) for name in missing)


def _mark_ended(hosts: Sequence[Host]) -> list[Host]:
    """Return the hosts of earlier plays, and mark those that have not returned from the user's own tasks."""
    from ..plugin_utils._roles.routines import progress  # it loads the code of all errands

    start = roll_call.load().start
    return [replace(host, is_unfinished=progress.is_in_own_tasks(host.name, start)) for host in hosts]


def _account_for(
    hosts: Sequence[Host], playbook: str | None, active: Collection[str], succeeded: Collection[str]
) -> tuple[list[Host], dict[str, object]]:
    """Return the hosts as they have really ended, and the failure of each that the last play must still fail."""
    from ..plugin_utils._roles.routines import progress  # it loads the code of all errands

    call = roll_call.load()
    in_doubt = set(active).difference(call.finished_hosts, succeeded)
    accounted = []
    failures: dict[str, object] = {}
    for host in hosts:
        if host.name not in in_doubt or host.failure or host.variables.get("__keyops_batch_succeeded"):
            accounted.append(host)
            continue
        reached = progress.read(playbook, host.name, host.variables, call.start)
        deferred = progress.find_deferred_failure(playbook, host.name, host.variables, call.start)
        ended = verdict.account_for(host, reached, deferred)
        accounted.append(ended)
        if ended.failure:
            failures[host.name] = ended.failure.dump()
    return accounted, failures
