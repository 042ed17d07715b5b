# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step ``receipt`` of key_archive. It needs none of the code that examines keys, which is slow to load."""

from __future__ import annotations

from ..._base import receipt_files
from ..._base.errors import OptionError
from ..._base.host_task import FlowResult, HostTask
from ..._base.model import Receipt
from ..._protocol import key_archive as protocol
from ..._protocol.common import StateDirOptions
from . import presealed_keys


def store_receipts(task: HostTask[StateDirOptions]) -> FlowResult[None, None]:
    """Save on the host the controller's confirmations (receipts) that keys are archived; key_import also does this.

    Raise OptionError unless the requested step is ``receipt``.
    """
    if task.step != protocol.RECEIPT.name:
        raise OptionError("step: this module is called by its action plugin only")
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    request = task.read_relay(protocol.RECEIPT)
    receipt_files.write_receipts(state_dir, [Receipt(**receipt) for receipt in request["receipts"]])
    for receipt in request["receipts"]:
        presealed_keys.remove_if_archived(state_dir, receipt["key_id"], receipt["sealed_key"])
    return FlowResult(True, [])
