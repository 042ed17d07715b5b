# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have the service manager reload or restart the services of the pending keys.

Its failures are only collected, so that one service does not leave the others with their old keys. The next step of
key_services evaluates them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import joined_results
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning import service_states

#: Runs ``ansible.builtin.service`` with a name and a state; in check mode if the third argument is true.
Manager = Callable[[str, str, bool], TaskResult]
#: Runs key_services with this value of ``observed``. A key's problem is returned, not raised.
RunStep = Callable[[dict[str, Any]], TaskResult]


def reload(pending: TaskResult, run_step: RunStep, manager: Manager) -> TaskResult:
    """Notify the services that a result of key_services lists, and add ``observed`` for the step that verifies them."""
    earlier = []
    result = pending
    actions = {}
    if pending["services"]:
        earlier.append(pending)
        before = _query(manager, pending["services"])
        result = run_step({"notification": pending["notification"], "before": before})
        for action in result["actions"]:
            reply = manager(action["name"], action["state"], False)
            earlier.append({"changed": reply.get("changed"), "warnings": reply.get("warnings")})
            actions[action["name"]] = service_states.shorten(reply)

    after = _query(manager, actions)
    observed = {"notification": result["notification"], "actions": actions, "after": after, "failure": None}
    return joined_results.join(earlier, {**result, "observed": observed})


def _query(manager: Manager, names: Iterable[str]) -> dict[str, service_states.ServiceResult]:
    return {name: service_states.shorten(manager(name, "started", True)) for name in names}
