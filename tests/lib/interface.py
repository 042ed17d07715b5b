# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a play can use of the collection.

``tests/tools/with-env python tests/lib/interface.py CHECKOUT`` prints it. CHECKOUT has a link to itself in
``.build/collections``, as ``make collection`` makes it.
"""

from __future__ import annotations

import ast
import json
import os
import runpy
import subprocess
import sys
from pathlib import Path

import yaml

#: What a play notices of an option. Descriptions may change.
_PARTS = ("type", "elements", "default", "choices", "required", "aliases")
#: Plugins that a play names, beside modules.
_KINDS = ("filter", "lookup", "test", "callback")
#: Of the collection's own steps, for no play.
_INTERNAL = {"step", "relay"}
#: Lists the variables that users set, as that checkout understands them.
_VARIABLE_NAMES = "plugins/plugin_utils/**/variable_names.py"


def describe(checkout: Path) -> dict:
    """Modules, plugins, roles, playbooks, variables and error classes, as far as a play depends on them."""
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(checkout / ".build" / "collections")}
    command = ["ansible-doc", "--metadata-dump", "keyops.lifecycle"]
    dumped = subprocess.run(command, env=environment, check=True, capture_output=True, text=True).stdout
    documented = {
        kind: {name.removeprefix("keyops.lifecycle."): entry for name, entry in sorted(entries.items())}
        for kind, entries in json.loads(dumped)["all"].items()
    }
    runtime = yaml.safe_load((checkout / "meta" / "runtime.yml").read_text())
    routing = runtime.get("plugin_routing", {}).get("modules", {})
    renamed = {name: entry["redirect"].removeprefix("keyops.lifecycle.") for name, entry in routing.items()}
    modules = {name: _module(entry) for name, entry in documented["module"].items()}
    return {
        "modules": {**modules, **{name: modules[target] for name, target in renamed.items()}},
        "plugins": {kind: {name: _module(entry) for name, entry in documented[kind].items()} for kind in _KINDS},
        "roles": {name: _role(entry) for name, entry in documented["role"].items()},
        "playbooks": sorted(path.stem for path in (checkout / "playbooks").glob("[!_]*.yml")),
        "variables": sorted(runpy.run_path(str(next(checkout.glob(_VARIABLE_NAMES))))["list_settable"]()),
        "action_groups": {
            name: sorted([*members, *(old for old, target in renamed.items() if target in members)])
            for name, members in runtime["action_groups"].items()
        },
        "error_classes": _error_classes(checkout / "plugins" / "module_utils" / "_errors.py"),
    }


def _module(entry: dict) -> dict:
    options = {name: option for name, option in entry["doc"].get("options", {}).items() if name not in _INTERNAL}
    return {"options": _options(options), "returns": _returned(entry.get("return") or {})}


def _role(entry: dict) -> dict:
    return {name: _options(point.get("options") or {}) for name, point in sorted(entry["entry_points"].items())}


def _options(options: dict) -> dict:
    return {name: _option(option) for name, option in sorted(options.items())}


def _option(option: dict) -> dict:
    described = {part: option[part] for part in _PARTS if option.get(part) is not None}
    inner = option.get("suboptions") or option.get("options")
    return described | ({"options": _options(inner)} if inner else {})


def _returned(values: dict) -> dict:
    return {
        name: {"type": value["type"]} | ({"contains": _returned(value["contains"])} if value.get("contains") else {})
        for name, value in sorted(values.items())
    }


def _error_classes(path: Path) -> dict[str, str]:
    """Each class with its parent: a play compares ``error_class``."""
    classes = (node for node in ast.parse(path.read_text()).body if isinstance(node, ast.ClassDef))
    return {node.name: ast.unparse(node.bases[0]) for node in classes}


if __name__ == "__main__":
    print(json.dumps(describe(Path(sys.argv[1]).resolve()), indent=1, sort_keys=True))
