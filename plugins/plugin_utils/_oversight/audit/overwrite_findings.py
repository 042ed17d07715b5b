# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the declared, archived keys that an unknown key has overwritten (_state/ledger/overwrites.py).

A finding ends when an audited host has the former key again, or when the operator has given that key up.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.statements.event_statement import Event
from ..._custody.archive import overwritten_keys
from ..._custody.recoverability.assessment import Recoverability
from ..._custody.recoverability.survey import Survey
from ..._items.declarations import Declaration
from ..._state.ledger import holdings, overwrites, replaced_keys, standing
from ..._state.ledger.differences import Archives
from ..._state.ledger.entries import observed_keys
from ..._state.vault.contract import Vault
from ..host_survey.survey import HostSurvey
from ..status import key_sightings
from ..status.undeclared_items import InventoryItems, select_keys_of_plays
from . import finding_kinds
from .fleet_facts import Finding, ObservedVault


def add(vault: Vault, observed: ObservedVault, hosts: Sequence[HostSurvey], inventory: Sequence[str]) -> ObservedVault:
    """Return the vault's facts with these findings. ``observed`` must have its differences."""
    wanted_ids = _list_wanted_ids(observed, hosts)
    if not wanted_ids:
        return observed
    found = {host.name: _list_declared_keys(host) for host in hosts if observed.expected_keys.get(host.name)}
    for host in hosts:
        if host.name in found and not host.problem:
            named = {key.path for key in [*host.keys, *host.absent] if key.declared}
            others = {key: key_id for key, key_id in observed.expected_keys[host.name].items() if key not in named}
            found[host.name].update(select_keys_of_plays(vault, host.name, others))
    findings = list(_find(vault, observed.records, observed.events, found, wanted_ids, inventory))
    return replace(observed, findings=(*observed.findings, *findings))


def find_recorded(
    vault: Vault,
    survey: Survey,
    events: Sequence[Event],
    hosts: Collection[str],
    items: InventoryItems,
    inventory: Sequence[str],
) -> list[Finding]:
    """Return the findings that are known without contacting a host, once a run has seen the new key."""
    unarchived = _list_unarchived_keys(vault, survey, hosts)
    candidates = _list_followed_keys(survey, hosts, unarchived)
    if not candidates:
        return []
    expected = holdings.find_archived_keys(vault, hosts)
    for host, seen in unarchived.items():
        noted_at = spellings.match(seen, expected[host])
        expected[host] = expected[host] | {noted: seen[location] for location, noted in noted_at.items()}
    present_ids = {key_id for keys in expected.values() for key_id in keys.values()}
    absent = [(host, key_id) for host, key_id in candidates if key_id not in present_ids]

    # Only a host with such a key and a declared one costs a reading of all its location notes.
    declared = {}
    for host in sorted({host for host, _key_id in absent}):
        declared[host] = items.select_with_own_item(vault, host, expected.get(host, {}))
    absent = [(host, key_id) for host, key_id in absent if declared[host]]
    rotated = replaced_keys.read(vault, absent)
    wanted_ids = {key_id for host, key_id in absent if not rotated.includes(host, key_id)}
    if not wanted_ids:
        return []
    wanted_ids -= {*standing.find_banned(vault, wanted_ids), *standing.find_departed_keys(vault, wanted_ids)}
    found = {host: declared[host] for host, key_id in sorted(absent) if key_id in wanted_ids}
    return list(_find(vault, survey.archives, events, found, wanted_ids, inventory)) if found else []


def _list_unarchived_keys(vault: Vault, survey: Survey, hosts: Collection[str]) -> dict[str, dict[str, str]]:
    """Return, by host and location, the keys that a run has seen in the place of others, and has not archived."""
    unarchived: dict[str, dict[str, str]] = {}
    for host, keys in observed_keys.read_all(vault, hosts).items():
        for location, key in keys.items():
            if key.seen_key and key.seen_key not in survey.archives:
                unarchived.setdefault(host, {})[location] = key.seen_key
    return unarchived


def _list_followed_keys(
    survey: Survey, hosts: Collection[str], with_unarchived: Collection[str]
) -> set[tuple[str, str]]:
    """Return the host and ID of each key that is still wanted, and whose host has had other keys too."""
    by_host: dict[str, set[str]] = {}
    for key_id, revisions in survey.archives.items():
        for record in revisions:
            by_host.setdefault(record.host, set()).add(key_id)

    followed: set[tuple[str, str]] = set()
    for host, key_ids in by_host.items():
        if host in hosts and (len(key_ids) > 1 or host in with_unarchived):
            followed.update((host, key_id) for key_id in key_ids if _is_wanted(survey.keys[key_id]))
    return followed


def _is_wanted(assessed: Recoverability) -> bool:
    return not (assessed.key.is_destroyed or assessed.is_written_off)


def _list_wanted_ids(observed: ObservedVault, hosts: Sequence[HostSurvey]) -> set[str]:
    """Return the archived keys that no audited host has, unless they are given up or have another finding."""
    key_ids = set(observed.records) - observed.banned - observed.departed
    key_ids -= {key.key_id for host in hosts for key in host.keys}
    key_ids -= {difference.key_id for difference in observed.differences}
    return {key_id for key_id in key_ids if _is_wanted(observed.survey.keys[key_id])}


def _list_declared_keys(host: HostSurvey) -> dict[str, str]:
    """Return the key ID at each location that has an item of its own; empty for a missing or unreadable key."""
    key_ids = {key.path: "" for key in host.absent if _must_keep_key(key.declared)}
    for key in host.keys:
        if key.is_named and not key.is_match and _must_keep_key(key.declared):
            key_ids[key.path] = key.key_id or ""
    return key_ids


def _must_keep_key(item: Declaration) -> bool:
    return bool(item) and item.is_present and item.options.get("lost") != "replace"


def _find_returned(vault: Vault, events: Sequence[Event], host: str) -> set[str]:
    """Return the keys that a host has recovered under the name of an old key, as the remedy advises.

    The search does not identify such a file if it is encrypted, or outside the audited directories.
    """
    recovered = key_sightings.find_recovered(vault, {host}, events).get(host, {})
    return {key_id for location, key_id in recovered.items() if KeyLocation.parse(location).is_named_after(key_id)}


def _find(
    vault: Vault,
    archives: Archives,
    events: Sequence[Event],
    found: Mapping[str, Mapping[str, str]],
    wanted_ids: Collection[str],
    inventory: Sequence[str],
) -> Iterator[Finding]:
    for host, overwritten in overwrites.find(vault, found).items():
        wanted = [key for key in overwritten if key.former_id in wanted_ids]
        if not wanted or standing.read_host(vault, host).is_out_of_service:
            continue
        returned_ids = _find_returned(vault, events, host)
        missing = [key for key in wanted if key.former_id not in returned_ids]
        for key in overwrites.exclude_recoveries(missing, host, events):
            detail = overwritten_keys.describe(key)
            remedy = overwritten_keys.offer_recovery(key, archives[key.former_id], host, inventory)
            yield Finding(finding_kinds.KEY_OVERWRITTEN, host, key.location, key.former_id, detail, remedy=remedy)
