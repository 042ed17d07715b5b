# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a compromise does with each state of a location.

An unreadable file counts as having the key that the vault last saw there, where that adds caution: the incident stays
open, and the key's revocation waits if an item uses the file. No file is removed or cleared on that evidence.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence, Set
from dataclasses import dataclass, field, fields, replace

from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.private_key_info import AGE
from ..._oversight.host_survey.survey import (
    AbsentKey,
    Extent,
    HostSurvey,
    IdentifiedKey,
    NotSearched,
    ObservedKey,
    UnreadableKey,
    reject_unknown,
)
from ..._state.ledger.entries.item_descriptions import Description
from ..._state.ledger.key_managers import KeyManagers, Manager

_CERTIFICATE_OPTIONS = ("certificate", "leaf", "fullchain")


@dataclass
class HostCopies:
    """The locations of one host that have, or may have, a stolen key.

    Attributes:
        in_use: The stolen keys that have an item, in ``keyops_keys`` or in a team's play. A rotation replaces them.
        others: Other copies, including successors, predecessors and matches of patterns, which must be removed.
        plays: By location, the team's play that replaces or removes a key of these two lists.
        problem: Why the host must be searched again, or None.
        has_reached_limit: Whether that problem is only a limit of the search.
        has_unreadable_lists: Whether that problem is a list. Any of ``others`` may then be in use.
        unseen_in_use: The keys in ``keyops_keys`` that the host must be enabled to read. Any of them may be stolen,
            because the vault does not know every location of a signing key.
        needing_library: The keys that the host's library is too old for, or refuses in FIPS mode.
        unchecked: Everything that may hold a stolen key, including the last two. The report lists it.
        suspects: The unreadable files without an item in which the vault last saw a stolen key.
        assumed_in_use: The IDs of the stolen keys that the vault last saw in use where this run could not read them.
    """

    in_use: list[IdentifiedKey] = field(default_factory=list)
    others: list[IdentifiedKey] = field(default_factory=list)
    plays: dict[str, Manager] = field(default_factory=dict)
    problem: str | None = None
    has_reached_limit: bool = False
    has_unreadable_lists: bool = False
    unseen_in_use: list[UnreadableKey | NotSearched] = field(default_factory=list)
    needing_library: list[UnreadableKey] = field(default_factory=list)
    unchecked: list[UnreadableKey | NotSearched] = field(default_factory=list)
    suspects: list[str] = field(default_factory=list)
    assumed_in_use: set[str] = field(default_factory=set)

    def may_have_copy_at(self, path: str) -> bool:
        """Return whether the host could not identify, or could not look for, a key at this location."""
        return spellings.choose(path, [location.path for location in self.unchecked]) is not None

    def uses_at(self, path: str, key_id: str) -> bool:
        """Return whether this stolen key is in use at this location."""
        return spellings.choose(path, [key.path for key in self.in_use if key.key_id == key_id]) is not None


#: By inventory name.
FleetCopies = Mapping[str, HostCopies]


def find(
    found: HostSurvey,
    key_ids: Collection[str],
    managers: KeyManagers | None = None,
    last_seen: Mapping[str, Set[str]] | None = None,
) -> HostCopies:
    """Sort a host's locations by what the theft of these keys requires.

    Args:
        last_seen: By path, the keys that the vault last saw in the host's files.
    """
    copies = HostCopies(has_reached_limit=found.has_reached_limit, has_unreadable_lists=bool(found.unreadable_lists))
    described_paths = {real: path for path, real in found.real_paths.items()}
    for location in found.locations:
        if isinstance(location, IdentifiedKey):
            if location.key_id in key_ids:
                path = described_paths.get(location.path, location.path)
                _add_key(copies, location, path, managers.find(path) if managers else Manager(found.name))
        elif isinstance(location, UnreadableKey):
            path = described_paths.get(location.path, location.path)
            manager = managers.find(path) if managers else Manager(found.name)
            assumed = {*(last_seen or {}).get(path, ()), _find_certified_id(location, path, manager, found)}
            stolen = sorted(key_id for key_id in assumed if key_id and key_id in key_ids)
            _add_unreadable(copies, location, path, manager, stolen)
        elif isinstance(location, AbsentKey):
            continue  # if the vault shows that the host had a stolen key, its services are still checked
        elif location.extent is Extent.HOST or location.extent is Extent.BEYOND_LIMIT:
            copies.problem = copies.problem or location.reason
        elif location.extent is Extent.NAMED_KEY:
            copies.unchecked.append(location)
            copies.unseen_in_use.append(location)
        elif location.extent is Extent.SKIPPED:
            copies.unchecked.append(location)
        else:
            reject_unknown(location.extent)
    return copies


def list_certificate_files(description: Description) -> list[str]:
    """Return the files with the certificate of an item's key, if that key is encrypted and no match of a pattern."""
    if not description.is_encrypted or description.match:
        return []
    return [description.files[option] for option in _CERTIFICATE_OPTIONS if option in description.files]


def _find_certified_id(key: UnreadableKey, path: str, manager: Manager, found: HostSurvey) -> str | None:
    """Return the key ID in the certificate that a team's play has installed for an encrypted key, or None.

    This proves nothing about the key's file. So it may make a revocation wait for that play, which reads the key and
    corrects the certificate. It never clears a file: a backup may have brought back only the stolen key.
    """
    description = manager.description
    is_only_key = key.needs_passphrase and not key.is_named and key.part in (None, 1)
    if not is_only_key or not manager.is_play or description is None or description.key != path:
        return None
    for file in list_certificate_files(description):
        real_path = found.real_paths.get(file, file)
        stored = [item for item in found.certificates if item.kind == "certificate" and item.is_stored_at(real_path)]
        end_entities = [certificate for certificate in stored if not certificate.ca]
        key_ids = {certificate.key_id for certificate in end_entities or stored}
        if len(key_ids) == 1:
            return key_ids.pop()
    return None


def _add_unreadable(copies: HostCopies, key: UnreadableKey, path: str, manager: Manager, stolen: Sequence[str]) -> None:
    """Add an unreadable key to its lists. ``stolen`` has the IDs of the stolen keys that it is assumed to be."""
    description = manager.description
    is_of_play = not key.is_named and manager.is_play and description is not None and not description.pattern
    if stolen and is_of_play and key.part in (None, 1):
        _add_key(copies, _identify(key, stolen[0]), path, manager)  # that play reads the key before it acts
        return

    copies.unchecked.append(key)
    if key.is_named and not key.is_match:
        copies.assumed_in_use.update(stolen)
    if key.needs_library:
        copies.needing_library.append(key)
    elif key.is_named:
        copies.unseen_in_use.append(key)
    elif stolen and not manager.is_play:
        copies.suspects.append(path)


def _identify(key: UnreadableKey, key_id: str) -> IdentifiedKey:
    members = {member.name: getattr(key, member.name) for member in fields(ObservedKey)}
    return replace(IdentifiedKey(**members), key_id=key_id)


def _add_key(copies: HostCopies, key: IdentifiedKey, path: str, manager: Manager) -> None:
    """Add a stolen key to its list. ``path`` is its location as an item would spell it."""
    is_first = key.part in (None, 1)
    if key.is_named or not manager.is_play:
        is_in_use = key.is_named and not key.is_match
    elif manager.description and manager.description.pattern:
        key = replace(key, is_match=True)
        is_in_use = False
    else:
        location = KeyLocation.parse(path)
        is_in_use = is_first and not (location.is_successor or location.is_predecessor(key.key_id))
        if is_first or key.container == AGE:
            copies.plays[key.location] = manager
    (copies.in_use if is_in_use else copies.others).append(key)


def collect_used_ids(fleet: FleetCopies, presumes_rotation: bool = False) -> set[str]:
    """Return the IDs of the stolen keys whose revocation must wait for their replacement.

    Args:
        presumes_rotation: The keys that the run itself could replace count as replaced.
    """
    in_use = list_in_use_by_plays(fleet) if presumes_rotation else list_in_use(fleet)
    return {key.key_id for key in in_use}.union(*(copies.assumed_in_use for copies in fleet.values()))


def list_in_use_by_plays(fleet: FleetCopies) -> list[IdentifiedKey]:
    """Return the stolen keys in use that only a team's own play can replace."""
    return [key for key in list_in_use(fleet) if key.location in fleet[key.host].plays]


def list_in_use(fleet: FleetCopies) -> list[IdentifiedKey]:
    """Return the stolen keys that are in use on any host."""
    keys = []
    for copies in fleet.values():
        keys += copies.in_use
    return keys


def list_others(fleet: FleetCopies) -> list[IdentifiedKey]:
    """Return the other copies of stolen keys on all hosts."""
    keys = []
    for copies in fleet.values():
        keys += copies.others
    return keys
