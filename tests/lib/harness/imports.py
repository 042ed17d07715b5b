# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the source for tests and tools that follow its imports, which are relative within plugins/."""

from __future__ import annotations

import ast
from importlib.util import resolve_name
from pathlib import Path

_CHECKOUT = Path(__file__).resolve().parents[3]
_COLLECTION = "ansible_collections.keyops.lifecycle"


def parse(path: Path) -> ast.Module:
    """Return the syntax tree of a file of the checkout, with every import in its absolute form."""
    tree = ast.parse(path.read_bytes())
    package = ".".join([_COLLECTION, *path.resolve().relative_to(_CHECKOUT).parent.parts])
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.level:
            node.module = resolve_name("." * node.level + (node.module or ""), package)
            node.level = 0
    return tree
