# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the freezes of archived keys that have signed, and the agents' approvals to unfreeze them.

freeze_standing.py evaluates both.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from .....module_utils._base.errors import ApprovalMismatch
from .....module_utils._base.formats import freeze as freeze_format
from .....module_utils._base.formats import paths, times
from .....module_utils._base.formats.canonical import check_digest
from .....module_utils._base.formats.freeze import Freeze
from ...vault import numbered
from ...vault.contract import Vault

#: The number of unfreeze approvals that are read for each agent. A later one replaces an invalid earlier one.
MAX_APPROVALS_PER_AGENT = 4


def freeze(vault: Vault, key_id: str, reason: str, evidence: Iterable[str] = ()) -> Freeze:
    """Block the recovery of an archived key, and return the record of that block (a freeze) in the vault.

    ``evidence`` has texts that show that the key signs. The same reason and evidence are not stored twice, so a block
    that was lifted stays lifted.
    """
    new_freeze = Freeze(check_digest(key_id), 1, reason, tuple(evidence), times.format_time(times.now()))
    contents = read_contents(vault, [key_id])[key_id]
    for number, content in enumerate(contents, start=1):
        existing = freeze_format.parse(key_id, number, content)
        if existing.reason == new_freeze.reason and existing.evidence == new_freeze.evidence:
            return existing

    def encode_with_number(number: int) -> bytes:
        """Serialize the new freeze (a block on the key's recovery) with this sequence number."""
        return freeze_format.dump(replace(new_freeze, number=number))

    numbers = numbered.add(vault, paths.freeze, {key_id: encode_with_number})
    return replace(new_freeze, number=numbers[key_id])


def read_evidence(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[str]]:
    """Return, by key ID, the stored evidence for which each archived key's recovery was ever blocked (frozen).

    The evidence shows that the key is used for signing. Blocks that have been lifted are included.
    """
    evidence: dict[str, list[str]] = {}
    for key_id, contents in read_contents(vault, key_ids).items():
        evidence[key_id] = []
        for number, content in enumerate(contents, start=1):
            evidence[key_id].extend(freeze_format.parse(key_id, number, content).evidence)
    return evidence


def read_contents(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[bytes]]:
    """Return the stored bytes of each key's freezes (blocks on its recovery), oldest first."""
    return numbered.read(vault, paths.freeze, key_ids)


def read_unfreeze_approvals(
    vault: Vault, freeze_ids: Mapping[str, str], agent_ids: Mapping[str, Iterable[str]]
) -> dict[str, dict[str, list[bytes]]]:
    """Return the agents' signed approvals to lift the freezes (blocks on recovery) of keys, by key ID and agent ID.

    They are oldest first and unverified. All approvals are read in one request.

    Args:
        freeze_ids: By key ID, the ID of the key's current set of freezes.
        agent_ids: By key ID, the agents whose approvals are read.
    """
    key_and_agent_by_path = {}
    for key_id, agent_ids_of_key in agent_ids.items():
        for agent_id in agent_ids_of_key:
            for number in range(1, MAX_APPROVALS_PER_AGENT + 1):
                path = paths.unfreeze_approval(key_id, freeze_ids[key_id], agent_id, number)
                key_and_agent_by_path[path] = (key_id, agent_id)
    objects = vault.read(key_and_agent_by_path)

    envelopes: dict[str, dict[str, list[bytes]]] = {key_id: {} for key_id in freeze_ids}
    for path, (key_id, agent_id) in key_and_agent_by_path.items():
        if path in objects:
            envelopes[key_id].setdefault(agent_id, []).append(objects[path])
    return envelopes


def add_unfreeze_approval(vault: Vault, key_id: str, freeze_id: str, agent_id: str, envelope: bytes) -> None:
    """Store a recovery agent's signed approval (``envelope``) to allow recovering an archived key that is blocked.

    ``freeze_id`` is the digest of the records that block the recovery. Each agent's approvals are numbered, and this
    one gets the first unused number.
    """
    for number in range(1, MAX_APPROVALS_PER_AGENT + 1):
        created = vault.create({paths.unfreeze_approval(key_id, freeze_id, agent_id, number): envelope})
        if created:
            return
    raise ApprovalMismatch(
        f"the vault already has {MAX_APPROVALS_PER_AGENT} unfreeze approvals under this agent's name, none of "
        "them valid; find out who wrote them"
    )
