# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handle the data that a rotation exchanges with the controller in addition to its rows, for files and tokens."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import (
    replaced_keys,
    rotation_certificates,
    rotation_lock,
    switch_files,
)


class _InfoOptions(TypedDict, total=False):
    """The option that only key_rotation_info has."""

    key_ids: list[str]


def run_step(
    step: Callable[[HostTask[protocol.RotationOptions], str], AnyFlowResult], task: HostTask[protocol.RotationOptions]
) -> AnyFlowResult:
    """Run one step of a key rotation on the managed host by calling ``step(task, state_dir)``, and return its result.

    After an inspection, the new keys' certificates and other data for planning are added to the result. An activation
    of new keys gets the controller's certificate checks as input, and afterwards the host's files that record the
    archiving of each key are updated with the keys' new locations.
    """
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    switch_files.check_directories(task.params["keys"])
    if task.step == protocol.INSPECT.name:
        inspection: FlowResult[protocol.InspectionReply, protocol.InspectionRow] = step(task, state_dir)
        return replace(inspection, relay=_build_inspection_reply(task, inspection.results, state_dir))

    with rotation_lock.hold(state_dir, task.check_mode):
        if task.step == protocol.SWITCH.name:
            return _run_switch(step, task, state_dir)
        return step(task, state_dir)


def _run_switch(
    step: Callable[[HostTask[protocol.RotationOptions], str], AnyFlowResult],
    task: HostTask[protocol.RotationOptions],
    state_dir: str,
) -> AnyFlowResult:
    """Run the step ``switch`` with the controller's verdicts, and update the receipts of the switched keys."""

    request = task.read_relay(protocol.SWITCH)
    params = task.params.copy()
    params["keys"] = [_add_verdict(item, request) for item in task.params["keys"]]
    result: FlowResult[None, protocol.Row] = step(replace(task, params=params), state_dir)
    for row in result.results:
        if row["changed"]:
            _relocate_receipts(row, state_dir)
    return result


def _relocate_receipts(row: protocol.Row, state_dir: str) -> None:
    """After a rotation, write the new and the old key's locations to the host's files that record their archiving.

    ``row`` is the rotation's result for one key, with both key IDs and locations.
    """
    new_receipt = _receipts.read_receipt(state_dir, cast(str, row["key_id"]))
    old_receipt = _receipts.read_receipt(state_dir, cast(str, row["old_key_id"]))
    location = row["key"]
    if age_locations.is_identity(row["old"] or ""):
        location = age_locations.locate(location, cast(str, row["key_id"]))
    _receipts.update_locations(state_dir, [(new_receipt, location), (old_receipt, row["old"] or "")])


def _add_verdict(item: protocol.KeyItem, request: protocol.SwitchRequest) -> rotation_certificates.SwitchItem:
    """Return a key's options, extended by the result of the controller's validation of the new key's certificate."""
    return {**item, "verdict": request["verdicts"].get(item["key"], {})}


def _build_inspection_reply(
    task: HostTask[protocol.RotationOptions], rows: list[protocol.InspectionRow], state_dir: str
) -> protocol.InspectionReply:
    """Collect what the controller needs to plan rotations, in addition to each key's state in ``rows``.

    That is the new keys' certificates, the keys that this host has archived but no longer has and, if the option
    ``key_ids`` is set, the IDs of the keys that rotations have replaced.
    """
    certificates: dict[str, protocol.SuccessorCertificate] = {}
    for item, row in zip(task.params["keys"], rows):
        if item["certificate"] and row["state"] == "ready":
            next_key_id = cast(str, row["next_key_id"])  # a key that is ready has a successor
            receipt = _receipts.read_receipt(state_dir, next_key_id)
            usage = receipt.usage if receipt else ""
            description = rotation_certificates.describe_successor(item, next_key_id)
            certificates[row["key"]] = {**description, "archived_usage": usage}

    missing = [row["key"] for row in rows if row["key_id"] is None]
    identity_files = [item["key"] for item in task.params["keys"] if item.get("format")]
    receipted = _receipts.read_expected_keys(state_dir, missing + identity_files)

    replaced_ids: list[str] = []
    if cast(_InfoOptions, task.params).get("key_ids"):
        for row in rows:
            location = _receipts.normalize_location(row["key"])
            replaced_ids.extend(replaced_keys.read(state_dir, location))
    return {"certificates": certificates, "receipted": receipted, "replaced": replaced_ids}
