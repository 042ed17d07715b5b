# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_rotation."""

from __future__ import annotations

from ..modules.key_rotation import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.key_rotation import run


class ActionModule(LifecycleAction):
    """Replace keys with their successors."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.TOKEN_KEY, guards.SIGNING_KEY), policy=(guards.CERTIFICATE,))
    process = staticmethod(run)
    vault_guard = VaultGuard
    presumes_vault = True
