# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_services."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.modules.key_services import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.key_services import run


class ActionModule(LifecycleAction):
    """Update copies of certificates, and report which services must reload their keys."""

    argument_spec = ARGUMENT_SPEC
    process = staticmethod(run)
    accepts_missing_vault = True
