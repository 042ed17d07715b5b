# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of issuer_revocation."""

from __future__ import annotations

from ..modules.issuer_revocation import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.issuer_revocation import run


class ActionModule(LifecycleAction):
    """Revoke certificates at an issuer of any kind."""

    _requires_connection = False
    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.REVOCATION,))
    process = staticmethod(run)
    accepts_read_only_vault = True
    accepts_missing_vault = True
    reports_missing_vault = True
