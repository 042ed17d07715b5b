# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller and the hosts do not get each other's settings.

- No task on the controller escalates because the inventory has ``ansible_become: true`` for all hosts. That variable
  overrides the keyword ``become: false``; only a variable of the play or the task overrides it in turn.
- No play that delegates to a host sets a connection, because the delegated task would inherit it.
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
        choice = re.search(r"{{ '(\w+)' if [\w |()]+ else '(\w+)' }}", options)
        if choice:
            return [directory / options.replace(choice[0], name) for name in choice.groups()]
        if options.startswith("{{ role_path }}"):
            return sorted(CHECKOUT.glob("roles/*/tasks/*_step.yml"))
        if "controller_path" in options or options in ("errand_loop.yml", "next_step.yml"):
            return []  # the user's tasks, or the next round
        if options.endswith(".next_file }}"):
            return [directory / "run_errands.yml", directory / "next_step.yml"]
        if options.endswith("/errand_loop.yml"):  # the loop ends with the role's closing tasks
            return [directory / options, *directory.glob("apply_end.yml"), *directory.glob("finish.yml")]
        files = sorted(directory.glob(re.sub("{{.*}}", "*", options)))
        if options == "{{ __keyops_errand.file }}":
            files = [
                file for file in files if file.stem not in ("closing_tasks", "errand_loop", "next_step", "run_errands")
            ]
        assert files, options
        return files
    return [CHECKOUT / "roles" / options["name"].split(".")[-1] / "tasks" / options.get("tasks_from", "main.yml")]


def read_variables(play: dict, directory: Path) -> dict:
    variables = dict(play.get("vars", {}))
    for name in play.get("vars_files", []):
        variables.update(load(directory / name))
    return variables


def list_tasks(play: dict) -> list[dict]:
    roles = [{"ansible.builtin.import_role": {"name": role}} for role in play.get("roles", [])]
    return play.get("pre_tasks", []) + roles + play.get("tasks", []) + play.get("post_tasks", [])


def find_delegated_to_hosts(tasks: list[dict], directory: Path) -> Iterator[str]:
    for task in tasks:
        action = next((name for name in task if "." in name), "")
        if task.get("delegate_to", "localhost") != "localhost":
            yield task["name"]
        elif not action:
            yield from find_delegated_to_hosts(
                task["block"] + task.get("rescue", []) + task.get("always", []), directory
            )
        elif action.endswith(("_tasks", "_role")):
            for file in locate_included(task[action], directory):
                yield from find_delegated_to_hosts(load(file), file.parent)


def test_no_play_with_its_own_connection_delegates_to_a_host() -> None:
    for path in CHECKOUT.glob("playbooks/**/*.yml"):
        for play in load(path) if path.parent.name in ("playbooks", "imports") else ():
            if "connection" in play or "ansible_connection" in read_variables(play, path.parent):
                assert not list(find_delegated_to_hosts(list_tasks(play), path.parent)), path


def test_a_delegation_is_found_through_roles_and_includes() -> None:
    path = CHECKOUT / "playbooks/compromise.yml"
    assert any(list(find_delegated_to_hosts(list_tasks(play), path.parent)) for play in load(path))


@pytest.mark.parametrize("path", sorted(CHECKOUT.glob("playbooks/*.yml")), ids=lambda path: path.stem)
def test_plays_on_the_controller(path: Path) -> None:
    for play in load(path):
        if read_variables(play, path.parent).get("ansible_become") is not False:
            tasks = list_tasks(play)
            local = "localhost" in play.get("hosts", "").split(":")
            assert not list(find_escalating(tasks, path.parent, local)), "set ansible_become: false in vars"


def test_tasks_delegated_to_the_controller() -> None:
    for path in [*CHECKOUT.glob("roles/*/tasks/*.yml"), *CHECKOUT.glob("playbooks/tasks/*.yml")]:
        assert not list(find_escalating(load(path), path.parent, False)), path


def test_the_keyword_is_not_enough() -> None:
    task = {"name": "copy", "ansible.builtin.copy": {}, "delegate_to": "localhost", "become": False}
    assert list(find_escalating([{"block": [task]}], CHECKOUT, False)) == ["copy"]
