# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _start_result."""

from __future__ import annotations

from ..module_utils._protocol._start_result import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._start_result import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._oversight.report import job_artifact


class ActionModule(LifecycleAction):
    """Count a playbook as failed until it finishes."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    @staticmethod
    def process(task: ControllerTask[Options]) -> TaskResult:
        """Return the failed result as a statistic of the run."""
        return {"changed": False, **job_artifact.start(task.params["result_of"], task.params["is_part"])}
