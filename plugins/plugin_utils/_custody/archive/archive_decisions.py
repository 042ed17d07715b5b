# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what key_archive does with each key, from the host's facts, the vault's facts, the options and the policy.

The checks that refuse the whole task are in archive_checks.py: an agent's own key, and the policy's rules for
recovery groups.

Nothing in this file calls a vault or a host. ``decide`` gets the facts of both, and applies the first rule that
matches:

1. A key that is expected on the host and is missing is lost.
2. A key is refused if the host has refused it, if the vault knows that it signs, has frozen it or has destroyed its
   archive, or if the policy forbids archiving it. If the vault has an archive of a key that turns out to sign, that is
   an alarm. A token that merely permits every operation does not show that the key signs.
3. A key is already archived if the archive in the host's receipt has the same owner, usage and groups, and all
   certificates. For a key that cannot be sealed again, only the agents' keys are compared, not their certificates.
4. If this host's archive only lacks a certificate, it gets a new revision, and the key is not sealed again.
5. A key is refused if it would have to be archived again, and its token no longer wraps it, unless the host
   sealed it with these settings before importing it.
6. An ML-KEM key is refused if a quorum of its new shares would lack the post-quantum layer.
7. Any other key is sealed.

Only one host can seal a key that was generated in memory. For the other hosts of a shared HSM, its first sealed key
takes the place of the receipt in rule 3; they prove possession, and get a revision and a receipt of their own.

If the handover to a new agent was declined, an archived key keeps its groups in rules 3 and 4. If it would be sealed
again for another reason, it is refused. ``withhold_sealing`` does the same for groups that are in doubt.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TypedDict, cast

from ....module_utils._base import errors, remedies
from ....module_utils._base.algorithms import can_only_sign, is_kem
from ....module_utils._base.errors import ArchiveRefusal
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._custody.sealing.sealed_keys import RecoveryAgent, RecoveryGroup
from ....module_utils._lifecycle.archiving import presealed_keys
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.usage.eligibility import check_against_vault, check_declared_usage
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_archive import FactsRow
from ..._state.ledger import destroyed_archives, records
from ..._state.ledger.commands import format_options, format_variables
from ..._state.ledger.records import RecordProblem
from . import layered_archives
from .key_origins import was_generated_in_memory
from .keys_in_vault import KeysInVault

#: The class names of the refusals which show that a key signs, or may sign.
SIGNING_REFUSALS = frozenset(
    refusal.__name__
    for refusal in (
        errors.SigningOnlyTypeRefused,
        errors.ConvertedKeyRefused,
        errors.OpenSshKeyRefused,
        errors.SshUseRefused,
        errors.SigningUsageRefused,
        errors.SigningAttributeRefused,
        errors.UsageConflictRefused,
        errors.SigningCertificateRefused,
        errors.NoKeyUsageRefused,
        errors.ExtendedKeyUsageRefused,
        errors.SigningRegisterRefused,
        errors.FrozenRefused,
    )
)

#: Returns what is compared of an agent, given the archive's PKCS#11 wrapping mechanism, if any.
_Identify = Callable[["RecoveryAgent | RecordedAgent", str], "tuple[str | bytes, ...]"]


class ExistingKeyFacts(TypedDict):
    """The members of a ``FactsRow`` that are not None if the key exists."""

    key_id: str
    algorithm: str
    container: str
    public_key: str


@dataclass(frozen=True)
class ArchiveSpec:
    """What the task and its policy require of every archive.

    Attributes:
        find_policy_refusal: A function that returns the policy's refusal for a usage, if any. None if the task has no
            policy.
        host: The task's host. Only the host that has proved possession of a key may add certificates to its archive.
        declined_handovers: By agent ID, the message about each agent whose handover was declined.
        layered_ids: The agents whose shares get the post-quantum layer.
        unrecoverable_key_ids: The keys whose old groups do not suffice after a declined handover.
        shared_locations: The locations of the unextractable keys that the host declares with ``shared_hsm``.
    """

    key_owner: str
    groups: tuple[RecoveryGroup, ...]
    find_policy_refusal: Callable[[str | None], ErrorRow | None] | None = None
    host: str = ""
    declined_handovers: Mapping[str, Message] = field(default_factory=dict)
    layered_ids: Collection[str] = ()
    unrecoverable_key_ids: Collection[str] = ()
    shared_locations: Collection[str] = ()


@dataclass(frozen=True)
class ArchiveDecision:
    """What happens to one item of ``keys``.

    Attributes:
        index: The item's index in ``keys``.
        row: The host's facts about the key.
        state: ``lost``, ``refused``, ``archived``, or ``seal`` for a key that is to be archived. In check mode, that
            may be a key that an earlier task of the same run would have generated.
        refusal: The class and message of the error, if the key is refused.
        is_alarm: Whether the key is refused because it signs, and the vault already has an archive of it.
        revision: The key's archive record, if there is one. With ``seal``, it is one that only lacks certificates.
        certificates: The DER certificates that the record must contain.
        outdated: The settings in which this host's archive differs from the desired one; empty without an archive.
        key_owner: The owner that the record must name.
        needs_proof: Whether the host must prove possession before it gets its own copy of ``revision``, and a receipt.
    """

    index: int
    row: FactsRow = field(repr=False)
    state: str
    refusal: ErrorRow | None = None
    is_alarm: bool = False
    revision: Record | None = field(default=None, repr=False)
    certificates: tuple[bytes, ...] = field(default=(), repr=False)
    outdated: tuple[str, ...] = ()
    key_owner: str = ""
    needs_proof: bool = False

    @property
    def key_id(self) -> str:
        """The ID of the key that this decision is about: the SHA-256 digest of its public key."""
        return str(self.row["key_id"])

    @property
    def facts(self) -> ExistingKeyFacts:
        """The key's ID, algorithm, storage format and public key, as the host reported them. The key must exist."""
        return cast(ExistingKeyFacts, self.row)


def predict_new_key(key: str, usage: str | None) -> FactsRow:
    """Return the facts about a key that check mode has not generated, whatever is or was at its location."""
    refusal: ErrorRow | None = None
    try:
        check_declared_usage(key, usage)
    except ArchiveRefusal as error:
        refusal = error.build_row()
    return FactsRow(
        key=key,
        usage=usage,
        refusal=refusal,
        key_id=None,
        algorithm=None,
        container=None,
        public_key=None,
        receipt=None,
        stays_inside=None,
        lost=False,
        signing_usage=None,
    )


def decide(
    rows: Sequence[FactsRow],
    certificates: Mapping[str, tuple[bytes, ...]],
    vault_facts: KeysInVault,
    spec: ArchiveSpec,
    owners: Sequence[str | None] = (),
) -> list[ArchiveDecision]:
    """Decide for each key whether it is missing, may not be archived, is already archived, or must be archived now.

    Args:
        rows: The host's report on each key. The result has the same order.
        certificates: The DER certificates, by key ID.
        vault_facts: What the vault already stores about these keys.
        spec: The owner, recovery groups and policy that every archive must match.
        owners: For each row, the owner who replaces the one in ``spec``, if any.
    """
    decisions = []
    for index, row in enumerate(rows):
        key_spec = spec
        owner = owners[index] if owners else None
        if owner:
            key_spec = replace(spec, key_owner=owner)
        decisions.append(_decide_for_key(index, row, certificates, vault_facts, key_spec))
    return decisions


def _decide_for_key(
    index: int,
    row: FactsRow,
    certificates: Mapping[str, tuple[bytes, ...]],
    vault_facts: KeysInVault,
    spec: ArchiveSpec,
) -> ArchiveDecision:
    """Decide whether one key is missing, may not be archived, is already archived, or must be archived now.

    ``row`` is the host's report on the key, and ``index`` is the key's position in the option ``keys``. ``spec`` has
    the owner, recovery groups and policy that its archive must match.
    """
    key_id = row["key_id"]
    if row["lost"]:  # 1
        return ArchiveDecision(index, row, "lost")

    shared = _find_shared_archive(row, vault_facts, spec)
    if shared and row["refusal"] and is_unextractable(row):
        row = {**row, "refusal": None, "stays_inside": row["refusal"]["message"], "usage": row["usage"] or shared.usage}
    if shared and spec.key_owner == spec.host:  # the default owner differs from sharer to sharer
        spec = replace(spec, key_owner=shared.key_owner)

    refusal = row["refusal"]  # 2
    if not refusal and key_id:
        refusal = _find_vault_refusal(key_id, vault_facts)
    if refusal:
        return _annotate_refusal(ArchiveDecision(index, row, "refused", refusal), vault_facts)
    if spec.find_policy_refusal:
        policy_refusal = spec.find_policy_refusal(row["usage"])
        if policy_refusal:
            return ArchiveDecision(index, row, "refused", policy_refusal)

    if not key_id:  # in check mode, the key may not exist yet
        return ArchiveDecision(index, row, "seal", key_owner=spec.key_owner)
    desired = ArchiveDecision(index, row, "seal", certificates=certificates[key_id], key_owner=spec.key_owner)
    return _compare_with_archives(desired, vault_facts, spec)


def is_unextractable(row: FactsRow) -> bool:
    """Return whether a key could be archived, except that its token does not release it."""
    if row["refusal"]:
        return row["refusal"]["class"] == errors.NotWrappable.__name__
    return bool(row["stays_inside"])


def _find_shared_archive(row: FactsRow, vault_facts: KeysInVault, spec: ArchiveSpec) -> Record | None:
    """Return the first revision of a shared key that was generated in memory. Any archiver could add a later one."""
    if not row["key_id"] or row["key"] not in spec.shared_locations:
        return None
    revisions = vault_facts.list_valid(row["key_id"])
    return revisions[0] if was_generated_in_memory(revisions) else None


def _decide_for_imported_key(
    desired: ArchiveDecision, vault_facts: KeysInVault, spec: ArchiveSpec
) -> ArchiveDecision | None:
    """Return how a key that its token does not release is archived with what was sealed before, or None."""
    row = desired.row
    presealed = row.get("presealed")
    shared = _find_shared_archive(row, vault_facts, spec)
    trusted_digests = {row["receipt"]}
    if presealed:
        trusted_digests.add(presealed["sealed_key"])  # a run may have been killed before the receipt
    if shared:
        trusted_digests.add(shared.sealed_key)

    for archive in reversed(vault_facts.list_intact(desired.key_id)):
        outdated = _list_differences(archive, desired, spec)
        if archive.sealed_key in trusted_digests and not archive.wrapping and outdated in ((), ("certificates",)):
            return replace(desired, revision=archive, outdated=outdated, needs_proof=True)

    if presealed and presealed["settings"] == presealed_keys.hash_settings(spec.key_owner, spec.groups):
        return desired
    if presealed and not row["receipt"] and not vault_facts.list_valid(desired.key_id):
        message = (
            "the key was sealed when it was generated, for another key_owner or other recovery_groups, and its token "
            "does not release it. Restore those settings for one run. Or, if no data is encrypted to it yet, remove it "
            "with state: absent and destroy_unarchived: true, and then generate a new key with lost: replace"
        )
        return ArchiveDecision(desired.index, row, "refused", errors.NotWrappable(message).build_row())
    return None


def _compare_with_archives(desired: ArchiveDecision, vault_facts: KeysInVault, spec: ArchiveSpec) -> ArchiveDecision:
    """Compare a key that may be archived with its existing archives, and decide what remains to be done.

    Either an archive matches, or its record only needs new certificates, or the key must be encrypted and archived
    anew. The last case is refused if the key's PKCS#11 token no longer wraps it, or if one of the new recovery agents
    was to take over the secret shares of a departing agent, and that transfer was declined.
    """
    row = desired.row
    archives = vault_facts.list_intact(desired.key_id)
    own_archives = [archive for archive in reversed(archives) if archive.sealed_key == row["receipt"]]
    declined_agent_ids = find_new_agents(desired.key_id, vault_facts, spec.declined_handovers)
    is_recoverable = desired.key_id not in spec.unrecoverable_key_ids

    differences = []
    for archive in own_archives:
        outdated = _list_differences(archive, desired, spec)
        if declined_agent_ids and is_recoverable:
            outdated = tuple(name for name in outdated if name != "recovery_groups")
        differences.append(outdated)

    for archive, outdated in zip(own_archives, differences):  # 3
        if not outdated:
            return replace(desired, state="archived", revision=archive)
    for archive, outdated in zip(own_archives, differences):  # 4
        if outdated == ("certificates",) and archive.host == spec.host:
            return replace(desired, revision=archive, outdated=outdated)

    if declined_agent_ids:
        declined = spec.declined_handovers[declined_agent_ids[0]]
        message = f"it is not archived again, because {declined.cause}"
        if not is_recoverable:
            message = f"the agents in the inventory cannot recover it, and {message}"
        refusal = errors.HandoverDeclinedRefused(message, declined.remedy).build_row()
        return ArchiveDecision(desired.index, row, "refused", refusal)
    if row["stays_inside"]:  # 5
        imported = _decide_for_imported_key(desired, vault_facts, spec)
        if imported:
            return imported
        not_wrappable = _build_not_wrappable_refusal(desired, row["stays_inside"], archives, spec)
        return ArchiveDecision(desired.index, row, "refused", not_wrappable)
    if is_kem(desired.facts["algorithm"]):  # 6
        layer_refusal = layered_archives.find_refusal(spec.groups, spec.layered_ids)
        if layer_refusal:
            return ArchiveDecision(desired.index, row, "refused", layer_refusal)
    if own_archives:  # 7
        return replace(desired, outdated=differences[0])
    return desired


def withhold_sealing(
    decision: ArchiveDecision, vault_facts: KeysInVault, host: str, error: ArchiveRefusal
) -> ArchiveDecision:
    """Return what happens instead to a key that must not be sealed to the task's groups, or in its vault."""
    kept = keep_archive(decision, vault_facts, host)
    return kept or ArchiveDecision(decision.index, decision.row, "refused", error.build_row())


def keep_archive(decision: ArchiveDecision, vault_facts: KeysInVault, host: str) -> ArchiveDecision | None:
    """Return the decision with which a key keeps its archive and its groups, or None if it has to be sealed.

    An archive that is otherwise up to date can stay in use, so that the key's certificate can still be renewed.
    """
    if decision.outdated and {"recovery_groups", "certificates"}.issuperset(decision.outdated):
        outdated = tuple(name for name in decision.outdated if name != "recovery_groups")
        archives = vault_facts.list_intact(decision.key_id)
        archive = [archive for archive in archives if archive.sealed_key == decision.row["receipt"]][-1]
        if not outdated:
            return replace(decision, state="archived", revision=archive, outdated=())
        if archive.host == host:
            return replace(decision, revision=archive, outdated=outdated)
    return None


def find_new_agents(key_id: str, vault_facts: KeysInVault, agent_ids: Collection[str]) -> list[str]:
    """Return the given agent IDs that no revision of the key's archive record names; none if it has no record."""
    if not agent_ids:
        return []
    revisions = vault_facts.list_valid(key_id)
    if not revisions:
        return []
    recorded_ids = {agent.agent_id for agent in records.list_agents(revisions)}
    return [agent_id for agent_id in agent_ids if agent_id not in recorded_ids]


def list_to_seal(decisions: Iterable[ArchiveDecision]) -> list[ArchiveDecision]:
    """Return the decisions that say an existing key must be archived now, one per key ID.

    Copies of a key in several PKCS#12 files are decided alike, so only the first is returned.
    """
    first_by_key_id: dict[str, ArchiveDecision] = {}
    for decision in decisions:
        if decision.state == "seal" and decision.row["key_id"]:
            first_by_key_id.setdefault(decision.key_id, decision)
    return list(first_by_key_id.values())


def list_to_register(decisions: Iterable[ArchiveDecision], vault_facts: KeysInVault) -> list[ArchiveDecision]:
    """Return the keys that were refused because they sign, and must be added to the vault's list of signing keys.

    Each key is returned once. Keys in that list can never be archived. An already archived key is left out, because
    forged evidence of signing must not block its recovery; it is only reported. A key whose algorithm can only sign is
    also left out, because it is always refused anyway, except an Ed25519 key, which could be converted to X25519.
    """
    first_by_key_id: dict[str, ArchiveDecision] = {}
    for decision in decisions:
        if decision.state != "refused" or not decision.row["signing_usage"]:
            continue
        algorithm = decision.facts["algorithm"]
        if can_only_sign(algorithm) and algorithm != "ed25519":
            continue
        if decision.key_id not in vault_facts.registered and not vault_facts.list_valid(decision.key_id):
            first_by_key_id.setdefault(decision.key_id, decision)
    return list(first_by_key_id.values())


def list_invalid_records(decisions: Iterable[ArchiveDecision], vault_facts: KeysInVault) -> list[RecordProblem]:
    """Return the invalid archive records of these keys, ignoring keys that may not be archived anyway."""
    problems = []
    visited_key_ids = set()
    for decision in decisions:
        if decision.state == "refused" or not decision.row["key_id"] or decision.key_id in visited_key_ids:
            continue
        visited_key_ids.add(decision.key_id)
        for revision in vault_facts.revisions[decision.key_id]:
            if isinstance(revision, RecordProblem):
                problems.append(revision)
    return problems


def _find_vault_refusal(key_id: str, vault_facts: KeysInVault) -> ErrorRow | None:
    """Return the error class and message if the vault's contents forbid archiving a key, or else None.

    They do if its archive was destroyed, it is registered as a signing key, or its recovery is blocked (frozen).
    """
    if key_id in vault_facts.destroyed:
        return destroyed_archives.build_refusal(key_id).build_row()
    try:
        check_against_vault(
            key_id, key_id in vault_facts.registered, vault_facts.frozen.get(key_id), vault_facts.originals.get(key_id)
        )
    except ArchiveRefusal as error:
        return error.build_row()
    return None


def _annotate_refusal(decision: ArchiveDecision, vault_facts: KeysInVault) -> ArchiveDecision:
    """Add the advice that depends on whether the vault already has an archive of a refused key.

    If an archived key was refused because it signs, the returned decision also has ``is_alarm`` set, because a signing
    key must never be recoverable.
    """
    refusal = decision.refusal
    if refusal is None or not decision.row["key_id"]:
        return decision
    if not vault_facts.list_valid(decision.key_id):
        if refusal["class"] == errors.NotWrappable.__name__:
            return replace(decision, refusal=_build_unarchivable_refusal(decision, refusal["message"]))
        return decision

    if _is_evidence_of_signing(refusal, decision, vault_facts):
        # Evidence may be forged, so it raises an alarm but freezes nothing.
        investigate = offer("Find out where the evidence comes from", "investigate", key_id=decision.key_id)
        generate = offer("generate a new key", "replace_key", key_id=decision.key_id)
        remedy = investigate + "; if it is genuine, revoke the key's certificates and " + generate
        remedy += ": its signatures can no longer be trusted."
        alarm = _extend_refusal(refusal, "ALARM: the vault already holds an archive of this key", remedy)
        return replace(decision, refusal=alarm, is_alarm=True)

    if refusal["class"] == errors.NotWrappable.__name__:
        owner = vault_facts.list_valid(decision.key_id)[-1].key_owner
        text = f"recover the key {decision.key_id[:16]} to a new directory on this host, and delete that copy"
        verify = offer(text, "verify_archive", key_id=decision.key_id, keyops_key_owner=owner)
        cause = "The vault already holds an archive of this key, and this host has no receipt for it"
        return replace(decision, refusal=_extend_refusal(refusal, cause, "To get one, " + verify))
    return decision


def _extend_refusal(refusal: ErrorRow, cause: str, remedy: Remedy) -> ErrorRow:
    """Return a refusal with a further cause and its remedy."""
    message = remedies.format_line(f"{refusal['message'].removesuffix('.')}. {cause}", remedy)
    return {**refusal, "message": message, "remedies": remedies.list_steps([remedies.read(refusal), remedy])}


def _is_evidence_of_signing(refusal: ErrorRow, decision: ArchiveDecision, vault_facts: KeysInVault) -> bool:
    """Return whether a key's refusal shows that the key signs, or may sign."""
    if decision.row.get("wrong_encryption"):
        # That is no evidence of signing, but it must not hide what the vault knows.
        vault_refusal = _find_vault_refusal(decision.key_id, vault_facts)
        return vault_refusal is not None and vault_refusal["class"] in SIGNING_REFUSALS
    # A token that permits every operation is no evidence of signing; only the remaining refusal counts.
    return decision.row.get("without_mark", refusal["class"]) in SIGNING_REFUSALS


def _build_unarchivable_refusal(decision: ArchiveDecision, reason: str) -> ErrorRow:
    """Return the error for a key that its token does not wrap, and of which this vault has no archive."""
    text = "set archive: false in its item of keyops_keys"
    exclude = offer(text, "set_option", key=decision.row["key"], option="archive", value="false")
    remedy = "To use this key without an archive in this vault, " + exclude
    remedy += ". If another vault or a newer copy has an archive of it, keep that: nothing else can recover the key"
    return errors.NotWrappable(reason, remedy).build_row()


def _build_not_wrappable_refusal(
    decision: ArchiveDecision, reason: str, archives: Sequence[Record], spec: ArchiveSpec
) -> ErrorRow:
    """Return the error for a key that was archived before and must be again, but that its token no longer wraps.

    Args:
        reason: Why the token does not wrap the key.
        archives: The key's records in this vault, oldest first. Without any, it was archived in another vault.
    """
    if not archives:
        return _build_unarchivable_refusal(decision, reason)

    latest = archives[-1]
    text = (
        "remove it with state: absent, which is refused if this is its only usable copy, and recover it again with "
        f"extractable: true (key {latest.key_id[:16]})"
    )
    recover = (
        offer(text, "recover_extractable", key=decision.row["key"], key_id=latest.key_id) + "; or generate a new key."
    )
    if decision.row.get("needs_import"):
        reason = "it was imported as unextractable"
        recover = _explain_sealing_again(decision, latest, spec)
    new_groups = sorted({group.name for group in spec.groups} - {group.name for group in latest.groups})
    if new_groups:
        remedy = f"To archive it to the new group {', '.join(new_groups)}, which no handover can add, " + recover
    elif not _has_groups(latest, spec.groups, _list_key_ids):
        hand_over = offer("run the playbook agents, which hands the archive over", "run", playbook="agents")
        remedy = "To change the agents of a group, " + hand_over + "; until then, only the former agents can recover it"
        remedy += ". For another change, or if the group's option lost leaves them without a quorum, " + recover
        if decision.row.get("needs_import"):
            remedy += ". " + _explain_lost_quorum(decision, latest)
    else:
        remedy = "To archive it with these settings, " + recover
    cause = (
        "the key's archive does not match the current settings (recovery_groups, key_owner, certificates), and its "
        f"token does not export it again: {reason}"
    )
    return errors.RestoredNotWrappable(cause, remedy).build_row()


def _explain_lost_quorum(decision: ArchiveDecision, latest: Record) -> Remedy:
    """Return the remedy for a key that neither its token nor its agents can provide again."""
    text = "set archive: false in its item, without through_memory"
    steps = remedies.list_steps(
        offer(text, "set_option", key=decision.row["key"], option=option, value="false", key_id=latest.key_id)
        for option in ("archive", "through_memory")
    )
    waive = Remedy(text, tuple(steps))
    change = ", and change to a key with a new label. Give its item archive: true and through_memory: true"
    return "If too few agents still have their keys for that, " + waive + change


def _explain_sealing_again(decision: ArchiveDecision, latest: Record, spec: ArchiveSpec) -> Remedy:
    """Return the remedy for an outdated archive of a key whose token cannot wrap any key."""
    if latest.key_owner != spec.key_owner:
        text = f"set key_owner: {latest.key_owner}"
        keep = offer(text, "set_option", key=decision.row["key"], option="key_owner", value=latest.key_owner)
        return "generate a new key. To keep this one, " + keep + "."
    items = [{"key_id": latest.key_id, "key": decision.row["key"]}]
    selection = {"keyops_request_keys": items, "keyops_key_owner": latest.key_owner}
    recover = offer(
        "recover it in place",
        "recover",
        keyops_host=spec.host,
        keyops_reason="REASON",
        keyops_key_owner=latest.key_owner,
        keyops_request_keys=json.dumps(items),
    )
    return recover + (
        ": with through_memory: true in its item, run the playbook request with keyops_host, "
        f"keyops_reason and {format_options(format_variables(selection))}, and after the approvals run recover, "
        f"and then {APPLY.name}"
    )


def _list_differences(archive: Record, desired: ArchiveDecision, spec: ArchiveSpec) -> tuple[str, ...]:
    """Return the names of the options in which an archive record differs from the desired state."""
    differences = []
    if archive.key_owner != spec.key_owner:
        differences.append("key_owner")
    if archive.usage != desired.row["usage"]:
        differences.append("usage")
    if not set(archive.certificates).issuperset(desired.certificates):
        differences.append("certificates")
    can_seal_again = not (is_disk(desired.row["key"]) or desired.row["stays_inside"])
    if not _has_groups(archive, spec.groups, _list_certificates if can_seal_again else _list_key_ids):
        differences.append("recovery_groups")
    return tuple(differences)


def _has_groups(archive: Record, groups: Iterable[RecoveryGroup], identify: _Identify) -> bool:
    """Return whether an archive's groups have these names, thresholds and agents, in any order."""

    def normalize(group: RecoveryGroup | RecordedGroup) -> tuple[object, ...]:
        agents = sorted(identify(agent, archive.wrapping) for agent in group.agents)
        return (group.name, group.threshold, agents)

    return sorted(map(normalize, archive.groups)) == sorted(map(normalize, groups))


def _list_certificates(agent: RecoveryAgent | RecordedAgent, wrapping: str) -> tuple[str | bytes, ...]:
    """Identify an agent by name and certificates. The wrapping certificate counts only for a key from a token."""
    wrapping_certificate = agent.wrapping_certificate if wrapping else b""
    return (agent.name, agent.encryption_certificate, agent.signing_certificate, wrapping_certificate)


def _list_key_ids(agent: RecoveryAgent | RecordedAgent, wrapping: str) -> tuple[str | bytes, ...]:
    """Identify an agent by keys, as a recovery and a handover do."""
    wrapping_certificate = agent.wrapping_certificate if wrapping else b""
    return (agent.agent_id, _read_key_id(agent.signing_certificate), _read_key_id(wrapping_certificate))


def _read_key_id(certificate: bytes) -> str:
    """Return a certificate's key ID, or an empty string: nothing authenticates a record's certificates."""
    try:
        return key_id_of_certificate(certificate)
    except errors.FormatError:
        return ""
