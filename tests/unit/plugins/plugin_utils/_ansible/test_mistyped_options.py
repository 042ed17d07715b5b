# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No action of any module takes a value of another type for one that opens more than was meant."""

from __future__ import annotations

import importlib
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import typed, typed_values

PACKAGE = "ansible_collections.keyops.lifecycle.plugins.action."
ACTIONS = sorted(path.stem for path in (Path(__file__).parents[5] / "plugins" / "action").glob("*.py"))

#: What Ansible would convert without a word.
WRONG = {"int": (True, False), "list": (True, 7, 1.5, "")}
#: Options that were empty, and what they guard was off.
NEVER_EMPTY = {"ca_cert", "log_signing_key"}


def wrong(spec: dict, place: tuple = ()) -> Iterator[tuple[tuple, object]]:
    """Every option with every value that it must not have."""
    for name, option in spec.items():
        values = WRONG.get(option["type"], ("",) if name in NEVER_EMPTY else ())
        yield from (((*place, name), value) for value in values)
        yield from wrong(option.get("options", {}), (*place, name))


def give(spec: dict, place: tuple, value: object) -> dict:
    """The options of a task in which only this one is given."""
    name, *inner = place
    if not inner:
        return {name: value}
    suboptions = give(spec[name]["options"], tuple(inner), value)
    return {name: [suboptions] if spec[name]["type"] == "list" else suboptions}


def validated(module: str, options: dict) -> dict:
    action = object.__new__(importlib.import_module(PACKAGE + module).ActionModule)
    action._user_options = options
    action._task = SimpleNamespace(check_mode=True)
    return action._validate_options()


@pytest.mark.parametrize("module", ACTIONS)
def test_a_value_of_another_type_is_an_error_that_names_the_option(module: str) -> None:
    spec = importlib.import_module(PACKAGE + module).ActionModule.argument_spec
    for place, value in wrong(spec):
        is_declared = module == "applied_keys" and list(place) == ["keys"]
        name = "keyops_keys" if is_declared else ".".join(place)
        with pytest.raises(OptionError, match=f"^{name}: "):
            validated(module, give(spec, place, value))
            pytest.fail(f"{place} took {value!r}")


def test_an_owner_that_a_template_has_converted_from_a_number_is_refused() -> None:
    with pytest.raises(OptionError, match=r"keyops_key_owner: it has no quotes.*like '83'"):
        typed_values.refuse_numeric_owner("83", {"keyops_key_owner": 83})
    typed_values.refuse_numeric_owner("83", {"keyops_key_owner": "83"})
    typed_values.refuse_numeric_owner("alice", {"keyops_key_owner": 83})


def test_yes_is_no_minimum_threshold() -> None:
    group = {"name": "office", "threshold": 1, "agents": []}
    task = {"keys": [{"key": "/k"}], "key_owner": "mail1", "recovery_groups": [group]}
    assert validated("key_archive", {**task, "minimum_threshold": "1"})["minimum_threshold"] == 1
    with pytest.raises(OptionError, match="minimum_threshold"):
        validated("key_archive", {**task, "minimum_threshold": True})


def list_options(spec, parents=()):
    for name, option in spec.items():
        yield (*parents, name)
        yield from list_options(option.get("options", {}), (*parents, name))


@pytest.mark.parametrize("module", ACTIONS)
def test_half_typed_text_is_accepted_or_refused_with_the_name_of_the_option(module):
    spec = importlib.import_module(PACKAGE + module).ActionModule.argument_spec
    for option in list_options(spec):
        for text in ("m", "d", " ", "-", "-1d", "1.5", ":", "=", ",", "0x", "2026-13-01", "\N{SUPERSCRIPT TWO}"):
            try:
                typed.read(spec, give(spec, option, text))
            except OptionError as error:
                assert option[-1] in str(error)
