# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What lies at the places where archived keys belong, and which recovery requests of this host are open.

A key whose private half is damaged is not whole, whatever its public half says. Nothing is changed.
"""

from __future__ import annotations

from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import open_requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key_info


def run(task: HostTask) -> FlowResult:
    """A row ``{"key", "exists", "key_id", "problem"}`` for each item of ``keys``.

    Relay in: key references. Relay out: ``{"receipted": {key reference: key ID}, "requests": [{"request_id",
    "key_ids", "expires"}]}``: what the receipts expect at those references, and the open requests.
    """
    looked = private_key_info.run(
        replace(task, params={**task.params, "search": None, "tokens": [], "authorized_keys": []})
    )
    rows = [_make_row(item, row) for item, row in zip(task.params["keys"], looked.results)]
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    open_ones, warnings = open_requests.load_all(state_dir)
    now = times.now()
    still_open = [
        {"request_id": request.request_id, "key_ids": list(request.request.key_ids), "expires": request.request.expires}
        for request in open_ones
        if now < times.parse(request.request.expires)
    ]
    relay = {"requests": still_open, "receipted": _receipts.read_expected(state_dir, task.relay)}
    return FlowResult(False, rows, relay=relay, warnings=warnings)


def _make_row(item: dict, row: dict) -> dict:
    problem = row["error"]["message"] if row["error"] else None
    if row["key_id"] and not problem and not reference.is_token(item["key"]):
        try:
            KeyReader().load_sound(item["key"], item["passphrase"])
        except KeyopsError as error:
            problem = str(error)
    return {"key": item["key"], "exists": row["exists"], "key_id": row["key_id"], "problem": problem}
