# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of vault_migration."""

from __future__ import annotations

from typing import Any

from ..modules.vault_migration import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._state.vault.named import NamedVault, describe_address
from ..plugin_utils._state.vault.open import open_vault
from ..plugin_utils._tasks.vault_migration import run


class ActionModule(LifecycleAction):
    """Migrate the entire content of a vault to another vault."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.COPIED_ARCHIVE,), policy=(guards.COPIED_SHARES,))
    recorded = ("head",)
    process = staticmethod(run)
    _requires_connection = False

    def _open_vault(self, name: str, options: dict[str, Any] | None) -> NamedVault:
        # A mistyped source must not count as an empty vault, but the destination is usually new.
        is_destination = name == "destination"
        if is_destination and options:
            options = {**options, "create": True}
        vault = open_vault(options, self._is_check_mode, may_create=is_destination)
        return NamedVault(vault, name, describe_address(options or {}))
