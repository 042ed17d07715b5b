# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _rotate."""

from __future__ import annotations

from ..modules._rotate import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._roles.routines.apply import Rotate
from ..plugin_utils._roles.routines.apply_action import ApplyAction


class ActionModule(ApplyAction):
    """Take one step of the role rotate."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())  # the modules that it runs have their own
    routine_class = Rotate
