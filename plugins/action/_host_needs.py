# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _host_needs."""

from __future__ import annotations

from ..module_utils._protocol._host_needs import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._host_needs import ARGUMENT_SPEC
from ..plugin_utils._ansible import fact_names, guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._ansible.variable_scope import VariableScope
from ..plugin_utils._provisioning import host_preparation


class ActionModule(LifecycleAction):
    """Find out whether a host needs the library for secret sharing."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    def _run_entry_file(self, _task: ControllerTask[Options]) -> TaskResult:
        scope = VariableScope(self._templar, fact_names.mark(self._templar, self._variables))
        return {"changed": False, "needs_secret_sharing": host_preparation.needs_secret_sharing(scope)}
