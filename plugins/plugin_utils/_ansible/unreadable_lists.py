# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Separate the roles' lists that a run cannot read from a host's other lists, so that they fail only their own keys.

key_lists.py is strict: it raises an error for such a list, so its callers never take a part of a host's keys for all.
A caller that can work on a part uses this file instead, which replaces each unreadable line with an empty list.

- A role that works on the remaining keys must fail its host at its end, with ``explain``.
- While ``explain`` returns a message, a key without an item may still be declared. Nothing may conclude otherwise.
- A key that two lists have is left out likewise, because neither item is known to be the right one.
- A variable that two lists need with different values fails the whole host.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from ...module_utils._base import remedies
from ...module_utils._base.errors import OptionError
from ...module_utils._base.masking import format_option_name
from ...module_utils._base.remedies import Remedy
from . import fact_names, key_lists, role_lists, role_secrets, written_values
from .lookup_trials import Trial
from .variable_names import KEYS
from .variable_scope import VariableScope

#: These roles only parse most items, so a run may lack the variables of an item's issuer or services.
_PARSING_ROLES = ("keyops.lifecycle.archive", "keyops.lifecycle.recovery")
#: The options whose members the parsing of an item reads.
_PARSED_OPTIONS = ("names", "purpose", "verify")
_CA_OR_TEMPLATE = re.compile(r"\bca\b|\{", re.IGNORECASE)


class Depth(enum.Enum):
    """How much of a role's list the caller needs."""

    #: The role's files. Nothing is evaluated.
    FILES = enum.auto()
    #: The location of each key.
    LOCATIONS = enum.auto()
    #: What the parsing of an item reads, but not ``pin``, which a delivered card no longer needs.
    PARSED = enum.auto()
    ALL = enum.auto()


@dataclass(frozen=True)
class Separated:
    """A host's lists, separated by whether they can be read.

    Attributes:
        variables: The host's variables with an empty list in place of each unreadable line.
        errors: By the name of such a line, the error that names the line and its role.
    """

    variables: Mapping[str, Any] = field(repr=False)
    errors: Mapping[str, OptionError]


def separate(templar: Any, variables: Mapping[str, Any], depth: Depth) -> Separated:
    """Find the lines of a host whose lists cannot be read to this depth."""
    errors = _read_roles(templar, variables)
    while True:
        remaining = _empty_lines(variables, errors)
        # Lists share their variables, so one may have been readable only with those of a list that has failed.
        further_errors = _evaluate_lists(templar, remaining, depth)
        if not further_errors:
            return Separated(remaining, errors)
        errors.update(further_errors)


def separate_for_task(templar: Any, variables: Mapping[str, Any]) -> Separated:
    """Separate the lists on which a task works. A caller that passes its own list works on no line."""
    if not _list_lines(variables) or key_lists.is_set_by_caller(variables):
        return Separated(variables, {})
    only_parses = variables.get("ansible_role_name") in _PARSING_ROLES
    return separate(templar, variables, Depth.PARSED if only_parses else Depth.ALL)


def separate_from_caller(templar: Any, variables: Mapping[str, Any], callers: Collection[str]) -> Separated:
    """Separate the lists of other roles than those in the directories ``callers``, which must fail for their own."""
    trial_templar = Trial(templar, variables, None).create_templar()  # no lookup may store a secret
    errors = separate(trial_templar, variables, Depth.LOCATIONS).errors
    foreign = {line: error for line, error in errors.items() if _find_role(templar, line, variables) not in callers}
    return Separated(_empty_lines(variables, foreign), foreign)


def read_selected(templar: Any, variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return what ``key_lists.read_selected`` does, without the unreadable lists; or raise OptionError."""
    separated = separate_for_task(templar, variables)
    joined, conflicts = key_lists.join_with_conflicts(templar, key_lists.select(templar, separated.variables))
    if not (separated.errors or conflicts):
        return joined
    # A pattern skips the files that have an item, and might otherwise archive a signing key of an unreadable list.
    items = [item for item in joined[KEYS] if not (isinstance(item, Mapping) and "match" in item)]
    if conflicts and not items:  # in place of an empty list, the roles would read keyops_keys itself
        raise OptionError(". ".join(conflicts))
    return {**joined, KEYS: items}


def explain(templar: Any, variables: Mapping[str, Any]) -> OptionError | None:
    """Return why some lists or keys are left out of a task's keys, with the remedy; None if it has all."""
    separated = separate_for_task(templar, variables)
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
        return key_lists.join_with_conflicts(templar, key_lists.select(templar, variables))[1]
    except OptionError:  # the task that reads the keys fails the whole host with it
        return []


def open_scope(templar: Any, variables: Mapping[str, Any]) -> VariableScope:
    """Return the scope of ``key_lists.open_scope`` without the unreadable lists, or raise OptionError."""
    return key_lists.open_scope(templar, separate(templar, variables, Depth.LOCATIONS).variables, skips_conflicts=True)


def open_scope_with_all_cas(templar: Any, variables: Mapping[str, Any]) -> VariableScope:
    """Return a scope that lacks only the unreadable lists which are known to name no CA, or raise OptionError."""
    errors = separate(templar, variables, Depth.LOCATIONS).errors
    without_cas = [line for line in errors if not _may_name_ca(templar, line, variables)]
    return key_lists.open_scope(templar, _empty_lines(variables, without_cas))


def evaluate_all(templar: Any, variables: Mapping[str, Any]) -> Any:
    """Return what ``key_lists.evaluate_all`` does, without the unreadable lists."""
    keys = key_lists.evaluate_all(templar, variables, skips_conflicts=True)
    if keys is not None or not _list_lines(variables):
        return keys
    return key_lists.evaluate_all(templar, separate(templar, variables, Depth.ALL).variables, skips_conflicts=True)


def _list_lines(variables: Mapping[str, Any]) -> list[str]:
    """Return the names of a host's lines. key_lists.py refuses the whole host for one that it has reported itself."""
    facts = variables.get("ansible_facts", ())
    names = key_lists.list_added(variables)
    return [name for name in names if isinstance(variables[name], Mapping) and name not in facts]


def _empty_lines(variables: Mapping[str, Any], lines: Collection[str]) -> Mapping[str, Any]:
    return {**variables, **{line: [] for line in lines}} if lines else variables


def _find_role(templar: Any, line: str, variables: Mapping[str, Any]) -> str | None:
    """Return the directory of a line's role, or None if the line names no role that exists."""
    try:
        return role_lists.find_directory(role_lists.read_name(templar, variables[line], variables), variables)
    except OptionError:
        return None


def _may_name_ca(templar: Any, line: str, variables: Mapping[str, Any]) -> bool:
    """Return whether an unevaluated list may have a CA's item, or an issuer of its own."""
    try:
        role = key_lists.read_line(templar, line, variables)
    except OptionError:
        return True
    if not isinstance(role.written, list):
        return True
    for written in role.written:
        item = key_lists.adapt_item(written, role)
        if not isinstance(item, Mapping) or "issuer" in item or _CA_OR_TEMPLATE.search(repr(item.get("purpose"))):
            return True
    return False


def _read_roles(templar: Any, variables: Mapping[str, Any]) -> dict[str, OptionError]:
    """Return, by line, why its role or its list is not found, or is refused."""
    errors = {}
    for line in _list_lines(variables):
        try:
            key_lists.read_line(templar, line, variables)
        except OptionError as error:
            errors[line] = error
    return errors


def _evaluate_lists(templar: Any, variables: Mapping[str, Any], depth: Depth) -> dict[str, OptionError]:
    """Return, by line, why its list cannot be evaluated."""
    if depth is Depth.FILES or not _list_lines(variables):
        return {}
    try:
        lists = key_lists.collect(templar, variables)
    except OptionError:  # a conflict, which the caller meets when it joins the lists
        return {}

    lists = _guard_secrets(templar, replace(lists, variables=fact_names.mark(templar, lists.variables)), depth)
    evaluator = _Evaluator(templar, lists.variables, depth)
    errors = {}
    for line, role in lists.roles.items():
        try:
            evaluator.evaluate_list(line, role)
        except OptionError as error:
            errors[line] = key_lists.explain_unevaluated(line, role, error)
    return errors


def _guard_secrets(templar: Any, lists: key_lists.Lists, depth: Depth) -> key_lists.Lists:
    """Return lists that are safe to evaluate, although an expression that builds a list may evaluate its secrets."""
    if depth is Depth.LOCATIONS:
        rewriter = role_secrets.Rewriter(lists.variables, lambda _secret: "")
        for line in lists.roles:
            rewriter.visit(line)
        lists = replace(lists, variables=rewriter.variables)
    return key_lists.protect_secrets(templar, lists)


class _Evaluator:
    """Evaluates lists only to find their errors. It runs no lookup of a secret, which may create or fetch one."""

    def __init__(self, templar: Any, variables: Mapping[str, Any], depth: Depth) -> None:
        self._variables = variables
        self._scope = VariableScope(templar, variables)
        self._depth = depth

    def evaluate_list(self, line: str, role: role_lists.RoleList) -> None:
        """Raise OptionError for the first option that cannot be evaluated."""
        items = self._scope.read_list(line)
        if not (isinstance(items, list) and all(isinstance(item, Mapping) for item in items)):
            raise OptionError("it must be a list of keys, each a dictionary of options")
        for item in items:
            for option, value in key_lists.adapt_item(item, role).items():
                if self._is_needed(option):
                    self._evaluate(option, value, self._depth is Depth.ALL or option in _PARSED_OPTIONS)

    def _is_needed(self, option: str) -> bool:
        if self._depth is Depth.LOCATIONS:
            return option in ("key", "match")
        return self._depth is Depth.ALL or option != "pin"

    def _evaluate(self, option: object, value: object, needs_members: bool = True) -> None:
        name = format_option_name(str(option))
        if written_values.is_secret(option):
            self._require_defined(name, value)
            return
        if isinstance(value, str) and self._scope.is_template(value):
            value = self._scope.expand(value, name)
        if not needs_members:
            return
        if isinstance(value, Mapping):
            for member, inner in value.items():
                self._evaluate(member, inner)
        elif isinstance(value, list):
            for inner in value:
                self._evaluate(option, inner)

    def _require_defined(self, name: str, secret: object) -> None:
        """Raise OptionError if a secret that has no lookup uses an undefined variable."""
        if not (isinstance(secret, str) and self._scope.is_template(secret)):
            return
        if not written_values.trace(secret, self._variables).lookups:
            self._scope.require_defined(secret, name)
