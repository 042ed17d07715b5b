# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Separate a host's variables ``keyops_keys__NAME`` that are not lists, so that they stop no other list.

key_lists.py is strict: it raises an error for such a variable, so its callers never take a part of a host's keys for
all. A caller that can work on a part uses this file instead, which replaces each such variable with an empty list.

- A role that works on the remaining keys must fail its host at its end, with ``explain``.
- While ``explain`` returns a message, a key without an item may still be declared. Nothing may conclude otherwise.
- A key that two lists have is left out likewise, because neither item is known to be the right one.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._base import remedies
from ...module_utils._base.errors import OptionError
from ...module_utils._base.remedies import Remedy
from .._items.declarations import MISTAKE
from . import ansible_internals, fact_names, key_lists, written_values
from .variable_names import KEYS, list_key_lists
from .variable_scope import VariableScope


@dataclass(frozen=True)
class Separated:
    """A host's lists, separated by whether they can be read.

    Attributes:
        variables: The host's variables with an empty list in place of each that is not a list.
        errors: By the name of such a variable, its error.
    """

    variables: Mapping[str, Any] = field(repr=False)
    errors: Mapping[str, OptionError]


def separate(variables: Mapping[str, Any]) -> Separated:
    """Find the variables of a host that are written as something other than a list or a template."""
    facts = variables.get("ansible_facts", ())  # key_lists.py refuses the whole host for a list that it has reported
    errors = {
        name: key_lists.explain_wrong_value(name, variables[name])
        for name in key_lists.list_added(variables)
        if name not in facts and _is_wrong_value(variables[name])
    }
    if not errors:
        return Separated(variables, {})
    return Separated({**variables, **{name: [] for name in errors}}, errors)


def separate_for_task(variables: Mapping[str, Any]) -> Separated:
    """Separate the lists on which a task works. A caller that passes its own list works on no other."""
    separated = separate(variables)
    if separated.errors and key_lists.is_set_by_caller(variables):
        return Separated(variables, {})
    return separated


def read_selected(templar: Any, variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return what ``key_lists.read_selected`` does, without the unreadable lists; or raise OptionError."""
    separated = separate_for_task(variables)
    joined, conflicts = key_lists.join_with_conflicts(templar, key_lists.select(separated.variables))
    if not (separated.errors or conflicts):
        return joined
    listed = VariableScope(templar, joined).read_list(KEYS)
    if not isinstance(listed, list):
        raise key_lists.explain_wrong_value(KEYS, listed)
    # A pattern skips the files that have an item, and might otherwise archive a signing key of an unreadable list.
    items = [item for item in listed if not (isinstance(item, Mapping) and "match" in item)]
    if (conflicts or listed) and not items:  # in place of an empty list, the roles would read keyops_keys itself
        raise OptionError(". ".join([*map(str, separated.errors.values()), *conflicts]))
    return {**joined, KEYS: items}


def evaluate_each(templar: Any, variables: Mapping[str, Any]) -> list[object] | None:
    """Return a task's keys, with a mistake in place of the options that cannot be evaluated; None if a list cannot."""
    try:
        scope = VariableScope(templar, read_selected(templar, variables))
        items = scope.read_list(KEYS)
    except OptionError:
        return None
    if not isinstance(items, list):
        return None
    return [_evaluate_item(scope, item) if isinstance(item, Mapping) else item for item in items]


def _evaluate_item(scope: VariableScope, item: Mapping[str, object]) -> dict[str, object]:
    evaluated: dict[str, object] = {}
    for option, value in item.items():
        try:
            evaluated.update(scope.evaluate({option: value}, KEYS))
        except OptionError as error:
            evaluated.setdefault(MISTAKE, str(error).removeprefix(f"{KEYS}."))
    return evaluated


def explain(templar: Any, variables: Mapping[str, Any]) -> OptionError | None:
    """Return why some lists or keys are left out of a task's keys, with the remedy; None if it has all."""
    separated = separate_for_task(variables)
    conflicts = _list_conflicts(templar, separated.variables)
    skipped = []
    if separated.errors:
        skipped.append(f"the keys of {' and '.join(separated.errors)}")
    if conflicts:
        skipped.append("the keys that are in two lists")
    if not skipped:
        return None
    errors = separated.errors.values()
    causes = ". ".join([*(error.cause for error in errors), *conflicts])
    offered = dict.fromkeys(error.remedy for error in errors if error.remedy)
    remedy = Remedy(". ".join(single.text for single in offered), tuple(remedies.list_steps(offered)))
    consequence = f"Until that is corrected, {' and '.join(skipped)} are skipped, and so is any item with match"
    return OptionError(f"{causes}. {consequence}", remedy)


def _list_conflicts(templar: Any, variables: Mapping[str, Any]) -> list[str]:
    """Return a message for each key that two of a task's lists have."""
    if not key_lists.list_added(variables):
        return []
    try:
        return key_lists.join_with_conflicts(templar, key_lists.select(variables))[1]
    except OptionError:  # the task that reads the keys fails the whole host with it
        return []


def open_scope(templar: Any, variables: Mapping[str, Any]) -> VariableScope:
    """Return the scope of ``key_lists.open_scope`` without the unreadable lists, or raise OptionError."""
    return key_lists.open_scope(templar, separate(variables).variables, skips_conflicts=True)


def open_scope_with_all_cas(templar: Any, variables: Mapping[str, Any]) -> VariableScope:
    """Do as ``open_scope`` does, but raise OptionError also for a key in two lists, which may be a CA's."""
    return key_lists.open_scope(templar, separate(variables).variables)


def evaluate_all(templar: Any, variables: Mapping[str, Any]) -> Any:
    """Return what ``key_lists.evaluate_all`` does, without the unreadable lists."""
    return key_lists.evaluate_all(templar, separate(variables).variables, skips_conflicts=True)


def list_passed_over(templar: Any, variables: Mapping[str, Any]) -> list[dict[str, object]]:
    """Return what ``key_lists.list_passed_over`` does, without the unreadable lists."""
    return key_lists.list_passed_over(templar, separate(variables).variables)


def list_keys_in_same_vault(templar: Any, variables: Mapping[str, Any]) -> list[str]:
    """Return the keys of all the inventory's lists if a caller passes one of them on, with the inventory's vault.

    The receipts of all these keys must match that vault. They reveal a mistyped vault to a call that has only signing
    keys. Return none for any other call, which may use another vault on purpose.
    """
    if not (list_key_lists(variables) and key_lists.is_set_by_caller(variables)):
        return []
    if written_values.find_difference("keyops_vault", variables, ansible_internals.read_inventory_variables(variables)):
        return []
    listed = [str(item["key"]) for item in list_passed_over(templar, variables) if "key" in item]
    passed = VariableScope(templar, fact_names.mark(templar, variables)).read_items(KEYS, ("key",))
    if not any(item.get("key") in listed for item in passed):
        return []
    return [key.partition("?")[0] for key in listed]


def _is_wrong_value(written: object) -> bool:
    return isinstance(written, Mapping) or bool(written and written_values.is_literal(written))
