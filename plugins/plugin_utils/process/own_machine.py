# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""For modules that use an agent's keys, which are on the agent's own machine and on no other."""

from __future__ import annotations

from collections.abc import Collection

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AgentUnknown, NotOnOwnMachine
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.suggestion import suggest


def require_own_machine(task: ControllerTask, module: str) -> None:
    """Raise NotOnOwnMachine unless the module runs on this machine."""
    if task.transport != "local":
        raise NotOnOwnMachine(
            f"{module} runs on the agent's own machine only, with connection: local; it must not pass through "
            f"another one (this task's connection is {task.transport!r})"
        )


def require_agent(name: str, recorded: Collection[str]) -> None:
    """Raise AgentUnknown, with the nearest name, if the records have agents and none of this name."""
    if recorded and name not in recorded:
        raise AgentUnknown(
            f"agent: the records of these keys do not name an agent {name!r}{suggest(name, recorded)}; use your name "
            "in the recovery group"
        )
