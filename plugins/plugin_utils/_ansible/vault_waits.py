# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which of Ansible's tasks wait together for a vault server that is down (vault/servers/outages.py).

A task is what the user has written. One of the collection's roles or playbooks is therefore a single task, with all
its steps and batches.
"""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from .._state.vault.servers import outages
from . import omitted_options, scheduled_run

#: In a scheduled job, these wait while the job has time, because a missed run may let a certificate expire.
_RENEWING_PLAYBOOKS = ("apply", "rotate")


@dataclass(frozen=True)
class TaskOrigin:
    """Where a running task was written.

    Attributes:
        play: A text that identifies the play, in all its batches.
        positions: ``file:line`` of the task, and then of each import or include that leads to it.
        is_only_playbook: The play's playbook is the whole run.
        has_loop: The task runs once for each item of a loop.
    """

    play: str = ""
    positions: tuple[str, ...] = ()
    is_only_playbook: bool = False
    has_loop: bool = False


def identify_task(origin: TaskOrigin, variables: Mapping[str, Any]) -> outages.Task:
    """Return the task for which an outage is remembered."""
    user_positions = tuple(itertools.dropwhile(_is_own, origin.positions))
    name = " ".join([origin.play, *user_positions])
    if user_positions == origin.positions:
        # A repetition by ``until`` waits again, but the items of a loop wait together.
        host = None if origin.has_loop else str(variables.get("inventory_hostname"))
        return outages.Task(name, host)

    run = scheduled_run.read(variables)
    if run and variables.get("__keyops_role") in _RENEWING_PLAYBOOKS:
        return outages.Task("scheduled job", job=outages.Job(run.start, run.start + run.time_limit))
    if origin.is_only_playbook and omitted_options.is_own_task(str(variables.get("playbook_dir", ""))):
        return outages.Task("playbook")
    return outages.Task(name)


def _is_own(position: str) -> bool:
    return omitted_options.is_own_task(position.rpartition(":")[0])
