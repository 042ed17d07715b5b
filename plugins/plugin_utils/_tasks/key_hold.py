# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add legal holds, which prevent the destruction of archived keys, or release them with a decision of their agents."""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils._base.errors import DestroyedRefused, ObjectNotFound, OptionError, QuorumNotReached
from ...module_utils._base.formats.names import join_first
from ...module_utils._base.formats.record import Record, check_id
from ...module_utils._base.remedies import offer
from ...module_utils._pki.statements.decision_statement import Target
from ...module_utils._pki.statements.quorum import Poll
from ...module_utils._protocol import key_hold as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.archive import key_history, key_summary
from .._state.ledger import current_revisions, decisions, destroyed_archives, owner_names


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Add or release legal holds on archived keys."""
    if task.params["state"] == "absent":
        result = _release_holds(task)
        changed_state = "released"
        unchanged_state = "has no hold"
    else:
        result = _add_holds(task)
        changed_state = "held"
        unchanged_state = "already held"
    if task.check_mode:
        changed_state = f"would be {changed_state}"

    states = {}
    for row in result["results"]:
        states[row["key_id"]] = changed_state if row["changed"] else unchanged_state
    return {**result, "summary": key_summary.summarize(task.vault, states)}


def _add_holds(task: ControllerTask[protocol.Options]) -> protocol.Result:
    """Add a legal hold to each selected key that has none with the same reason."""
    params = task.params
    if not params["reason"]:
        raise OptionError("reason: is required to place a hold")

    key_owner = params["key_owner"]
    if key_owner:
        key_owner = owner_names.replace_former_owner(task.vault, key_owner)
    chosen = key_history.read_selected_keys(task.vault, params["keys"], key_owner, hold_reason=params["reason"])
    destroyed = destroyed_archives.find(task.vault, chosen)
    if params["keys"] and destroyed:
        remedy = offer("Leave such keys out", "correct")
        raise DestroyedRefused(
            f"key {min(destroyed)}: its agents have decided to destroy its archive, so a hold cannot keep it "
            f"({len(destroyed)} such keys)",
            remedy,
        )
    key_ids = [key_id for key_id in chosen if key_id not in destroyed]
    if not key_ids:
        raise ObjectNotFound(f"key_owner: all keys of {params['key_owner']!r} were destroyed")

    # A person's ID, unlike an address, means the same owner later.
    owner = key_history.resolve_owner(task.vault, key_owner).name if key_owner else ""
    active = decisions.find_active_holds(task.vault, key_ids)
    keys_to_hold = [key_id for key_id in key_ids if not _has_hold(active.get(key_id, ()), params["reason"], owner)]
    if keys_to_hold and not task.check_mode:
        task.log.write("hold", "success", [(key_id, "") for key_id in keys_to_hold], params["reason"])
        decisions.add_hold(task.vault, keys_to_hold, params["reason"], key_owner=owner)
    previously_unprotected = [key_id for key_id in keys_to_hold if key_id not in active]
    _require_not_being_destroyed(task, previously_unprotected)

    added = set(keys_to_hold)
    rows = [protocol.Row(key_id=key_id, changed=key_id in added) for key_id in key_ids]
    return {"changed": bool(keys_to_hold), "results": rows}


def _has_hold(holds: Sequence[decisions.Hold], reason: str, owner: str) -> bool:
    """Return whether one of these holds has the reason and, if an owner is given, covers that owner's later keys."""
    return any(hold["reason"] == reason and owner in ("", hold.get("key_owner")) for hold in holds)


def _require_not_being_destroyed(task: ControllerTask[protocol.Options], key_ids: Sequence[str]) -> None:
    """Log and raise DestroyedRefused if the destruction of one of these keys began before its legal hold was added."""
    marked = sorted(destroyed_archives.find_marked(task.vault, key_ids))
    if marked:
        text = f"{len(marked)} of {len(key_ids)} keys were being destroyed when the hold came: {join_first(marked, 5)}"
        if not task.check_mode:
            task.log.write("hold", "failed", [(key_id, "being destroyed") for key_id in marked], text)
        remedy = offer("run the audit for details", "run", playbook="audit")
        raise DestroyedRefused(f"{text}. The hold protects whatever remains of them", remedy)


def _release_holds(task: ControllerTask[protocol.Options]) -> protocol.Result:
    """Release legal holds on archived keys, if a quorum of recovery agents has approved; return the task's result.

    The option ``decision_id`` names the stored decision that lists the keys.
    """
    decision_id = check_id(task.params["decision_id"] or "", "decision_id")
    decision = decisions.read(task.vault, decision_id)
    if decision.purpose != "lift_hold":
        raise OptionError(f"decision_id: the purpose of this decision is {decision.purpose}, not lift_hold")

    results: list[protocol.Row] = []
    for page in decisions.read_targets(task.vault, decision):
        held = decisions.find_held(task.vault, [target.key_id for target in page])
        in_use = current_revisions.read_current(task.vault, held)
        hold_counts = decisions.count_holds(task.vault, held)
        poll = decisions.read_poll(task.vault, decision_id, decision, in_use)
        for target in page:
            if target.key_id in held:
                _require_release_approved(target, hold_counts[target.key_id], in_use[target.key_id], poll)

        if held and not task.check_mode:
            task.log.write("lift_hold", "success", [(key_id, "") for key_id in held], f"decision {decision_id}")
            decisions.add_hold(task.vault, held, decision.reason, decision_id)
        for target in page:
            results.append(protocol.Row(key_id=target.key_id, changed=target.key_id in held))
    return {"changed": any(row["changed"] for row in results), "results": results}


def _require_release_approved(target: Target, hold_entries: int, in_use: list[Record], poll: Poll) -> None:
    """Raise QuorumNotReached unless enough recovery agents have approved releasing an archived key's legal holds.

    It is also raised if the holds have changed since the agents were asked.

    Args:
        target: The key as it was when the agents were asked.
        hold_entries: The current length of the key's history of holds.
        in_use: The key's current archive records, which list its agents.
        poll: The agents' signed approvals.
    """
    if hold_entries != target.holds:
        remedy = offer("ask for a new decision", "request_decision", purpose="lift_hold")
        raise QuorumNotReached(f"key {target.key_id[:16]}... was placed on hold after the agents were asked", remedy)
    if not decisions.is_decided(poll, in_use):
        missing = decisions.describe_missing_approvals(poll, in_use)
        remedy = offer("collect the approvals with the playbook agents", "collect_replies")
        raise QuorumNotReached(f"key {target.key_id[:16]}... needs the approval of {missing}", remedy)
