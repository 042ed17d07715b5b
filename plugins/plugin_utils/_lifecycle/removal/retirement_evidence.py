# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the evidence for the keys that host_retirement has selected for removal, by their IDs."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ....module_utils._lifecycle.key_access.removal_evidence import OperatorRequest, RemovalEvidence, RetiredHolder
from ....module_utils._protocol.host_retirement import Row
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import standing
from . import derived_removals
from .derived_removals import DerivedRemoval


def collect(host: ManagedHost, rows: Sequence[Row], waived: Collection[str]) -> dict[str, DerivedRemoval]:
    """Return, by location, the removal of each key in the results of host_retirement.

    Args:
        waived: The locations whose derived items have ``destroy_unarchived``. That of a CA's key has it only from the
            key's own item (_workflows/incidents/retiring_cas.py).
    """
    key_ids = {}
    other_holders = {}
    for row in rows:
        for old in row["old"]:
            if old["key_id"]:
                key_ids[old["key"]] = old["key_id"]
                other_holders[old["key"]] = tuple(old["_other_holders"])
    bans = {ban.key_id: ban for ban in derived_removals.find_bans(host.vault, set(key_ids.values()), stolen=())}
    # Check mode predicts the removal before the retirement is recorded.
    is_retired = host.check_mode or standing.read_hosts(host.required_vault, [host.name])[host.name].is_retired

    removals = {}
    for location, key_id in key_ids.items():
        evidence: list[RemovalEvidence] = []
        if key_id in bans:
            evidence.append(bans[key_id])
        if location in waived:
            evidence.append(OperatorRequest(key_id, location))
        if is_retired:
            evidence.append(RetiredHolder(key_id, host.name, other_holders[location]))
        removals[location] = DerivedRemoval(key_id, tuple(evidence))
    return removals
