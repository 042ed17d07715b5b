# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace the code of imported functions in memory: with a fault, or with probes that show which faults a test reaches.

The function objects stay the same, so the change also applies wherever they were imported by name.
"""

from __future__ import annotations

import ast
import copy
import gc
import importlib
import inspect
import mmap
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from types import CodeType, FunctionType, ModuleType
from typing import Any

from mutations.mutants import Mutant

_PROBE = "_mutation_probe"


def import_target(path: str) -> ModuleType:
    """Import a file of the collection under the name that the tests use."""
    return importlib.import_module("ansible_collections.keyops.lifecycle." + path.removesuffix(".py").replace("/", "."))


def plant(mutant: Mutant, module: ModuleType) -> None:
    """Give a module a fault, for the rest of this process."""
    fault = mutant.fault
    _load(module, _rewrite(mutant.tree, lambda node, copied: fault.replacement if node is fault.node else copied))


class Probes:
    """One flag for each mutant, set when its trigger is evaluated. Forked processes set the same flags."""

    def __init__(self, mutants: Sequence[Mutant]) -> None:
        self._mutants = mutants
        self._flags = mmap.mmap(-1, len(mutants))

    def install(self, path: str, module: ModuleType) -> None:
        """Add the probes of one file to its module."""
        numbers_by_trigger = defaultdict(list)
        for number, mutant in enumerate(self._mutants):
            if mutant.path == path:
                numbers_by_trigger[mutant.fault.trigger].append(number)
                tree = mutant.tree

        def add_probes(node: ast.AST, copied: ast.AST) -> ast.AST:
            for number in numbers_by_trigger.get(node, ()):
                copied = _wrap_in_probe(copied, number)
            return copied

        setattr(module, _PROBE, self._note)
        _load(module, _rewrite(tree, add_probes))

    def _note(self, number: int, value: Any) -> Any:
        """Set a mutant's flag if this value of its trigger can show the fault; return the value."""
        wanted = self._mutants[number].fault.trigger_value
        if wanted is None or bool(value) == wanted:
            self._flags[number] = 1
        return value

    def take(self) -> set[str]:
        """Return the names of the mutants that were reached since the last call."""
        flags = self._flags[:]
        self._flags[:] = bytes(len(flags))
        return {mutant.name for mutant, flag in zip(self._mutants, flags) if flag}


def _wrap_in_probe(node: ast.AST, number: int) -> ast.AST:
    """Return ``probe(number, EXPRESSION)`` or ``if probe(number, True): STATEMENT``."""
    probe = ast.Name(_PROBE, ast.Load())
    if isinstance(node, ast.stmt):
        wrapped = ast.If(ast.Call(probe, [ast.Constant(number), ast.Constant(True)], []), [node], [])
    else:
        wrapped = ast.Call(probe, [ast.Constant(number), node], [])
    return ast.copy_location(wrapped, node)


def _rewrite(node: Any, replace: Callable[[ast.AST, ast.AST], ast.AST]) -> Any:
    """Return a copy of a tree in which each node is ``replace(node, its copy)``."""
    if isinstance(node, list):
        return [_rewrite(item, replace) for item in node]
    if not isinstance(node, ast.AST):
        return node
    copied = copy.copy(node)
    for name, value in ast.iter_fields(node):
        setattr(copied, name, _rewrite(value, replace))
    return replace(node, copied)


def _load(module: ModuleType, tree: ast.Module) -> None:
    """Give a module's functions and methods the code that they have in ``tree``."""
    compiled = compile(ast.fix_missing_locations(tree), module.__file__, "exec", dont_inherit=True)
    codes = {(code.co_name, code.co_firstlineno): code for code in _list_codes(compiled)}
    gc.unfreeze()  # the collector does not list frozen objects
    for function in gc.get_referrers(vars(module)):
        if isinstance(function, FunctionType) and function.__globals__ is vars(module):
            code = function.__code__
            new_code = codes.get((code.co_name, code.co_firstlineno), code)
            if code.co_freevars and not new_code.co_freevars:  # the fault has removed a method's only super()
                new_code = new_code.replace(co_freevars=code.co_freevars)
            function.__code__ = new_code
    gc.freeze()


def _list_codes(parent: CodeType) -> Iterator[CodeType]:
    """Yield the code of the named functions in the code of a module or class."""
    for code in parent.co_consts:
        if not isinstance(code, CodeType) or code.co_name.startswith("<"):
            continue
        if code.co_flags & inspect.CO_NEWLOCALS:
            yield code
        else:
            yield from _list_codes(code)
