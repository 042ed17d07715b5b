# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of share_takeover."""

from __future__ import annotations

from ..modules.share_takeover import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.share_takeover import run


class ActionModule(LifecycleAction):
    """Take over the shares of a departing recovery agent."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.AGENT_SHARES,))
    process = staticmethod(run)
    vault_required = True
