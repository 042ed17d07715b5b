# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What rotation exchanges with the controller in addition to its rows, for keys in files and on tokens alike.

- Out of ``look``: ``{"receipted": {key reference: key ID}, "replaced": [key ID], "certificates": {key reference:
  {"certificate", "request", "digest", "problem", "archived_usage"}}}``.
- Into ``switch``: ``{"confirmed": {key ID: digest of the sealed key}, "verdicts": {key reference: {"digest",
  "problem"}}}``.
- Into ``announced``: ``{"recorded": [key IDs that the vault has archive records of]}``.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_certificates, rotation_notes
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files as names


def run_step(step: Callable[[HostTask, str], FlowResult], task: HostTask) -> FlowResult:
    """Run a step with its relay. After a switch, the receipts get the new locations of their keys."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    names.check_directories(task.params["keys"])
    if task.step != "switch":
        done = step(task, state_dir)
        return replace(done, relay=_describe(task, done.results, state_dir)) if task.step == "look" else done
    items = [{**item, "verdict": task.relay["verdicts"].get(item["key"], {})} for item in task.params["keys"]]
    done = step(replace(task, params={**task.params, "keys": items}), state_dir)
    for row in done.results:
        if row["changed"]:
            moves = ((row["key_id"], row["key"]), (row["old_key_id"], row["old"] or ""))
            _receipts.relocate(state_dir, [(_receipts.read_receipt(state_dir, key_id), key) for key_id, key in moves])
    return done


def _describe(task: HostTask, rows: list[dict], state_dir: str) -> dict:
    certificates = {}
    for item, row in zip(task.params["keys"], rows):
        if item["certificate"] and row["state"] == "ready":
            receipt = _receipts.read_receipt(state_dir, row["next_key_id"])
            usage = receipt.usage if receipt else ""
            described = rotation_certificates.describe_next(item, row["next_key_id"])
            certificates[row["key"]] = {**described, "archived_usage": usage}
    keys = [_receipts.normalize_place(row["key"]) for row in rows] if task.params.get("key_ids") else []
    return {
        "certificates": certificates,
        "receipted": _receipts.read_expected(state_dir, [row["key"] for row in rows if row["key_id"] is None]),
        "replaced": [key_id for key in keys for key_id in rotation_notes.read(state_dir, key)],
    }
