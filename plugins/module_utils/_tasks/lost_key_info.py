# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of lost_key_info: inspect the locations of archived keys, and list the pending recovery requests.

A damaged private key is reported as a problem, even if its public key is intact. Nothing is changed.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AlgorithmUnavailable, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import lost_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key_info as inspection
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import pending_requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key_info


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.InspectReply, protocol.InspectRow]:
    """Report whether each location in the option ``keys`` has an intact private key, and which one.

    The reply also has the key IDs that the host's archive receipts expect, and the unexpired recovery requests.
    """
    inspected = private_key_info.run(HostTask(_build_inspection_options(task.params), task.check_mode))
    rows = [_build_row(item, row) for item, row in zip(task.params["keys"], inspected.results)]

    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    stored_requests, warnings = pending_requests.load_all(state_dir)
    now = times.now()
    unexpired: list[protocol.PendingRequest] = []
    for pending in stored_requests:
        request = pending.request
        if now < times.parse(request.expires):
            unexpired.append(
                {"request_id": pending.request_id, "key_ids": list(request.key_ids), "expires": request.expires}
            )

    key_locations = task.read_relay(protocol.INSPECT)
    receipted = _receipts.read_expected_keys(state_dir, key_locations, [item["key"] for item in task.params["keys"]])
    relay = protocol.InspectReply(requests=unexpired, receipted=receipted)
    return FlowResult(False, rows, relay=relay, warnings=warnings)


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
    }


def _build_row(item: protocol.KeyItem, row: inspection.Row) -> protocol.InspectRow:
    """Report whether a key exists at one path or URI, with its ID and any problem.

    ``row`` is the result of private_key_info for it. The private key in a file is also loaded, to detect damage.
    """
    problem = row["error"]["message"] if row["error"] else None
    if row["key_id"] and not problem and KeyLocation.parse(item["key"]).file:
        try:
            KeyReader().load_validated(item["key"], item["passphrase"])
        except KeyopsError as error:
            problem = str(error)
    needs_library = row["error"] is not None and row["error"]["class"] == AlgorithmUnavailable.__name__
    return {
        "key": item["key"],
        "exists": row["exists"],
        "key_id": row["key_id"],
        "problem": problem,
        "needs_library": needs_library,
    }
