# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of private_key (_operations/generation.py)."""

from __future__ import annotations

from collections.abc import Collection

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.managed_host import Placement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import presealing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._operations.generation import Generation, generate


def run(
    task: ControllerTask[protocol.Options], retiring: Collection[str] = (), occasion: protocol.Occasion = "request"
) -> TaskResult:
    """Generate, keep, replace or remove the task's keys. ``Generation`` describes the other arguments."""
    groups = task.params["recovery_groups"] or []
    placement = Placement(task.expected)
    key_owner = task.params["key_owner"]
    locations = [item["key"] for item in task.params["keys"] if item["through_memory"]]
    owners = dict.fromkeys(locations, key_owner) if key_owner else {}
    job = Generation(
        task.describe_host(),
        task.params["keys"],
        groups,
        placement,
        retiring=retiring,
        occasion=occasion,
        presealing=presealing.build(groups, owners),
    )
    return generate(job).report()
