# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of escrow_deposit."""

from __future__ import annotations

from ..modules.escrow_deposit import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.escrow_deposit import run


class ActionModule(LifecycleAction):
    """Write a deposit for an escrow agency."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.DEPOSIT,), policy=(guards.COPIED_SHARES,))
    path_options = ("signing_key", "dest")
    recorded = ("digest",)
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
