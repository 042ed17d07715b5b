# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _serve."""

from __future__ import annotations

from ..modules._serve import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._roles.routines.serve import Serve
from ..plugin_utils._roles.routines.step_action import StepAction


class ActionModule(StepAction):
    """Take one step in the update of services."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())  # the modules that it runs have their own
    routine_class = Serve
    usual_modules = ("key_services",)
