# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A variable becomes a condition through a comparison, a test or the filter ``bool``, in every role and playbook.

What ``-e NAME=false`` gives is a text, which Ansible refuses as a condition.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from jinja2 import Environment, nodes

CHECKOUT = Path(__file__).parents[3]
FILES = sorted([*CHECKOUT.glob("roles/*/[thv]*/*.yml"), *CHECKOUT.glob("playbooks/*.yml")])
CONDITIONS = ("when", "that", "until", "failed_when", "changed_when")
#: Ansible's own, always true or false.
BOOLEAN = ("ansible_check_mode",)


@functools.cache
def declared_booleans() -> set[str]:
    specs = [yaml.safe_load(path.read_text()) for path in CHECKOUT.glob("roles/*/meta/argument_specs.yml")]
    options = [spec["argument_specs"]["main"]["options"] for spec in specs]
    return {name for some in options for name, option in some.items() if option["type"] == "bool"}


def texts(part: object, condition: bool = False) -> Iterator[tuple[str, bool]]:
    """Every text of a file, and whether it is a condition."""
    if isinstance(part, dict):
        for name, value in part.items():
            yield from texts(value, name in CONDITIONS)
    elif isinstance(part, list):
        for item in part:
            yield from texts(item, condition)
    elif isinstance(part, str):
        yield part, condition


def decisive(node: nodes.Node) -> Iterator[nodes.Node]:
    """What a condition consists of, without and, or, not."""
    if isinstance(node, (nodes.And, nodes.Or)):
        yield from decisive(node.left)
        yield from decisive(node.right)
    elif isinstance(node, nodes.Not) or (isinstance(node, nodes.Filter) and node.name in ("default", "d")):
        yield from decisive(node.node)
    else:
        yield node


def bare_variables(text: str, is_condition: bool, booleans: set[str]) -> set[str]:
    """Variables that decide something as they are."""
    tree = Environment().parse(f"{{{{ {text} }}}}" if is_condition else text)
    whole = [tree.body[0].nodes[0]] if is_condition else []
    parts = [node.test for node in tree.find_all((nodes.CondExpr, nodes.If))]
    parts += [node.node for node in tree.find_all(nodes.Filter) if node.name == "ternary"]
    named = {node.name for test in whole for node in decisive(test) if isinstance(node, nodes.Name)}
    # Elsewhere a list or a text may well say whether there is something.
    inside = {node.name for test in parts for node in decisive(test) if isinstance(node, nodes.Name)}
    return (named | (inside & booleans)) - {*BOOLEAN}


@pytest.mark.parametrize("path", FILES, ids=lambda path: str(path.relative_to(CHECKOUT)))
def test_no_text_is_a_condition(path: Path) -> None:
    booleans = declared_booleans()
    names = [bare_variables(text, *rest, booleans) for text, *rest in texts(yaml.safe_load(path.read_text()))]
    assert set().union(*names) == set()


@pytest.mark.parametrize(
    ("text", "is_condition", "expected"),
    [
        *(("a", True, {"a"}), ("not a and b | bool", True, {"a"}), ("a | default(true)", True, {"a"})),
        *(("a is defined or a == 1 or a.b", True, set()), ("not (a | default(false) | bool)", True, set())),
        *(("x {{ 1 if a else 2 }}", False, {"a"}), ("{% if not a %}{% endif %}{{ b }}", False, {"a"})),
        *(("{{ a | ternary(1, 2) }}", False, {"a"}), ("{{ a | bool | ternary(1, 2) }}", False, set())),
        *(("{{ 1 if b else 2 }}", False, set()), ("{{ 1 if a | bool else 2 }}", False, set())),
    ],
)
def test_such_conditions_are_found(text: str, is_condition: bool, expected: set[str]) -> None:
    assert bare_variables(text, is_condition, {"a"}) == expected


@pytest.mark.parametrize("path", FILES, ids=lambda path: str(path.relative_to(CHECKOUT)))
def test_conditions_parse_as_before_ansible_core_2_19(path: Path) -> None:
    """Those releases put a condition into an if statement, where ``a if b else c`` needs parentheses."""
    for text, is_condition in texts(yaml.safe_load(path.read_text())):
        if is_condition:
            Environment().parse(f"{{% if {text} %}}{{% endif %}}")
