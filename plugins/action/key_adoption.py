# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_adoption."""

from __future__ import annotations

from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.key_adoption import Options
from ..modules.key_adoption import ARGUMENT_SPEC
from ..plugin_utils._ansible import declared_cas, guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._ansible.variable_scope import VariableScope
from ..plugin_utils._certificates import issuer_settings, issuers
from ..plugin_utils._certificates.issuer_kinds import registry
from ..plugin_utils._certificates.issuer_kinds.issuer import Issuer
from ..plugin_utils._state.vault.contract import Vault
from ..plugin_utils._tasks.key_adoption import run


class ActionModule(LifecycleAction):
    """Write a host's existing keys as keyops_keys, for review."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("adopt_dir",)
    _requires_connection = False
    accepts_missing_vault = True
    only_reads_vault = True

    def _run_entry_file(self, task: ControllerTask[Options, Vault | None]) -> TaskResult:
        return run(task, self._read_issuer())

    def _read_issuer(self) -> Issuer | None:
        """Return ``keyops_issuer`` with only the settings that locate its CA, since an auditor may lack its secrets."""
        scope = VariableScope(self._templar, self._variables)
        option = scope.expand(self._variables.get("keyops_issuer"), "keyops_issuer")
        if not option:
            return None
        settings = declared_cas.expand_settings(scope, option)
        if settings is None:  # only an authority is asked
            return type(registry.load(option))({})
        located = scope.evaluate(issuer_settings.select(settings, ("host", "key", "certificate")), "keyops_issuer")
        return registry.load(issuers.validate_issuer(declared_cas.build_issuer(located), "keyops_issuer"))
