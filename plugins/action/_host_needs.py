# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _host_needs."""

from __future__ import annotations

from ..module_utils._base.errors import OptionError
from ..module_utils._protocol._host_needs import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._host_needs import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, unreadable_lists
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._lifecycle.provisioning import host_preparation


class ActionModule(LifecycleAction):
    """Find out whether a host needs the library for secret sharing."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    def _run_entry_file(self, _task: ControllerTask[Options]) -> TaskResult:
        try:
            scope = unreadable_lists.open_scope(self._templar, self._variables)
        except OptionError:  # provision reports it, and checks the library again before it generates a key
            return {"changed": False, "needs_secret_sharing": False}
        return {"changed": False, "needs_secret_sharing": host_preparation.needs_secret_sharing(scope)}
