# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of revoked_certificates."""

from __future__ import annotations

from typing import Any

from ..modules.revoked_certificates import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._certificates import absent_cas
from ..plugin_utils._tasks.revoked_certificates import run


class ActionModule(LifecycleAction):
    """Revoke certificates with a CA's key, and keep its CRL current."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.REVOCATION,))
    process = staticmethod(run)
    accepts_missing_vault = True
    reports_missing_vault = True
    fails_if_unreachable = True

    def _validate_options(self) -> dict[str, Any]:
        params = super()._validate_options()
        self.accepts_read_only_vault = params["days"] is None  # a revocation must work with a read-only vault
        return absent_cas.apply_defaults(params, self._user_options)
