# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a retirement does with each state of a location, and the check that it loses none of the keys it removes."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import KeyopsError, NotArchivedRefused
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.key_access.key_removal import Removal
from ....module_utils._protocol.host_retirement import OldKeyRow, Row
from ....module_utils._protocol.private_key_info import AGE, PREDECESSOR, TSS2
from ..._custody.recoverability import explanations
from ..._custody.recoverability.survey import Survey
from ..._items.declarations import Declaration
from ..._lifecycle.removal import removal_check
from ..._oversight.host_survey.survey import (
    AbsentKey,
    Extent,
    HostSurvey,
    IdentifiedKey,
    ObservedKey,
    UnreadableKey,
    reject_unknown,
)
from ..._state.ledger import holdings, slot_notes, standing
from ..._state.ledger.key_managers import KeyManagers, Manager
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.vault.contract import Vault
from . import host_keys, unsearched_holders


@dataclass(frozen=True)
class KeyToRemove:
    """A key that the retirement removes from the host.

    Attributes:
        declared: The key of keyops_keys whose options apply to it, or the key itself if there is none.
        is_waived: Whether ``destroy_unarchived`` allows its removal even if it cannot be recovered.
        other_holders: The hosts in service that hold the key too, and do not need this copy.
        is_combined: A team's play keeps the key and its certificate in this one file.
    """

    key: ObservedKey
    declared: ObservedKey
    is_waived: bool
    other_holders: tuple[str, ...] = ()
    is_combined: bool = False

    @property
    def is_part_of_item(self) -> bool:
        """Whether it is the declared key, its successor or a predecessor, and not just a copy of that key."""
        return self.key.path == self.declared.path or self.key.key_id != self.declared.key_id

    def is_kept_predecessor(self, kept: Collection[str]) -> bool:
        """Return whether this is an old key of one of these items, and its loss is not accepted."""
        key_id = self.key.key_id
        is_predecessor = key_id is not None and KeyLocation.parse(self.key.path).is_named_after(key_id)
        return is_predecessor and self.declared.path in kept and not self.is_waived

    def may_be_another_hosts(self, shared: Collection[str], host_key_ids: Collection[str]) -> bool:
        """Return whether an unknown user may need this successor or predecessor of one of the ``shared`` keys."""
        is_proven = self.key.key_id in host_key_ids and not KeyLocation.parse(self.key.path).is_successor
        is_own = self.key.is_named or self.key.kept_as == PREDECESSOR or is_proven
        return self.declared.path in shared and self.key.path not in shared and not is_own

    def build_row(self) -> Row:
        """Return the entry of the module's ``results`` that tells the playbook to remove this key from a retiring host.

        The filter retired_keys reads it.
        """
        location = self.key.path
        if self.key.key_id and self.key.container == AGE:  # the result names an identity, not its file
            location = age_locations.locate(location, self.key.key_id)
        elif self.key.belongs_to == self.declared.path or KeyLocation.parse(location).needs_pin:
            location = KeyLocation.parse(location).kind.with_access_of(location, self.declared.path)
        old = OldKeyRow(
            key=location,
            key_id=self.key.key_id,
            retire=True,
            expendable=self.is_waived,
            _other_holders=list(self.other_holders),
        )
        if self.is_combined:
            old["_is_combined"] = True
        return {"key": self.declared.path, "old": [old]}


def list_items_that_keep(declared: Sequence[Declaration]) -> set[str]:
    """Return the locations of the items with ``old_keys: keep``."""
    return {item.key for item in declared if item.options.get("old_keys") == "keep"}


@dataclass
class Selection:
    """The locations of a retiring host, by what happens to them.

    Attributes:
        problem: Why the host must be searched again before anything else, or None.
        to_remove: The keys in ``keyops_keys``, their successors and predecessors, and copies of the host's keys.
        obstacles: An error for each location of such keys whose content is unknown, which prevents the retirement.
        staying: The paths of all other keys.
        omissions: The messages about what the search has skipped.
    """

    problem: str | None = None
    to_remove: list[KeyToRemove] = field(default_factory=list)
    obstacles: list[NotArchivedRefused] = field(default_factory=list)
    staying: list[str] = field(default_factory=list)
    omissions: list[str] = field(default_factory=list)


def select(
    found: HostSurvey,
    host_key_ids: Collection[str],
    waived: Collection[str],
    managers: KeyManagers | None = None,
    inventory: Sequence[str] = (),
    last_seen: Mapping[str, Collection[str]] | None = None,
) -> Selection:
    """Sort the locations of a host that is taken out of service.

    Args:
        host_key_ids: The keys whose possession the host has proven.
        waived: The paths or URIs of the keys that the user allows to be removed even if they are not archived.
        managers: They only tell the form of a file, or stop the retirement. A key that is removed because of them must
            be one of ``host_key_ids``.
        last_seen: By path, the keys that the vault last saw in the host's files. They only stop the retirement, if
            an unreadable file would be removed with such a key.
    """
    managers = managers or KeyManagers(found.name)
    declared_keys: list[ObservedKey] = [key for key in found.keys if key.is_named]
    # A waiver also covers the old keys of an item whose own file is gone.
    declared_keys += [ObservedKey(found.name, path, path=path, is_named=True) for path in waived]
    absent_paths = [key.path for key in found.absent]
    items_without_keys = {path: ObservedKey(found.name, path, path=path, is_named=True) for path in absent_paths}

    selection = Selection()
    for location in found.locations:
        if obstacle := _explain_encrypted_by_play(location, found, managers, inventory):
            selection.obstacles.append(obstacle)
        elif isinstance(location, IdentifiedKey):
            origin = _find_origin(location, declared_keys, host_key_ids)
            has_no_item = origin is location and not location.is_named
            is_combined = has_no_item and _is_described_as_combined(_find_manager(location.path, found, managers))
            if origin is None or (has_no_item and _has_certificate_inside(location) and not is_combined):
                selection.staying.append(location.path)
                continue
            if location.encrypted and not origin.is_named and location.belongs_to in items_without_keys:
                origin = items_without_keys[location.belongs_to]  # it still has the passphrase
            selection.to_remove.append(KeyToRemove(location, origin, origin.path in waived, is_combined=is_combined))
            # Unlike the search, private_key tries only the passphrase of the key's item.
            if location.encrypted and not origin.is_named:
                selection.obstacles.append(_explain_missing_passphrase(location.path))
            if _has_name_of_key_in_use(location):
                selection.obstacles.append(_explain_interrupted_switch(origin.path))
        elif isinstance(location, UnreadableKey):
            if _may_be_removed(location, found, declared_keys, host_key_ids, last_seen):
                selection.obstacles.append(_explain_unreadable(location))
            else:
                selection.staying.append(location.path)
        elif isinstance(location, AbsentKey):
            continue  # if it is archived, it must still be recoverable: see list_unrecoverable
        elif location.extent is Extent.HOST or location.extent is Extent.BEYOND_LIMIT:
            selection.problem = selection.problem or location.reason
        elif location.extent is Extent.NAMED_KEY:
            selection.obstacles.append(NotArchivedRefused(location.problem, host_keys.explain_access(location.path)))
        elif location.extent is Extent.SKIPPED:
            selection.omissions.append(location.problem)
        else:
            reject_unknown(location.extent)
    return selection


def _may_be_removed(
    key: UnreadableKey,
    found: HostSurvey,
    declared_keys: Sequence[ObservedKey],
    host_key_ids: Collection[str],
    last_seen: Mapping[str, Collection[str]] | None,
) -> bool:
    """Return whether an unreadable key would be removed for its name, or as a key that the vault last saw there."""
    assumed_ids = (last_seen or {}).get(_find_declared_path(key.path, found), ())
    candidates = [key, *(replace(key, key_id=key_id) for key_id in assumed_ids)]
    return any(_find_origin(candidate, declared_keys, host_key_ids) for candidate in candidates)


def _find_declared_path(path: str, found: HostSurvey) -> str:
    """Return the path under which a play declares a file. The search reports each path without links."""
    return next((declared for declared, real in found.real_paths.items() if real == path), path)


def _find_manager(path: str, found: HostSurvey, managers: KeyManagers) -> Manager:
    return managers.find(_find_declared_path(path, found))


def _explain_encrypted_by_play(
    location: object, found: HostSurvey, managers: KeyManagers, inventory: Sequence[str]
) -> NotArchivedRefused | None:
    """Return the obstacle if this is the key file of an item whose passphrase only a team's play has.

    The play must remove it first: on a retired host, each of its calls that declares a key in use fails.
    """
    if not isinstance(location, (IdentifiedKey, UnreadableKey)) or location.is_named or not location.is_in_file:
        return None
    if isinstance(location, IdentifiedKey) and not location.encrypted:
        return None
    path = _find_declared_path(location.path, found)
    manager = managers.find(path)
    description = manager.description
    if not manager.is_play or description is None or not description.is_encrypted or description.key != path:
        return None
    move = "If no play has its item any more, " + _offer_moving(location.path)
    edit = f". Otherwise set state: absent in its item, for {found.name} only, and repeat retire_host after the play. "
    cause = f"{escape_controls(path)}: only your own play has its passphrase, and can remove it"
    return NotArchivedRefused(cause, move + edit + manager.offer_play(inventory))


def _is_described_as_combined(manager: Manager) -> bool:
    """Return whether a team's play declares a key's file as that of its certificate too."""
    description = manager.description
    if description is None or not manager.is_play or "certificate" not in description.files:
        return False
    return KeyLocation.parse(description.files["certificate"]).normal_form == description.key


def _has_certificate_inside(key: ObservedKey) -> bool:
    return key.is_in_file and any(certificate.is_stored_at(key.path) for certificate in key.certificates)


def _find_origin(
    key: ObservedKey, declared_keys: Sequence[ObservedKey], host_key_ids: Collection[str]
) -> ObservedKey | None:
    """Return the key whose options apply to the removal of ``key``, which may be itself; None if it is not removed."""
    if key.is_named:
        return key
    if not _can_remove_alone(key):
        return None
    for candidate in declared_keys:
        # In the result, a key on a searched token has another form of URI than its item.
        is_recorded = not key.is_in_file and candidate.path == key.belongs_to
        if is_recorded or key.is_named_after(candidate.path):
            return candidate

    # An export or an imported file is not the host's own, and private_key removes no undeclared keystore.
    if key.key_id not in host_key_ids or key.container == "pkcs12":
        return None
    for candidate in declared_keys:
        if candidate.path == key.belongs_to or (candidate.key_id == key.key_id and _can_unlock(candidate, key)):
            return candidate
    if not KeyLocation.parse(key.path).needs_pin:
        return key
    # Only an item has the PIN. It still does if its own key is missing.
    return ObservedKey(key.host, key.belongs_to, path=key.belongs_to, is_named=True) if key.belongs_to else None


def _can_unlock(declared: ObservedKey, key: ObservedKey) -> bool:
    """Return whether the options of a declared key may be used for a copy of it. A PIN is only for its own token."""
    if not KeyLocation.parse(key.path).needs_pin:
        return True
    store = KeyLocation.parse(declared.path).store_identity
    return KeyLocation.parse(store).selects(key.path)


def _has_name_of_key_in_use(key: ObservedKey) -> bool:
    """Return whether an interrupted switch has left a predecessor that private_key cannot tell from its successor."""
    if key.is_in_file or key.belongs_to is None:
        return False
    kind = KeyLocation.parse(key.path).kind
    return kind.get_name(key.path) == kind.get_name(key.belongs_to)


def _explain_interrupted_switch(path: str) -> NotArchivedRefused:
    finish = offer("Finish that with the playbook apply", "run", playbook="apply")
    cause = f"{path}: its rotation was interrupted while two keys had this name"
    return NotArchivedRefused(cause, finish + ", and run this again")


def _can_remove_alone(key: ObservedKey) -> bool:
    """Return whether private_key can remove an undeclared key, and nothing else with it."""
    if key.container == AGE:  # in this stored format, only its line is removed
        return key.key_id is not None
    return key.container != TSS2 and not key.may_share_file


def _explain_unreadable(key: UnreadableKey) -> NotArchivedRefused:
    """Return why an unreadable key prevents the retirement, with the remedy."""
    if key.needs_library:
        return NotArchivedRefused(key.problem)
    if host_keys.needs_pin(key.path) and not key.is_named:
        remedy = offer("Repair it with the token's own tools, or give it another label and keep it", "investigate")
        return NotArchivedRefused(key.problem, remedy + ": it may be the only copy")
    if host_keys.needs_pin(key.path):
        return NotArchivedRefused(key.problem, host_keys.explain_access(key.path))
    if key.is_unsupported:
        return NotArchivedRefused(key.problem, "To retire the host, " + _offer_moving(key.path))
    return _explain_missing_passphrase(key.path)


def _explain_missing_passphrase(path: str) -> NotArchivedRefused:
    remedy = "Give its passphrase in keyops_keys, in an item with this path if it has none; or " + _offer_moving(path)
    return NotArchivedRefused(f"{path}: it cannot be read", remedy)


def _offer_moving(path: str) -> Remedy:
    return offer("move the file away, and keep it", "move_file", path=path) + ": it may be the only copy"


def list_unrecoverable(survey: Survey, key_ids: Collection[str]) -> list[NotArchivedRefused]:
    """Return an error for each given archived key that the current recovery agents cannot recover.

    ``survey`` has the assessments of at least these keys.
    """
    refusals = []
    for key_id in sorted(survey.keys.keys() & key_ids):
        assessed = survey.keys[key_id]
        if assessed.needs_attention:
            cause = explanations.explain_obstacle(assessed, survey.roster)
            text = f"{explanations.format_key_name(assessed.key)} (key {key_id[:16]}): {cause.text}"
            refusals.append(NotArchivedRefused(escape_controls(text), cause.remedy))
    return refusals


def list_banned_keys(vault: Vault, found: HostSurvey, staying: Collection[str]) -> list[Obligation]:
    """Return an obligation for each banned key that the retirement leaves in place."""
    key_ids = {key.path: key.key_id for key in found.keys if key.key_id and key.path in staying}
    banned = standing.find_banned(vault, key_ids.values())
    obligations = []
    for path, key_id in key_ids.items():
        if key_id in banned:
            cause = escape_controls(f"{path}: this key is banned, but it stays")
            text = "Decrypt any data that needs it, delete it, and run this again."
            remedy = offer(text, "decrypt_data", host=found.name, path=path)
            obligations.append(Obligation(Kind.REMOVE_COPY, found.name, key_id, path, cause=cause, remedy=remedy))
    return obligations


def find_left_on_tokens(vault: Vault, found: HostSurvey, staying: Collection[str]) -> dict[str, str]:
    """Return, by location, the IDs of the host's keys on tokens that stay, because no present item has their PIN."""
    found_ids = {key.key_id for key in found.keys if not key.is_in_file}
    staying_ids = {key.key_id for key in found.keys if not key.is_in_file and key.path in staying}
    left = {}
    for location, key_id in holdings.find_token_keys(vault, found.name).current.items():
        is_unseen = key_id not in found_ids and not unsearched_holders.has_searched_token(found, location)
        if key_id and (is_unseen or key_id in staying_ids):
            left[location] = key_id
    return left


def explain_left_on_token(host: str, location: str, key_id: str) -> Obligation:
    """Return the obligation for one of the keys of ``find_left_on_tokens``."""
    cause = escape_controls(
        f"{location}: this key stays on the token, because its item is missing or has state: absent"
    )
    text = "Give it an item in keyops_keys with the PIN and without state: absent, and run this again."
    remedy = offer(text, "declare_token_key", host=host, key=location)
    return Obligation(Kind.SEARCH_TOKEN, host, key_id, location, cause=cause, remedy=remedy)


def list_unfound(found: HostSurvey, managers: KeyManagers) -> list[str]:
    """Return the locations at which a team's play declares a key, and the search has found none."""
    with_keys = {_find_manager(key.path, found, managers).description for key in found.keys}
    descriptions = [manager.description for manager in managers.list_plays()]
    return [described.key for described in descriptions if described and described not in with_keys]


def describe_volumes(survey: Survey, host: str) -> list[str]:
    """Return a line for each of a host's volumes that has a disk key."""
    lines = []
    for note in slot_notes.find_current(survey.slot_notes.get(host, ())).values():
        state = f"is STALE: {note.problem}" if note.state == slot_notes.STALE else f"stays in keyslot {note.slot}"
        lines.append(f"{host}:{note.device} (UUID {note.uuid}): the disk key {note.key_id[:16]} {state}")
    return lines


def require_recoverable(
    vault: Vault,
    recovery_groups: Sequence[Mapping[str, Any]],
    keys: Sequence[KeyToRemove],
    obstacles: Sequence[KeyopsError],
    inventory: Sequence[str],
    managers: KeyManagers,
) -> None:
    """Raise NotArchivedRefused if removing these keys from a retiring host could lose one that is needed to decrypt.

    The module private_key repeats this check on the host, where it sees each key's file and certificates.

    Args:
        obstacles: An error for each of the host's keys that cannot be checked, and for each archived key that cannot be
            recovered and was not found. The host may have a copy that the search has missed.
    """
    removals = [_build_removal(item) for item in keys if isinstance(item.key, IdentifiedKey)]
    # The playbook passes the groups of the whole inventory.
    by_location = removal_check.find_refusals(vault, recovery_groups, lambda _is_required: [], removals, (), inventory)
    refusals = [_add_play(refusal, managers.find(location), inventory) for location, refusal in by_location.items()]
    refusals += obstacles
    if refusals:
        joined = removal_check.join_refusals(refusals)
        raise NotArchivedRefused(f"The host keeps its keys. {joined.cause}", joined.remedy)


def _add_play(refusal: KeyopsError, manager: Manager, inventory: Sequence[str]) -> KeyopsError:
    """Return a refusal that ends with the command for the team's play, if that play has the key's item."""
    if not manager.is_play:
        return refusal
    note = ". Only your own play has its item, and can archive it or remove it with state: absent. "
    return type(refusal)(refusal.cause, refusal.remedy + note + manager.offer_play(inventory))


def _build_removal(item: KeyToRemove) -> Removal:
    """Describe a key for the check that its removal loses no encrypted data."""
    # A copy is described by the declared key, whose usage and certificate the search knows.
    described = item.declared if item.declared.key_id == item.key.key_id else item.key
    return Removal(
        key=item.key.path,
        key_id=str(item.key.key_id),
        reason=described.reason_to_keep,
        sealed_key=described.receipt.sealed_key if described.receipt else None,
        is_signing_key=described.usage in SIGNING,
        is_waived=item.is_waived,
    )
