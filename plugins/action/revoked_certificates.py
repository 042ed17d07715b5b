# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of revoked_certificates."""

from __future__ import annotations

from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.modules.revoked_certificates import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    ca_inventory,
    controller_paths,
    guards,
    validation,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ca_inventory import CaInventory, InventoryCa
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import absent_cas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.revoked_certificates import report_to_members, run
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._trust import ca_reports


class ActionModule(LifecycleAction):
    """Revoke certificates with a CA's key, and keep its CRL current."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.REVOCATION,))
    process = staticmethod(run)
    accepts_missing_vault = True
    fails_if_unreachable = True

    def _validate_options(self) -> dict[str, Any]:
        params = super()._validate_options()
        self.accepts_read_only_vault = params["days"] is None  # a revocation must work with a read-only vault
        return absent_cas.apply_defaults(params, self._user_options)

    def _run_entry_file(self, task: ControllerTask[Any]) -> TaskResult:
        if ca_reports.VISIT not in self._variables:
            return super()._run_entry_file(task)
        ca_inventory.refuse_facts(self._variables, (ca_reports.VISIT,))
        visit = self._variables[ca_reports.VISIT]
        ca = InventoryCa(**visit["ca"])
        read_secrets = partial(self._read_secrets, ca) if visit["renews"] else None
        return report_to_members(task, ca, visit["topic"], read_secrets)

    def _read_secrets(self, ca: InventoryCa) -> dict[str, Any]:
        """Return the validated options that open a CA's key, which may be in another host's variables."""
        secrets = CaInventory(self._templar, self._variables, is_local=False).read_secrets(ca)
        params, _warnings = validation.read({name: ARGUMENT_SPEC[name] for name in secrets}, secrets)
        if not ca.host:
            params["key"] = controller_paths.resolve(params["key"])
        return params
