# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a host may remove a key that may have encrypted data.

This is the controller side of module_utils/_lifecycle/key_access/key_removal.py. It confirms an archive only if all of
this is true:

1. The vault is not known to be rolled back or migrated.
2. The vault has the archive that the host's receipt names, complete and not frozen (confirmed_archives.py).
3. The current agents can recover that archive (assessment.py, as for the status). Agents whom the vault records as
   absent do not count (absences.py). The current agents are those of the whole inventory, and the task's own groups
   must suffice too. Only if neither names any are they taken from the archive, as the status then does.
4. A quorum of those agents has proven, however long ago, that their keys decrypt their shares. Until then, nothing
   shows that the archive opens. Exempt are a banned key, a drill's key, and those that the caller names in
   ``dispensable``.

Signing keys and keys with ``destroy_unarchived`` never come here. Any key on a token must also pass
token_removal.py.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ....module_utils._base import remedies
from ....module_utils._base.errors import (
    FrozenRefused,
    KeyopsError,
    NotArchivedRefused,
    VaultMoved,
)
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.key_access.key_removal import Removal
from ....module_utils._lifecycle.key_access.removal_evidence import RecoverableArchive
from ..._ansible.managed_host import ReadGroups
from ..._custody.archive import confirmed_archives
from ..._custody.archive.confirmed_archives import ConfirmedArchives
from ..._custody.membership.roster import Roster, read_roster
from ..._custody.recoverability import assessment, explanations
from ..._custody.recoverability.assessment import ArchivedKey
from ..._state.ledger import decisions, destroyed_archives, freeze_standing, standing
from ..._state.ledger.commands import format_command
from ..._state.ledger.entries import absences
from ..._state.log import event_log, known_heads
from ..._state.vault.contract import Vault
from ..._state.vault.open import EmptyVault

_ABSENCES = {absences.LOST: "lost", absences.LEFT: "no longer an agent", absences.FAILED: "having failed a proof"}
#: The maximum number of keys that one error describes.
_MAX_REFUSALS_SHOWN = 10

_Groups = Sequence[Mapping[str, Any]]


def confirm(
    vault: Vault | None,
    recovery_groups: _Groups,
    read_inventory_groups: ReadGroups,
    removals: Sequence[Removal],
    dispensable: Collection[str] = (),
    inventory: Sequence[str] = (),
) -> list[RecoverableArchive]:
    """Confirm that keys to be removed from a host are recoverable, and return the evidence that the host needs.

    Raises:
        KeyopsError: A removal is refused. The error has the first refusal's class and the first refusals' messages.
    """
    verdicts = evaluate(vault, recovery_groups, read_inventory_groups, removals, dispensable, inventory).values()
    refusals = [verdict for verdict in verdicts if isinstance(verdict, KeyopsError)]
    if refusals:
        raise join_refusals(refusals)
    return [verdict for verdict in verdicts if isinstance(verdict, RecoverableArchive)]


def join_refusals(refusals: Sequence[KeyopsError]) -> KeyopsError:
    """Combine the errors for several keys into one of limited length, which has the class of the first."""
    shown = refusals[:_MAX_REFUSALS_SHOWN]
    texts = [str(refusal) for refusal in shown]
    if len(refusals) > len(shown):
        texts.append(f"{len(refusals) - len(shown)} more keys are kept")
    steps = remedies.list_steps(refusal.remedy for refusal in shown)
    return type(refusals[0])(remedies.join_failures(texts), Remedy(steps=tuple(steps)))


def find_refusals(
    vault: Vault | None,
    recovery_groups: _Groups,
    read_inventory_groups: ReadGroups,
    removals: Sequence[Removal],
    dispensable: Collection[str] = (),
    inventory: Sequence[str] = (),
) -> dict[str, KeyopsError]:
    """Return, by key location, an error for each key that must stay on its host because it may not be recoverable."""
    verdicts = evaluate(vault, recovery_groups, read_inventory_groups, removals, dispensable, inventory)
    return {location: verdict for location, verdict in verdicts.items() if isinstance(verdict, KeyopsError)}


def evaluate(
    vault: Vault | None,
    recovery_groups: _Groups,
    read_inventory_groups: ReadGroups,
    removals: Sequence[Removal],
    dispensable: Collection[str] = (),
    inventory: Sequence[str] = (),
) -> dict[str, RecoverableArchive | KeyopsError]:
    """Return, by location, the evidence or the refusal for each key that needs an archive.

    Args:
        vault: If None, every such key is refused.
        recovery_groups: The task's groups, which may be empty.
        dispensable: The IDs of the keys that need no proof, because they would go even if their archive did not open.
        inventory: The inventory sources, for the commands in remedies.
    """
    removals = [removal for removal in removals if removal.needs_archive]
    if not removals:
        return {}
    if vault is None or isinstance(vault, EmptyVault):
        return {removal.key: _build_unarchived_refusal(removal, has_vault=False) for removal in removals}

    stale = find_stale_vault_error(vault)  # 1
    if stale:
        return {removal.key: _build_refusal(type(stale), removal, stale.cause, stale.remedy) for removal in removals}

    key_ids = {removal.key_id for removal in removals}
    archives = confirmed_archives.read(vault, key_ids)
    marked = destroyed_archives.find_marked(vault, key_ids)
    destroyed = _find_destroyed(vault, marked) if marked else frozenset()
    other_groups = [group for group in read_inventory_groups(not recovery_groups) if group not in recovery_groups]
    of_inventory = _RosterCache(vault, [*recovery_groups, *other_groups])
    of_task = _RosterCache(vault, recovery_groups) if recovery_groups and other_groups else of_inventory

    verdicts: dict[str, RecoverableArchive | KeyopsError] = {}
    for removal in removals:
        refusal = _find_archive_refusal(removal, archives, of_task, removal.key_id in destroyed)  # 2
        verdict = refusal or _evaluate_quorum(removal, archives, of_task)  # 3
        if isinstance(verdict, RecoverableArchive) and of_inventory is not of_task:
            verdict = _evaluate_quorum(
                removal, archives, of_inventory
            )  # another host's group may report agents as lost
        if isinstance(verdict, RecoverableArchive) and removal.key_id not in dispensable:
            verdict = _find_proof_refusal(vault, removal, archives, of_task, inventory) or verdict  # 4
        verdicts[removal.key] = verdict
    return verdicts


def find_stale_vault_error(vault: Vault) -> KeyopsError | None:
    """Return an error if the vault was migrated or rolled back, or else None."""
    migration = event_log.find_migration(vault)
    if migration:
        return VaultMoved(migration.explain())

    return known_heads.find_rollback(vault)


def _find_destroyed(vault: Vault, marked: frozenset[str]) -> frozenset[str]:
    """Return which of the key IDs that the vault marks as destroyed (``marked``) really are, or are approved for that.

    Checking a mark needs the recovery agents' approvals. If the vault credential may not read them, all IDs are
    returned.
    """
    destroyed = destroyed_archives.find(vault, marked)
    try:
        return destroyed.union(decisions.find_approved_for_destruction(vault, marked))
    except vault.tolerated_refusal:  # the archiver may not read the approvals that show whether a mark is valid
        return marked


class _RosterCache:
    """A cache of the current recovery agents of each archived key, which reads each distinct set of agents once."""

    def __init__(self, vault: Vault, recovery_groups: Sequence[Mapping[str, Any]]) -> None:
        """Start an empty cache of recovery agents. If ``recovery_groups`` is empty, they come from archive records."""
        self._vault = vault
        self._recovery_groups = recovery_groups
        self._known: dict[frozenset[tuple[str, bytes]], Roster] = {}

    def read(self, key: ArchivedKey) -> Roster:
        """Return the agents of the recovery groups or, if there are none, of the key's latest archive record."""
        recorded_agents = set()
        if not self._recovery_groups:
            for group in key.revisions[-1].groups:
                for agent in group.agents:
                    recorded_agents.add((agent.agent_id, agent.signing_certificate))

        cache_key = frozenset(recorded_agents)
        if cache_key not in self._known:
            self._known[cache_key] = read_roster(self._vault, self._recovery_groups, [key.revisions])
        return self._known[cache_key]


def _find_archive_refusal(
    removal: Removal, archives: ConfirmedArchives, rosters: _RosterCache, is_destroyed: bool
) -> KeyopsError | None:
    """Return an error that forbids deleting a key from its host if its archived copy is unusable, or else None.

    The copy is unusable if it is destroyed, missing or incomplete, or if its recovery is blocked because the key is
    proven to sign.
    """
    if is_destroyed:
        cause = "the vault has no recoverable archive of it: its agents decided to destroy that"
        return _build_refusal(NotArchivedRefused, removal, cause, "To remove this copy too, " + _offer_waiver(removal))
    freeze = archives.frozen.get(removal.key_id)
    if freeze and not freeze.lifted_for:
        remedy = "Have " + freeze_standing.offer_unfreezing(removal.key_id) + ", or " + _offer_waiver(removal)
        return _build_refusal(FrozenRefused, removal, f"it is frozen ({freeze.reason})", remedy)
    if not archives.is_confirmed(removal.key_id, removal.sealed_key):
        refusal = _build_unarchived_refusal(removal, has_vault=True)
        return NotArchivedRefused(refusal.cause, refusal.remedy + _suggest_other_archive(removal, archives, rosters))
    return None


def _evaluate_quorum(
    removal: Removal, archives: ConfirmedArchives, rosters: _RosterCache
) -> RecoverableArchive | KeyopsError:
    """Return the evidence that the available recovery agents can recover a key to be removed, or else an error."""
    # Any writer of records can name the current agents in one, so only the archive that the host sealed counts.
    revisions = archives.revisions[removal.key_id, removal.sealed_key]
    key = ArchivedKey(removal.key_id, tuple(revisions))
    roster = rosters.read(key)
    available = roster.treat_absent_as_lost()
    assessed = assessment.assess(key, available)
    if assessed.is_recoverable:
        agents = tuple(agent.agent_id for agent in available.agents if agent.can_approve)
        return RecoverableArchive(removal.key_id, str(removal.sealed_key), agents)

    absent = [agent for agent in roster.agents if agent.absence]
    if assessment.assess(key, roster).is_recoverable:
        states = ", ".join(f"{agent.name} as {_ABSENCES[agent.absence or '']}" for agent in absent)
        cause = f"today's agents cannot recover it, because the vault records {states}"
        prove = offer("run the playbook agents, which asks for their proofs", "run", playbook="agents")
        remedy = "If they are agents again, " + prove + ". Otherwise replace "
    else:
        cause = f"today's agents cannot recover it: {explanations.explain_obstacle(assessed, available).text}"
        remedy = Remedy("Replace ")
    remedy += offer("lost agents in the inventory, if it still lists any", "replace_agent")
    remedy += ", and " + _offer_archiving(removal) + "; or " + _offer_waiver(removal)
    remedy += _suggest_other_archive(removal, archives, rosters)
    return _build_refusal(NotArchivedRefused, removal, cause, remedy)


def _find_proof_refusal(
    vault: Vault, removal: Removal, archives: ConfirmedArchives, rosters: _RosterCache, inventory: Sequence[str]
) -> KeyopsError | None:
    """Return an error unless a quorum of the agents who can recover the key has passed a proof, or it is exempt."""
    key = ArchivedKey(removal.key_id, tuple(archives.revisions[removal.key_id, removal.sealed_key]))
    routes = assessment.assess(key, rosters.read(key).treat_absent_as_lost()).routes
    # An agent whose latest proof has failed is not among the holders.
    if any(sum(agent.proof is not None for agent in route.holders) >= route.group.threshold for route in routes):
        return None
    if _is_drill_key(removal, key) or standing.find_banned(vault, [removal.key_id]):
        return None

    group = routes[0].group
    unproven = ", ".join(agent.name for agent in routes[0].holders if agent.proof is None)
    cause = (
        f"no quorum of the group '{group.name}' has ever proven that it can decrypt its shares: {group.threshold} "
        f"agents must, and there is no proof from {unproven}"
    )
    ask = offer(f"Run {format_command(inventory, 'agents')}", "run", playbook="agents")
    remedy = ask + " and " + offer("send its letters, save the replies, and run it again", "collect_replies")
    if not vault.is_local_database:  # a login from an earlier release may not read the proofs
        remedy += f". If it has no letters, let this login read the proofs: {format_command(inventory, 'vault')}"
    message = Message(
        "removal-before-proof",
        _explain_keeping(removal, escape_controls(cause)),
        remedy,
        place=removal.key,
        key_id=removal.key_id,
    )
    return message.build_error(NotArchivedRefused)


def _is_drill_key(removal: Removal, key: ArchivedKey) -> bool:
    """Return whether a key has both the file name and the owner that the playbook drill gives its test key."""
    return removal.key.endswith("/drill.key") and key.revisions[0].key_owner.startswith("drill-")


def _suggest_other_archive(removal: Removal, archives: ConfirmedArchives, rosters: _RosterCache) -> Remedy:
    """Return the sentences to append if today's agents can recover an archive that the host's receipt does not name.

    Such an archive may be forged, so it does not count. A recovery proves it, and gives the host a receipt for it. That
    is the only way to keep a key that cannot be archived again.
    """
    for (key_id, _sealed_key), revisions in archives.revisions.items():
        if key_id != removal.key_id:
            continue
        key = ArchivedKey(key_id, tuple(revisions))
        if not assessment.assess(key, rosters.read(key).treat_absent_as_lost()).is_recoverable:
            continue
        owner = revisions[-1].key_owner
        text = "recover the key to a new directory on this host, and delete that copy"
        remedy = offer(text, "verify_archive", key_id=key_id, keyops_key_owner=owner)
        return (
            f". The vault has another archive of it, for the owner '{escape_controls(owner)}'. If the key may not be "
            "archived again, verify that one instead: "
        ) + remedy
    return remedies.NONE


def _build_unarchived_refusal(removal: Removal, has_vault: bool) -> KeyopsError:
    """Return the error that refuses to remove a key for which no archive can be confirmed."""
    if removal.is_signing_key and removal.sealed_key is None:
        remedy = "Keep it until its data is decrypted, then " + _offer_waiver(removal)
        return _build_refusal(NotArchivedRefused, removal, "a signing key is never archived", remedy)
    if not has_vault:
        remedy = "Set vault: (keyops_vault) and archive it, or " + _offer_waiver(removal)
        return _build_refusal(NotArchivedRefused, removal, "without a vault, its archive cannot be confirmed", remedy)
    why = "the vault has no recoverable archive of it" if removal.sealed_key else "this host has no receipt for it"
    remedy = "First " + _offer_archiving(removal) + ", or " + _offer_waiver(removal)
    return _build_refusal(NotArchivedRefused, removal, f"it is not archived ({why})", remedy)


def _offer_waiver(removal: Removal) -> Remedy:
    """Return the remedy that accepts the loss of a key."""
    option, value = ("old_keys", "expendable") if removal.is_due_predecessor else ("destroy_unarchived", "true")
    text = f"set {option}: {value} in its item to lose it permanently"
    return offer(text, "set_option", key=KeyLocation.parse(removal.key).declared_key, option=option, value=value)


def _offer_archiving(removal: Removal) -> Remedy:
    """Return the remedy that archives a key before it is removed."""
    text = f"run {APPLY.playbook} (or key_archive) with an item for this key, or for its successor, that is present"
    return offer(text, "archive_key", key=removal.key)


def _build_refusal(error_class: type[KeyopsError], removal: Removal, cause: str, remedy: Remedy) -> KeyopsError:
    """Return the error that refuses to remove a key."""
    return error_class(_explain_keeping(removal, cause), remedy)


def _explain_keeping(removal: Removal, cause: str) -> str:
    """Return the sentences that name a key which stays on its host, and the cause."""
    return (
        f"{escape_controls(removal.key)}: the key {removal.key_id[:16]}... is neither removed nor replaced, because "
        f"this may be its only usable copy. It may have encrypted data ({escape_controls(str(removal.reason))}), and "
        f"{cause}"
    )
