# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_archive."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.modules.key_archive import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.vault_guard import VaultGuard
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.key_archive import run


class ActionModule(LifecycleAction):
    """Archive nonsigning keys so that only a quorum of recovery agents can recover them."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.ARCHIVING,))
    process = staticmethod(run)
    vault_guard = VaultGuard
    vault_required = True
    may_make_vault = True
