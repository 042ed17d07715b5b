# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of private_key."""

from __future__ import annotations

from ..modules.private_key import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.private_key import run


class ActionModule(LifecycleAction):
    """Generate, replace or remove private keys that are bound to one usage."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(
        destroys=(guards.DECRYPTION_KEY, guards.TOKEN_KEY, guards.SIGNING_KEY, guards.WAIVED_KEY),
        policy=(guards.KEY, guards.WAIVER, guards.LATER_ARCHIVE),
    )
    vault_guard = VaultGuard
    may_make_vault = True
    process = staticmethod(run)
