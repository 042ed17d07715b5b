# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List what a file in module_utils imports from there, faster than Ansible does when it packs a module (ADR 0027).

Ansible parses each file, and then searches for every imported name in case it is a file. These files use only relative
imports among themselves, each at the start of a line, so a regular expression finds them. A file that imports Ansible,
or something that does not exist, is left to Ansible. ``test_import_lists.py`` compares both ways for every module.

The modules that one worker packs share most of their files, so it examines each file only once.
"""

from __future__ import annotations

import ast
import functools
import os
import re
from collections.abc import Callable
from pathlib import Path

_PACKAGE = "ansible_collections.keyops.lifecycle.plugins.module_utils"
_DIRECTORY = str(Path(__file__).parents[2] / "module_utils")

_RELATIVE_IMPORT = re.compile(r"^ *from (\.+)([\w.]*) import (\([^)]*\)|.*)", re.MULTILINE)
_ANSIBLE_IMPORT = re.compile(r"^ *(from|import) ansible", re.MULTILINE)
_COMMENT = re.compile(r"#.*")


@functools.cache
def list_imports(module: str, source: str) -> list[str] | None:
    """Return the full names of the Python modules that a file needs, or None if Ansible must find them."""
    if not module.startswith(f"{_PACKAGE}.") or _ANSIBLE_IMPORT.search(source):
        return None

    imported = []
    for dots, relative_name, members in _RELATIVE_IMPORT.findall(_COMMENT.sub("", source)):
        package = module.rsplit(".", len(dots))[0]
        origin = f"{package}.{relative_name}" if relative_name else package
        if _is_file(origin):
            imported.append(origin)
            continue
        for member in _list_members(members):
            name = f"{origin}.{member}"
            if not _is_file(name):
                return None
            imported.append(name)
    return imported


def _list_members(text: str) -> list[str]:
    """Return the names after the keyword ``import``, without their aliases."""
    members = text.strip("() ").split(",")
    return [member.split()[0] for member in members if member.strip()]


@functools.cache
def _is_file(module: str) -> bool:
    relative_path = module.removeprefix(_PACKAGE).replace(".", os.sep)
    return os.path.isfile(f"{_DIRECTORY}{relative_path}.py")


@functools.cache
def parse_once(parse: Callable[[str, str | bytes], ast.Module], module: str, source: str | bytes) -> ast.Module:
    """Return the syntax tree that Ansible's ``parse`` gives for a file, without the definitions that import nothing.

    Ansible only reads the tree. It looks for imports everywhere, and for other statements only at the top level.
    """
    tree = parse(module, source)
    lines = (source.encode() if isinstance(source, str) else source).splitlines()
    _prune(tree, [number for number, line in enumerate(lines, start=1) if b"import" in line])
    return tree


def _prune(parent: ast.Module | ast.ClassDef, import_lines: list[int]) -> None:
    """Remove the functions and classes that span none of these lines."""
    kept = []
    for node in parent.body:
        is_definition = isinstance(node, (ast.FunctionDef, ast.ClassDef))
        if is_definition and not any(node.lineno <= line <= (node.end_lineno or line) for line in import_lines):
            continue
        if isinstance(node, ast.ClassDef):
            _prune(node, import_lines)
        kept.append(node)
    parent.body = kept


class ImportTrees:
    """Syntax trees that stand in for the files of one module. Each import occurs only in the first that needs it."""

    def __init__(self) -> None:
        self._reported: set[str] = set()

    def build(self, module: str, source: str | bytes) -> ast.Module | None:
        """Return a tree of ``import`` statements for a file, or None if Ansible must parse it."""
        text = source if isinstance(source, str) else source.decode(errors="replace")
        imported = list_imports(module, text)
        if imported is None:
            return None

        new_names = sorted(set(imported) - self._reported)
        self._reported.update(new_names)
        return ast.Module(body=[ast.Import(names=[ast.alias(name)]) for name in new_names], type_ignores=[])
