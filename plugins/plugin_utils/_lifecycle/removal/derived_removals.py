# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the evidence for the keys that a run removes although no operator has named them.

Such a run derives items with ``state: absent``. For each it hands private_key a ``DerivedRemoval``, without which the
host leaves the key (module_utils/_lifecycle/generation/permits.py). delivery_evidence.py and retirement_evidence.py
build those of their playbooks, and _lifecycle/rotation/rotation_evidence.py those of a rotation.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from ....module_utils._base.messages import Message
from ....module_utils._lifecycle.key_access import removal_evidence, removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import Ban, RemovalEvidence, ReportedTheft
from ....module_utils._lifecycle.key_access.removal_reasons import Reason
from ....module_utils._protocol.removal import CheckedKey
from ..._state.ledger import standing
from ..._state.vault.contract import Vault


@dataclass(frozen=True)
class DerivedRemoval:
    """The key that a run has seen at a location, and what it has established about that key.

    Attributes:
        warning: What to tell the operator if the key stays, where the run knows what is lacking.
        must_stay: The occasion for the removal has not come about, so not even an archive permits it.
    """

    key_id: str
    evidence: tuple[RemovalEvidence, ...]
    warning: Message | None = None
    must_stay: bool = False

    @property
    def is_reported_stolen(self) -> bool:
        """Whether this run names the key as compromised."""
        return any(isinstance(item, ReportedTheft) for item in self.evidence)

    @property
    def is_dispensable(self) -> bool:
        """Whether the key is banned, has a verified copy or never came into use, so that no proof must precede."""
        reasons = {removal_reasons.find_reason(item, is_ca=False, only_signs=False) for item in self.evidence}
        return not reasons.isdisjoint({Reason.BANNED, Reason.COPY_REMAINS, Reason.NEVER_USED})


def find_bans(vault: Vault | None, key_ids: Collection[str], stolen: Collection[str]) -> list[RemovalEvidence]:
    """Return the bans of these keys. ``stolen`` has those that this run names, which check mode does not note."""
    banned = {*stolen, *standing.find_banned(vault, key_ids)}.intersection(key_ids)
    return [ReportedTheft(key_id) if key_id in stolen else Ban(key_id) for key_id in sorted(banned)]


def encode(removals: Mapping[str, DerivedRemoval]) -> dict[str, CheckedKey]:
    """Return the form in which a host receives the removals, by location."""
    checked = {}
    for location, removal in removals.items():
        evidence = removal_evidence.encode(removal.evidence)
        checked[location] = CheckedKey(
            key_id=removal.key_id,
            evidence=evidence,
            warning=removal.warning.dump() if removal.warning else None,
            must_stay=removal.must_stay,
        )
    return checked
