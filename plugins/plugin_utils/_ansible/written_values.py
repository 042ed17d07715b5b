# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Examine variables as they were written. Nothing is evaluated or decrypted here."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache

import jinja2
from jinja2 import nodes

from .variable_scope import NOT_SEARCHED

#: The names of the options whose values are secret.
SECRET_OPTION = re.compile(r"(\w+_)?(passphrase|password|pin)|token|role_id|secret_id|jwt|eab_hmac_key")

#: With these, a template can read a variable whose name is a string.
_READERS_BY_NAME = frozenset(("lookup", "query", "q", "vars"))


def is_literal(value: object) -> bool:
    """Return whether a value is a scalar that is neither a template nor encrypted."""
    if isinstance(value, str):
        return "{{" not in value and "{%" not in value
    return value is None or isinstance(value, (int, float))


def are_alike(first: object, second: object) -> bool:
    """Return whether two values are written the same. Two encrypted values are not compared."""
    if first is second:
        return True
    if isinstance(first, Mapping) and isinstance(second, Mapping):
        return first.keys() == second.keys() and all(are_alike(first[name], second[name]) for name in first)
    if isinstance(first, list) and isinstance(second, list):
        pairs = zip(first, second, strict=False)
        return len(first) == len(second) and all(are_alike(one, other) for one, other in pairs)
    if isinstance(first, (str, int, float)) and isinstance(second, (str, int, float)):
        return first == second
    return False


def trace(value: object, variables: Mapping[str, object], is_skipped: Callable[[str], bool]) -> None:
    """Call ``is_skipped`` with each option that a value has, directly or through variables, except in skipped ones."""
    visited = set(NOT_SEARCHED)
    pending = [value]
    while pending:
        current = pending.pop()
        if isinstance(current, Mapping):
            pending += [member for name, member in current.items() if not is_skipped(name)]
        elif isinstance(current, list):
            pending += current
        elif isinstance(current, str) and "{" in current:
            names = _parse_names(current) - visited
            pending += [variables.get(name) for name in names]
            visited |= names


def list_reached(values: Iterable[object], variables: Mapping[str, object]) -> set[str]:
    """Return the names of the variables that these values use, directly or through other variables."""
    reached: set[str] = set()
    pending = list(values)
    while pending:
        for name in _list_used(pending.pop()):
            if name in variables and name not in reached and name not in NOT_SEARCHED:
                reached.add(name)
                pending.append(variables[name])
    return reached


def mentions(text: str, value: object, variables: Mapping[str, object]) -> bool:
    """Return whether a template in a value, or in a variable that it uses, has this text in a variable's name."""
    values = [value, *(variables[name] for name in list_reached([value], variables))]
    return any(text in name for name in _list_used(values))


def find_difference(name: str, first: Mapping[str, object], second: Mapping[str, object]) -> str | None:
    """Return the variable ``name``, or one that it uses, if that is not written the same in two sets of variables."""
    reached = list_reached([first.get(name)], first) | list_reached([second.get(name)], second)
    for candidate in [name, *sorted(reached)]:
        if not are_alike(first.get(candidate), second.get(candidate)):
            return candidate
    return None


def _list_used(value: object) -> Iterator[str]:
    if isinstance(value, (Mapping, list)):
        for member in value.values() if isinstance(value, Mapping) else value:
            yield from _list_used(member)
    elif isinstance(value, str) and "{" in value:
        yield from _parse_names(value)


@cache
def _parse_names(text: str) -> frozenset[str]:
    """Return the names in a template. Jinja's own function for that would fail for each of Ansible's filters."""
    tree = _parse(text)
    names = {node.name for node in tree.find_all(nodes.Name)}
    if names & _READERS_BY_NAME:
        names.update(str(node.value) for node in tree.find_all(nodes.Const))
    return frozenset(names)


def _parse(text: str) -> nodes.Template:
    environment = jinja2.Environment(autoescape=True, extensions=["jinja2.ext.do", "jinja2.ext.loopcontrols"])
    try:
        return environment.parse(text)
    except jinja2.TemplateSyntaxError:  # it is a literal, or its evaluation reports the error
        return nodes.Template([])
