# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of signed_certificates."""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileMissing
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.modules.signed_certificates import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import declared_cas, guards
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import absent_cas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.signed_certificates import run

#: The role provision sets this variable while it obtains certificates.
_IN_PROVISION = "__keyops_ca_round"


class ActionModule(LifecycleAction):
    """Sign CSRs with a CA's key."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.CA_KEY, guards.ISSUED_CERTIFICATE))
    process = staticmethod(run)
    accepts_read_only_vault = True
    accepts_missing_vault = True

    def _validate_options(self) -> dict[str, Any]:
        params = super()._validate_options()
        return absent_cas.apply_defaults(params, self._user_options)

    def _run_entry_file(self, task: ControllerTask[Any]) -> TaskResult:
        try:
            return self.process(task)
        except HostFailed as error:
            if _IN_PROVISION not in self._variables or error.result.get("error_class") != FileMissing.__name__:
                raise
            cas = declared_cas.DeclaredCas(self._templar, self._variables, task.transport == "local", task.lockstep)
            cause = cas.explain_missing(declared_cas.build_address(task.host, task.params["key"]))
            if cause is None or task.params["certificate"] not in str(error.result.get("msg")):
                raise
            raise FileMissing(f"the CA certificate {task.params['certificate']} does not exist: {cause}") from error
