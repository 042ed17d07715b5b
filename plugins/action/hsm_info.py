# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of hsm_info."""

from __future__ import annotations

from typing import Any

from ..module_utils._base.errors import TokenMissing
from ..module_utils._protocol.common import TaskResult
from ..modules.hsm_info import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.declared_issuers import DeclaredIssuers
from ..plugin_utils._ansible.host_reply import HostFailed
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction


class ActionModule(LifecycleAction):
    """Report PKCS#11 tokens, their objects, and the key attributes that they enforce."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Any]) -> TaskResult:
        try:
            return self.process(task)
        except HostFailed as error:
            if not task.params["_skips_offline_tokens"] or error.result.get("error_class") != TokenMissing.__name__:
                raise
            issuers = DeclaredIssuers(self._templar, self._variables)
            online = [item for item in task.params["tokens"] if not issuers.is_offline_token(task.host, item["uri"])]
            if len(online) == len(task.params["tokens"]):
                raise
            return dict(task.send(None, tokens=online).raw)
