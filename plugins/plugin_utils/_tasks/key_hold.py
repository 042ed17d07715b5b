# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the archive of keys from being destroyed; with a decision of their agents, no longer."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DestroyedRefused,
    ObjectNotFound,
    OptionError,
    QuorumNotReached,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_hold as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    destroyed_archives,
    key_history,
    key_summary,
)


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Place holds, or lift them."""
    is_release = task.params["state"] == "absent"
    result = _lift(task) if is_release else _place(task)
    done, same = ("released", "has no hold") if is_release else ("held", "already held")
    done = f"would be {done}" if task.check_mode else done
    states = {row["key_id"]: done if row["changed"] else same for row in result["results"]}
    return {**result, "summary": key_summary.summarize(task.vault, states)}


def _place(task: ControllerTask[protocol.Options]) -> protocol.Result:
    params = task.params
    if not params["reason"]:
        raise OptionError("reason: is required to place a hold")
    chosen = key_history.choose_keys(task.vault, params["keys"], params["key_owner"])
    gone = destroyed_archives.find(task.vault, chosen)
    destroyed_archives.refuse(gone if params["keys"] else ())
    key_ids = [key_id for key_id in chosen if key_id not in gone]
    if not key_ids:
        raise ObjectNotFound(f"key_owner: all keys of {params['key_owner']!r} were destroyed")
    held = decisions.find_held(task.vault, key_ids)
    new = [key_id for key_id in key_ids if params["reason"] not in held.get(key_id, ())]
    if new and not task.check_mode:
        task.log.write("hold", "success", [(key_id, "") for key_id in new], params["reason"])
        decisions.add_hold(task.vault, new, params["reason"])
        _look_for_destroyers(task, [key_id for key_id in new if key_id not in held])
    added = set(new)
    return {"changed": bool(new), "results": [{"key_id": key_id, "changed": key_id in added} for key_id in key_ids]}


def _look_for_destroyers(task: ControllerTask[protocol.Options], key_ids: Sequence[str]) -> None:
    """Raise DestroyedRefused when somebody has begun to destroy one of these keys before its hold was there."""
    late = sorted(destroyed_archives.find_marked(task.vault, key_ids))
    if late:
        text = f"{len(late)} of {len(key_ids)} keys were being destroyed when the hold came: {', '.join(late[:5])}"
        task.log.write("hold", "failed", [(key_id, "being destroyed") for key_id in late], text)
        raise DestroyedRefused(f"{text}. The hold protects whatever remains of them; run the audit for details")


def _lift(task: ControllerTask[protocol.Options]) -> protocol.Result:
    decision_id = check_id(task.params["decision_id"] or "", "decision_id")
    decision = decisions.read(task.vault, decision_id)
    if decision.purpose != "lift_hold":
        raise OptionError(f"decision_id: the purpose of this decision is {decision.purpose}, not lift_hold")
    results: list[protocol.Row] = []
    for page in decisions.read_targets(task.vault, decision):
        held = decisions.find_held(task.vault, [target.key_id for target in page])
        present = current_revisions.read_present(task.vault, held)
        series = decisions.read_holds(task.vault, held)
        poll = decisions.read_poll(task.vault, decision_id, decision, present)
        for target in (target for target in page if target.key_id in held):
            if len(series[target.key_id]) != target.holds:
                raise QuorumNotReached(
                    f"key {target.key_id[:16]}... was placed on hold after the agents were asked; ask for a new "
                    "decision"
                )
            if not decisions.is_decided(poll, present[target.key_id]):
                missing = decisions.describe_missing(poll, present[target.key_id])
                raise QuorumNotReached(f"key {target.key_id[:16]}...: {missing} must run the playbook approve_decision")
        if held and not task.check_mode:
            task.log.write("lift_hold", "success", [(key_id, "") for key_id in held], f"decision {decision_id}")
            decisions.add_hold(task.vault, held, decision.reason, decision_id)
        results += [{"key_id": target.key_id, "changed": target.key_id in held} for target in page]
    return {"changed": any(row["changed"] for row in results), "results": results}
