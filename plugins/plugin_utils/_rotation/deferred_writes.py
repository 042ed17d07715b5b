# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Predict the outcome of writing new successors' receipts, CSRs and certificates, so that the switch's call can do it.

The controller plans and checks the switch from the predicted inspection. The host writes the files, inspects the keys,
and continues only if both give exactly what was predicted. A wrong prediction costs calls, but skips no check.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    csr,
    key_archive,
    key_certificate,
    key_rotation,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.batch import StepReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._operations.batch_connection import StepCall
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.rotation_inspections import InspectionReport

_WRITES = [key_archive.RECEIPT, csr.WRITE_DRAFTS, key_certificate.WRITE]


@dataclass(frozen=True)
class DeferredCall:
    """A step that waits for the next call, and the reply that it must give; None if it only has to succeed."""

    call: StepCall
    expected: StepReply | None = field(repr=False)


@dataclass(frozen=True)
class Prediction:
    """Writes that wait for the next call.

    Attributes:
        calls: The writes, and then the inspection that verifies them.
        replies: The predicted replies to the writes.
        inspection: The predicted reply to the inspection.
    """

    calls: list[DeferredCall]
    replies: list[StepReply]
    inspection: StepReply = field(repr=False)


def are_deferrable(steps: Sequence[StepCall]) -> bool:
    """Return whether a batch writes receipts, drafts and certificates."""
    return [call.step for call in steps] == _WRITES


def predict(writes: Sequence[StepCall], inspect_step: StepCall, before: InspectionReport) -> Prediction | None:
    """Predict the result of the writes, or return None unless each successor gets its first CSR and certificate.

    Args:
        before: The reply to ``inspect_step`` in the last call, validated.
    """
    receipt_step, draft_step, certificate_step = writes
    receipt_request = cast(key_archive.ReceiptRequest, receipt_step.relay)
    receipts = {receipt["key_id"]: receipt for receipt in receipt_request["receipts"]}
    csrs = cast(csr.WriteDraftsRequest, draft_step.relay)["csrs"]
    request = cast(key_certificate.WriteRequest, certificate_step.relay)
    contents = {new["path"]: new["content"] for new in request["write"]}
    orders = {item["key"]: item for item in certificate_step.options["keys"]}
    if request["remove"] or request["prepare"] or request["refused"]:
        return None

    rows: list[key_rotation.InspectionRow] = []
    certificates = {}
    for row in before.results:
        order = orders.get(row["next"])
        if order is None or row["state"] != "waiting" or row["next_archived"]:
            return None
        content = contents.get(order["certificate"])
        draft = csrs.get(os.path.normpath(order["path"]))
        if content is None or draft is None:
            return None
        receipt = receipts.get(row["next_key_id"] or "")
        rows.append(
            {
                **row,
                "state": "ready",
                "problem": None,
                "next_issuer_id": order["issuer_id"],
                "next_archived": receipt["sealed_key"] if receipt else None,
            }
        )
        certificates[row["key"]] = key_rotation.SuccessorCertificate(
            certificate=content,
            request=draft,
            digest=hashlib.sha256(content.encode()).hexdigest(),
            problem="",
            unused="",
            archived_usage=receipt["usage"] if receipt else "",
        )

    installed = _build_reply([key_certificate.WriteRow(path=path, replaced="", error=None) for path in contents], {})
    inspection = _build_reply(rows, {**before.relay, "certificates": certificates}, changed=False)
    calls = [
        DeferredCall(receipt_step, expected=None),
        DeferredCall(draft_step, expected=None),
        DeferredCall(certificate_step, expected=installed),
        DeferredCall(inspect_step, expected=inspection),
    ]
    return Prediction(calls, [_build_reply([], None), _build_reply([], None), installed], inspection)


def _build_reply(results: list[Any], relay: object, changed: bool = True) -> StepReply:
    return StepReply(changed=changed, results=results, relay=relay)
