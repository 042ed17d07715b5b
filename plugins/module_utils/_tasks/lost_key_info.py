# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of lost_key_info: inspect the locations of archived keys, and list the pending recovery requests.

A damaged private key is reported as a problem, even if its public key is intact. Nothing is changed.
"""

from __future__ import annotations

import contextlib

from .._base import messages, receipt_files
from .._base.errors import AlgorithmUnavailable, KeyopsError
from .._base.formats import times
from .._base.host_task import FlowResult, HostTask
from .._base.locations import spellings
from .._base.locations.batches import StoreContext
from .._base.locations.location import KeyLocation
from .._custody.release import pending_requests
from .._lifecycle.key_access.key_reader import KeyReader
from .._pki.statements.request_statement import RecoveryRequest
from .._protocol import lost_key_info as protocol
from .._protocol import private_key_info as inspection
from .._stores.openers.installation import open_destination
from . import private_key_info


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.InspectReply, protocol.InspectRow]:
    """Report whether each location in the option ``keys`` has an intact private key, and which one.

    The reply also has the key IDs that the host's archive receipts expect, and the unexpired recovery requests.
    """
    inspected = private_key_info.run(HostTask(_build_inspection_options(task.params), task.check_mode))
    rows = [_build_row(item, row) for item, row in zip(task.params["keys"], inspected.results)]

    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    stored_requests, unreadable = pending_requests.load_all(state_dir)
    messages.report(*unreadable)
    now = times.now()
    unexpired: list[protocol.PendingRequest] = []
    purposes = {}
    unusable_ids = []
    for pending in stored_requests:
        request = pending.request
        if now >= times.parse(request.expires):
            continue
        unexpired.append(
            {"request_id": pending.request_id, "key_ids": list(request.key_ids), "expires": request.expires}
        )
        purposes[pending.request_id] = protocol.RequestPurpose(key_owner=request.key_owner, reason=request.reason)
        if _is_for_former_token(request, task.params["keys"], rows, state_dir):
            unusable_ids.append(pending.request_id)

    key_locations = task.read_relay(protocol.INSPECT)
    receipted = receipt_files.read_expected_keys(
        state_dir, key_locations, [item["key"] for item in task.params["keys"]]
    )
    relay = protocol.InspectReply(
        requests=unexpired, purposes=purposes, unusable_request_ids=unusable_ids, receipted=receipted
    )
    return FlowResult(False, rows, relay=relay)


def _is_for_former_token(
    request: RecoveryRequest, items: list[protocol.KeyItem], rows: list[protocol.InspectRow], state_dir: str
) -> bool:
    """Return whether a request's token is now reached in another way, or was replaced while a key is still missing."""
    items_by_location = {item["key"]: item for item in items}
    missing = {row["key"] for row in rows if not row["exists"] and not row["problem"]}
    waiting = []
    for key_id in request.key_ids:
        destination = request.get_destination(key_id)
        if not KeyLocation.parse(destination).capabilities.wraps_keys:
            continue
        location = spellings.find_equivalent(destination, items_by_location)
        if location is None and spellings.choose(destination, items_by_location):
            return True
        if location is not None and location in missing and not request.is_for_import(key_id):
            waiting.append({**items_by_location[location], "key_id": key_id})
    if not waiting:
        return False

    with contextlib.ExitStack() as stack:
        context = StoreContext(waiting, state_dir, read_only=True, stack=stack)
        try:
            token = open_destination(KeyLocation.of_item(waiting[0]).kind, context)
        except KeyopsError:
            return False  # the token may only be absent, which the recovery reports
        return token is not None and not token.has_ephemeral_key(request.token_key)


def _build_inspection_options(params: protocol.Options) -> inspection.Options:
    """Return the options with which private_key_info inspects the named keys and searches nothing."""
    return {
        "state_dir": params["state_dir"],
        "keys": [
            {
                "key": item["key"],
                "passphrase": item["passphrase"],
                "pin": item["pin"],
                "usage": None,
                "format": None,
                "certificate": None,
                "certificates": [],
                "chain": None,
                "fullchain": None,
                "rotation_dir": None,
            }
            for item in params["keys"]
        ],
        "search": None,
        "tokens": [],
        "authorized_keys": [],
        "volumes": None,
        "spool": False,
        "_for_audit": False,
        "_people": False,
    }


def _build_row(item: protocol.KeyItem, row: inspection.Row) -> protocol.InspectRow:
    """Report whether a key exists at one path or URI, with its ID and any problem.

    ``row`` is the result of private_key_info for it. The private key in a file is also loaded, to detect damage.
    """
    problem = row["error"]
    if row["key_id"] and not problem and KeyLocation.parse(item["key"]).file:
        try:
            KeyReader().load_validated(item["key"], item["passphrase"])
        except KeyopsError as error:
            problem = error.build_row()
    needs_library = row["error"] is not None and row["error"]["class"] == AlgorithmUnavailable.__name__
    return {
        "key": item["key"],
        "exists": row["exists"],
        "key_id": row["key_id"],
        "problem": problem["message"] if problem else None,
        "remedies": problem.get("remedies", []) if problem else [],
        "needs_library": needs_library,
    }
