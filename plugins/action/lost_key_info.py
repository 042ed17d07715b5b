# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of lost_key_info."""

from __future__ import annotations

from ..module_utils._protocol.common import TaskResult
from ..modules.lost_key_info import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.lost_key_info import run


class ActionModule(LifecycleAction):
    """Report which archived keys of a host are lost."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    process = staticmethod(run)
    vault_required = True
    only_reads_vault = True

    def _run_and_catch_errors(self) -> TaskResult:
        self._take_mistakes()
        return super()._run_and_catch_errors()
