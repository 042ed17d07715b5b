# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handle the data that a rotation exchanges with the controller in addition to its rows."""

from __future__ import annotations

from typing import TypedDict, cast

from ..._base import receipt_files
from ..._base.host_task import HostTask
from ..._base.locations.location import KeyLocation
from ..._protocol import key_rotation as protocol
from . import replaced_keys, rotation_certificates


class _InfoOptions(TypedDict, total=False):
    """The option that only key_rotation_info has."""

    key_ids: list[str]


def relocate_receipts(item: protocol.KeyItem, row: protocol.Row, state_dir: str) -> None:
    """After a rotation, write the new and the old key's locations to the host's files that record their archiving.

    ``row`` is the rotation's result for one key, with both key IDs and locations.
    """
    new_receipt = receipt_files.read_receipt(state_dir, cast(str, row["key_id"]))
    old_receipt = receipt_files.read_receipt(state_dir, cast(str, row["old_key_id"]))
    location = KeyLocation.of_item(item).locate_key_in_use(cast(str, row["key_id"]))
    receipt_files.update_locations(state_dir, [(new_receipt, location), (old_receipt, row["old"] or "")])


def add_verdict(item: protocol.KeyItem, request: protocol.SwitchRequest) -> rotation_certificates.SwitchItem:
    """Return a key's options, extended by the result of the controller's validation of the new key's certificate."""
    return {**item, "verdict": request["verdicts"].get(item["key"], {})}


def build_inspection_reply(
    task: HostTask[protocol.RotationOptions], rows: list[protocol.InspectionRow], state_dir: str
) -> protocol.InspectionReply:
    """Collect what the controller needs to plan rotations, in addition to each key's state in ``rows``.

    That is the new keys' certificates, the keys that this host has archived but no longer has and, if the option
    ``key_ids`` is set, the IDs of the keys that rotations have replaced.
    """
    certificates: dict[str, protocol.SuccessorCertificate] = {}
    supplied: dict[str, bool] = {}
    for item, row in zip(task.params["keys"], rows):
        is_supplied = row["state"] == "current" and rotation_certificates.has_supplied(item, row["usage"])
        if is_supplied or (item["certificate"] and row["state"] == "ready"):
            key_id = cast(str, row["key_id"] if is_supplied else row["next_key_id"])  # its state implies that key
            receipt = receipt_files.read_receipt(state_dir, key_id)
            usage = receipt.usage if receipt else ""
            description = rotation_certificates.describe_successor(item, key_id, is_in_use=is_supplied)
            ordered, order_count = rotation_certificates.read_orders(item, key_id, state_dir)
            certificates[row["key"]] = {
                **description,
                "archived_usage": usage,
                "in_use": rotation_certificates.read_chain_in_use(item, row["key_id"]),
                "ordered": "" if is_supplied else ordered,
                "order_count": order_count,
            }
            if is_supplied:
                supplied[row["key"]] = rotation_certificates.is_supplied_installed(item, key_id)

    missing = [row["key"] for row in rows if row["key_id"] is None]
    histories = [
        item["key"] for item in task.params["keys"] if KeyLocation.of_item(item).capabilities.holds_key_history
    ]
    receipted = receipt_files.read_expected_keys(state_dir, missing + histories, [row["key"] for row in rows])

    replaced_ids: list[str] = []
    if cast(_InfoOptions, task.params).get("key_ids"):
        for row in rows:
            location = receipt_files.normalize_location(row["key"])
            replaced_ids.extend(replaced_keys.read(state_dir, location))
    reply = protocol.InspectionReply(certificates=certificates, receipted=receipted, replaced=replaced_ids)
    if supplied:
        reply["supplied"] = supplied
    return reply
