# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the recovery groups of all hosts. The playbook status treats their agents as the current ones.

The inventory is read only when a run is about to remove a key that needs its archive. One host is evaluated for each
way in which ``keyops_recovery_groups`` is written (host_samples.py).
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ...module_utils._base.errors import OptionError, RecoveryGroupError
from ...module_utils._base.remedies import offer
from ...module_utils._custody.sealing.groups import get_lost_agents
from . import host_samples, run_notes
from .ansible_internals import iterate_host_variables, read_host_variables
from .variable_scope import VariableScope

_VARIABLE = "keyops_recovery_groups"


def read(templar: Any, variables: Mapping[str, Any], is_required: bool) -> list[Mapping[str, Any]]:
    """Return the distinct groups of the inventory, for the task that has these variables.

    A host whose groups are invalid is skipped, because its own tasks report that.

    Raises:
        OptionError: ``is_required`` is set, and the inventory has only invalid groups.
    """
    groups = []
    problems = []
    for host, host_variables, _own in iterate_host_variables(_select_hosts(variables), variables):
        try:
            found = _evaluate(VariableScope(templar, host_variables))
        except (OptionError, RecoveryGroupError) as error:
            problems.append(f"{host}: {error.cause}")
            continue
        groups += [group for group in found if group not in groups]

    if is_required and problems and not groups:
        remedy = offer("Correct that, or give this host its recovery groups", "correct")
        raise OptionError(f"no archived key is removed, because today's agents are unknown. {problems[0]}", remedy)
    return groups


def _select_hosts(variables: Mapping[str, Any]) -> list[str]:
    """Return the sample of hosts. Only the play's first worker selects it, which avoids quadratic cost."""
    topic = f"hosts with recovery groups {run_notes.name_play(variables)}"
    with run_notes.lock(topic):
        noted = run_notes.read(topic)
        if noted:
            return list(json.loads(noted.pop()))
        hosts = variables.get("groups", {}).get("all", ())
        sample = host_samples.select((host, read_host_variables(host, variables)) for host in hosts)["recovery_groups"]
        run_notes.add(topic, json.dumps(sample))
    return sample


def _evaluate(scope: VariableScope) -> list[Mapping[str, Any]]:
    """Return one host's groups, or raise OptionError or RecoveryGroupError if their agents cannot be listed."""
    groups = scope.evaluate_fully(scope.read_list(_VARIABLE), _VARIABLE)
    if not isinstance(groups, list) or not all(map(_has_agents, groups)):
        raise OptionError(f"{_VARIABLE}: it must be a list of groups, each with a list of agents")
    for group in groups:
        get_lost_agents(group)
    return groups


def _has_agents(group: object) -> bool:
    agents = group.get("agents") if isinstance(group, Mapping) else None
    return isinstance(agents, list) and all(isinstance(agent, Mapping) for agent in agents)
