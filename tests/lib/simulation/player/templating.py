# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate Ansible's templates with Jinja alone, which compiles each of them only once."""

from __future__ import annotations

import functools
import hashlib
import importlib
import itertools
import json
import os
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import jinja2
from ansible.errors import AnsibleUndefinedVariable
from ansible.module_utils.parsing.convert_bool import boolean
from jinja2.nativetypes import NativeEnvironment

COLLECTION = Path(__file__).resolve().parents[4]
PLUGINS = "ansible_collections.keyops.lifecycle.plugins"
#: The value of the variable ``omit``.
OMIT = object()


class Undefined(jinja2.ChainableUndefined, jinja2.StrictUndefined):
    """As in Ansible: the members of an undefined value are undefined, and any other use is an error."""


class Template(str):
    """Text from a playbook or role that has to be evaluated. Inventory values and results never are."""


class Variables(Mapping):
    """The variables of one task on one host. Each is evaluated when a template first names it."""

    def __init__(self, unevaluated: Mapping) -> None:
        """Wrap a mapping whose values may contain templates."""
        self.unevaluated = unevaluated
        self._values: dict = {"lookup": self._look_up, "query": self._query}

    def __getitem__(self, name: str) -> object:
        """Return a variable's value. It is undefined if its template uses an undefined value."""
        if name not in self._values:
            if name not in self.unevaluated:
                return _ENVIRONMENT.globals[name]
            value = self.unevaluated[name]
            try:
                self._values[name] = self.evaluate(value)
            except jinja2.UndefinedError as error:
                self._values[name] = Undefined(hint=str(error))
        return self._values[name]

    def __contains__(self, name: object) -> bool:
        """Return whether a variable exists, without evaluating it."""
        return name in self.unevaluated or name in self._values or name in _ENVIRONMENT.globals

    def __iter__(self) -> Iterator[str]:
        """Iterate over the variables' names."""
        return iter(self.unevaluated)

    def __len__(self) -> int:
        """Return the number of variables."""
        return len(self.unevaluated)

    def evaluate(self, value: object) -> object:
        """Return a value with its templates evaluated, and without the members that are ``omit``."""
        if isinstance(value, Template):
            return self._render(value)
        if isinstance(value, _TemplatedDict):
            members = {name: self.evaluate(member) for name, member in value.items()}
            return {name: member for name, member in members.items() if member is not OMIT}
        if isinstance(value, _TemplatedList):
            return [self.evaluate(member) for member in value]
        return value

    def template(self, value: object) -> object:
        """Evaluate a value as Ansible's templar does for an action, which may pass a dictionary of its own."""
        try:
            return self.evaluate(_TemplatedDict(value) if isinstance(value, dict) else value)
        except jinja2.UndefinedError as error:
            raise AnsibleUndefinedVariable(str(error)) from None

    def are_true(self, conditions: object) -> bool:
        """Evaluate the value of a keyword such as ``when``: one condition or a list."""
        if not isinstance(conditions, list):
            conditions = [conditions]
        return all(self._render(f"{{{{ {condition} }}}}") for condition in conditions)

    def _render(self, text: str) -> object:
        template = _compile(text)
        parts = list(template.root_render_func(template.new_context(self, shared=True)))
        if len(parts) != 1:
            return "".join(map(str, parts))
        if isinstance(parts[0], jinja2.Undefined):
            parts[0]._fail_with_undefined_error()
        return parts[0]

    def _query(self, plugin: str, *terms: str, **options: object) -> object:
        if plugin in ("keyops.lifecycle.declared_keys", "keyops.lifecycle._unreadable_lists"):
            name = plugin.removeprefix("keyops.lifecycle.")
            lookup = importlib.import_module(f"{PLUGINS}.lookup.{name}").LookupModule(templar=_LookupTemplar(self))
            return lookup.run(list(terms), self.unevaluated, **options)
        return self._look_up(plugin, *terms, **options)

    def _look_up(self, plugin: str, term: str = "", **options: object) -> object:
        if plugin == "keyops.lifecycle.declared_keys":
            return self._query(plugin, **options)[0]
        if plugin.startswith("keyops.lifecycle."):
            name = plugin.removeprefix("keyops.lifecycle.")
            lookup = importlib.import_module(f"{PLUGINS}.lookup.{name}").LookupModule(templar=_LookupTemplar(self))
            return lookup.run([term], self.unevaluated, **options)[0]
        lookups = {
            "config": lambda: {"DEFAULT_STRATEGY": "linear"}[term],
            "env": lambda: os.environ.get(term, ""),
            "file": lambda: Path(term).read_text(),
            "inventory_hostnames": lambda: match_hosts(term, self["groups"]["all"]),
            "varnames": lambda: [name for name in self if re.search(term, name)],
            "vars": lambda: self[term],
        }
        return lookups[plugin.removeprefix("ansible.builtin.")]()


class _LookupTemplar:
    """The part of Ansible's templar that the collection's lookups use."""

    def __init__(self, variables: Variables) -> None:
        self._variables = variables

    def copy_with_new_env(self, available_variables: Mapping) -> _LookupTemplar:
        return _LookupTemplar(Variables(available_variables))

    def is_template(self, value: object) -> bool:
        return isinstance(value, Template)

    def template(self, members: dict) -> object:
        return self._variables.template(members)


class _TemplatedDict(dict):
    """A mapping from a playbook or role."""


class _TemplatedList(list):
    """A list from a playbook or role."""


def mark_templates(value: object) -> object:
    """Return parsed YAML in a form that ``Variables.evaluate`` searches for templates."""
    if isinstance(value, dict):
        return _TemplatedDict({name: mark_templates(member) for name, member in value.items()})
    if isinstance(value, list):
        return _TemplatedList(map(mark_templates, value))
    if isinstance(value, str) and ("{{" in value or "{%" in value):
        return Template(value)
    return value


def match_hosts(pattern: str, inventory: list[str]) -> list[str]:
    """Return the hosts that a pattern selects. It may have ``all``, names, and names to exclude."""
    matches = []
    for part in re.split("[:,]", pattern):
        if part == "all":
            matches += inventory
        elif part.startswith("!"):
            matches = [name for name in matches if name != part[1:]]
        elif part in inventory or part == "localhost":
            matches.append(part)
    return list(dict.fromkeys(matches))


def _combine(*mappings: object, list_merge: str = "replace") -> dict:
    combined: dict = {}
    for mapping in _flatten(mappings, levels=1):
        for name, value in mapping.items():
            if list_merge == "append_rp" and isinstance(combined.get(name), list):
                value = _difference(combined[name], value) + value
            combined[name] = value
    return combined


def _flatten(values: object, levels: int | None = None) -> list:
    flat = []
    for value in values:
        if isinstance(value, (list, tuple)) and levels != 0:
            flat += _flatten(value, None if levels is None else levels - 1)
        elif value is not None:
            flat.append(value)
    return flat


def _unique(values: object, case_sensitive: bool = False) -> list:
    distinct = []
    for value in values:
        if value not in distinct:
            distinct.append(value)
    return distinct


def _difference(values: list, others: list) -> list:
    return [value for value in _unique(values) if value not in others]


def _is_truthy(value: object, convert_bool: bool = False) -> bool:
    return boolean(value, strict=False) if convert_bool else bool(value)


def _with_lists(function: Callable) -> Callable:
    """Wrap a filter so that it returns a list instead of an iterator, as in Ansible."""

    @functools.wraps(function)
    def wrapper(*arguments: object, **options: object) -> object:
        result = function(*arguments, **options)
        return list(result) if isinstance(result, Iterator) else result

    return wrapper


_FILTERS = {
    "bool": lambda value: boolean(value, strict=False),
    "combine": _combine,
    "dict2items": lambda mapping: [{"key": key, "value": value} for key, value in mapping.items()],
    "difference": _difference,
    "dirname": os.path.dirname,
    "expanduser": os.path.expanduser,
    "extract": lambda key, container: container[key],
    "flatten": _flatten,
    "hash": lambda text, algorithm: hashlib.new(algorithm, text.encode()).hexdigest(),
    "intersect": lambda values, others: [value for value in _unique(values) if value in others],
    "items2dict": lambda items, key_name="key", value_name="value": {
        item[key_name]: item[value_name] for item in items
    },
    "path_join": lambda parts: os.path.join(*parts),
    "product": itertools.product,
    "quote": shlex.quote,
    "realpath": os.path.realpath,
    "regex_replace": lambda text, pattern, replacement: re.sub(pattern, replacement, text),
    "to_json": json.dumps,
    "union": lambda values, others: _unique([*values, *others]),
    "unique": _unique,
    "zip": zip,
    "zip_longest": itertools.zip_longest,
}
_TESTS = {
    "changed": lambda result: bool(result.get("changed")),
    "contains": lambda container, value: value in container,
    "directory": os.path.isdir,
    "failed": lambda result: bool(result.get("failed")),
    "match": lambda text, pattern: bool(re.match(pattern, text)),
    "search": lambda text, pattern: bool(re.search(pattern, text)),
    "skipped": lambda result: bool(result.get("skipped")),
    "subset": lambda values, others: set(values) <= set(others),
    "superset": lambda values, others: set(values) >= set(others),
    "truthy": _is_truthy,
    "unreachable": lambda result: bool(result.get("unreachable")),
}


def _build_environment() -> NativeEnvironment:
    # With a finalizer that needs the context, Jinja does not turn constant expressions into text.
    keep_value = jinja2.pass_context(lambda _context, value: value)
    environment = NativeEnvironment(undefined=Undefined, trim_blocks=True, finalize=keep_value)
    filters = {**environment.filters, **_FILTERS}
    for path in (COLLECTION / "plugins/filter").glob("*.py"):
        plugin = importlib.import_module(f"{PLUGINS}.filter.{path.stem}")
        for name, function in plugin.FilterModule().filters().items():
            filters[f"keyops.lifecycle.{name}"] = function
    environment.filters = {name: _with_lists(function) for name, function in filters.items()}
    environment.tests.update(_TESTS)
    environment.globals.update(omit=OMIT, undef=Undefined)
    return environment


_ENVIRONMENT = _build_environment()
_compile = functools.cache(_ENVIRONMENT.from_string)
