# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the host's latest description of each key, so that a step for some of the keys needs no call of its own."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils._protocol.key_rotation import InspectionReply, InspectionRow, KeyItem
from ..._ansible.host_reply import HostReply
from ..._custody.archive import lost_keys
from . import rotation_rows
from .rotation_rows import CheckedRow

InspectionReport = HostReply[InspectionReply, InspectionRow]


class Inspections:
    """The replies to the inspection step of key_rotation, merged by key.

    Attributes:
        rows: By key reference, the validated description.
    """

    def __init__(self, policy: object) -> None:
        """Start without any key; ``policy`` applies to the successors' certificates."""
        self.rows: dict[str, CheckedRow] = {}
        self._policy = policy
        self._reported_rows: dict[str, InspectionRow] = {}
        self._relay = InspectionReply(certificates={}, receipted={}, replaced=[])

    def add(self, items: Sequence[KeyItem], reply: InspectionReport) -> None:
        """Validate and keep the host's reply about these keys; raise FormatError if it is malformed."""
        rows = rotation_rows.check_inspection_rows(items, self._policy, reply)
        self._relay["receipted"].update(lost_keys.read_expected_by_receipts(reply))
        replaced = reply.relay.get("replaced") if isinstance(reply.relay, dict) else None
        if isinstance(replaced, list):
            self._relay["replaced"] += replaced

        for row, reported_row in zip(rows, reply.results):
            key = row["key"]
            self.rows[key] = row
            self._reported_rows[key] = reported_row
            if "verdict" in row:
                self._relay["certificates"][key] = reply.relay["certificates"][key]

    def build_reply(self, keys: Iterable[str]) -> InspectionReport:
        """Return the reply that an inspection of just these keys would give, without messages."""
        return HostReply(False, [self._reported_rows[key] for key in keys], self._relay, {})
