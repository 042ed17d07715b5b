# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate a host's variables without its secrets.

- A template sees only values that this file has already evaluated, so Ansible never follows a name to a secret.
- No ``!vault`` value is decrypted, and the template of a secret option is replaced unread.
- Only the lookups that the caller lists are run.

A value that cannot be evaluated becomes a *gap*: a marked text with the reason. It passes through expressions such as
``{{ common + own }}``, and disappears with a branch that is not taken.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, Literal

import jinja2
from jinja2 import nodes

from ....module_utils._base.errors import OptionError
from ....module_utils._base.masking import format_option_name
from ..._ansible.variable_scope import VariableScope
from ..._ansible.written_values import SECRET_OPTION
from . import text_templates

_SECRET_PLACEHOLDER = "keyops-unevaluated-secret"  # noqa: S105
_GAP = re.compile("\ue000(unknown|undefined|invalid) (.*?)\ue001", re.DOTALL)
_LOOKUP_FUNCTIONS = ("lookup", "query", "q")
#: Ansible's own variables that are the same for all hosts, and contain no template.
_SHARED = ("groups", "ansible_search_path")
_OMITTED = object()


@dataclass(frozen=True)
class Gap:
    """A part of a value that was not evaluated. ``kind`` is as in ``_mark``."""

    path: str
    kind: str
    reason: str


@dataclass(frozen=True)
class _Template:
    """What a template reads.

    Attributes:
        members: For each variable, the members that it reads. None stands for the whole variable.
        is_indirect: It can read something that is in neither ``members`` nor ``lookups``.
    """

    members: dict[str, set[str | None]]
    lookups: list[str]
    is_indirect: bool


def find_gaps(value: object, path: str = "") -> Iterator[Gap]:
    """Yield the gaps in an evaluated value."""
    if isinstance(value, Mapping):
        for name, member in value.items():
            yield from find_gaps(member, f"{path}.{format_option_name(name)}")
    elif isinstance(value, list):
        for index, member in enumerate(value):
            yield from find_gaps(member, f"{path}[{index}]")
    elif isinstance(value, str) and (match := _GAP.search(value)):
        yield Gap(path, match[1], match[2])


def has_gaps(value: object) -> bool:
    """Return whether any part of a value was not evaluated."""
    if isinstance(value, str):
        return _GAP.search(value) is not None
    if isinstance(value, Mapping):
        return any(map(has_gaps, value.values()))
    return isinstance(value, list) and any(map(has_gaps, value))


def is_gap(value: object) -> bool:
    """Return whether a value as a whole was not evaluated."""
    return isinstance(value, str) and has_gaps(value)


class PublicValues:
    """An evaluator for all hosts. A template is rendered once for each distinct input."""

    def __init__(self, templar: Any, task_variables: Mapping[str, Any], lookups: Collection[str] = ()) -> None:
        """Prepare to evaluate templates that use no other lookups than these."""
        self._templar = templar
        self._shared = {name: task_variables[name] for name in _SHARED if name in task_variables}
        self._scope = VariableScope(templar, {})
        self._lookups = lookups
        self._rendered: dict[tuple[str, str], object] = {}

    def read(self, variables: Mapping[str, Any], name: str) -> Any:
        """Return one of a host's variables, or None if it is not set. Hosts share the result, so do not change it."""
        return self.evaluate(variables.get(name), variables)

    def evaluate(self, written: object, variables: Mapping[str, Any]) -> Any:
        """Return an unevaluated value as ``read`` would."""
        value = self._evaluate(written, variables, ())
        return None if value is _OMITTED else value

    def _evaluate(self, value: object, variables: Mapping[str, Any], pending: tuple[str, ...]) -> object:
        """Evaluate a value for the templates in ``pending``."""
        if isinstance(value, Mapping):
            members = {}
            for name, member in value.items():
                is_withheld = SECRET_OPTION.fullmatch(str(name)) and _may_fetch_secret(member, variables)
                members[name] = _SECRET_PLACEHOLDER if is_withheld else self._evaluate(member, variables, pending)
            return {_drop_origin(name): member for name, member in members.items() if member is not _OMITTED}
        if isinstance(value, (list, tuple)):
            items = [self._evaluate(item, variables, pending) for item in value]
            return [item for item in items if item is not _OMITTED]
        if isinstance(value, str) and self._scope.is_template(value):
            return self._evaluate_template(value, variables, pending)
        if value is None or isinstance(value, (str, int, float, datetime.date)):
            return _drop_origin(value)
        return _mark("unknown", "it is encrypted with Ansible Vault")

    def _evaluate_template(self, text: str, variables: Mapping[str, Any], pending: tuple[str, ...]) -> object:
        template = _parse(text)
        if template is None:
            return _mark("invalid", "its template has a syntax error; correct it")
        if template.is_indirect or text in pending:
            return _mark("unknown", "it reads values indirectly, for example through hostvars")
        for lookup in template.lookups:
            if lookup not in self._lookups:
                return _mark("unknown", f"it needs the lookup {lookup}")

        inputs = {}
        for name, members in template.members.items():
            if name in variables and name not in _SHARED:
                value = self._evaluate(_select(variables[name], members), variables, (*pending, text))
                if value is _OMITTED:
                    return value
                inputs[name] = value
        identity = (text, repr(inputs))
        if identity not in self._rendered:
            self._rendered[identity] = self._render(text, template, inputs)
        return self._rendered[identity]

    def _render(self, text: str, template: _Template, inputs: Mapping[str, object]) -> object:
        gaps = [value for value in inputs.values() if is_gap(value)]
        if gaps:  # only a plain reference is certain to need the value
            is_reference = re.fullmatch(r"[^{]*(\{\{\s*[\w.]+\s*\}\}[^{]*)+", text)
            return gaps[0] if is_reference else _mark("unknown", next(find_gaps(gaps)).reason)

        inner_gap = next(find_gaps(inputs), None)
        try:
            result = text_templates.render(text, inputs) or self._render_with_ansible(text, inputs)
        except OptionError as error:
            if inner_gap:
                return _mark("unknown", inner_gap.reason)
            return _mark_failure(str(error).partition(": ")[2], template, inputs)
        if inner_gap and not isinstance(result, (list, Mapping)) and not is_gap(result):
            return _mark("unknown", inner_gap.reason)  # it may have been computed from the gap's text
        if isinstance(result, str) and _SECRET_PLACEHOLDER in result:
            return _mark("unknown", "it contains a secret")
        return result

    def _render_with_ansible(self, text: str, inputs: Mapping[str, object]) -> object:
        scope = VariableScope(self._templar, {**self._shared, **inputs})
        return scope.evaluate({"value": text}, "").get("value", _OMITTED)


def _drop_origin(value: object) -> object:
    """Return a text without Ansible's note of where it was written, which each validation of options would copy.

    A text with a brace stays as it is, because its class may mark it as ``!unsafe``.
    """
    return str.__str__(value) if isinstance(value, str) and "{" not in value else value


def _mark(kind: Literal["unknown", "undefined", "invalid"], reason: str) -> str:
    return f"\ue000{kind} {reason}\ue001"


def _mark_failure(reason: str, template: _Template, inputs: Collection[str]) -> str:
    missing = template.members.keys() - set(inputs)
    if "ansible_facts" in template.members or any(name.startswith("ansible_") for name in missing):
        return _mark("unknown", "it needs the host's facts")
    if "to decrypt" in reason:
        return _mark("unknown", "its file is encrypted with Ansible Vault")
    return _mark("undefined" if "undefined" in reason or "undef" in missing else "invalid", reason)


def _may_fetch_secret(value: object, variables: Collection[str]) -> bool:
    """Return False for a literal, which the checks mask themselves, and for ``{{ unset | default(omit) }}``."""
    if value is None or isinstance(value, (int, float)):
        return False
    if isinstance(value, (Mapping, list)):  # a user's own dictionary that describes a token, for example
        return False
    if not isinstance(value, str):
        return True
    optional = re.fullmatch(r"\{\{\s*(\w+)\s*\|\s*d(efault)?\((omit|none|None)\)\s*\}\}", value)
    return optional[1] in variables if optional else "{" in value


def _select(value: object, members: Collection[str | None]) -> object:
    """Return only those members of a dictionary that a template reads, since the others may be secrets."""
    if isinstance(value, Mapping) and all(member in value for member in members):
        return {name: member for name, member in value.items() if name in members}
    return value


@cache
def _parse(text: str) -> _Template | None:
    """Return what a template reads, or None if its syntax is invalid."""
    environment = jinja2.Environment(autoescape=True, extensions=["jinja2.ext.do", "jinja2.ext.loopcontrols"])
    try:
        tree = environment.parse(text)
    except jinja2.TemplateSyntaxError:
        return None

    # By the identity of a name's node: the constant member that follows it, or the first argument of its call.
    operands = {id(node.node): node.attr for node in tree.find_all(nodes.Getattr)}
    for access in tree.find_all(nodes.Getitem):
        if isinstance(access.arg, nodes.Const):
            operands[id(access.node)] = access.arg.value
    for call in tree.find_all(nodes.Call):
        if call.args and isinstance(call.args[0], nodes.Const):
            operands[id(call.node)] = call.args[0].value
    members: dict[str, set[str | None]] = {}
    for name in tree.find_all(nodes.Name):
        members.setdefault(name.name, set()).add(operands.get(id(name)))

    lookups = set().union(*(members.pop(function, ()) for function in _LOOKUP_FUNCTIONS))
    has_imports = any(tree.find_all((nodes.Include, nodes.Import, nodes.FromImport, nodes.Extends)))
    has_inner_template = any(re.search(r"\{[{%]", str(node.value)) for node in tree.find_all(nodes.Const))
    reads_by_name = None in lookups or "hostvars" in members or "vars" in members
    is_indirect = has_imports or has_inner_template or reads_by_name or "unvault" in text
    return _Template(members, sorted(map(str, lookups)), is_indirect)
