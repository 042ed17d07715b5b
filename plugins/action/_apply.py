# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _apply."""

from __future__ import annotations

from ..modules._apply import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, late_warnings
from ..plugin_utils._roles.routines.apply import Apply
from ..plugin_utils._roles.routines.step_action import StepAction

# Ansible's main process loads an action before it forks the task's workers, which run no exit handler.
late_warnings.display_at_exit()


class ActionModule(StepAction):
    """Take one step of the role apply."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())  # the modules that it runs have their own
    routine_class = Apply
    usual_modules = ("applied_keys",)
