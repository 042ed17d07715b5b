# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The batches of provisioned_keys, whose first may also check new keys and fetch certificates."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base.option_specs import KEYS_OPTION_BY_MODULE
from ....module_utils._protocol.batch import BatchReply
from ....module_utils._protocol.disk_keys import DiskItem
from ....module_utils._protocol.provisioned_keys import BATCH, HeldKey, Preparation, Request
from ..._ansible.host_reply import SendStep
from ..._ansible.silent_hsms import CallWithheld
from ..operations.batch_connection import BatchConnection, StepCall

_NO_KEYS: Mapping[str, object] = {option: [] for option in KEYS_OPTION_BY_MODULE.values()}


class KeysHeld(Exception):
    """The host has run no step, because some missing keys must not be generated as they are declared."""

    def __init__(self, held: list[HeldKey]) -> None:
        """Keep the host's rows."""
        super().__init__()
        self.held = held


class ProvisioningConnection(BatchConnection):
    """Sends the steps' keys in the module's lists, which the host validates as the single modules do.

    A call therefore has one list for each module. It has no other lists, because they contain passphrases.

    Attributes:
        preparation: What the host does before the steps of the next call. That call may raise KeysHeld.
        certificates: By key reference, the certificates that the host has returned for ``preparation``.
    """

    def __init__(self, send: SendStep, disks: Sequence[DiskItem]) -> None:
        """Start without a call; the first one also inspects these disks."""
        super().__init__(send, disks, {**_NO_KEYS, "other_keys": []})
        self.preparation = Preparation()
        self.certificates: dict[str, str] = {}

    def publish(self, final_paths: Mapping[str, str]) -> None:
        """Have the host move staged files to their final paths."""
        self.preparation = Preparation(publish=dict(final_paths))
        self._run([])

    def _exchange(self, steps: Sequence[StepCall], inspections: Sequence[StepCall]) -> BatchReply:
        preparation = self.preparation
        self.preparation = Preparation()
        try:
            return self._send_request(preparation, steps, inspections)
        except CallWithheld:  # the inspections cover all keys, and the steps may need no HSM
            return self._send_request(preparation, steps, ())

    def _send_request(
        self, preparation: Preparation, steps: Sequence[StepCall], inspections: Sequence[StepCall]
    ) -> BatchReply:
        lists = dict(_NO_KEYS)
        for call in (*steps, *inspections):
            if call.options["keys"]:
                lists[KEYS_OPTION_BY_MODULE[call.step.module]] = call.options["keys"]
        request: Request = {
            **preparation,
            "steps": [call.encode({}) for call in steps],
            "inspections": [call.encode({}) for call in inspections],
        }
        if self.predicted_passphrases:
            request["predicted_passphrases"] = self.predicted_passphrases
        reply = self._send_batch(BATCH, request, **lists)
        if "held" in reply:
            raise KeysHeld(reply["held"])
        self.certificates.update(reply.get("certificates", {}))
        return reply
