# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_archive."""

from __future__ import annotations

from typing import Any

from ..module_utils._protocol.common import TaskResult
from ..modules.key_archive import ARGUMENT_SPEC
from ..plugin_utils._ansible import expected_heads, guards, late_warnings, unreadable_lists
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.failures import Failure
from ..plugin_utils._ansible.host_reply import HostFailed
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._ansible.variable_scope import VariableScope
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._lifecycle.operations import undeclared_warnings
from ..plugin_utils._tasks.key_archive import run

# Ansible's main process loads an action before it forks the task's workers, which run no exit handler.
late_warnings.display_at_exit()


class ActionModule(LifecycleAction):
    """Archive nonsigning keys so that only a quorum of recovery agents can recover them."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.ARCHIVING,))
    process = staticmethod(run)
    vault_guard = VaultGuard
    vault_required = True
    may_make_vault = True

    @property
    def _only_warns(self) -> bool:
        """Whether the role has no key to archive. The task then only checks the undeclared keys, and never fails."""
        return bool(self._user_options.get("_registers_declared")) and not self._user_options.get("keys")

    def _may_create_vault(self) -> bool:
        return not self._only_warns

    def _run_and_catch_errors(self) -> TaskResult:
        self._take_mistakes()
        result = self._archive_or_warn()
        if not self._mistakes:
            return result
        failures = [*self._mistakes.values(), Failure.find(result)]
        joined = Failure.join([failure for failure in failures if failure])
        return {**result, **joined.build_result()} if joined else result

    def _archive_or_warn(self) -> TaskResult:
        if not self._only_warns:
            return super()._run_and_catch_errors()
        self.only_reads_vault = True
        self.accepts_missing_vault = True
        result = super()._run_and_catch_errors()
        if not result.get("failed"):
            return result
        undeclared_warnings.report_failure(HostFailed(result))
        return {"changed": False, "results": []}

    def _run_entry_file(self, task: ControllerTask[Any]) -> TaskResult:
        expected_heads.report_rollback(task.vault)
        if not task.params["_registers_declared"]:
            return run(task)
        # Not at the top: the schema of keyops_keys is slow to load, and only the role needs it here.
        from ..plugin_utils._custody.archive import key_locations
        from ..plugin_utils._items import declarations

        scope = VariableScope(self._templar, self._variables)
        declared = declarations.read(scope.read_items("__keyops_keys", declarations.SELECTING_OPTIONS))
        coverages = [item.coverage for item in declared]
        listed = declarations.read(unreadable_lists.list_passed_over(self._templar, self._variables))
        late_warnings.note_declared(task.host, [*declared, *listed])
        try:
            result = run(task, key_locations.list_signing_files(declared), coverages)
        except HostFailed as error:
            if error.result.get("results"):  # only some keys have failed
                self._describe_items(task, scope)
            raise
        self._describe_items(task, scope)
        return result

    def _describe_items(self, task: ControllerTask[Any], scope: VariableScope) -> None:
        """Describe the role's items in the vault, including those of signing keys."""
        if self._only_warns:
            return
        # Not at the top: the schema of keyops_keys is slow to load, and only the role needs it here.
        from ..plugin_utils._ansible import item_origins
        from ..plugin_utils._items import declarations
        from ..plugin_utils._lifecycle.declaration import described_items

        evaluated = declarations.read([*task.params["keys"], *task.params["other_keys"]])
        with_passphrase = {item.coverage for item in evaluated if item.written.get("passphrase")}
        public = item_origins.read_public_items(scope, "__keyops_keys")
        usable = [item for item in public if item.declaration.key not in self._mistakes]
        findings = described_items.Findings(usable, with_passphrase)
        described_items.record(task.describe_host(), findings, item_origins.read(self._templar, self._variables))
