# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of hsm_token."""

from __future__ import annotations

from typing import Any

from ..modules.hsm_token import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._tasks.hsm_token import run


class ActionModule(LifecycleAction):
    """Initialise PKCS#11 tokens and set their PINs."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.TOKEN_IN_USE, guards.TOKEN_CONTENT), policy=())
    process = staticmethod(run)
    vault_guard = VaultGuard
    only_reads_vault = True
    accepts_missing_vault = True

    def _validate_options(self) -> dict[str, Any]:
        """Return the options, without a vault that the task does not need: it may come from ``module_defaults``."""
        params = super()._validate_options()
        if params["protected_keys"] is None:
            params["vault"] = None
        return params
