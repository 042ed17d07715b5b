# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of host_retirement."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.modules.host_retirement import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.vault_guard import VaultGuard
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.host_retirement import run


class ActionModule(LifecycleAction):
    """Check that a host can be retired, and record its retirement."""

    argument_spec = ARGUMENT_SPEC
    process = staticmethod(run)
    vault_guard = VaultGuard
    vault_required = True
