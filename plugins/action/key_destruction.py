# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_destruction."""

from __future__ import annotations

from ..modules.key_destruction import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.key_destruction import run


class ActionModule(LifecycleAction):
    """Destroy archived keys after their recovery agents have approved."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.ARCHIVE,), policy=(guards.DESTRUCTION,))
    path_options = ("certificate", "signing_key")
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
