# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks that refuse a whole task of archiving: its options, its recovery groups, the policy and agents' own keys.

Nothing in this file calls a vault or a host. The refusals of single keys are in archive_decisions.py.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from ....module_utils._base.errors import OptionError, RecoveryGroupError
from ....module_utils._base.formats import canonical, key_file_formats, times
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._custody.sealing.groups import parse_groups, require_quorum
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.usage import vouched_certificates
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol.common import ErrorRow, RecoveryGroupOptions
from ....module_utils._stores.age import item_options as age_options
from ..._ansible.managed_host import ManagedHost
from ..._items.typed_values import refuse_surrounding_whitespace
from ..._state.ledger import (
    stored_shares,
)
from .archive_job import Agents, Archiving

if TYPE_CHECKING:  # the post-quantum modules take about 30 ms to load, and most archives do not need them
    from ....module_utils._custody.sealing.post_quantum_layer import KemRecipient


def check_options(settings: protocol.ArchiveSettings, items: Sequence[protocol.KeyItem]) -> None:
    """Raise OptionError for an item or an owner that cannot be archived, or an invalid vouched certificate."""
    vouched_certificates.parse(settings["vouched_certificates"])
    for item in items:
        key_file_formats.check_declared(item)
        age_options.check(item)
        if is_disk(item["place"] or ""):  # its recovery would look for a disk key in it
            remedy = offer("give the key's future path", "correct")
            raise OptionError("place: only disk keys have a location that begins with 'luks:'", remedy)
    # Keys that are already archived for such an owner can still be requested.
    item_owners = [item["key_owner"] for item in items]
    refuse_surrounding_whitespace([settings["key_owner"], *item_owners], "key_owner")


def read_groups(
    params: RecoveryGroupOptions,
) -> tuple[tuple[RecoveryGroup, ...], dict[str, KemRecipient], list[Message]]:
    """Validate the recovery groups; return them, their post-quantum keys by agent ID, and why these are unusable.

    Raises:
        RecoveryGroupError: Nothing can be archived to these groups.
    """
    now = times.now()
    groups = parse_groups(params["recovery_groups"], params["minimum_threshold"], now)
    options = params["recovery_groups"] or []
    require_quorum(options)
    recipients, missing_layers = stored_shares.read_recipients(options, groups, now)
    return groups, recipients, missing_layers


def build_policy_check(host: ManagedHost) -> Callable[[str | None], ErrorRow | None] | None:
    """Return a function that checks whether the policy allows archiving keys of a usage, or None without a policy.

    The function takes the key usage, and returns an error's class and message if it is forbidden, or else None.
    """
    if host.policy is None:
        return None
    # Imported here, which saves a play without a policy about 50 ms per run.
    from ..._policy import policy_enforcement

    return policy_enforcement.build_archive_check(host.policy)


def check_policy(
    host: ManagedHost,
    settings: RecoveryGroupOptions,
    usages: list[str | None],
    groups: tuple[RecoveryGroup, ...],
    missing_layers: list[Message],
) -> list[Message]:
    """Check the recovery groups against the task's policy, and raise PolicyRefused or return the unenforced violations.

    Args:
        usages: The usage of each key, or None if it is unknown.
        missing_layers: Why secret shares cannot get post-quantum encryption.
    """
    if host.policy is None:
        return []
    # Imported here, which saves a play without a policy about 50 ms per run.
    from ..._policy import policy_enforcement

    options = settings["recovery_groups"] or []
    reasons = [message.format() for message in missing_layers]
    return policy_enforcement.check_recovery_groups(host.policy, options, usages, groups, reasons)


def check_reported_keys(job: Archiving, agents: Agents, rows: Sequence[protocol.FactsRow]) -> list[Message]:
    """Refuse an agent's own key, and groups that the policy forbids for the keys' usages; return other violations."""
    refuse_agent_keys(rows, agents.groups, agents.recipients)
    usages = [row["usage"] for row in rows if not row.get("refusal")]
    return check_policy(job.host, job.settings, usages, agents.groups, agents.missing_layers)


def refuse_agent_keys(
    rows: Sequence[protocol.FactsRow], groups: tuple[RecoveryGroup, ...], recipients: Mapping[str, KemRecipient]
) -> None:
    """Raise RecoveryGroupError if a key belongs to a recovery agent, who would need that very key to recover it."""
    for group in groups:
        for agent in group.agents:
            purposes = {agent.agent_id: "encryption", agent.signer_id: "signing"}
            if agent.wrapping_certificate:
                purposes[key_id_of_certificate(agent.wrapping_certificate)] = "wrapping"
            if agent.agent_id in recipients:
                purposes[canonical.hash_bytes(recipients[agent.agent_id].public_key)] = "post-quantum"

            for row in rows:
                if row["key_id"] in purposes:
                    raise RecoveryGroupError(
                        f"keys: {row['key']} is the {purposes[row['key_id']]} key of the agent {agent.name!r} in the "
                        f"recovery group {group.name!r}, and an agent's own key is never archived to their group. "
                        "Remove it from keys, or archive it to a group without this agent."
                    )
