# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Examine variables as they were written. Nothing is evaluated or decrypted here."""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache

import jinja2
from jinja2 import nodes

from .variable_scope import NOT_SEARCHED

#: The names of the options whose values are secret.
SECRET_OPTION = re.compile(r"(\w+_)?(passphrase|password|pin)|token|role_id|secret_id|jwt|eab_hmac_key")

_LOOKUP_FUNCTIONS = ("lookup", "query", "q")
#: With these, a template can read a variable whose name is a string.
_READERS_BY_NAME = frozenset((*_LOOKUP_FUNCTIONS, "vars"))


@dataclass
class Usage:
    """What some templates use.

    Attributes:
        names: The variables, including undefined ones.
        members: The attributes and constant texts, which may select a member of a variable.
        lookups: The lookups, without the names of their collections.
        relative_lookups: Those whose first term begins with a constant that is not an absolute path.
    """

    names: set[str] = field(default_factory=set)
    members: set[str] = field(default_factory=set)
    lookups: set[str] = field(default_factory=set)
    relative_lookups: set[str] = field(default_factory=set)


def is_secret(option: object) -> bool:
    """Return whether the option with this name has a secret value."""
    return bool(SECRET_OPTION.fullmatch(str(option)))


def is_searched(name: str) -> bool:
    """Return whether a user may have written templates in the variable with this name."""
    return name not in NOT_SEARCHED


def is_literal(value: object) -> bool:
    """Return whether a value is a scalar that is neither a template nor encrypted."""
    if isinstance(value, str):
        return "{{" not in value and "{%" not in value
    return value is None or isinstance(value, (int, float))


def are_alike(first: object, second: object, are_same: Callable[[object, object], bool] = operator.is_) -> bool:
    """Return whether two values are written the same. ``are_same`` decides for encrypted values."""
    if first is second:
        return True
    if isinstance(first, Mapping) and isinstance(second, Mapping):
        return first.keys() == second.keys() and all(are_alike(first[name], second[name], are_same) for name in first)
    if isinstance(first, list) and isinstance(second, list):
        pairs = zip(first, second, strict=False)
        return len(first) == len(second) and all(are_alike(one, other, are_same) for one, other in pairs)
    if isinstance(first, (str, int, float)) and isinstance(second, (str, int, float)):
        return first == second
    return are_same(first, second)


def trace(value: object, variables: Mapping[str, object], is_skipped: Callable[[str], bool] | None = None) -> Usage:
    """Return what a value uses, directly or through variables, apart from its skipped options."""
    usage = Usage()
    pending = [value]
    while pending:
        current = pending.pop()
        if isinstance(current, Mapping):
            pending += [member for name, member in current.items() if not (is_skipped and is_skipped(name))]
        elif isinstance(current, list):
            pending += current
        elif isinstance(current, str) and "{" in current:
            found = _parse_usage(current)
            pending += [variables.get(name) for name in found.names - usage.names if is_searched(name)]
            usage.names |= found.names
            usage.members |= found.members
            usage.lookups |= found.lookups
            usage.relative_lookups |= found.relative_lookups
    return usage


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


@cache
def _parse_usage(text: str) -> Usage:
    tree = _parse(text)
    usage = Usage(names={node.name for node in tree.find_all(nodes.Name)})
    constants = {str(node.value) for node in tree.find_all(nodes.Const)}
    usage.members = constants | {node.attr for node in tree.find_all(nodes.Getattr)}
    for call in tree.find_all(nodes.Call):
        if isinstance(call.node, nodes.Name) and call.node.name in _LOOKUP_FUNCTIONS and call.args:
            plugin, *terms = call.args
            name = str(plugin.value).rpartition(".")[2] if isinstance(plugin, nodes.Const) else "with a computed name"
            usage.lookups.add(name)
            if terms and _is_relative_path(terms[0]):
                usage.relative_lookups.add(name)
    if "vars" in usage.lookups | usage.names:
        usage.names |= usage.members
    return usage


def _is_relative_path(term: nodes.Expr) -> bool:
    if isinstance(term, nodes.Concat):
        return _is_relative_path(term.nodes[0])
    if isinstance(term, nodes.Add):
        return _is_relative_path(term.left)
    return isinstance(term, nodes.Const) and not str(term.value).startswith(("/", "~", "{"))


def _parse(text: str) -> nodes.Template:
    environment = jinja2.Environment(autoescape=True, extensions=["jinja2.ext.do", "jinja2.ext.loopcontrols"])
    try:
        return environment.parse(text)
    except jinja2.TemplateSyntaxError:  # it is a literal, or its evaluation reports the error
        return nodes.Template([])
