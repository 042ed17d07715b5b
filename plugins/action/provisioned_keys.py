# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of provisioned_keys."""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.modules.provisioned_keys import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.declared_cas import DeclaredCas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._declaration import declared_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._disks.disk_guard import DiskVaultGuard
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.provisioned_keys import run


class ActionModule(LifecycleAction):
    """Generate, archive and certify the keys of a host in one task."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(
        destroys=(guards.DECRYPTION_KEY, guards.KEYSLOT, guards.TOKEN_KEY, guards.SIGNING_KEY, guards.WAIVED_KEY),
        policy=(
            guards.KEY,
            guards.WAIVER,
            guards.LATER_ARCHIVE,
            guards.ARCHIVING,
            guards.CSR,
            guards.CA_KEY,
            guards.CERTIFICATE,
        ),
    )
    vault_guard = DiskVaultGuard
    presumes_vault = True

    #: The option ``keys``, which validation replaces with one list for each module.
    _declared: list[object]

    def _may_create_vault(self) -> bool:
        """Allow creating a missing vault only if there are keys to generate or archive, as the single modules do."""
        return any(self._user_options.get(name) for name in ("generate", "archive", "disks"))

    def _validate_options(self) -> dict[str, Any]:
        self._declared = self._user_options.get("keys") or []
        self._user_options = declared_keys.expand(self._user_options, self._warn)
        return super()._validate_options()

    def _run_entry_file(self, task: ControllerTask[Any]) -> TaskResult:
        cas = DeclaredCas(self._templar, self._variables, task.transport == "local", task.lockstep)
        result = run(task, self._declared, cas if self._declared else None)
        if any(item["format"] == "age" for item in task.params["generate"]):
            # A released result that only age keys have. It is a fact, so that other hosts and later plays can read it
            # without a further task on every host.
            result["ansible_facts"] = {"keyops_age_recipients": result["archived"].get("recipients", {})}
        return result
