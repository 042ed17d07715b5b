# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of deposit_receipt."""

from __future__ import annotations

from ..modules.deposit_receipt import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.deposit_receipt import run


class ActionModule(LifecycleAction):
    """Verify and store an escrow agency's receipt for a deposit."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("receipt",)
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
