# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault's note of a CSR that a CA holds or has denied. It is only for reports: runs act on the host's note."""

from __future__ import annotations

from dataclasses import dataclass

from ....module_utils._lifecycle.certification.held_requests import DENIED, PENDING
from ....module_utils._protocol.archive_status import HeldRequestRow
from ....module_utils._protocol.key_certificate import HeldRow

#: The state of a pending request whose key is banned, or whose host is compromised.
UNWANTED = "unwanted"


@dataclass(frozen=True)
class HeldRequest:
    """A request that waits for approval, or that was denied.

    Attributes:
        reference: The CA's name for it; empty if the CA has denied it at once.
        since: When it was submitted.
        key_id: The ID of the key in its CSR, which may be a successor.
    """

    reference: str
    since: str
    is_denied: bool
    key_id: str

    @classmethod
    def of(cls, held: HeldRow) -> HeldRequest:
        """Return the request that a row of key_certificate describes."""
        return cls(held["reference"], held["since"], held["state"] == DENIED, held["key_id"])

    def describe(self, host: str, subject: str, is_stolen: bool) -> list[HeldRequestRow]:
        """Return the status's row, unless nothing is left to do. ``subject`` is a key reference or a person's ID."""
        if is_stolen and self.is_denied:
            return []
        state = DENIED if self.is_denied else PENDING
        if is_stolen:
            state = UNWANTED
        return [HeldRequestRow(host=host, subject=subject, reference=self.reference, since=self.since, state=state)]
