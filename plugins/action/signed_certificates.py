# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of signed_certificates."""

from __future__ import annotations

from typing import Any

from ..modules.signed_certificates import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._certificates import absent_cas
from ..plugin_utils._tasks.signed_certificates import run


class ActionModule(LifecycleAction):
    """Sign CSRs with a CA's key."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.CA_KEY, guards.ISSUED_CERTIFICATE))
    process = staticmethod(run)
    accepts_read_only_vault = True
    accepts_missing_vault = True

    def _validate_options(self) -> dict[str, Any]:
        params = super()._validate_options()
        return absent_cas.apply_defaults(params, self._user_options)
