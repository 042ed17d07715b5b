# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of private_key_info."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from ..module_utils._base import option_specs
from ..module_utils._base.errors import OptionError
from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.private_key_info import Options
from ..modules.private_key_info import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, validation
from ..plugin_utils._ansible.audit_variables import AuditVariables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.disk_variable import DiskVariable
from ..plugin_utils._ansible.failures import Failure
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._ansible.module_runner import require_evaluated
from ..plugin_utils._custody.disks import declared_disks
from ..plugin_utils._oversight.host_survey import search_scope
from ..plugin_utils._tasks.private_key_info import run

#: The option ``search`` in a validation error: ``search.max_file`` or ``found in 'search'``.
_SEARCH_OPTION = re.compile(r"(?<![\w./])search(?=\.\w)|(?<=found in ')search\b|(?<=found in )search\b")


class ActionModule(LifecycleAction):
    """Report public information and usage evidence for private keys."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    only_reads_vault = True
    #: Whether the role audit turns a failure into a finding, so that the host continues.
    _reports_finding = False

    @property
    def _ignores_failure(self) -> bool:
        return self._reports_finding or super()._ignores_failure

    def _run_and_catch_errors(self) -> TaskResult:
        """For the role audit, first validate the host's variables, and tell the role what else the host needs."""
        self._take_mistakes()
        if not self._user_options.get("_for_audit"):
            return super()._run_and_catch_errors()

        variables = AuditVariables(self._templar, self._variables)
        try:
            variables.validate_all()
            if not variables.can_evaluate_keys():
                require_evaluated(self._user_options)  # reports the cause
        except OptionError as error:
            # The role fails the host because this result lacks ``_audit``.
            return self._finish(self._add_failure_context(Failure.of_error(error).build_result()))
        self._reports_finding = True
        result = super()._run_and_catch_errors()
        return {**result, "_audit": {"steps": variables.list_steps()}}

    def _validate_options(self) -> dict[str, Any]:
        self._user_options = search_scope.drop_other_options(self._user_options, bool(self._mistakes))
        try:
            return super()._validate_options()
        except OptionError as error:
            if not self._reports_finding or not _SEARCH_OPTION.search(str(error)):
                raise
            raise OptionError(_SEARCH_OPTION.sub("keyops_audit_search", str(error))) from error

    def _open_vault(self, name: str, options: dict[str, Any] | None) -> Any:
        """Open the vault only for ``volumes``: one from ``module_defaults`` may not exist yet."""
        if self._user_options.get("volumes") is None:
            return None
        return super()._open_vault(name, options)

    def _sum_configured_waits(self, options: Mapping[str, Any]) -> int:
        search = options.get("search")
        return int(search["max_seconds"]) if search else 0

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        volumes = task.params["volumes"]
        name = volumes["declared_as"] if volumes else None
        if not name or not self._variables.get(name):
            return run(task)

        # Credentials are not evaluated, because an auditor may not have them.
        items = DiskVariable(self._templar, self._variables, name).read_without_credentials()
        validated, _advice = validation.read({name: option_specs.DISKS["disks"]}, {name: items})
        declared_disks.validate(validated[name])
        return run(task, validated[name])
