# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of vault_merge."""

from __future__ import annotations

from ..modules.vault_merge import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.vault_merge import run


class ActionModule(LifecycleAction):
    """Merge agents' signed statements from a copy of the vault."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.COPIED_SHARES,))
    path_options = ("copy",)
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False

    def _may_create_vault(self) -> bool:
        """Create a missing vault only to accept it as a new one."""
        return bool(self._user_options.get("accept_new_vault"))
