# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of disk_keys."""

from __future__ import annotations

from ..modules.disk_keys import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.disks.disk_guard import DiskVaultGuard
from ..plugin_utils._tasks.disk_keys import run


class ActionModule(LifecycleAction):
    """Give LUKS volumes archived recovery keys, and check their keyslots."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.KEYSLOT,), policy=(guards.ARCHIVING,))
    process = staticmethod(run)
    vault_guard = DiskVaultGuard
    vault_required = True
    may_make_vault = True
