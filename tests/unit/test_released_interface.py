# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whatever a play or script could use of the last release is unchanged, or the porting guide names it.

``tests/released/<commit>.json`` has that interface. Optional options, choices and return values may be added.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from harness.interface import describe, describe_command
from harness.porting_guide import read_porting_guide

CHECKOUT = Path(__file__).parents[2]
(RELEASED,) = CHECKOUT.glob("tests/released/*.json")
OPTION_PROPERTIES = ("default", "type", "elements", "choices", "aliases")


def broken(released: object, present: object, place: str = "") -> Iterator[str]:
    """What a play would miss in ``present``, by its place."""
    if isinstance(released, dict) and isinstance(present, dict):
        for name, value in released.items():
            if name in present:
                yield from broken(value, present[name], f"{place}/{name}")
            elif name != "required":
                yield f"{place}/{name} is gone"
        if "options" in released or place.endswith(("/options", "/arguments", "/main")):
            yield from newly_required(released, present, place)
    elif isinstance(released, list) and isinstance(present, list) and not place.endswith("/default"):
        yield from (f"{place} lacks {value!r}" for value in released if value not in present)
    elif released != present:
        yield f"{place} was {released!r} and is {present!r}"


def newly_required(released: dict, present: dict, place: str) -> Iterator[str]:
    for name, option in present.items():
        if isinstance(option, dict) and option.get("required") and not released.get(name, {}).get("required"):
            yield f"{place}/{name} is required now"


def is_listed(difference: str, guide: str) -> bool:
    """Return whether the porting guide names, as a literal, the thing that a line of ``broken`` is about."""
    place, _, lacked = difference.partition(" lacks ")
    if lacked:
        name = lacked.strip("'")
    else:
        name = [part for part in place.split(" ")[0].split("/") if part not in OPTION_PROPERTIES][-1]
    literals = " ".join(re.findall("``(.+?)``", guide))
    return name in re.findall(r"[\w-]+", literals)


def test_the_porting_guide_names_each_break() -> None:
    guide = read_porting_guide()
    differences = broken(json.loads(RELEASED.read_text()), describe(CHECKOUT))
    unlisted = [difference for difference in differences if not is_listed(difference, guide)]
    assert not unlisted, "\n".join(unlisted)


@pytest.mark.parametrize(
    ("difference", "expected"),
    [
        ("/playbooks lacks 'enrol'", True),
        ("/playbooks lacks 'approve'", False),
        ("/modules/csr/options/vault/options/create/default was True and is False", True),
        ("/modules/csr/options/vault/options/path is gone", False),
        ("/roles/agent is gone", False),
    ],
)
def test_only_a_literal_name_lists_a_break(difference: str, expected: bool) -> None:
    guide = "An agent does not run ``enrol`` or ``approve_decision``. Set ``create: true``."
    assert is_listed(difference, guide) is expected


def test_the_comparison_sees_each_kind_of_break() -> None:
    released = {"options": {"path": {"type": "path"}, "usage": {"choices": ["a", "b"], "default": "a"}}}
    present = {"options": {"usage": {"choices": ["b"], "default": "b"}, "new": {"required": True}}}
    assert sorted(broken(released, present)) == [
        "/options/new is required now",
        "/options/path is gone",
        "/options/usage/choices lacks 'a'",
        "/options/usage/default was 'a' and is 'b'",
    ]
    assert list(broken(released, {"options": {**released["options"], "new": {"type": "str"}}, "returns": {}})) == []


def describe_subcommand(name: str, parameters: list[click.Parameter]) -> dict:
    group = click.Group(commands=[click.Command(name, params=parameters)])
    return describe_command(group.to_info_dict(click.Context(group)))


def test_the_comparison_sees_each_kind_of_break_in_a_command() -> None:
    released_parameters = [click.Option(["--dir", "-d"]), click.Option(["--days"], default=7), click.Option(["--key"])]
    released = describe_subcommand("enrol", released_parameters)
    changed_parameters = [
        click.Option(["--dir"], required=True),
        click.Option(["--days"], default=8),
        click.Option(["--key"], default="own.key"),
        click.Option(["--new"], required=True),
        click.Argument(["name"]),
    ]
    assert sorted(broken(released, describe_subcommand("enrol", changed_parameters))) == [
        "/subcommands/enrol/arguments/1 is required now",
        "/subcommands/enrol/options/--days/default was 7 and is 8",
        "/subcommands/enrol/options/--dir is required now",
        "/subcommands/enrol/options/--key/default was None and is 'own.key'",
        "/subcommands/enrol/options/--new is required now",
        "/subcommands/enrol/options/-d is gone",
    ]
    assert list(broken(released, describe_subcommand("join", released_parameters))) == ["/subcommands/enrol is gone"]
    extended_parameters = [*released_parameters, click.Option(["--new"]), click.Argument(["name"], required=False)]
    assert not list(broken(released, describe_subcommand("enrol", extended_parameters)))
