# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of archive_status."""

from __future__ import annotations

from ..modules.archive_status import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.vault_actions import VaultInfoAction
from ..plugin_utils._tasks.archive_status import run


class ActionModule(VaultInfoAction):
    """Report whether archived keys can be recovered today."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("dest",)
    process = staticmethod(run)
    presumes_vault = False
