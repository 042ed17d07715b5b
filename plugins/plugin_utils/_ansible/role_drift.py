# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a call whose keys the playbooks would treat differently, because they see only the inventory's line.

Role parameters, a play's variables, ``set_fact``, ``include_vars``, and the ``group_vars`` next to a playbook do not
reach the collection's playbooks. A role's own call sees both versions, and compares them before anything changes. It
may pass a part of its list. A difference in secrets, or one that comes from facts or from the playbook's directory,
only causes a warning (nightly_differences.py).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import InventoryMistake, OptionError
from ...module_utils._base.messages import Message
from .._items import declarations
from . import (
    ansible_internals,
    key_lists,
    nightly_differences,
    role_files,
    role_lists,
    run_files,
    unreadable_lists,
    written_values,
)
from .role_versions import Version
from .variable_names import list_key_lists

#: The role testing registers this, and sets these variables in place of an inventory.
_TESTING_RESULT = "__keyops_testing_host"
_SET_FOR_TESTS = (*role_lists.HOST_SETTINGS, "keyops_issuer")
_REMEDY = (
    "The playbooks do not see a play's variables, role parameters or set_fact. Move that value to the inventory, or to "
    "the role's defaults/main.yml"
)


def check(templar: Any, variables: Mapping[str, Any]) -> None:
    """Compare the keys that a caller passes with those that the inventory's lines yield.

    Raises:
        InventoryMistake: An item or a setting of the host differs.
        OptionError: The inventory's lists cannot be joined.
    """
    if not (list_key_lists(variables) and key_lists.is_set_by_caller(variables)):
        return
    nightly = _read_nightly_variables(variables)
    for name in sorted(set(key_lists.list_added(variables)).difference(nightly)):
        cause = f"{name} is not in the inventory, so the playbooks do not see these keys"
        messages.report(Message("list-outside-inventory", cause))
    readable = unreadable_lists.separate_from_caller(templar, nightly, role_files.list_callers(variables))
    for error in readable.errors.values():
        cause = f"the collection's playbooks will fail for {error.cause}"
        messages.report(Message("role-list-fails-playbooks", cause, error.remedy))
    lists = key_lists.collect(templar, readable.variables)
    if not lists.roles:
        return

    listed = Version(templar, lists)
    called = Version(templar, key_lists.select(templar, variables))
    lines = _compare_items(called, listed, lists, role_files.list_callers(variables)[:1])
    for line in sorted(lines):
        _compare_settings(called, listed, line)
        _report_if_only_next_to_playbook(line, lists.roles[line], variables)
        messages.report(*nightly_differences.list_messages(templar, called, lists, line))
    name = _name_passed_keys(variables["inventory_hostname"])
    run_files.write(name, [*(run_files.read(name) or ()), *called.items])


def has_been_passed(host: str, location: str) -> bool:
    """Return whether ``check`` has accepted a call with the key of this identity, earlier in the run."""
    return location in (run_files.read(_name_passed_keys(host)) or ())


def _name_passed_keys(host: str) -> str:
    return f"keys of callers {host}"


def list_keys_in_same_vault(templar: Any, variables: Mapping[str, Any]) -> list[str]:
    """Return all listed keys of a host if a caller passes an item of a role's line, and otherwise none.

    ``check`` ensures that such a call has the inventory's vault, so the receipts of all these keys must match it.
    """
    if not (list_key_lists(variables) and key_lists.is_set_by_caller(variables)):
        return []
    readable = unreadable_lists.separate_from_caller(templar, _read_nightly_variables(variables), ())
    lists = key_lists.collect(templar, readable.variables)
    if not lists.roles:
        return []
    listed = Version(templar, lists)
    called = Version(templar, key_lists.select(templar, variables))
    if not any(declarations.ROLE in listed.items.get(location, {}) for location in called.items):
        return []
    return [listed.read_key(location) for location in listed.items]


def _read_nightly_variables(variables: Mapping[str, Any]) -> dict[str, Any]:
    kept = _SET_FOR_TESTS if _TESTING_RESULT in variables else ()
    return ansible_internals.read_inventory_variables(variables, kept_facts=kept, reads_playbook_dir=False)


def _compare_items(called: Version, listed: Version, lists: key_lists.Lists, callers: list[str]) -> set[str]:
    """Raise InventoryMistake for the first item that differs. Return the lines whose items the caller passes."""
    lines_by_role = {role.name: line for line, role in lists.roles.items()}
    own_line = next((line for line, role in lists.roles.items() if role.path in callers), None)
    lines = set()
    for location in called.items:
        key = called.read_key(location)
        line = lines_by_role.get(str(listed.items.get(location, {}).get(declarations.ROLE)))
        if line:
            _compare_item(called, listed, location, f"{key}: this call and the inventory's {line} differ")
            lines.add(line)
        elif own_line and location not in listed.items:
            raise InventoryMistake(
                f"{key}: the role passes this key, but the inventory's {own_line} does not yield it. {_REMEDY}"
            )
    return lines


def _compare_item(called: Version, listed: Version, location: str, opening: str) -> None:
    own = called.read_item(location)
    try:
        other = listed.read_item(location)
    except OptionError as error:
        raise InventoryMistake(f"{opening}, because the playbooks cannot evaluate {error.cause}. {_REMEDY}") from None
    different = sorted(name for name in own.keys() | other.keys() if own.get(name) != other.get(name))
    if not different:
        return
    values = f" ({own.get('names')} against {other.get('names')})" if different == ["names"] else ""
    raise InventoryMistake(f"{opening} in {' and '.join(different)}{values}. {_REMEDY}")


def _compare_settings(called: Version, listed: Version, line: str) -> None:
    for name in role_lists.HOST_SETTINGS:
        if not written_values.find_difference(name, called.variables, listed.variables):
            continue  # an evaluation would run its lookups
        opening = f"{name}: this call has another value than the inventory, with which the playbooks manage {line}"
        own = called.read_setting(name)
        try:
            is_same = own == listed.read_setting(name)
        except OptionError as error:
            raise InventoryMistake(
                f"{opening}: they cannot evaluate {error.cause}. Set it only in the inventory"
            ) from None
        if not is_same:
            raise InventoryMistake(f"{opening}. Set it only in the inventory")


def _report_if_only_next_to_playbook(line: str, role: role_lists.RoleList, variables: Mapping[str, Any]) -> None:
    try:
        found = role_files.find(role.name, role_files.list_project_directories(variables))
    except OptionError:
        found = None
    if found != role.path:
        cause = f"{line}: the collection's playbooks will not find {role.path}, which is next to your playbook"
        messages.report(Message("role-next-to-playbook", cause, place=role.path))
