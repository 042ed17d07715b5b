# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of lifecycle_log_info."""

from __future__ import annotations

from ..modules.lifecycle_log_info import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.vault_actions import VaultInfoAction
from ..plugin_utils._tasks.lifecycle_log_info import run


class ActionModule(VaultInfoAction):
    """Read and verify the log of lifecycle events."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    recorded = ("head", "valid")
    process = staticmethod(run)
