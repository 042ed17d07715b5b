# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_export."""

from __future__ import annotations

from ..modules.key_export import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.key_export import run


class ActionModule(LifecycleAction):
    """Export private keys to their owners as PKCS#12 or encrypted PKCS#8, by mail, or to a smart card."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.EXPORTED_FILE,), policy=(guards.EXPORT,))
    process = staticmethod(run)
    vault_guard = VaultGuard
