# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of recovery_request."""

from __future__ import annotations

from typing import Any

from ..modules.recovery_request import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._lifecycle.declaration import requested_keys
from ..plugin_utils._tasks.recovery_request import run


class ActionModule(LifecycleAction):
    """Request the recovery of archived keys."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.REQUEST,))
    policy_only_warns = True
    path_options = ("letters_dir",)
    recorded = ("request_id",)
    process = staticmethod(run)
    vault_required = True

    def _validate_options(self) -> dict[str, Any]:
        """Return the options with the PINs in ``keys``, so that the host receives only those that it needs."""
        params = super()._validate_options()
        if params["keys"] and params["pins_from"]:
            params["keys"] = requested_keys.add_pins(params["keys"], params["pins_from"])
        params["pins_from"] = None
        return params
