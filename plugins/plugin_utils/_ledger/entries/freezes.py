# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Freeze keys whose archive must not be used, because the vault holds evidence that they have signed.

A key is frozen if any freeze object exists under its ID. An unreadable object counts too. Otherwise an attacker who can
corrupt or misname an object could unfreeze a key, whereas a wrong freeze only causes a delay until a quorum unfreezes
the key.

A quorum of agents unfreezes a key by approving its current set of freezes (_statements/lift_statement.py). That applies
to the revisions of the key's record that name these agents. One more freeze puts all freezes back in force. Freezes do
not protect against the vault itself.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import SigningRegisterRefused, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import freeze as freeze_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.freeze import Freeze
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import curve25519
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import can_reach_quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    alarms,
    current_revisions,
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


@dataclass(frozen=True)
class FrozenKey:
    """A key that has freezes, and has not been unfrozen for every revision of its record.

    Attributes:
        first: The key's first freeze.
        freeze_id: The ID of the key's current set of freezes, which an unfreeze approval names.
        lifted_for: The numbers of the revisions for which a quorum has unfrozen the key.
    """

    first: Freeze
    freeze_id: str
    lifted_for: frozenset[int] = frozenset()

    @property
    def reason(self) -> str:
        """The reason that was given when the key's recovery was first blocked."""
        return self.first.reason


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


def find_frozen(
    vault: Vault, key_ids: Iterable[str], revisions_by_key: RevisionsByKey | None = None
) -> dict[str, FrozenKey]:
    """Return the given keys whose recovery is blocked (frozen), by key ID.

    This includes keys for which a quorum has lifted the block for only some revisions of the archive record.

    Args:
        revisions_by_key: The revisions of these keys' archive records, if the caller has already read them.
    """
    return evaluate_freezes(vault, read_contents(vault, key_ids), revisions_by_key)


def evaluate_freezes(
    vault: Vault, contents_by_key: Mapping[str, Sequence[bytes]], revisions_by_key: RevisionsByKey | None = None
) -> dict[str, FrozenKey]:
    """Return the keys whose recovery is still blocked (frozen) for at least one revision of their archive record.

    Args:
        contents_by_key: By key ID, the stored freezes. The recovery agents' approvals to lift them are read here.
        revisions_by_key: The revisions of these keys' archive records, if the caller has already read them.
    """
    freeze_ids = {}
    for key_id, contents in contents_by_key.items():
        if contents:
            freeze_ids[key_id] = freeze_format.compute_freeze_id(key_id, contents)
    if not freeze_ids:
        return {}

    if revisions_by_key is None:
        revisions_by_key = _read_revisions_if_permitted(vault, freeze_ids)
    valid = _list_valid_by_key(revisions_by_key, freeze_ids)
    unfrozen = _read_unfrozen_revisions(vault, freeze_ids, valid)

    frozen = {}
    for key_id, freeze_id in freeze_ids.items():
        all_numbers = {revision.number for revision in valid[key_id]}
        if unfrozen[key_id] and unfrozen[key_id] == all_numbers:
            continue
        first_freeze = freeze_format.parse(key_id, 1, contents_by_key[key_id][0])
        frozen[key_id] = FrozenKey(first_freeze, freeze_id, unfrozen[key_id])
    return frozen


def find_fully_frozen(
    vault: Vault, key_ids: Iterable[str], revisions_by_key: RevisionsByKey | None = None
) -> dict[str, FrozenKey]:
    """Return the given keys whose recovery is blocked (frozen) for every revision of their archive record.

    Args:
        revisions_by_key: The revisions of these keys' archive records, if the caller has already read them.
    """
    frozen = find_frozen(vault, key_ids, revisions_by_key)
    return {key_id: frozen_key for key_id, frozen_key in frozen.items() if not frozen_key.lifted_for}


def list_usable(revisions: Iterable[records.RevisionOrProblem], frozen_key: FrozenKey | None) -> list[Record]:
    """Return the valid revisions of a key's archive record that may be used to recover it.

    If its recovery is blocked (``frozen_key``), these are only the revisions for which a quorum has lifted the block.
    """
    valid = records.list_valid(revisions)
    if frozen_key is None:
        return valid
    return [revision for revision in valid if revision.number in frozen_key.lifted_for]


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


def _read_revisions_if_permitted(vault: Vault, key_ids: Iterable[str]) -> RevisionsByKey:
    """Return the revisions of these keys' archive records, or none if the vault credential may not read them."""
    try:
        return records.read_revisions(vault, key_ids)
    except VaultForbidden:
        # Without the records it is unknown which agents may unfreeze a key, so all freezes stay in force.
        return {}


def _list_valid_by_key(revisions_by_key: RevisionsByKey, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    """Return the valid revisions of each key's archive record; a key that is not in ``revisions_by_key`` has none."""
    return {key_id: records.list_valid(revisions_by_key.get(key_id, ())) for key_id in key_ids}


def _read_unfrozen_revisions(
    vault: Vault, freeze_ids: Mapping[str, str], valid: Mapping[str, Sequence[Record]]
) -> dict[str, frozenset[int]]:
    """Return, by key ID, the numbers of the archive record revisions for which a quorum has unblocked recovery.

    Args:
        freeze_ids: By key ID, the ID of the current set of freezes (blocks on recovery), which an approval must name.
        valid: By key ID, the valid revisions of the archive record.
    """
    agent_ids = {key_id: collect_agent_ids(revisions) for key_id, revisions in valid.items()}
    try:
        approvals = read_unfreeze_approvals(vault, freeze_ids, agent_ids)
    except VaultForbidden:
        # A server with the policies of an earlier release cannot store unfreeze approvals.
        approvals = {}
    superseded = current_revisions.find_superseded(vault, valid)

    unfrozen = {}
    for key_id, revisions in valid.items():
        poll = lift_statement.build_poll(key_id, freeze_ids[key_id], approvals.get(key_id, {}))
        unfrozen[key_id] = find_unfrozen_revisions(revisions, poll, superseded[key_id])
    return unfrozen


def collect_agent_ids(revisions: Iterable[Record]) -> set[str]:
    """Return the IDs of all recovery agents that these archive records name."""
    return {agent.agent_id for agent in records.list_agents(revisions)}


def find_unfrozen_revisions(valid: Sequence[Record], poll: Poll, superseded: Collection[int]) -> frozenset[int]:
    """Return the numbers of the revisions of a key's archive record for which a quorum has voted to unblock recovery.

    Revisions with the same encrypted key are unblocked together or not at all. Otherwise attackers could copy a
    revision with their own certificates, unblock the copy, and recover the key with the secret shares of the genuine
    revision. A revision whose agents could never form a quorum recovers nothing, so it holds back no other. Neither
    does one whose agents have handed their shares to successors (successions.py).

    Args:
        poll: The recovery agents' votes to unblock (unfreeze) the key. The quorum of one recovery group suffices.
        superseded: The numbers of the revisions whose secret shares were handed to successors or destroyed.
    """
    approved = set()
    for revision in valid:
        if any(count_votes(group, poll).has_quorum for group in revision.groups):
            approved.add(revision.number)

    blocked_sealed_keys = set()
    for revision in valid:
        if revision.number not in approved and revision.number not in superseded and can_reach_quorum(revision):
            blocked_sealed_keys.add(revision.sealed_key)

    unfrozen = set()
    for revision in valid:
        if revision.number in approved and revision.sealed_key not in blocked_sealed_keys:
            unfrozen.add(revision.number)
    return frozenset(unfrozen)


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


def offer_unfreezing(key_id: str) -> str:
    """Return the remedy for a frozen key, which completes "Have ..."."""
    text = f"its agents unfreeze it (playbook agents with keyops_unfreeze={key_id} and keyops_reason)"
    return offer(text, "run", playbook="agents", keyops_unfreeze=key_id, keyops_reason="REASON")
