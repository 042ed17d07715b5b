# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_certificate."""

from __future__ import annotations

from ..modules.key_certificate import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.key_certificate import run


class ActionModule(LifecycleAction):
    """Validate and install certificates for private keys."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.CA_KEY, guards.CERTIFICATE))
    process = staticmethod(run)
    vault_guard = VaultGuard
    presumes_vault = True
