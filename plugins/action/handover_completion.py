# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of handover_completion."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.modules.handover_completion import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.handover_completion import run


class ActionModule(LifecycleAction):
    """Complete the handover of a departing agent's shares to their successors."""

    argument_spec = ARGUMENT_SPEC
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
