# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of share_handover, on the leaving agent's own machine.

All records are looked at, some keys at a time. What was handed to this successor before is left out, so a run that was
ended goes on where it was.
"""

from __future__ import annotations

import time

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.change_options import read_successor
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import share_handover as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import SharesRequest
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import Successor
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, key_summary
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.recorded_members import Members

#: Seconds between two words about the progress.
_PAUSE = 10.0
_REMEDY = "Correct that and run hand_over again. If a share is lost, the other agents must run replace_agent"


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Hand all shares of an agent to its successor."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    with task.log.refusals_recorded("hand_over", []):
        task.require_own_machine("share_handover")
        return add_warnings(_hand_over(task, read_successor(task.params["successor"])), remarks)


def _hand_over(task: ControllerTask[protocol.Options], successor: Successor) -> TaskResult:
    own_id = task.call(protocol.IDENTIFY, None).relay["agent_id"]
    Members(task.vault).require_own(task.params["agent"], own_id)
    before = {
        share.place
        for *dummy, handover in handovers.walk_handovers(task.vault, paths.handover, successor.agent_id, own_id)
        if (handover.agent_id, handover.successor) == (own_id, successor)
        for share in handover.shares
    }
    results: list[protocol.Row] = []
    undone: dict[str, str] = {}
    seen = 0
    last = time.monotonic()
    for dummy2, present in current_revisions.walk_present(task.vault):
        missing = {
            key_id: wanted
            for key_id, revisions in present.items()
            if (wanted := [revision for revision in revisions if _is_missing(revision, own_id, before)])
        }
        if missing:
            results += _hand_over_some(task, own_id, successor, missing)
            undone.update(dict.fromkeys(missing, "its record has a different signing key for this agent"))
        seen += len(present)
        if time.monotonic() > last + _PAUSE:
            last = time.monotonic()
            task.show(f"share_handover: {seen} keys so far")
    handed = {key_id for key_id, *dummy in before} | {row["key_id"] for row in results}
    undone = {key_id: text for key_id, text in undone.items() if key_id not in handed}
    undone.update({row["key_id"]: text for row in results for text in row["problems"]})
    result = key_summary.conclude(results, "handed over", undone, _REMEDY, task.check_mode)
    return {**result, "successor": successor.name, "successor_id": successor.agent_id}


def _is_missing(revision: Record, own_id: str, before: set[Place]) -> bool:
    """Whether the successor has not got every share that the agent has of this revision."""
    return any(
        agent.agent_id == own_id and (revision.key_id, revision.number, group.name) not in before
        for group in revision.groups
        for agent in group.agents
    )


def _hand_over_some(
    task: ControllerTask[protocol.Options], own_id: str, successor: Successor, missing: Sound
) -> list[protocol.Row]:
    request = SharesRequest(keys=vault_contents.read_for_agent(task.vault, missing, own_id))
    reply = task.call(protocol.HAND_OVER, request)
    if reply.relay["handovers"] and not task.check_mode:
        keys = [
            (row["key_id"], f"record {row['record']}: {task.params['agent']} to {successor.name}")
            for row in reply.results
            if row["changed"]
        ]
        # The event comes first, as with an approval.
        task.log.write("hand_over", "success", keys, f"successor {successor.name} ({successor.agent_id[:16]})")
        envelopes = [canonical.decode(text) for text in reply.relay["handovers"]]
        handovers.add_handovers(task.vault, paths.handover, successor.agent_id, reply.relay["agent_id"], envelopes)
    return list(reply.results)
