# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_adoption."""

from __future__ import annotations

from ..modules.key_adoption import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.key_adoption import run


class ActionModule(LifecycleAction):
    """Write a host's existing keys as keyops_keys, for review."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("adopt_dir",)
    process = staticmethod(run)
    _requires_connection = False
    accepts_missing_vault = True
    only_reads_vault = True
