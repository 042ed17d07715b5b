# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of acme_order."""

from __future__ import annotations

from ..modules.acme_order import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.acme_order import run


class ActionModule(LifecycleAction):
    """Order certificates from an ACME server."""

    _requires_connection = False
    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.ISSUED_CERTIFICATE,))
    process = staticmethod(run)
