# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Freeze keys whose archive must not be used, because the vault holds evidence that they have signed.

This file stores the freezes, and reads the agents' approvals to unfreeze. freeze_standing.py evaluates both.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import SigningRegisterRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import freeze as freeze_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.freeze import Freeze
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import curve25519
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    alarms,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.task_log import TaskLog
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The revisions of some keys by key ID, as ``records.read_revisions`` returns them.
RevisionsByKey = Mapping[str, Iterable[records.RevisionOrProblem]]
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


def collect_agent_ids(revisions: Iterable[Record]) -> set[str]:
    """Return the IDs of all recovery agents that these archive records name."""
    return {agent.agent_id for agent in records.list_agents(revisions)}


def require_not_archived(vault: Vault, log: TaskLog, signing_keys: Mapping[str, bytes]) -> None:
    """Raise the alarm if the vault has the secret of one of these signing keys, given as DER public keys by key ID.

    Every writer of the signing register calls this afterwards.
    """
    # The secret of an Ed25519 key can only have been archived as an X25519 key.
    key_ids = {curve25519.find_converted_id(public_key) or key_id for key_id, public_key in signing_keys.items()}
    # An object that is not a valid record proves nothing: an attacker may have stored it to occupy the path.
    revisions = records.read_valid(vault, sorted(key_ids))
    archived = [valid[0] for valid in revisions.values() if valid]
    if archived:
        raise_alarm(vault, log, archived)


def require_not_registered(vault: Vault, log: TaskLog, written: Mapping[str, Record]) -> None:
    """Raise the alarm if the signing register covers the key of one of these new records, given by key ID."""
    public_keys = {key_id: revision.public_key for key_id, revision in written.items()}
    conflicts = signing_register.find_covering(vault, public_keys)
    if conflicts:
        raise_alarm(vault, log, [written[key_id] for key_id in conflicts])


def raise_alarm(vault: Vault, log: TaskLog, archived: Sequence[Record]) -> None:
    """Log and store a security alert that these archived keys are also in the vault's list of signing keys, and fail.

    A key's recovery is also blocked (frozen) if its entry in that list has a valid proof of possession. In check mode,
    nothing is written.

    Raises:
        SigningRegisterRefused: Always.
    """
    reason = "archived, and registered as a signing key"
    key_ids = sorted(revision.key_id for revision in archived)
    if not log.check_mode:
        for revision in archived:
            entry_ids = signing_register.list_covering_ids(revision.key_id, revision.public_key)
            for entry_id in sorted(signing_register.find_proven(vault, entry_ids)):
                freeze(vault, revision.key_id, reason, [paths.signing_key(entry_id), paths.record(revision.key_id, 1)])
        log.write("freeze", "alarm", [(key_id, reason) for key_id in key_ids])
        alarms.add(vault, dict.fromkeys(key_ids, reason))

    remedy = "generate a new key"
    for key_id in key_ids:
        offer(remedy, "replace_key", key_id=key_id)
    conversion = ""
    if any(revision.algorithm == "x25519" for revision in archived):
        conversion = ". An X25519 key has the secret of the Ed25519 key from which it was converted: replace both"
    raise SigningRegisterRefused(
        f"ALARM: the vault holds an archive of {', '.join(key_ids)}, which is registered as a signing key. It is "
        f"frozen if the key itself signed that registration. Revoke its certificates and {remedy}: its "
        f"signatures can no longer be trusted{conversion}"
    )
