# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A play or script that was written for a release works with this checkout: all that it could use is unchanged.

``tests/released/<commit>.json`` holds it. New things may come: options that are not required, choices, return values.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from harness.interface import describe, describe_command

pytestmark = pytest.mark.system


CHECKOUT = Path(__file__).parents[2]
#: What differs from a03f6f0 by intent: a play gets what it got, or what it should have got.
_MODE = "a new file gets the released default; a file that exists keeps the access that somebody gave it"
MEANT = {
    **{f"/modules/{name}/options/keys/options/mode/default": _MODE for name in ("csr", "csr_on_token")},
    **{f"/modules/{name}/options/keys/options/mode/default": _MODE for name in ("private_key", "private_key_on_token")},
    "/modules/key_export/options/exports/options/mode/default": _MODE,
    "/roles/agent/main/keyops_agent_days/type": "a number is still taken as it is; a period as well",
    "/roles/data_recovery/main/keyops_requester_key/type": "a path is still taken as it is; a URI as well",
    **{f"/roles/prepare/main/{name}/default": "without effect" for name in ("keyops_efs", "keyops_efs_packages")},
    "/roles/prepare/main/keyops_packages/default": "the same names on Debian; other systems have their own",
}
#: A role's spec only validates a variable. This one still takes a dictionary, and the string self_signed as well.
WIDENED = "/main/keyops_issuer/type was 'dict' and is 'raw'"
#: A name that begins with an underscore is not promised (CONTRIBUTING.md, Versioning and deprecation).
PRIVATE_MODULE = "/modules/_"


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


@pytest.fixture(name="present", scope="module")
def _present() -> dict:
    return describe(CHECKOUT)


@pytest.mark.parametrize("release", sorted(CHECKOUT.glob("tests/released/*.json")), ids=lambda path: path.stem)
def test_a_play_finds_all_that_it_used(release: Path, present: dict) -> None:
    meant = MEANT if release.stem == "a03f6f0" else {}
    missing = [line for line in broken(json.loads(release.read_text()), present) if line.split(" ")[0] not in meant]
    missing = [line for line in missing if not (line.endswith(WIDENED) or line.startswith(PRIVATE_MODULE))]
    assert not missing, "\n".join(missing)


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
