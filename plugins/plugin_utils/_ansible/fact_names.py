# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the names in ``keyops_keys`` that depend on Ansible's facts, whether or not the run has those facts.

- A name that can be evaluated is left alone. Any other that refers to a fact is marked (unknown_names.py).
- Facts that this collection gathers never become variables. They exist only while a marked name is evaluated, so a host
  influences no other option and no other task.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ...module_utils._base.errors import OptionError
from .._items import declarations, unknown_names
from .._items.declarations import Declaration
from .._items.unknown_names import Names
from .variable_names import KEYS, list_key_lists
from .variable_scope import NOT_SEARCHED, VariableScope

#: Host names and addresses. Never the environment, which may hold secrets.
SUBSETS = ["!all", "!min", "platform", "network"]

_FACTS = "ansible_facts"
_PREFIX = "ansible_"
#: A dictionary with one of these options is an item, or a part that is combined into one.
_ITEM_OPTIONS = ("key", "purpose", "usage", "request")
#: The options without which short_form.py cannot convert ``names``.
_EXPANDED_OPTIONS = ("key", "certificate", "purpose", "request")

#: Returns the value that replaces an option, given the option's name and template.
_Replace = Callable[[str, object], object]


def mark(templar: Any, variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a host's unevaluated variables with the names marked that lack facts; the same object if there is none."""
    return _Rewriter(templar, variables, lambda _option, _template: unknown_names.UNKNOWN).rewrite()


def resolve(templar: Any, variables: Mapping[str, Any], facts: Mapping[str, object]) -> dict[str, Names]:
    """Return, by key reference, the names of a host's items with these facts.

    Raises:
        OptionError: A name cannot be evaluated even so.
    """
    prefixed = {_PREFIX + name: value for name, value in facts.items()}
    scope = VariableScope(templar, {**prefixed, **variables, _FACTS: {**facts, **variables.get(_FACTS, {})}})

    def evaluate(option: str, template: object) -> object:
        try:
            return scope.evaluate_fully(template, f"{KEYS}: {option}")
        except OptionError as error:
            raise OptionError(
                f"{error.cause}. Only the host's own names and addresses were gathered, and not into hostvars; for "
                "other facts, run the role in a play that gathers them",
                error.remedy,
            ) from None

    resolved = _Rewriter(templar, variables, evaluate).rewrite()
    items = []
    for name in (KEYS, *list_key_lists(variables)):
        items += VariableScope(templar, resolved).read_items(name, (*_EXPANDED_OPTIONS, *unknown_names.OPTIONS))
    none: Names = {"subject": None, "subject_alt_name": []}
    return {item.key: {**none, **unknown_names.read(item.options)} for item in declarations.read(items)}


def fill(declared: Sequence[Declaration], names_by_key: Mapping[str, Names]) -> list[Declaration]:
    """Return the declarations with the given names in place of unknown ones."""
    filled = []
    for item in declared:
        names = names_by_key.get(item.key)
        filled.append(item.fill_names(names) if names and item.has_unknown_names else item)
    return filled


class _Rewriter:
    """Replaces the names that lack facts, in the lists of keys and in the variables from which they are built."""

    def __init__(self, templar: Any, variables: Mapping[str, Any], replace: _Replace) -> None:
        self._variables = variables
        self._scope = VariableScope(templar, variables)
        self._replace = replace
        self._visited: set[str] = set()
        self._rewritten: dict[str, object] = {}
        self._replacements = 0

    def rewrite(self) -> Mapping[str, Any]:
        """Return the variables with those names replaced."""
        for name in (KEYS, *list_key_lists(self._variables)):
            self._visit(name, is_request=False)
        return {**self._variables, **self._rewritten} if self._rewritten else self._variables

    def _visit(self, name: str, is_request: bool) -> None:
        if name in self._visited or name in NOT_SEARCHED or name not in self._variables:
            return
        self._visited.add(name)
        before = self._replacements
        value = self._rewrite(self._variables[name], is_request)
        if self._replacements > before:
            self._rewritten[name] = value

    def _rewrite(self, value: object, is_request: bool) -> object:
        if isinstance(value, list):
            return [self._rewrite(member, is_request) for member in value]
        if not isinstance(value, Mapping):
            for name in self._scope.list_identifiers(value):
                self._visit(name, is_request)
            return value
        if not is_request and not any(option in value for option in _ITEM_OPTIONS):
            return {name: self._rewrite(member, is_request) for name, member in value.items()}

        options = dict(value)
        if "request" in options:
            options["request"] = self._rewrite(options["request"], is_request=True)
        for option in unknown_names.OPTIONS:
            if option in options and self._lacks_facts(options[option]):
                options[option] = self._replace(option, options[option])
                self._replacements += 1
        return options

    def _lacks_facts(self, template: object) -> bool:
        """Return whether a value refers to a fact, directly or through variables, and cannot be evaluated."""
        names: set[str] = set()
        pending = [template]
        while pending:
            found = set(self._scope.list_identifiers(pending.pop())) - names
            names |= found
            pending += [self._variables[name] for name in found - NOT_SEARCHED if name in self._variables]
        if _FACTS not in names and not any(name.startswith(_PREFIX) and name not in self._variables for name in names):
            return False
        try:
            self._scope.evaluate_fully(template, KEYS)
        except OptionError:  # ``resolve`` reports any cause that remains with the facts
            return True
        return False
