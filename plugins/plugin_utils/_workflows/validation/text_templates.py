# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Render the templates that only compose a text, such as ``{{ key_dir }}/{{ inventory_hostname }}.key``.

Ansible compiles a template each time that it renders it, which would be a third of the work of validate. This file
compiles it once. It declines every template and input that Ansible may treat differently from plain Jinja, so the
caller gets either Ansible's result or none.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache

import jinja2
from jinja2 import nodes

#: Jinja's own filters that turn a text into a text.
_FILTERS = ("lower", "upper", "replace", "trim")
_ENVIRONMENT = jinja2.Environment(undefined=jinja2.StrictUndefined)  # noqa: S701  # the result is not HTML
_ENVIRONMENT.globals.clear()


def render(text: str, inputs: Mapping[str, object]) -> str | None:
    """Return the result of a template with valid syntax for these variables, or None if Ansible has to render it."""
    template = _compile(text)
    if template is None or not all(isinstance(value, str) and "{" not in value for value in inputs.values()):
        return None
    try:
        return template.render(inputs)
    except jinja2.UndefinedError, TypeError:  # Ansible words the error
        return None


@cache
def _compile(text: str) -> jinja2.Template | None:
    """Compile a template that only composes a text, and return None for any other."""
    if any(mark in text for mark in ("\\", "\n", "\r", "{%", "#jinja2")):  # Ansible has its own rules for these
        return None
    tree = _ENVIRONMENT.parse(text)
    return _ENVIRONMENT.from_string(tree) if all(map(_yields_text, tree.find_all(nodes.Node))) else None


def _yields_text(node: nodes.Node) -> bool:
    if isinstance(node, nodes.Filter):
        return node.name in _FILTERS
    if isinstance(node, nodes.Const):
        return isinstance(node.value, str)
    if isinstance(node, nodes.Name):
        return node.name != "self"  # Jinja defines it
    return isinstance(node, (nodes.Output, nodes.TemplateData, nodes.Concat))
