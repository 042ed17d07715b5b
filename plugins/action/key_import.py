# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_import."""

from __future__ import annotations

from ..modules.key_import import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.key_import import run


class ActionModule(LifecycleAction):
    """Archive the encryption keys in a directory of PKCS#12 files, for many owners."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.ARCHIVING,))
    path_options = ("report",)
    process = staticmethod(run)
    vault_guard = VaultGuard
    vault_required = True
    may_make_vault = True
