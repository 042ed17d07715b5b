# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of decision_request."""

from __future__ import annotations

from ..modules.decision_request import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.decision_request import run


class ActionModule(LifecycleAction):
    """Ask the agents of archived keys for a decision."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("signing_key",)
    recorded = ("decision_id",)
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
