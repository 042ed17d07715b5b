# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate a part of a variable.

Ansible's templar evaluates all members of its result. This file therefore starts from the variable as it was written,
and follows a plain ``{{ name }}`` itself.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ansible.errors import AnsibleError, AnsibleUndefinedVariable

from ...module_utils._base.errors import OptionError
from ...module_utils._base.masking import format_option_name

#: Large variables in which the user writes no template.
NOT_SEARCHED = frozenset(("ansible_facts", "groups", "hostvars", "vars"))

_IDENTIFIER = re.compile(r"\w+")
_REFERENCE = re.compile(r"\{\{\s*(\w+)\s*\}\}")
_UNDEFINED = re.compile(r"'\w+' is undefined|has no attribute '\w+'|undefined variable: \w+|variable '\w+' is not set")
_FAILED_LOOKUP = re.compile(r"(?:lookup plugin '[\w.]+'|'[\w.]+' lookup).*")


class VariableScope:
    """The unevaluated variables of one host; an implementation of ``duty_logins.Scope``."""

    def __init__(self, templar: Any, variables: Mapping[str, object]) -> None:
        """Prepare to evaluate ``variables`` with a copy of a lookup's templar."""
        self._templar = templar.copy_with_new_env(available_variables=variables)
        self._variables = variables

    def read(self, name: str) -> object:
        """Return a variable as ``expand`` does, or None if it is undefined."""
        return self.expand(self._variables.get(name), name)

    def read_list(self, name: str) -> object:
        """Return a list with each item as ``expand`` returns it, or any other value. An undefined list is empty."""
        items = self._follow_references(self._variables.get(name))
        if not isinstance(items, list):
            items = self.expand(items, name) or []
        if not isinstance(items, list):
            return items
        expanded = []
        for written in items:
            item = self.expand(written, name)
            if item is not None or written is None:  # otherwise it is ``omit``
                expanded.append(item)
        return expanded

    def list_written_items(self, name: str) -> list[Mapping[str, object]]:
        """Return the unevaluated dictionaries of a list. Those that a template computes are left out."""
        items = self._follow_references(self._variables.get(name))
        followed = map(self._follow_references, items) if isinstance(items, list) else ()
        return [item for item in followed if isinstance(item, Mapping)]

    def read_items(self, name: str, members: Collection[str]) -> list[dict[str, object]]:
        """Return some members of each dictionary in a list, or raise OptionError. An undefined list is empty."""
        items = self.read_list(name)
        if not isinstance(items, list):
            raise OptionError(f"{name}: it must be a list")
        selected = []
        for item in items:
            if not isinstance(item, Mapping):
                raise OptionError(f"{name}: each item must be a dictionary")
            selected.append(self.evaluate({member: item[member] for member in members if member in item}, name))
        return selected

    def expand(self, value: object, name: str) -> object:
        """Evaluate a value, but not the members of a dictionary. Raise OptionError for ``name`` on failure."""
        value = self._follow_references(value)
        if isinstance(value, Mapping):
            return value
        return self._evaluate_member(name, value, name).get(name)

    def evaluate(self, options: Mapping[str, object], name: str) -> dict[str, object]:
        """Evaluate the members of the dictionary ``name``. Raise OptionError for the first that fails."""
        evaluated = {}
        for option, value in options.items():
            evaluated.update(self._evaluate_member(option, value, f"{name}.{format_option_name(option)}"))
        return evaluated

    def evaluate_fully(self, value: object, name: str) -> object:
        """Evaluate a value and all its members now. Raise OptionError for ``name`` on failure."""
        value = self.expand(value, name)
        if isinstance(value, Mapping):
            return {member: self.evaluate_fully(inner, name) for member, inner in value.items()}
        if isinstance(value, list):
            return [self.evaluate_fully(inner, name) for inner in value]
        return value

    def uses_undefined(self, name: str) -> bool:
        """Return whether a variable refers to an undefined value. Any other failure is left to its reader."""
        try:
            self._templar.template({name: self._variables.get(name)})
        except AnsibleError as error:
            return isinstance(error, AnsibleUndefinedVariable) or bool(_UNDEFINED.search(str(error)))
        return False

    def is_template(self, text: str) -> bool:
        """Return whether a text has to be evaluated."""
        return "{" in text and bool(self._templar.is_template(text))

    def list_identifiers(self, value: object) -> Iterator[str]:
        """Yield the words in a value's templates, which include the names of all variables that they use."""
        if isinstance(value, (Mapping, list)):
            for member in value.values() if isinstance(value, Mapping) else value:
                yield from self.list_identifiers(member)
        elif isinstance(value, str) and self.is_template(value):
            yield from _IDENTIFIER.findall(value)

    def _evaluate_member(self, member: str, value: object, name: str) -> dict[str, object]:
        """Return ``{member: value}`` evaluated, or an empty dictionary if the value is ``omit``."""
        try:
            return dict(self._templar.template({member: value}))
        except AnsibleError as error:
            raise OptionError(f"{name}: {_explain(error)}") from None

    def _follow_references(self, value: object) -> object:
        """Return the unevaluated value to which a chain of plain ``{{ name }}`` leads."""
        visited = set()
        while isinstance(value, str) and self._templar.is_template(value):
            reference = _REFERENCE.fullmatch(value)
            if not reference or reference[1] in visited or reference[1] not in self._variables:
                break
            visited.add(reference[1])
            value = self._variables[reference[1]]
        return value


def find_public_failure(templar: Any, variables: Mapping[str, object], name: str) -> str | None:
    """Return Ansible's error for a variable without secrets, or None if it is valid or only uses an undefined value."""
    try:
        templar.copy_with_new_env(available_variables=variables).template(variables[name])
    except AnsibleError as error:
        if not _UNDEFINED.search(str(error)):
            return " ".join(str(error).split())
    return None


def _explain(error: AnsibleError) -> str:
    """Return the cause and the remedy, without the parts of Ansible's message that quote variables' values."""
    undefined = _UNDEFINED.search(str(error))
    if undefined:
        return f"it uses an undefined value ({undefined[0]}); define that for this run"
    lookup = _FAILED_LOOKUP.search(str(error).partition(". String: ")[0])
    if lookup:
        return f"a lookup failed; give this run access to what it reads ({lookup[0]})"
    return "its template is invalid; correct it, or mark a literal value with !unsafe"
