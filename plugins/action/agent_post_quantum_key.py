# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of agent_post_quantum_key."""

from __future__ import annotations

from ..modules.agent_post_quantum_key import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction


class ActionModule(LifecycleAction):
    """Generate a recovery agent's ML-KEM key and certificate on the agent's own machine."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.AGENT_KEY,))
