# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of provisioned_keys."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from types import MappingProxyType
from typing import Any

from ..module_utils._protocol.common import ErrorRow, TaskResult
from ..modules.provisioned_keys import ARGUMENT_SPEC
from ..plugin_utils._ansible import fact_names, guards, item_origins, run_files
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.declared_cas import DeclaredCas
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.disks.disk_guard import DiskVaultGuard
from ..plugin_utils._items import declarations, unknown_names
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._lifecycle.declaration import declared_keys
from ..plugin_utils._tasks.provisioned_keys import run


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
    _declared: list[Declaration]
    #: By key reference, the names that come from the host's facts.
    _names: Mapping[str, unknown_names.Names] = MappingProxyType({})

    def run(self, tmp: Any = None, task_vars: dict[str, Any] | None = None) -> TaskResult:
        """Provision the keys, and add what the role's later tasks need."""
        result = super().run(tmp, task_vars)
        unknown_names.add_to_rows(result.get("certified", {}).get("waiting", ()), self._names)
        return result

    def _may_create_vault(self) -> bool:
        """Allow creating a missing vault only if there are keys to generate or archive, as the single modules do."""
        return any(self._user_options.get(name) for name in ("generate", "archive", "disks"))

    def _validate_options(self) -> dict[str, Any]:
        declared = declarations.read_leniently(self._user_options.get("keys"))  # ``expand`` refuses anything else
        self._names = self._gather_names(declared)
        self._declared = fact_names.fill(declared, self._names)
        self._user_options = declared_keys.expand(self._user_options, self._declared, skips_refused=True)
        return super()._validate_options()

    def _run_entry_file(self, task: ControllerTask[Any]) -> TaskResult:
        cas = DeclaredCas(self._templar, self._variables, task.transport == "local", task.lockstep)
        read_origin = partial(item_origins.read, self._templar, self._variables)
        result = run(
            task, self._declared, cas if self._declared else None, read_origin, self._find_undeclared_root(task)
        )
        if any(item["format"] == "age" for item in task.params["generate"]):
            # Only age keys have this result. It is a fact, so that other hosts and later plays can read it
            # without a further task on every host.
            result["ansible_facts"] = {"keyops_age_recipients": self._add_earlier_recipients(task, result)}
        return result

    def _find_undeclared_root(self, task: ControllerTask[Any]) -> ErrorRow | None:
        scope = task.params["_trust_scope"]
        if scope is None:
            return None
        # Not at the top: most hosts have no ca_file or crl_file.
        from ..plugin_utils._lifecycle.trust import members

        return members.find_undeclared_root(self._templar, self._variables, task.transport == "local", scope)

    def _add_earlier_recipients(self, task: ControllerTask[Any], result: TaskResult) -> dict[str, list[str]]:
        """Return the recipients of the task's age identities, and of the host's others from earlier in the run."""
        name = f"age recipients {task.host}"
        own_keys = {item["key"] for item in task.params["generate"]}
        earlier = run_files.read(name) or {}
        recipients = {key: value for key, value in earlier.items() if key not in own_keys}
        recipients.update(result["archived"].get("recipients", {}))
        run_files.write(name, recipients)
        return recipients
