# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find a list of keys that another one hides. That is a problem of its host, because those keys are not managed."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible import ansible_internals, key_lists, role_files, written_values
from ..._ansible.ansible_internals import InventoryGroup
from ..._ansible.variable_names import KEY_LIST_PREFIX, KEYS, list_key_lists

#: The roles that work on a host's keys define it.
_KEYS_OF_ROLE = "__keyops_keys"


class GroupLists:
    """The lists that the inventory's groups define. Each group's variables are read once."""

    def __init__(self) -> None:
        self._groups: dict[str, InventoryGroup] = {}

    def describe_hidden(self, variables: Mapping[str, Any]) -> list[Message]:
        """Return a message for each list of a host's group that an unrelated group's list replaces."""
        group_names = variables.get("group_names", ())
        if len(group_names) < 2:
            return []
        definers = defaultdict(list)
        for group in (self._read_group(name, variables) for name in group_names):
            for name in group.variables:
                definers[name].append(group)

        found = []
        for name, groups in definers.items():
            winner = next((group for group in groups if group.variables[name] is variables.get(name)), None)
            for group in groups:
                if winner and _is_hidden_by_accident(name, group, winner, groups):
                    cause = (
                        f"{name} of the group {winner.name} hides that of the group {group.name}, whose keys are not "
                        "managed"
                    )
                    remedy = f"Give each list a name of its own, such as {KEY_LIST_PREFIX}{group.name}"
                    found.append(Message("group-hides-key-list", cause, offer(remedy, "correct"), place=group.name))
        return found

    def _read_group(self, name: str, variables: Mapping[str, Any]) -> InventoryGroup:
        if name not in self._groups:
            self._groups[name] = ansible_internals.read_group(name, KEYS, variables)
        return self._groups[name]


def describe_ignored_lists(variables: Mapping[str, Any]) -> list[Message]:
    """Return a problem for each list that is neither added to ``keyops_keys`` nor used by it."""
    names = _list_unadded(variables)
    if not names:
        return []
    used = written_values.list_reached([variables.get(KEYS)], variables)
    if used.isdisjoint(names):  # the template computes the name of the list that it uses
        return []
    return [_describe_ignored_list(name) for name in names if name not in used and variables[name]]


def _list_unadded(variables: Mapping[str, Any]) -> list[str]:
    added = key_lists.list_added(variables)
    return [name for name in list_key_lists(variables) if name not in added]


def describe_unadded_lists(variables: Mapping[str, Any]) -> list[Message]:
    """Return advice if ``keyops_keys`` is built from variables that would otherwise be added to it."""
    names = _list_unadded(variables)
    if not names:
        return []
    cause = (
        f"{KEYS} uses a variable whose name begins with {KEY_LIST_PREFIX}, so these are not added to it: "
        f"{', '.join(names)}"
    )
    remedy = Remedy(f"Give your own variables another prefix, and do not repeat lists in {KEYS}")
    return [Message("key-lists-not-added", cause, remedy, place=names[0])]


def _describe_ignored_list(name: str) -> Message:
    cause = f"{name} is ignored, because {KEYS} uses another variable whose name begins with {KEY_LIST_PREFIX}"
    remedy = f"Give the variables that {KEYS} uses another prefix. If {name} is not to be added, rename it too"
    return Message("key-list-ignored", cause, offer(remedy, "correct"), place=name)


def _is_hidden_by_accident(
    name: str, group: InventoryGroup, winner: InventoryGroup, definers: Iterable[InventoryGroup]
) -> bool:
    """Return whether a group's list loses, although neither a child group nor a priority overrides it."""
    hidden = group.variables[name]
    if not hidden or written_values.are_alike(hidden, winner.variables[name]):
        return False
    return group.priority >= winner.priority and not any(group.name in other.ancestors for other in definers)


def describe_unpassed_list(task_variables: Mapping[str, Any]) -> list[Message]:
    """Return a message if the calling role has a list of its own, and has not passed it."""
    callers = role_files.list_callers(task_variables)
    if not callers or _KEYS_OF_ROLE not in task_variables:
        return []
    name = _name_list(callers[0])
    if not task_variables.get(name) or key_lists.is_set_by_caller(task_variables):
        return []
    if name in written_values.list_reached([task_variables.get(KEYS)], task_variables):
        return []
    role_name = os.path.basename(callers[0])
    cause = f"The role {role_name} has {name}, but does not pass it to {task_variables.get('ansible_role_name')}"
    remedy = offer(f'Add this to its include_role: vars: {{{KEYS}: "{{{{ {name} }}}}"}}', "correct")
    return [Message("key-list-not-passed", cause, remedy, place=role_name)]


def describe_hiding_role(task_variables: Mapping[str, Any], hosts: Iterable[str]) -> dict[str, Message]:
    """Return a message by host if the task got its keys from a role that has not called it, not from the inventory."""
    if _KEYS_OF_ROLE not in task_variables:
        return {}
    source = ansible_internals.find_source_file(task_variables.get(KEYS))
    role = role_files.find_owner(source) if source else None
    if role is None or role in role_files.list_callers(task_variables):
        return {}
    role_name = os.path.basename(role)
    if not any(str(name).endswith(role_name) for name in task_variables.get("ansible_play_role_names", ())):
        return {}  # the play's own vars_files

    found = {}
    for host in hosts:
        inventory = ansible_internals.read_host_variables(host, task_variables)
        if key_lists.has_keys(inventory):
            hidden = " and ".join(name for name in (KEYS, *list_key_lists(inventory)) if inventory.get(name))
            cause = (
                f"{KEYS} in vars/ of the role {role_name} applies to the whole play, and hides the inventory's "
                f"{hidden} from {task_variables.get('ansible_role_name')}"
            )
            remedy = f"In that role, rename it to {_name_list(role)} and pass it in the vars of include_role"
            found[host] = Message("role-hides-key-list", cause, offer(remedy, "correct"), place=role_name)
    return found


def _name_list(role: str) -> str:
    """Return the conventional name of the variable with the keys of the role in this directory."""
    short_name = os.path.basename(role).rpartition(".")[2]
    return f"{short_name.replace('-', '_')}_keyops_keys"
