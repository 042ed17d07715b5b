# SPDX-License-Identifier: GPL-3.0-or-later

"""List the small faults that can be planted in the functions of a file. Messages and annotations are left alone."""

from __future__ import annotations

import ast
import copy
import textwrap
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

_OTHER_COMPARISON = {
    ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq,
    ast.In: ast.NotIn,
    ast.NotIn: ast.In,
    ast.Is: ast.IsNot,
    ast.IsNot: ast.Is,
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
}
_ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)
_OTHER_FUNCTION = {"any": "all", "all": "any", "min": "max", "max": "min"}
_UNCHANGED_FIELDS = ("annotation", "returns", "decorator_list")


@dataclass(frozen=True)
class Fault:
    """The replacement of one node of a syntax tree.

    Attributes:
        trigger: The node that a test must evaluate to notice the fault.
        trigger_value: The truth value that the trigger must have, or None if any will do.
    """

    description: str
    node: ast.AST
    replacement: ast.AST
    trigger: ast.AST
    trigger_value: bool | None = None


@dataclass(frozen=True)
class Mutant:
    """A fault in a function. ``change`` is unique in the function, and has no line number."""

    path: str
    function: str
    change: str
    tree: ast.Module = field(compare=False, repr=False)
    fault: Fault = field(compare=False, repr=False)

    @property
    def name(self) -> str:
        """What identifies the mutant in reports and in the map, also after its line has moved."""
        return f"{self.path}::{self.function}: {self.change}"


def list_mutants(path: str, source: str) -> list[Mutant]:
    """Return the mutants of every function and method in a file."""
    tree = ast.parse(source)
    mutants = []
    for function, definition in _list_functions(tree):
        occurrences: Counter[str] = Counter()
        for statement in definition.body:
            for fault in _find_faults(statement, definition, is_condition=False):
                change = fault.description
                occurrences[change] += 1
                if occurrences[change] > 1:
                    change += f" #{occurrences[change]}"
                mutants.append(Mutant(path, function, change, tree, fault))
    return mutants


def _list_functions(parent: ast.Module | ast.ClassDef, prefix: str = "") -> Iterator[tuple[str, ast.FunctionDef]]:
    """Yield the functions and methods with their names. A nested function is part of the one around it."""
    for node in parent.body:
        if isinstance(node, ast.FunctionDef):
            yield prefix + node.name, node
        elif isinstance(node, ast.ClassDef):
            yield from _list_functions(node, f"{prefix}{node.name}.")


def _find_faults(node: ast.AST, parent: ast.AST, is_condition: bool) -> Iterator[Fault]:
    """Yield the faults in a node and below it. ``is_condition`` says that only the node's truth value is used."""
    if _is_droppable(node):
        yield Fault(f"drop `{_quote(node)}`", node, ast.Pass(), node)
    if isinstance(node, (ast.Raise, ast.JoinedStr)):
        return

    is_negated = is_condition and not isinstance(parent, (ast.BoolOp, ast.UnaryOp))
    if is_negated:
        yield Fault(f"negate `{_quote(node)}`", node, ast.UnaryOp(ast.Not(), node), node)
    if isinstance(node, ast.BoolOp):
        yield from _drop_operands(node, is_condition)
    if isinstance(node, ast.Dict):
        yield from _drop_entries(node)
    replacement = _alter(node, is_negated)
    if replacement is not None:
        context = f" in `{_quote(parent)}`" if isinstance(node, ast.Constant) else ""
        yield Fault(f"`{_quote(node)}` -> `{_quote(replacement)}`{context}", node, replacement, node)

    for name, value in ast.iter_fields(node):
        if name in _UNCHANGED_FIELDS:
            continue
        is_child_condition = name in ("test", "ifs") or _is_not(node) or (is_condition and isinstance(node, ast.BoolOp))
        for child in value if isinstance(value, list) else [value]:
            if isinstance(child, ast.AST) and not isinstance(child, (ast.boolop, ast.unaryop)):
                yield from _find_faults(child, node, is_child_condition)


def _is_droppable(node: ast.AST) -> bool:
    """Return whether a node is a statement without which all names are still defined."""
    if isinstance(node, ast.Expr):
        return not isinstance(node.value, ast.Constant)  # a docstring
    if isinstance(node, ast.Assign):
        return isinstance(node.targets[0], (ast.Subscript, ast.Attribute))
    if isinstance(node, ast.Return):
        return node.value is None
    return isinstance(node, (ast.Raise, ast.Continue, ast.Break, ast.AugAssign))


def _is_not(node: ast.AST) -> bool:
    """Return whether a node is ``not ...``."""
    return isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not)


def _drop_operands(node: ast.BoolOp, is_condition: bool) -> Iterator[Fault]:
    """Yield an ``and`` or ``or`` without each of its operands. An operand matters only where it decides the result."""
    for operand in node.values:
        others = [other for other in node.values if other is not operand]
        replacement = ast.BoolOp(node.op, others) if len(others) > 1 else others[0]
        is_default = operand is node.values[-1] and not is_condition  # as in `path or ""`
        deciding_value = None if is_default else isinstance(node.op, ast.Or)
        yield Fault(f"drop `{_quote(operand)}` from `{_quote(node)}`", node, replacement, operand, deciding_value)


def _drop_entries(node: ast.Dict) -> Iterator[Fault]:
    """Yield a dictionary without each of its entries."""
    for index, (key, value) in enumerate(zip(node.keys, node.values)):
        replacement = copy.copy(node)
        replacement.keys = node.keys[:index] + node.keys[index + 1 :]
        replacement.values = node.values[:index] + node.values[index + 1 :]
        yield Fault(f"drop the entry `{_quote(ast.Dict([key], [value]))}`", node, replacement, node)


def _alter(node: ast.AST, is_negated: bool) -> ast.AST | None:
    """Return an expression with another operator or value, unless that repeats the fault that negates it."""
    if isinstance(node, ast.Constant) and isinstance(node.value, bool):
        return ast.Constant(not node.value)
    if isinstance(node, ast.Constant) and isinstance(node.value, int):
        return ast.Constant(node.value + 1)
    if isinstance(node, ast.Compare) and (isinstance(node.ops[0], _ORDERINGS) or not is_negated):
        operator = _OTHER_COMPARISON[type(node.ops[0])]()
        return ast.Compare(node.left, [operator, *node.ops[1:]], node.comparators)
    if _is_not(node) and not is_negated:
        return ast.UnaryOp(ast.Not(), node)
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in _OTHER_FUNCTION:
        return ast.Call(ast.Name(_OTHER_FUNCTION[node.func.id], ast.Load()), node.args, node.keywords)
    return None


def _quote(node: ast.AST) -> str:
    """Return the beginning of a node's source text. That of a ``raise`` has no message, which may be reworded."""
    if isinstance(node, ast.Raise) and isinstance(node.exc, ast.Call):
        return f"raise {ast.unparse(node.exc.func)}"
    return textwrap.shorten(ast.unparse(node), 120, placeholder=" ...")
