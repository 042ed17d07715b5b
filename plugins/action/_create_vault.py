# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _create_vault."""

from __future__ import annotations

from typing import Any

from ..module_utils._base.errors import OptionError
from ..modules._create_vault import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._state.vault import backends
from ..plugin_utils._tasks._create_vault import run


class ActionModule(LifecycleAction):
    """Create a SQLite vault, unless it exists."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    process = staticmethod(run)
    vault_required = True
    only_reads_vault = True
    accepts_missing_vault = True
    _requires_connection = False

    def _open_vault(self, name: str, options: dict[str, Any] | None) -> Any:
        """Return the vault, or a stand-in for a missing one, which the entry file then creates."""
        if options and backends.select(options) is backends.OPENBAO:
            raise OptionError(
                "vault: to prepare a server, set keyops_vault_admin to it, with an administrator's credential"
            )
        return super()._open_vault(name, options and {**options, "create": True})
