# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No task on the controller escalates because the inventory has ``ansible_become: true`` for all hosts.

That variable overrides the keyword ``become: false``; only a variable of the play or the task overrides it in turn.
"""

from __future__ import annotations

import importlib
import importlib.util
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

CHECKOUT = Path(__file__).parents[3]
ACTIONS = {"ansible.builtin": "ansible", "keyops.lifecycle": "ansible_collections.keyops.lifecycle"}


def load(path: Path) -> Any:
    return yaml.load(path.read_text(), yaml.CSafeLoader)


def runs_module(action: str) -> bool:
    collection, _separator, name = action.rpartition(".")
    plugin = f"{ACTIONS[collection]}.plugins.action.{name}"
    if not importlib.util.find_spec(plugin):
        return name != "meta"
    # pause keeps the default, although it only reads the terminal.
    return name != "pause" and importlib.import_module(plugin).ActionModule._requires_connection


def find_escalating(tasks: list[dict], directory: Path, local: bool) -> Iterator[str]:
    for task in tasks:
        if task.get("vars", {}).get("ansible_become") is False:
            continue
        here = task["delegate_to"] == "localhost" if "delegate_to" in task else local
        action = next((name for name in task if "." in name), "")
        if not action:
            yield from find_escalating(task["block"] + task.get("rescue", []) + task.get("always", []), directory, here)
        elif here and action.endswith(("_tasks", "_role")):
            for file in locate_included(task[action], directory):
                yield from find_escalating(load(file), file.parent, here)
        elif here and runs_module(action):
            yield task["name"]


def locate_included(options: Any, directory: Path) -> list[Path]:
    """A name with a template stands for every file that it can become."""
    if isinstance(options, str):
        files = sorted(directory.glob(re.sub("{{.*}}", "*", options)))
        assert files, options
        return files
    return [CHECKOUT / "roles" / options["name"].split(".")[-1] / "tasks" / options.get("tasks_from", "main.yml")]


@pytest.mark.parametrize("path", sorted(CHECKOUT.glob("playbooks/*.yml")), ids=lambda path: path.stem)
def test_plays_on_the_controller(path: Path) -> None:
    for play in load(path):
        sources = [play.get("vars", {}), *(load(path.parent / name) for name in play.get("vars_files", []))]
        if not any(source.get("ansible_become") is False for source in sources):
            roles = [{"ansible.builtin.import_role": {"name": role}} for role in play.get("roles", [])]
            tasks = [task for part in ("pre_tasks", "tasks", "post_tasks") for task in play.get(part, [])]
            local = "localhost" in play.get("hosts", "").split(":")
            assert not list(find_escalating(roles + tasks, path.parent, local)), "set ansible_become: false in vars"


def test_tasks_delegated_to_the_controller() -> None:
    for path in [*CHECKOUT.glob("roles/*/tasks/*.yml"), *CHECKOUT.glob("playbooks/tasks/*.yml")]:
        assert not list(find_escalating(load(path), path.parent, False)), path


def test_the_keyword_is_not_enough() -> None:
    task = {"name": "copy", "ansible.builtin.copy": {}, "delegate_to": "localhost", "become": False}
    assert list(find_escalating([{"block": [task]}], CHECKOUT, False)) == ["copy"]
