# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the public interface: what plays can use of the collection, and what scripts can use of ``keyops-agent``.

``tests/tools/with-env python tests/lib/harness/interface.py CHECKOUT`` prints the description. CHECKOUT must have
the link to itself that ``make collection`` creates in ``.build/collections``.
"""

from __future__ import annotations

import ast
import json
import os
import re
import runpy
import subprocess
import sys
from pathlib import Path

import yaml

#: The properties of an option that affect a play. Descriptions may change.
_OPTION_PARTS = ("type", "elements", "default", "choices", "required", "aliases")
#: The types of plugins that a play can name, in addition to modules.
_PLUGIN_TYPES = ("filter", "lookup", "test", "callback")
#: The options that only the collection itself sets.
_INTERNAL_OPTIONS = {"step", "relay", "standalone", "logins", "_is_apply", "_accepted", "_lists_sudo"}
#: The file that lists the variables which users can set in a checkout.
_VARIABLE_NAMES = "plugins/plugin_utils/**/variable_names.py"
_ERRORS = "plugins/module_utils/_base/errors.py"
#: Prints click's description of keyops-agent. It runs in its own process, which imports the checkout's code.
_DUMP_COMMAND = """
import json, click, keyops_agent.cli
print(json.dumps(click.Context(keyops_agent.cli.main).to_info_dict()["command"]))
"""
#: The properties of an option or argument that affect a script. Help texts and Python names may change.
_PARAMETER_PARTS = ("default", "envvar", "multiple", "nargs", "is_flag")
_TYPE_PARTS = ("param_type", "choices", "min", "max")


def describe(checkout: Path) -> dict:
    """Describe a checkout's public interface: modules, plugins, roles, playbooks, variables, errors and CLI."""
    documented = _read_documentation(checkout)
    runtime = yaml.safe_load((checkout / "meta" / "runtime.yml").read_text())
    modules = {name: _describe_plugin(entry) for name, entry in documented["module"].items()}

    plugins = {}
    for kind in _PLUGIN_TYPES:
        plugins[kind] = {name: _describe_plugin(entry) for name, entry in documented[kind].items()}

    action_groups = {}
    for name, members in runtime["action_groups"].items():
        action_groups[name] = sorted(member for member in members if member in modules)

    variables_file = next(checkout.glob(_VARIABLE_NAMES))
    list_variables = runpy.run_path(str(variables_file))["list_settable"]
    return {
        "modules": modules,
        "plugins": plugins,
        "roles": {name: _describe_role(entry) for name, entry in documented["role"].items()},
        "playbooks": sorted(path.stem for path in (checkout / "playbooks").glob("[!_]*.yml")),
        "variables": sorted(list_variables()),
        "action_groups": action_groups,
        "error_classes": _read_error_classes(checkout / _ERRORS),
        "keyops-agent": _describe_agent_command(checkout),
    }


def _read_documentation(checkout: Path) -> dict:
    """Return the entries of ansible-doc for a checkout's roles and public plugins, by type and short name."""
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(checkout / ".build" / "collections")}
    command = ["ansible-doc", "--metadata-dump", "keyops.lifecycle"]
    dumped = subprocess.run(command, env=environment, check=True, capture_output=True, text=True).stdout

    internal = _list_internal_plugins(checkout)
    documented: dict[str, dict] = {}
    for kind, entries in json.loads(dumped)["all"].items():
        documented[kind] = {}
        for full_name, entry in sorted(entries.items()):
            name = full_name.removeprefix("keyops.lifecycle.")
            if kind == "role" or not (name.startswith("_") or name in internal):
                documented[kind][name] = entry
    return documented


def _list_internal_plugins(checkout: Path) -> set[str]:
    """Return the names of the plugins that the manual calls internal."""
    pages = (checkout / "docs/reference").glob("*.md")  # the releases differ in the page that has this section
    section = "".join(page.read_text().partition("## Internal plugins")[2] for page in pages)
    return set(re.findall("`([a-z_]+)`", section))


def _describe_agent_command(checkout: Path) -> dict:
    """Return the options, arguments and subcommands of the program ``keyops-agent`` in a checkout."""
    paths = [str(checkout / "agent"), str(checkout / ".build" / "collections")]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(paths)}
    dumped = subprocess.check_output([sys.executable, "-c", _DUMP_COMMAND], env=environment)
    return describe_command(json.loads(dumped))


def describe_command(command: dict) -> dict:
    """Return the options, arguments and subcommands of a click command, from the result of its ``to_info_dict``.

    Options are listed under each of their spellings, and arguments by position. Help texts are omitted.
    """
    options = {}
    arguments = {}
    for parameter in command["params"]:
        if parameter["param_type_name"] == "argument":
            position = len(arguments) + 1
            arguments[str(position)] = _describe_parameter(parameter)
        else:
            for spelling in parameter["opts"] + parameter["secondary_opts"]:
                options[spelling] = _describe_parameter(parameter)
    subcommands = {name: describe_command(entry) for name, entry in command.get("commands", {}).items()}
    return {"options": options, "arguments": arguments, "subcommands": subcommands}


def _describe_parameter(parameter: dict) -> dict:
    """Reduce click's description of a command line option or argument to the properties that affect a script."""
    described = {part: parameter[part] for part in _PARAMETER_PARTS if part in parameter}
    described["type"] = _describe_type(parameter["type"])
    if parameter["envvar"] is None:
        del described["envvar"]  # a later release may add one
    if parameter["required"]:
        described["required"] = True
    return described


def _describe_type(value_type: dict) -> dict:
    """Reduce click's description of a parameter type to its name, choices, limits and member types."""
    described = {part: value_type[part] for part in _TYPE_PARTS if part in value_type}
    for position, member in enumerate(value_type.get("types", []), start=1):
        described[str(position)] = _describe_type(member)
    return described


def _describe_plugin(entry: dict) -> dict:
    """Reduce the documentation of a module or plugin to its public options and return values."""
    options = {
        name: option for name, option in entry["doc"].get("options", {}).items() if name not in _INTERNAL_OPTIONS
    }
    return {"options": _describe_options(options), "returns": _describe_return_values(entry.get("return") or {})}


def _describe_role(entry: dict) -> dict:
    """Reduce the documentation of a role to the options of each entry point."""
    described = {}
    for name, point in sorted(entry["entry_points"].items()):
        options = point.get("options") or {}
        by_variable = {option.pop("aliases", [key])[0]: option for key, option in options.items()}
        described[name] = _describe_options(by_variable)
    return described


def _describe_options(options: dict) -> dict:
    """Reduce the documentation of Ansible options to the properties that affect a play, by option name."""
    return {name: _describe_option(option) for name, option in sorted(options.items())}


def _describe_option(option: dict) -> dict:
    """Reduce the documentation of an option and its suboptions to the properties that affect a play."""
    described = {part: option[part] for part in _OPTION_PARTS if option.get(part) is not None}
    suboptions = option.get("suboptions") or option.get("options")
    if suboptions:
        described["options"] = _describe_options(suboptions)
    return described


def _describe_return_values(values: dict) -> dict:
    """Reduce the documentation of return values to their types and nested values."""
    described = {}
    for name, value in sorted(values.items()):
        described[name] = {"type": value["type"]}
        if value.get("contains"):
            described[name]["contains"] = _describe_return_values(value["contains"])
    return described


def _read_error_classes(path: Path) -> dict[str, str]:
    """Return the base class of each error class in a file. Plays depend on these names through ``error_class``."""
    classes = (node for node in ast.parse(path.read_text()).body if isinstance(node, ast.ClassDef))
    return {node.name: ast.unparse(node.bases[0]) for node in classes}


if __name__ == "__main__":
    print(json.dumps(describe(Path(sys.argv[1]).resolve()), indent=1, sort_keys=True))
