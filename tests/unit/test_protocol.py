# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The TypedDicts in module_utils/_protocol agree with the argument specs, and mypy finds a misspelt member."""

from __future__ import annotations

import importlib
import re
import subprocess
import sys
import typing
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs

PLUGINS = Path(__file__).parents[2] / "plugins"
PREFIX = "ansible_collections.keyops.lifecycle.plugins"
MODULES = sorted(path.stem for path in (PLUGINS / "modules").glob("*.py"))


def find_typed_dict(annotation):
    """Return the TypedDict in an annotation such as ``list[Item] | None``, or None."""
    if typing.is_typeddict(annotation):
        return annotation
    for argument in typing.get_args(annotation):
        found = find_typed_dict(argument)
        if found is not None:
            return found
    return None


def check_members(declared, spec, path):
    members = typing.get_type_hints(declared)
    # The action opens the vaults and removes their options.
    expected = set(spec) - set(option_specs.list_vault_options(spec))
    assert set(members) == expected, path
    for name, annotation in members.items():
        option = spec[name]
        if "options" in option:
            nested = find_typed_dict(annotation)
            assert nested is not None, f"{path}.{name} has suboptions, so it needs a TypedDict"
            check_members(nested, option["options"], f"{path}.{name}")
        may_be_none = not option.get("required") and option.get("default") is None
        allows_none = annotation in (object, typing.Any) or type(None) in typing.get_args(annotation)
        assert allows_none or not may_be_none, f"{path}.{name} is None if the user omits it"


@pytest.mark.parametrize("module", MODULES)
def test_declared_options_match_the_argument_spec(module):
    spec = importlib.import_module(f"{PREFIX}.modules.{module}").ARGUMENT_SPEC
    name = module
    if "resumes" in spec:
        name = "routine_step"
        spec = {**spec, **option_specs.ROUTINE_INPUTS}  # some actions read the inputs from the role's variables
    protocol = importlib.import_module(f"{PREFIX}.module_utils._protocol.{name}")
    check_members(protocol.Options, spec, module)


#: Each line that ends with a comment has one mistake; all other lines are correct.
MISSPELT = f"""
from {PREFIX}.module_utils._base.host_task import FlowResult, HostTask
from {PREFIX}.module_utils._protocol.key_archive import FACTS, FactsReply, FactsRequest, FactsRow, Options
from {PREFIX}.plugin_utils._ansible.controller_task import ControllerTask

def controller(task: ControllerTask[Options]) -> None:
    reply = task.call(FACTS, FactsRequest(belongs=[]))
    print(reply.relay["heads"], reply.results[0].get("key_id"), task.params["keys"][0]["usage"])
    task.call(FACTS, FactsRequest(belongs=[], belong=[]))  # relay
    print(reply.relay["haeds"])  # relay
    print(reply.results[0].get("keyid"))  # row
    print(task.params["keys"][0]["useage"])  # item

def host(task: HostTask[Options], row: FactsRow) -> FlowResult[FactsReply, FactsRow]:
    print(task.read_relay(FACTS)["belongs"], task.params["keys"][0].get("passphrase"))
    print(task.read_relay(FACTS).get("belong"))  # relay
    print(task.params["keys"][0].get("pasphrase"))  # item
    row["keyid"] = None  # row
    return FlowResult(False, [row], relay={{"certificates": {{}}, "heads": [], "opend": []}})  # relay
"""


def test_mypy_finds_misspelt_members_on_both_sides(tmp_path):
    source = tmp_path / "misspelt.py"
    source.write_text(MISSPELT)
    checkout = PLUGINS.parent
    command = [sys.executable, "-m", "mypy", "--config-file", checkout / "pyproject.toml", source]
    command += ["--cache-dir", tmp_path / "cache"]
    result = subprocess.run(command, cwd=checkout / ".build/collections", capture_output=True, text=True, check=False)

    reported = {int(number) for number in re.findall(r"misspelt\.py:(\d+): error", result.stdout)}
    expected = {number for number, line in enumerate(MISSPELT.splitlines(), 1) if "  # " in line}
    assert reported == expected, result.stdout + result.stderr
