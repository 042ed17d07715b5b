# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _check_duty."""

from __future__ import annotations

from ..modules._check_duty import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.vault_actions import VaultInfoAction
from ..plugin_utils._tasks._check_duty import run


class ActionModule(VaultInfoAction):
    """Check that a credential has the rights of a duty."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    process = staticmethod(run)
