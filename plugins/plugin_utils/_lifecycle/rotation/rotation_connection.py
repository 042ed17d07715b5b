# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The batches of rotated_keys, which notice when another run has changed a key between two of them.

A module's options travel with its step.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from ....module_utils._base.errors import FormatError
from ....module_utils._protocol import key_archive, key_certificate, key_rotation
from ....module_utils._protocol.batch import BatchReply, BatchStep
from ....module_utils._protocol.disk_keys import DiskItem
from ....module_utils._protocol.rotated_keys import BATCH, Request, WatchedKey
from ..._ansible.host_reply import SendStep, explain_malformed_reply
from ..operations.batch_connection import BatchConnection, Inspection, StepCall

KeyInspection = Inspection[key_rotation.InspectionReply, key_rotation.InspectionRow]

#: The options that only the controller needs.
_CONTROLLER_OPTIONS = ("keys", "exports", "previous", "recovery_groups")


class Overtaken(Exception):
    """Another process has changed these keys since this run last saw them. The call has changed nothing."""

    def __init__(self, keys: Sequence[str]) -> None:
        """Keep the key references."""
        super().__init__()
        self.keys = keys


class RotationConnection(BatchConnection):
    """A batch connection whose calls may raise Overtaken. The queued writes are then no longer kept.

    Attributes:
        fingerprints: By key reference, the digest of the key's files after the last call that watched it.
    """

    def __init__(
        self, send: SendStep, disks: Sequence[DiskItem], read_archive_settings: Callable[[], Mapping[str, object]]
    ) -> None:
        """Start without a call; the first one also inspects these disks.

        Args:
            read_archive_settings: Returns the options of key_archive other than its keys. Most tasks need none.
        """
        super().__init__(send, disks, dict.fromkeys(_CONTROLLER_OPTIONS))
        self.fingerprints: dict[str, str] = {}
        self._read_archive_settings = read_archive_settings
        self._watched: list[key_rotation.KeyItem] = []

    def watch(self, items: Iterable[key_rotation.KeyItem]) -> None:
        """Make the next calls raise Overtaken if another process changes one of these keys."""
        self._watched = list(items)

    def _exchange(self, steps: Sequence[StepCall], inspections: Sequence[StepCall]) -> BatchReply:
        request = Request(
            watched=self._list_watched(steps),
            steps=[self._encode(call) for call in steps],
            inspections=[self._encode(call) for call in inspections],
        )
        if self.predicted_passphrases:
            request["predicted_passphrases"] = self.predicted_passphrases
        reply = self._send_batch(BATCH, request, **self._withheld_options)
        with explain_malformed_reply("its keys"):
            if not set(reply["overtaken"]) <= {key["key"] for key in request["watched"]}:
                raise FormatError("an overtaken key is not of this task")
        if reply["overtaken"]:
            self._watched = [item for item in self._watched if item["key"] not in reply["overtaken"]]
            raise Overtaken(reply["overtaken"])

        self.fingerprints.update(reply["fingerprints"])
        return reply

    def _list_watched(self, steps: Sequence[StepCall]) -> list[WatchedKey]:
        """Return the keys to compare. ACME challenges are withdrawn whatever has happened to their keys."""
        if any(call.step is key_certificate.WITHDRAW for call in steps):
            return []
        watched = []
        for item in self._watched:
            watched.append(
                WatchedKey(
                    key=item["key"],
                    certificate=item["certificate"],
                    request=item["request"],
                    rotation_dir=item["rotation_dir"],
                    fingerprint=self.fingerprints.get(item["key"]),
                )
            )
        return watched

    def _encode(self, call: StepCall) -> BatchStep:
        """Return a step with all the options that its flow needs. An issuer may have secrets, and is never sent."""
        options = dict(call.options)
        if call.step in key_archive.STEPS:
            options = {**self._read_archive_settings(), **options}
        elif call.step in key_certificate.STEPS:
            options["keys"] = [{**item, "issuer": None} for item in options["keys"]]
        return call.encode(options)
