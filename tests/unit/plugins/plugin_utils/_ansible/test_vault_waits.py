# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which of Ansible's tasks wait together for a vault server that is down."""

from __future__ import annotations

from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import vault_waits
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.vault_waits import TaskOrigin, identify_task
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.outages import Job

COLLECTION = Path(vault_waits.__file__).parents[3]
STEP = f"{COLLECTION}/roles/rotate/tasks/rotate_step.yml:5"
INCLUDE = f"{COLLECTION}/roles/rotate/tasks/keys.yml:5"
SCHEDULED = {"__keyops_scheduled": {"time_limit": 300, "start": 7, "history_file": ""}}


def test_each_task_of_the_user_waits_for_itself() -> None:
    first = identify_task(TaskOrigin("play", ("/site.yml:3",)), {"inventory_hostname": "a"})
    later = identify_task(TaskOrigin("play", ("/site.yml:9",)), {"inventory_hostname": "a"})
    assert first.name != later.name and first.host == "a"
    assert identify_task(TaskOrigin("play", ("/site.yml:3",), has_loop=True), {}).host is None


def test_a_role_is_one_task_each_time_that_the_user_names_it() -> None:
    first = identify_task(TaskOrigin("play", (STEP, INCLUDE, "/site.yml:3")), {})
    assert first == identify_task(TaskOrigin("play", (INCLUDE, "/site.yml:3")), {})
    assert first != identify_task(TaskOrigin("play", (INCLUDE, "/site.yml:9")), {})


def test_the_plays_of_an_own_playbook_are_one_task() -> None:
    plays = [TaskOrigin(play, (STEP,), is_only_playbook=True) for play in ("first", "second")]
    assert len({identify_task(play, {"playbook_dir": f"{COLLECTION}/playbooks"}) for play in plays}) == 1
    assert len({identify_task(play, {"playbook_dir": "/site"}) for play in plays}) == 2


@pytest.mark.parametrize("playbook", ["apply", "rotate"])
def test_only_the_own_tasks_of_a_scheduled_rotation_wait_longer(playbook: str) -> None:
    rotation = {**SCHEDULED, "__keyops_role": playbook}
    assert identify_task(TaskOrigin("play", (STEP,)), rotation).job == Job(7, 307)
    assert identify_task(TaskOrigin("play", ("/notify.yml:1", STEP)), rotation).job is None
    assert identify_task(TaskOrigin("play", (STEP,)), {**SCHEDULED, "__keyops_role": "provision"}).job is None
