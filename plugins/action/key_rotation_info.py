# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_rotation_info."""

from __future__ import annotations

from ..modules.key_rotation_info import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.key_rotation_info import run


class ActionModule(LifecycleAction):
    """Report which keys are due for rotation, and the progress of each rotation."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    process = staticmethod(run)
    vault_guard = VaultGuard
    accepts_missing_vault = True
