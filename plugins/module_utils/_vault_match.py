# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of the check that a task uses the vault that this host's receipts name.

The controller wraps the first call of a task in the step ``match_vault``
(plugin_utils/_custody/archive/vault_guard.py). The receipts of the task's key locations are compared or, if there are
none, all others. The wrapped step runs only if the host has no receipts, or if a compared one names an archive that the
vault has. Otherwise nothing is changed, and the controller decides from the event log heads in the receipts.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any, Final

from ._base import receipt_files
from ._base.errors import StateError
from ._base.formats import age_locations
from ._base.host_task import AnyFlowResult, FlowResult, HostTask
from ._base.locations.location import KeyLocation
from ._base.model import Receipt
from ._protocol.vault_match import MATCH_VAULT, MatchReply, MatchRequest, ReportedReceipt

STEP = MATCH_VAULT.name
#: The member of the reply's relay that lists the heads, each as ``[number, digest]``.
UNMATCHED: Final = "unmatched_heads"
#: The limit for one reply. It keeps the oldest heads (for a restored backup) and the newest (for a new vault).
MAX_HEADS = 1000
#: The return value with the newest receipts, which a restored backup lacks first; and their maximum number.
RECENT: Final = "recent_receipts"
MAX_RECENT = 8


def run_guarded(flow: Callable[[HostTask[Any]], AnyFlowResult], task: HostTask[Any]) -> AnyFlowResult:
    """Run ``flow``, a module's code on the host, unless this host's keys were archived in another vault.

    That is checked only if the controller asks. On a mismatch, the result lists the log events of their archiving.
    """
    if task.step != STEP:
        return flow(task)
    request = task.read_relay(MATCH_VAULT)
    reply = compare_receipts(task.params.get("state_dir"), request)
    wrapped = request["wrapped"]
    recent = list_recent_receipts(task.params.get("state_dir"))
    result: AnyFlowResult
    if reply[UNMATCHED] or wrapped is None:
        result = FlowResult(False, [], relay=reply)
    else:
        result = flow(replace(task, step=wrapped["step"], relay=wrapped["relay"]))
    return replace(result, extra={**result.extra, RECENT: recent})


def list_recent_receipts(state_dir_option: str | None) -> list[ReportedReceipt]:
    """Return one receipt with a location for each of the newest events that receipts name."""
    receipts, _problems = receipt_files.read_all(receipt_files.choose_state_dir(state_dir_option))
    by_head = {}
    for receipt in receipts:
        if receipt.place and receipt.log_number:
            head = (receipt.log_number, receipt.log_digest)
            by_head[head] = ReportedReceipt(
                place=receipt.place, key_id=receipt.key_id, sealed_key=receipt.sealed_key, head=head
            )
    return [by_head[head] for head in sorted(by_head)[-MAX_RECENT:]]


def compare_receipts(state_dir_option: str | None, request: MatchRequest) -> MatchReply:
    """Return the log events that the compared receipts name; none if one of them is for an archive in the request."""
    state_dir = receipt_files.choose_state_dir(state_dir_option)
    locations = None if request["locations"] is None else set(map(identify_location, request["locations"]))
    matching = []
    for key_id, sealed_keys in request["archives"].items():
        receipt = _find_receipt(state_dir, key_id, sealed_keys)
        if receipt:
            matching.append(receipt)
    if _select_of_task(matching, locations):
        return MatchReply(unmatched_heads=[], are_of_task=True)

    receipts, _problems = receipt_files.read_all(state_dir)
    heads_of_task = _list_heads(_select_of_task(receipts, locations))
    if heads_of_task:
        return MatchReply(unmatched_heads=heads_of_task, are_of_task=True)
    return MatchReply(unmatched_heads=[] if matching else _list_heads(receipts), are_of_task=False)


def identify_location(location: str) -> str:
    """Return the value by which a stored location is compared with those of a task."""
    return KeyLocation.parse(age_locations.get_file(location)).identity


def _select_of_task(receipts: Iterable[Receipt], locations: Collection[str] | None) -> list[Receipt]:
    """Return the receipts of these locations. One of version 1 has no location, and may belong to any."""
    selected = []
    for receipt in receipts:
        if locations is None or receipt.place is None or identify_location(receipt.place) in locations:
            selected.append(receipt)
    return selected


def _list_heads(receipts: Iterable[Receipt]) -> list[tuple[int, str]]:
    """Return the number and digest of the log events that these receipts name, oldest first."""
    heads = sorted({(receipt.log_number, receipt.log_digest) for receipt in receipts if receipt.log_number})
    if len(heads) <= MAX_HEADS:
        return heads
    return heads[: MAX_HEADS // 2] + heads[-MAX_HEADS // 2 :]


def _find_receipt(state_dir: str, key_id: str, sealed_keys: Sequence[str]) -> Receipt | None:
    """Return a key's receipt if it is for a ciphertext whose digest is in ``sealed_keys``."""
    try:
        receipt = receipt_files.read_receipt(state_dir, key_id)
    except StateError:  # a damaged receipt matches nothing; the flow that needs it reports it
        return None
    return receipt if receipt and receipt.sealed_key in sealed_keys else None
