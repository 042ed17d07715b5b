# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _plan_batches."""

from __future__ import annotations

from ..module_utils._protocol._plan_batches import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._plan_batches import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, required_hosts, scheduled_run
from ..plugin_utils._ansible.ansible_internals import iterate_host_variables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._lifecycle.batches import host_ties, planning
from ..plugin_utils._lifecycle.batches.notify_files import NotifyFiles
from ..plugin_utils._lifecycle.batches.timetable import Timetable
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Divide the hosts of a scheduled job into batches."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        run = scheduled_run.read(self._variables)
        active = set(self._variables["ansible_play_hosts"])
        targets = required_hosts.list_targets("hosts", self._describe_run(()))
        hosts = [host for host in targets if host in active]

        timetable = Timetable()
        if run and hosts and all(map(_fits_in_pattern, hosts)):  # otherwise all hosts form one batch
            timetable = self._plan(hosts, planning.read_history(run.history_file))
            timetable.batch_start = run.measure_elapsed()
        timetable.save()
        return {"changed": False, "hosts": timetable.list_hosts()}

    def _plan(self, hosts: list[str], history: planning.History) -> Timetable:
        reader = host_ties.TieReader(self._templar)
        notify_files = NotifyFiles(self._templar)
        ties = {}
        needs_one_batch = False
        for host, variables, _own in iterate_host_variables(hosts, self._variables):
            ties[host] = reader.read(host, variables)
            needs_one_batch = needs_one_batch or notify_files.needs_all_hosts(host, variables)
        batches = [hosts] if needs_one_batch else planning.plan(ties, history, int(self._variables["ansible_forks"]))
        if len(batches) > 1:
            notify_files.report_gaps()
        compared_hosts = [host for host in hosts if host_ties.UNARCHIVED_KEYS in ties[host]]
        return Timetable(batches, compared_hosts, follows_short_run=bool(history.unvisited))


def _fits_in_pattern(host: str) -> bool:
    """Return whether a name keeps its meaning and position in a comma-separated host pattern."""
    return "," not in host and host == host.strip() and not host.startswith(("!", "&"))
