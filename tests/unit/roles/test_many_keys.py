# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lists that the roles make of a host's keys take time in proportion to the keys, and not to their square."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from ansible.plugins.filter import core, mathstuff
from ansible.plugins.test import core as tests
from harness.counted_calls import count_calls
from jinja2.nativetypes import NativeEnvironment

from ansible_collections.keyops.lifecycle.plugins.filter._usable_keys import usable_keys
from ansible_collections.keyops.lifecycle.plugins.filter.recovery_places import recovery_places

ROLES = Path(__file__).resolve().parents[3] / "roles"


def keys_of(number: int) -> list[dict]:
    """What a host may have in keyops_keys."""
    common = {"usage": "key_agreement", "algorithm": "ec-p256"}
    return [
        {"key": f"/{n}.key", "certificate": f"/{n}.pem", "request": {"path": f"/{n}.csr"}, **common}
        for n in range(number)
    ]


def recovered(keys: list[dict]) -> dict:
    """All of them were lost."""
    rows = [{"key_id": item["key"], "revisions": [{"host": "mail1", "place": item["key"]}]} for item in keys]
    return {"__keyops_requested": {"results": rows}, "inventory_hostname": "post", "keyops_former_host": "mail1"}


@pytest.mark.parametrize(
    ("role", "name", "variables"),
    [
        ("recovery", "__keyops_destinations", recovered),
    ],
)
def test_ten_times_the_keys_are_ten_times_the_work(
    role: str, name: str, variables: Callable[[list[dict]], dict]
) -> None:
    environment = NativeEnvironment()
    environment.filters.update({**core.FilterModule().filters(), **mathstuff.FilterModule().filters()})
    environment.filters["keyops.lifecycle.recovery_places"] = recovery_places
    # Ansible hands a list to each filter, and Jinja alone a generator.
    environment.filters["items2dict"] = lambda items: {item["key"]: item["value"] for item in items}
    environment.tests.update(tests.TestModule().tests())
    template = environment.from_string(yaml.safe_load((ROLES / role / "vars" / "main.yml").read_text())[name])

    def work(number: int) -> int:
        keys = [Counted(item) for item in keys_of(number)]
        names = {"__keyops_keys": keys, "keyops_issuer": {}, **variables(keys)}
        made = []

        def render() -> None:
            made.extend(template.render(names, __keyops_recovery_items=usable_keys(keys, "key_recovery")))

        calls = count_calls(render)
        assert len(made) == number
        return calls

    work(1)  # what is loaded and remembered once
    assert work(300) < 11 * work(30)


class Counted(dict):
    """A dictionary whose comparisons are calls, too."""

    __hash__ = None  # type: ignore[assignment]

    def __eq__(self, other: object) -> bool:
        return dict.__eq__(self, other)
