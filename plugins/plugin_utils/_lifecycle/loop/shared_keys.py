# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace a key on a shared HSM for all its hosts at once (ADR 0037). The HSM's lock orders their tasks.

1. A host whose key is due generates the successor, unless there is one. It gets its own certificate, and *agrees*.
2. After the first meeting, so do the hosts that had found no successor.
3. After the second, the first host that finds all sharers ready switches. The others find that key in use, and follow.

- A sharer is a host that the vault knows to use the key, and whose item has the same ``shared_hsm``.
- A host is ready only for this run, and only by its events before the second meeting. So all hosts decide alike.
- A banned key is switched without the hosts that are not ready.
- While any other switch waits, each host renews its due certificate for the key in use.
- After a kill, the next run plans from the token and from each host's agreement (rotation/key_switch.py).
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError, RotationRefused
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.common import ErrorRow
from ..._state.ledger import holders
from ..._state.ledger.entries import key_notes, token_users
from ..._state.ledger.key_evidence import KeyEvidence
from ..removal.token_removal import format_hosts
from ..rotation import switch_guard
from ..rotation.planned_keys import PlannedKey
from . import table
from .details import Details
from .history import Event, History, Move, Place, Step, load
from .world import World


def find_strategy_refusals(world: World, moves: Sequence[Move]) -> dict[str, ErrorRow]:
    """Refuse successors for shared keys in a play whose hosts cannot meet."""
    if world.host.lockstep or not world.play.peers.exist:
        return {}
    errors = {}
    for move in moves:
        planned = world.planned[move.key]
        if move.place is Place.SUCCESSOR and planned.inspected.item["shared_hsm"] and not planned.plan.is_banned:
            cause = (
                f"{move.key} is on a shared HSM, whose hosts must switch together, but this play's strategy lets them "
                "run apart"
            )
            remedy = offer("Run the playbook with -e keyops_serial=100%", "repeat", keyops_serial="100%")
            errors[move.key] = RotationRefused(cause, remedy + ", or set strategy: linear in your own play").build_row()
    return errors


def record_missed_switch(world: World, planned: PlannedKey) -> None:
    """Note that this host's key is replaced too, if the others have switched without it."""
    host = world.host
    row = planned.row
    if host.vault is None or host.check_mode or not (planned.inspected.item["shared_hsm"] and world.scope.renews):
        return
    if row["key_id"] is None or row["other_key_id"] is None or row["state"] == "switched":
        return
    if any(note.successor == row["key_id"] for note in KeyEvidence(host.vault, [row["other_key_id"]]).replacements):
        replacement: Any = {"key": planned.key, "key_id": row["key_id"], "old_key_id": row["other_key_id"]}
        key_notes.add_replacements(host.vault, host.name, [replacement])


def postpone_switches(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Yield an event that covers the switch of each key whose hosts are not all ready."""
    peers = world.play.peers
    for move in moves:
        planned = world.planned[move.key]
        sharers = _list_sharers(world, planned) if move.place is Place.SUCCESSOR and not planned.plan.is_banned else []
        if not sharers:
            continue
        absent = [host for host in sharers if host not in peers.batch]
        histories = {
            host: History(load(peers.read_result(host).get("_events", ()))) for host in sharers if host in peers.batch
        }
        unready = [host for host, history in histories.items() if not _is_ready(history, planned)]
        if not (absent or unready or _is_ready(world.history, planned)):
            unready = [world.host.name]  # it got ready too late, so the others may already have stopped
        if not (absent or unready):
            continue
        has_switched = any(
            event.move.subject == planned.row["key_id"] for event in world.history.of(move.key, Step.AGREE)
        )
        message = _explain_second_switch(move.key) if has_switched else _explain_waiting(move.key, absent, unready)
        yield Event(move, details=Details(postponement=message.dump(), waits_for=sorted([*absent, *unready])))


def release(world: World, keys: Sequence[str]) -> dict[str, list[str]]:
    """Note the successor of each shared key for all its hosts, and return the other hosts by key."""
    host = world.host
    partners = {}
    for key in keys:
        row = world.planned[key].row
        if host.vault is None or not world.items.rotated[key]["shared_hsm"]:
            continue
        partners[key] = _list_sharers(world, world.planned[key])
        for name in () if host.check_mode else (host.name, *partners[key]):
            token_users.record_successor(host.vault, name, key, str(row["key_id"]), str(row["next_key_id"]))
    return partners


def _list_sharers(world: World, planned: PlannedKey) -> list[str]:
    host = world.host
    if host.vault is None or not planned.inspected.item["shared_hsm"]:
        return []
    key_id = str(planned.row["key_id"])
    users = holders.find_token_users(KeyEvidence(host.vault, [key_id]), host.all_names)[key_id] - {host.name}
    return switch_guard.select_sharers(planned.inspected.item, users, host.read_shared_keys)


def _is_ready(history: History, planned: PlannedKey) -> bool:
    """Return whether a host has agreed to a key's successor in time.

    Check mode cannot show a host the successor that another would generate. It then counts as ready unless it has
    failed, or would have to wait for a certificate.
    """
    successor_id = planned.row["next_key_id"]
    for key in history.list_keys():
        events = list(itertools.takewhile(lambda event: event.move.subject != table.SECOND_MEETING, history.of(key)))
        if any(event.error and (event.stops or event.move.level) for event in events):
            continue
        if any(event.move.step is Step.AGREE and event.move.subject == successor_id for event in events):
            return True
        has_key = any(event.key_id == planned.row["key_id"] for event in events)
        if successor_id is None and has_key and history.read(key).get("is_complete", True):
            return True
    return False


def evaluate_postponement(world: World, planned: PlannedKey, message: Message) -> KeyopsError | None:
    """Report a switch that waits. Return an error if the key is overdue for a reason that no renewal has ended."""
    plan = planned.plan
    cause = message.cause
    if world.history.read(planned.key).get("is_certified"):
        remaining = tuple(reason for reason in plan.reasons if reason not in plan.renewable_reasons)
        plan = replace(plan, reasons=remaining, is_urgent=False)
        cause += f". The certificate of the key in use {'would be' if world.host.check_mode else 'was'} renewed"
    if plan.is_urgent or plan.is_overdue:
        return RotationRefused(f"{cause}. It is overdue: {plan.describe_reasons()}", message.remedy)
    messages.report(replace(message, cause=cause))
    return None


def _explain_second_switch(key: str) -> Message:
    """Return why a key that was due as soon as this run had activated it stays in use, with the remedy."""
    remedy = offer("Repeat this run to activate its successor", "repeat")
    cause = (
        f"{escape_controls(key)} now has the key that an earlier run prepared. That is due too, but a run switches "
        "a shared key only once"
    )
    return Message("second-switch-postponed", cause, remedy, place=key)


def _explain_waiting(key: str, absent: Sequence[str], unready: Sequence[str]) -> Message:
    """Return for whom the switch of a key waits, with the remedy."""
    causes = []
    if absent:
        causes.append(f"{format_hosts(absent)} (outside this run or batch, or failed)")
    if unready:
        causes.append(f"{format_hosts(unready)} (not ready; see its own messages)")
    remedy = offer(f"Run {APPLY.playbook} for all hosts of the key together", "run", playbook="apply")
    remedy += ". Retire a host that no longer exists with the playbook retire_host"
    cause = f"the switch of {escape_controls(key)} waits for {' and '.join(causes)}. The old key stays in use"
    return Message("switch-awaits-hosts", cause, remedy, place=key)
