# SPDX-License-Identifier: GPL-3.0-or-later
"""Remove internal plugins, options and return values from a copy of the collection, before antsibull-docs reads it.

The options of filters, tests and lookups stay: Ansible's manual calls their input ``_input`` or ``_terms``.
"""

from __future__ import annotations

import ast
import re
import sys
from pathlib import Path
from typing import Any

import yaml

#: The options that only the action plugins set. Below another option, such as ``vault``, these names are public.
_ACTION_OPTIONS = ("step", "relay", "standalone", "logins")


def drop_private_entries(entries: dict[str, Any]) -> None:
    """Remove the options or return values whose names begin with an underscore, at any depth."""
    for name, entry in list(entries.items()):
        if name.startswith("_"):
            del entries[name]
            continue
        for nested in ("suboptions", "contains"):
            drop_private_entries(entry.get(nested, {}))


def filter_documentation(variable: str, text: str) -> str:
    """Return the YAML text of a plugin's variable without its internal entries."""
    document = yaml.safe_load(text) or {}
    entries = document if variable == "RETURN" else document.get("options", {})
    drop_private_entries(entries)
    if variable != "RETURN":
        for name in _ACTION_OPTIONS:
            entries.pop(name, None)
    return yaml.safe_dump(document, sort_keys=False)


def hide_in_plugin(path: Path) -> None:
    """Rewrite a module or a documentation fragment."""
    tree = ast.parse(path.read_text())
    for node in ast.walk(tree):
        if not isinstance(node, ast.Assign) or not isinstance(node.value, ast.Constant):
            continue
        variable = ast.unparse(node.targets[0])
        text = str(node.value.value)
        if variable == "RETURN" or re.search(r"^options:", text, re.MULTILINE):
            node.value = ast.Constant(filter_documentation(variable, text))
    path.write_text(ast.unparse(tree))


def hide_in_role(path: Path) -> None:
    """List each variable under its public name, which is the alias of a name such as ``__keyops_keys``."""
    document = yaml.safe_load(path.read_text())
    for entry_point in document["argument_specs"].values():
        public = {}
        for name, option in entry_point.get("options", {}).items():
            if not name.startswith("_"):
                public[name] = option
            elif "aliases" in option:
                public[option["aliases"][0]] = {field: value for field, value in option.items() if field != "aliases"}
        entry_point["options"] = public
    path.write_text(yaml.safe_dump(document, sort_keys=False))


def main(root: Path) -> None:
    for kind in ("modules", "filter", "test", "lookup", "callback"):
        for path in (root / "plugins" / kind).glob("_[!_]*.py"):
            path.unlink()
    for kind in ("modules", "doc_fragments"):
        for path in (root / "plugins" / kind).glob("*.py"):
            hide_in_plugin(path)
    for path in root.glob("roles/*/meta/argument_specs.yml"):
        hide_in_role(path)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
