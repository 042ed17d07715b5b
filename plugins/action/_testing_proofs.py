# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _testing_proofs."""

from __future__ import annotations

from ..modules._testing_proofs import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks._testing_proofs import run


class ActionModule(LifecycleAction):
    """Sign the proofs of the throwaway agents of the role testing."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    process = staticmethod(run)
    vault_required = True
    _requires_connection = False
