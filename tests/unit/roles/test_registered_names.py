# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Variables of the roles that could hide those of a play, or of another role.

What a role registers outlives it, and wins over variables of the same name in roles that come later in the play.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import yaml

CHECKOUT = Path(__file__).parents[3]


def test_no_registered_result_hides_a_variable() -> None:
    tasks = _tasks()
    registered = {task["register"] for task in tasks if "register" in task}
    variables = {name for task in tasks for name in task.get("vars", {})}
    for path in CHECKOUT.glob("roles/*/[vd]*/*.yml"):
        variables.update(yaml.safe_load(path.read_text()))
    assert registered
    assert registered & variables == set()


def _tasks() -> list[dict]:
    """The tasks and handlers of all roles."""
    files = CHECKOUT.glob("roles/*/[th]*/*.yml")
    return [task for path in files for task in _with_inner(yaml.safe_load(path.read_text()))]


def _with_inner(tasks: list[dict]) -> Iterator[dict]:
    """The tasks and those in their blocks."""
    for task in tasks:
        yield task
        for part in ("block", "rescue", "always"):
            yield from _with_inner(task.get(part, []))
