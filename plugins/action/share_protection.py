# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of share_protection."""

from __future__ import annotations

from ..modules.share_protection import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.share_protection import run


class ActionModule(LifecycleAction):
    """Add the post-quantum layer to existing shares."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.COPIED_SHARES,))
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
