# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace a key on a shared HSM for all its hosts at once (ADR 0037).

The role makes three passes. Each starts when all hosts have finished the last, and the HSM's lock orders their tasks.

1. A host whose key is due generates the successor, unless there is one. It gets its own certificate, and *agrees*.
2. So do the hosts that found no successor in the first pass.
3. The first host that finds all sharers ready switches. The others find their agreed key in use, and follow.

- A sharer is a host that the vault knows to use the key, and whose item has the same ``shared_hsm``.
- A host is ready only for this run, and only by its result of the second pass. So all hosts decide alike in the third.
- A banned key is switched without the hosts that are not ready.
- While any other switch waits, each host renews its due certificate for the key in use.
- After a kill, the next run plans from the token and from each host's agreement (rotation/key_switch.py).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import RotationRefused
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import key_rotation
from ..._ansible import hsm_keys
from ..._ansible.outcomes import Outcome
from ..._state.ledger import holders
from ..._state.ledger.entries import fresh_successors, key_notes, token_users
from ..._state.ledger.key_evidence import KeyEvidence
from ..removal.token_removal import format_hosts
from . import rotation_preparation, switch_guard, switching
from .actions import REPLACING_STEPS, NextStep
from .planned_keys import PlannedKey
from .rotation_peers import Peers
from .rotation_progress import FIRST_PASS, JOINING_PASS, SWITCHING_PASS, Progress
from .rotation_state import RotationState


def begin_task(state: RotationState, peers: Peers, is_in_lockstep: bool) -> None:
    """Bring the progress of the shared keys up to date with what other hosts have done to them."""
    progress = state.progress
    if progress.is_first:
        for location in state.list_open(state.planned):
            key = state.planned[location]
            if key.row["key_id"] and hsm_keys.read_item(key.inspected.item):
                progress.shared[location] = ""
        if not peers.exist or state.params["previous"] is None:  # no other host can get ready
            progress.shared_pass = SWITCHING_PASS

    for key in _list_shared(state):
        if peers.exist and not is_in_lockstep and key.plan.step in REPLACING_STEPS and not key.plan.is_banned:
            progress.fail(key.key, _explain_strategy(key))
        elif not (state.host.check_mode or progress.of(key.key).postponement):
            _catch_up(state, key)


def _list_shared(state: RotationState) -> list[PlannedKey]:
    return [state.planned[key] for key in state.list_open(state.progress.shared)]


def _explain_strategy(key: PlannedKey) -> RotationRefused:
    remedy = offer("Run the playbook with -e keyops_serial=100%", "repeat", keyops_serial="100%")
    return RotationRefused(
        f"{key.key} is on a shared HSM, whose hosts must switch together, but this play's strategy lets them run apart",
        remedy + ", or set strategy: linear in your own play",
    )


def _catch_up(state: RotationState, key: PlannedKey) -> None:
    """Take over a successor or a switch that is another host's work."""
    row = key.row
    progress = state.progress.of(key.key)
    agreed = state.progress.shared[key.key]
    if row["key_id"] == agreed:
        progress.is_replaced = True
    if row["next_key_id"] and row["next_key_id"] == agreed:
        state.prepared.add(key.key)
    elif row["next_key_id"] and progress.is_replaced:
        progress.is_replaced = False
        progress.asked = None
    _record_owed_replacement(state, key)


def _record_owed_replacement(state: RotationState, key: PlannedKey) -> None:
    """Note that this host's key is replaced too, if the others have switched without it."""
    row = key.row
    if state.host.vault is None or row["other_key_id"] is None or row["state"] == "switched":
        return
    for note in KeyEvidence(state.host.vault, [row["other_key_id"]]).replacements:
        if note.successor == row["key_id"]:
            replacement: Any = {"key": key.key, "key_id": row["key_id"], "old_key_id": row["other_key_id"]}
            key_notes.add_replacements(state.host.vault, state.host.name, [replacement])
            return


def agree(state: RotationState) -> None:
    """Have the host record that it is ready for the successors of its shared keys."""
    _record_fresh_successors(state)
    keys = []
    for key in state.select(NextStep.SWITCH):
        if key.key not in state.progress.shared or state.is_waiting_for_issuer(key.key):
            continue
        if state.progress.shared[key.key] != _name_switch(state, key):
            keys.append(key.key)
    if not keys:
        return

    def work(items: Sequence[key_rotation.KeyItem]) -> Outcome[key_rotation.Row]:
        job = switching.Switching(state.host, items, stolen=state.criteria.compromised, revoked=state.list_revoked())
        return switching.agree(job, state.inspections.build_reply(item["key"] for item in items))

    state.begin_step(keys)
    state.run_isolated(state.list_items(keys), work)
    state.end_step(keys)


def _record_fresh_successors(state: RotationState) -> None:
    for location in state.progress.shared:
        key = state.planned.get(location)
        if state.host.vault and key and key.plan.is_banned and key.row["next_key_id"] in state.progress.fresh_key_ids:
            fresh_successors.record(state.host.vault, str(key.row["key_id"]), str(key.row["next_key_id"]))


def _name_switch(state: RotationState, key: PlannedKey) -> str:
    """Return the value of ``Progress.shared`` with which a host states that it is ready for a key's switch."""
    return str(key.row["key_id"] if state.host.check_mode else key.row["next_key_id"])


def decide(state: RotationState, peers: Peers) -> None:
    """In the last pass, release the shared keys whose hosts are all ready for the switch, and postpone the others."""
    if state.host.vault is None or state.progress.shared_pass != SWITCHING_PASS:
        return
    for key in _list_shared(state):
        if not _is_prepared(state, key):
            continue
        key_id = str(key.row["key_id"])
        evidence = KeyEvidence(state.host.vault, [key_id])
        users = holders.find_token_users(evidence, state.host.all_names)[key_id] - {state.host.name}
        sharers = switch_guard.select_sharers(key.inspected.item, users, state.host.read_shared_keys)
        if sharers and not key.plan.is_banned and _wait_for_sharers(state, key, sharers, peers):
            continue

        state.partners[key.key] = sharers
        if not state.host.check_mode:
            for host in (state.host.name, *sharers):
                token_users.record_successor(state.host.vault, host, key.key, key_id, str(key.row["next_key_id"]))
        elif key.plan.step is NextStep.SWITCH:
            state.mark_replaced(key.key, "rotated")


def _is_prepared(state: RotationState, key: PlannedKey) -> bool:
    """Return whether this host has all that it needs for a key's successor; in check mode, whether it would have."""
    progress = state.progress.of(key.key)
    if state.host.check_mode and progress.outcome == "rotated":
        return key.plan.step in REPLACING_STEPS
    return key.plan.step is NextStep.SWITCH and not (progress.is_replaced or state.is_waiting_for_issuer(key.key))


def _wait_for_sharers(state: RotationState, key: PlannedKey, sharers: Sequence[str], peers: Peers) -> bool:
    """Postpone a key's switch if one of its hosts is not ready, and return whether that is so."""
    switch = _name_switch(state, key)
    batch = set(peers.batch)
    absent = [host for host in sharers if host not in batch]
    unready = [host for host in sharers if host in batch and not _is_ready(peers.read_result(host), switch)]
    if not (absent or unready):
        if state.progress.shared[key.key] == switch:
            return False
        unready = [state.host.name]  # it got ready too late, so the others may already have stopped

    has_switched = not state.host.check_mode and state.progress.shared[key.key] == key.row["key_id"]
    progress = state.progress.of(key.key)
    message = _explain_second_switch(key) if has_switched else _explain_waiting(key, absent, unready)
    progress.postponement = message.dump()
    progress.awaited = sorted([*absent, *unready])
    if key.plan.renewable_reasons:
        _plan_renewal(state, key)
    else:
        _report_postponement(state, key, message)
    return True


def _plan_renewal(state: RotationState, key: PlannedKey) -> None:
    """Have the run start over for the key in use. What it has recorded so far concerns the successor."""
    progress = state.progress.of(key.key)
    progress.outcome = "waiting"
    progress.is_replaced = False
    progress.asked = None
    state.prepared.discard(key.key)
    state.plan([key.key])


def renew_postponed(state: RotationState) -> None:
    """Renew the due certificates of the keys that stay in use because their switches wait."""
    if any(state.progress.of(key.key).postponement for key in state.select(NextStep.CERTIFY)):
        rotation_preparation.prepare(state)


def _report_postponement(state: RotationState, key: PlannedKey, message: Message) -> None:
    """Stop a key whose switch waits. That is a failure if it is overdue for a reason that no renewal has ended."""
    progress = state.progress.of(key.key)
    plan = key.plan
    cause = message.cause
    if progress.outcome == "renewed":
        remaining = tuple(reason for reason in plan.reasons if reason not in plan.renewable_reasons)
        plan = replace(plan, reasons=remaining, is_urgent=False)
        cause += f". The certificate of the key in use {'would be' if state.host.check_mode else 'was'} renewed"

    if plan.is_urgent or any(reason.is_overdue for reason in plan.reasons):
        state.progress.fail(
            key.key, RotationRefused(f"{cause}. It is overdue: {plan.describe_reasons()}", message.remedy)
        )
    else:
        progress.outcome = "waiting"
        progress.is_stopped = True
        messages.report(replace(message, cause=cause))


def _report_renewed(state: RotationState) -> None:
    """Report the postponed switches of the keys whose renewal needs neither their issuer nor their services again."""
    requests = state.progress.requests
    for key in _list_shared(state):
        has_request = key.key in requests.served or state.is_waiting_for_issuer(key.key)
        postponement = state.progress.of(key.key).postponement
        if postponement and not (has_request and requests.resumes):
            _report_postponement(state, key, Message.load(postponement))


def _is_ready(result: Mapping[str, Any], switch: str) -> bool:
    """Return whether a host's latest result shows that it has finished the second pass, and is ready for a switch."""
    progress = Progress.load(result.get("progress", {}))
    if switch not in progress.shared.values():
        return False
    if progress.shared_pass == JOINING_PASS:
        return progress.needs_pass
    return progress.shared_pass == SWITCHING_PASS


def _explain_second_switch(key: PlannedKey) -> Message:
    """Return why a key that was due as soon as this run had activated it stays in use, with the remedy."""
    remedy = offer("Repeat this run to activate its successor", "repeat")
    cause = (
        f"{escape_controls(key.key)} now has the key that an earlier run prepared. That is due too, but a run switches "
        "a shared key only once"
    )
    return Message("second-switch-postponed", cause, remedy, place=key.key)


def _explain_waiting(key: PlannedKey, absent: Sequence[str], unready: Sequence[str]) -> Message:
    """Return for whom the switch of a key waits, with the remedy."""
    causes = []
    if absent:
        causes.append(f"{format_hosts(absent)} (outside this run or batch, or failed)")
    if unready:
        causes.append(f"{format_hosts(unready)} (not ready; see its own messages)")
    remedy = offer(f"Run {APPLY.playbook} for all hosts of the key together", "run", playbook="apply")
    remedy += ". Retire a host that no longer exists with the playbook retire_host"
    cause = f"the switch of {escape_controls(key.key)} waits for {' and '.join(causes)}. The old key stays in use"
    return Message("switch-awaits-hosts", cause, remedy, place=key.key)


def end_task(state: RotationState) -> None:
    """State for which switches this host is ready, and ask for the next pass if this one is finished."""
    progress = state.progress
    if progress.shared_pass == SWITCHING_PASS:
        _report_renewed(state)
        return

    progress.shared = dict.fromkeys(progress.shared, "")
    keys = _list_shared(state)
    for key in keys:
        if state.host.check_mode and key.plan.step is NextStep.FINISH:  # its prediction is complete
            progress.of(key.key).is_stopped = True
        # Check mode cannot show a host the successor that another would generate.
        is_presumed_ready = state.host.check_mode and progress.of(key.key).outcome != "waiting"
        if is_presumed_ready or _is_prepared(state, key):
            progress.shared[key.key] = _name_switch(state, key)
    has_work = bool(keys) if progress.shared_pass == FIRST_PASS else any(progress.shared.values())
    progress.needs_pass = has_work and not progress.requests.resumes
