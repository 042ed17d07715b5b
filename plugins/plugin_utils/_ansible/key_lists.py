# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Join a host's lists of keys: ``keyops_keys``, and every ``keyops_keys__NAME`` in the order of their names.

No other file reads these variables. Its functions return a host's unevaluated variables, in which ``keyops_keys`` is
the joined list, and names that lack facts are marked (fact_names.py).

- A caller that sets ``keyops_keys`` works on that list alone. Checks across hosts still see all lists.
- If ``keyops_keys`` is built from variables with such names, it chooses among them, and no list is added.
- A key in two lists is refused, and so is a variable that is not a list. A caller that can do without that key or
  variable uses unreadable_lists.py.
- A list that a host has reported as a fact is refused.
- A host without a ``keyops_keys__NAME`` costs one search of its variables' names.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.masking import has_pasted_secret
from .._items import declarations
from . import ansible_internals, fact_names, written_values
from .variable_names import KEY_LIST_PREFIX, KEYS, list_key_lists
from .variable_scope import VariableScope

_OWN_ROLES = Path(__file__).resolve().parents[3] / "roles"
#: By the option of an item, the variable that is its default.
_ITEM_DEFAULTS = {"issuer": "keyops_issuer", "key_owner": "keyops_key_owner"}

#: An unevaluated item. One that is not a dictionary is passed on, and refused by the task that uses it.
Item = Any
#: Return the items of the list with this name; the value of an item's option.
ReadList = Callable[[str], object]
ReadOption = Callable[[object], object]


@dataclass(frozen=True, repr=False)
class Lists:
    """A host's lists before they are joined.

    Attributes:
        variables: The host's variables.
        names: The variables that have the lists, in the order in which they are joined.
    """

    variables: Mapping[str, Any]
    names: Sequence[str]


def list_added(variables: Mapping[str, Any]) -> list[str]:
    """Return the names of the variables that are added to a host's ``keyops_keys``."""
    names = list_key_lists(variables)
    if not (names and written_values.mentions(KEY_LIST_PREFIX, variables.get(KEYS), variables)):
        return names
    # A variable that names a role is meant to declare keys, so it must be refused, and not ignored.
    return [name for name in names if declarations.names_role(variables[name])]


def has_keys(variables: Mapping[str, object]) -> bool:
    """Return whether a host has a list that is not written as empty."""
    return any(variables.get(name) for name in (KEYS, *list_key_lists(variables)))


def is_defined(variables: Collection[str]) -> bool:
    """Return whether a host has any list, even an empty one."""
    return KEYS in variables or bool(list_key_lists(variables))


def is_set_by_caller(variables: Mapping[str, Any]) -> bool:
    """Return whether a task's ``keyops_keys`` comes from a play or a user's role, and not from the inventory or -e."""
    if KEYS not in variables:
        return False
    value = variables[KEYS]
    inventory = ansible_internals.read_inventory_variables(variables)
    if KEYS in inventory:
        return not written_values.are_alike(value, inventory[KEYS])
    source = ansible_internals.find_source_file(value)
    is_our_default = value == [] and (source is None or _OWN_ROLES in Path(source).resolve().parents)
    return not is_our_default


def select(variables: Mapping[str, Any]) -> Lists:
    """Return the lists on which a task works, or raise OptionError."""
    names = list_added(variables)
    if names and is_set_by_caller(variables):
        return Lists({name: value for name, value in variables.items() if name not in names}, [KEYS])
    return collect(variables)


def read_selected(templar: Any, variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a task's variables with the keys on which it works; the same object if none had to change.

    Raises:
        OptionError: The lists cannot be joined.
    """
    return join(templar, select(variables))


def read_all(templar: Any, variables: Mapping[str, Any], skips_conflicts: bool = False) -> Mapping[str, Any]:
    """Return a host's variables with all its keys, including those that a caller passes.

    ``skips_conflicts`` is as in ``join``.

    Raises:
        OptionError: The lists cannot be joined.
    """
    if not (list_key_lists(variables) and is_set_by_caller(variables)):
        return join(templar, collect(variables), skips_conflicts=skips_conflicts)

    inventory = ansible_internals.read_inventory_variables(variables)
    joined = join(templar, _collect_without_caller(variables, inventory), skips_conflicts=skips_conflicts)
    # The caller's issuer and key owner apply only to its own list.
    defaults = _list_overridden_defaults(inventory, variables)
    listed = {path: _add_defaults(item, defaults) for path, item in index(VariableScope(templar, joined)).items()}
    own_scope = VariableScope(templar, fact_names.mark(templar, variables))
    # Each item keeps its position, by which the tasks of other hosts find its secrets.
    items = listed | index(own_scope)
    return {**joined, KEYS: list(items.values())}


def list_passed_over(templar: Any, variables: Mapping[str, Any]) -> list[dict[str, object]]:
    """Return ``key`` and ``match`` of the inventory's items, if a caller has passed its own list in their place.

    Return none on an error, which the playbooks that work on those items report.
    """
    if not is_set_by_caller(variables):
        return []
    inventory = ansible_internals.read_inventory_variables(variables)
    try:
        lists = _collect_without_caller(variables, inventory)
        return VariableScope(templar, join(templar, lists)).read_items(KEYS, ("key", "match"))
    except OptionError:
        return []


def open_scope(templar: Any, variables: Mapping[str, Any], skips_conflicts: bool = False) -> VariableScope:
    """Return the scope of ``read_all``, or raise OptionError."""
    return VariableScope(templar, read_all(templar, variables, skips_conflicts))


def evaluate_all(templar: Any, variables: Mapping[str, Any], skips_conflicts: bool = False) -> Any:
    """Return all keys of a host, evaluated. Return None on an error, which that host's own tasks report."""
    try:
        return ansible_internals.evaluate(templar, read_all(templar, variables, skips_conflicts), KEYS)
    except OptionError:
        return None


def index(scope: VariableScope) -> dict[str, Mapping[str, object]]:
    """Return the unevaluated items of a scope's ``keyops_keys`` by the identity of their keys' locations."""
    items = scope.read_list(KEYS)
    indexed = {}
    for item in items if isinstance(items, list) else ():
        location = _locate(item, lambda value: scope.expand(value, KEYS))
        if location:
            indexed[location] = item
    return indexed


def collect(variables: Mapping[str, Any], left_out: Collection[str] = ()) -> Lists:
    """Return all lists of a host. None is evaluated.

    Args:
        left_out: Variables that do not count as lists, whatever their names are.

    Raises:
        OptionError: The host has reported a list as a fact.
    """
    added = [name for name in list_added(variables) if name not in left_out]
    for name in added:
        if name in variables.get("ansible_facts", ()):
            raise OptionError(
                f"{name}: it is among the host's facts, and a host must not choose its own keys. Find out why, clear "
                "the facts, and set it in the inventory"
            )
    return Lists(variables, [KEYS, *added])


def _collect_without_caller(variables: Mapping[str, Any], inventory: Mapping[str, Any]) -> Lists:
    """Return the lists without that of a caller, and without the play's own variables from which that is built."""
    helpers = written_values.list_reached([variables[KEYS]], variables).difference(inventory)
    return collect({**variables, KEYS: inventory.get(KEYS, [])}, left_out=helpers)


def join(templar: Any, lists: Lists, skips_conflicts: bool = False) -> Mapping[str, Any]:
    """Return the variables of some lists with the joined one as ``keyops_keys``, or raise OptionError.

    Args:
        skips_conflicts: Whether to leave out a key that two lists have, instead of raising the error.
    """
    variables, conflicts = join_with_conflicts(templar, lists)
    if conflicts and not skips_conflicts:
        raise OptionError(". ".join(conflicts))
    return variables


def join_with_conflicts(templar: Any, lists: Lists) -> tuple[Mapping[str, Any], list[str]]:
    """Return what ``join`` does without the keys that two lists have, and a message for each of those."""
    lists = replace(lists, variables=fact_names.mark(templar, lists.variables))
    if lists.names == [KEYS]:
        return lists.variables, []
    scope = VariableScope(templar, lists.variables)
    items, conflicts = concatenate(lists, scope.read_list, lambda value: scope.expand(value, KEYS))
    return {**lists.variables, KEYS: items}, conflicts


def concatenate(lists: Lists, read_list: ReadList, read_option: ReadOption) -> tuple[list[Item], list[str]]:
    """Return the items of all lists, which the caller evaluates as far as it may, and the conflicts among them.

    A conflict is the message for a key that two lists have. All items of that key are left out, because none is known
    to be the right one.

    Raises:
        OptionError: A variable is not a list.
    """
    located: list[tuple[Item, str | None]] = []
    names_by_location: dict[str, str] = {}
    conflicts: dict[str | None, str] = {}
    for name in lists.names:
        for item in _require_list(name, read_list(name)):
            location = _locate(item, read_option)
            located.append((item, location))
            first_name = names_by_location.setdefault(location, name) if location else name
            if first_name != name:
                conflicts[location] = (
                    f"{_describe_key(read_option(item['key']))} is in both {first_name} and {name}. Declare each key "
                    "once, and give each application a path of its own"
                )
    return [item for item, location in located if location not in conflicts], list(conflicts.values())


def explain_wrong_value(name: str, value: object) -> OptionError:
    """Return the error for a variable that is not a list of keys."""
    if declarations.names_role(value):
        return OptionError(f"{name}: it must be a list of keys, and not the name of a role", declarations.TWO_WAYS)
    return OptionError(f"{name}: it must be a list of keys")


def _require_list(name: str, items: object) -> Sequence[Item]:
    if items is not None and not isinstance(items, list):
        raise explain_wrong_value(name, items)
    return items or []


def _locate(item: Item, read_option: ReadOption) -> str | None:
    """Return the identity of the location of an item's key, or None if it has none."""
    key = read_option(item.get("key")) if isinstance(item, Mapping) else None
    if not key:
        return None
    identity = KeyLocation.parse(str(key)).identity
    return f"{identity}/{read_option(item['match'])}" if "match" in item else identity


def _describe_key(key: object) -> str:
    without_pin = str(key) if KeyLocation.parse(str(key)).file else str(key).partition("?")[0]
    return "a key" if has_pasted_secret(without_pin) else without_pin


def _add_defaults(item: Mapping[str, object], defaults: Mapping[str, object]) -> Mapping[str, object]:
    applicable = dict(defaults)
    if not declarations.may_have_request(item):  # only such an item may name an issuer
        applicable.pop("issuer", None)
    return {**applicable, **item}


def _list_overridden_defaults(inventory: Mapping[str, object], variables: Mapping[str, object]) -> dict[str, object]:
    """Return, by the option of an item, each default of the inventory for which a task has another value."""
    return {
        option: inventory[variable]
        for option, variable in _ITEM_DEFAULTS.items()
        if variable in inventory and not written_values.are_alike(inventory[variable], variables.get(variable))
    }
