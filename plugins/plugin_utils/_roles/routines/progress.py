# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out how far a host has come in a play that has ended early, from its registered result and its routines."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from ..._ansible.failures import Failure
from ..._oversight.report.verdict import Progress
from ..errands.board import Board
from ..errands.errand import HostErrand
from ..errands.running import RESULTS
from . import routine

#: The playbooks that have a routine with the same name.
_PLAYBOOKS: Final = ("apply", "provision", "rotate", "people")
#: The routines through which the collection's playbooks run the user's tasks.
_ROUTINES: Final = (*_PLAYBOOKS, "serve", "revoke")


def is_in_own_tasks(host: str, since: float) -> bool:
    """Return whether the host's last round has had the user's own tasks, and the host has not returned from them."""
    return any(is_in_own_tasks_of(name, host, since) for name in _ROUTINES)


def is_in_own_tasks_of(name: str, host: str, since: float) -> bool:
    """Return the same for one routine."""
    errands = Board(name, host).list_assignments() if routine.has_started(name, host, since) else []
    return any(isinstance(errand, HostErrand) for errand in errands)


def read(playbook: str | None, host: str, variables: Mapping[str, Any], since: float) -> Progress:
    """Return a host's progress in the playbook that has started at ``since``."""
    if is_in_own_tasks(host, since):
        return Progress.IN_OWN_TASKS
    if playbook is None or playbook not in _PLAYBOOKS:
        return Progress.IN_OWN_TASKS  # it has no batches, and all its hosts go through the user's tasks together

    result = variables.get(RESULTS[playbook], {})
    if not routine.has_started(playbook, host, since):
        first_task = variables.get("__keyops_people_role", {}) if playbook == "people" else result
        return Progress.NO_WORK_LEFT if first_task.get("skipped") else Progress.NOT_VISITED

    routines = [playbook, "serve"] if result.get("has_trust_files") and playbook != "apply" else [playbook]
    for name in routines:
        if not routine.has_started(name, host, since) or Board(name, host).needs_step():
            return Progress.INTERRUPTED
    return Progress.NO_WORK_LEFT


def find_deferred_failure(
    playbook: str | None, host: str, variables: Mapping[str, Any], since: float
) -> Failure | None:
    """Return the problem for which the role would have failed the host at its end."""
    for name in (playbook, "serve"):
        if name is None or name not in (*_PLAYBOOKS, "serve") or not routine.has_started(name, host, since):
            continue
        result = variables.get(RESULTS[name], {})
        if result.get("fails_later"):
            return Failure.read(result)
        if result.get("problem"):  # that of a station
            return Failure.read(result["problem"])
    return None
