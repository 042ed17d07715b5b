# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the declared, archived keys that an unknown key has overwritten (_state/ledger/overwrites.py).

A finding ends when an audited host has the former key again, or when the operator has given that key up.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.locations.location import KeyLocation
from ..._custody.archive import overwritten_keys
from ..._items.declarations import Declaration
from ..._state.ledger import overwrites, standing
from ..._state.vault.contract import Vault
from ..host_survey.survey import HostSurvey
from ..status import key_sightings
from . import finding_kinds
from .fleet_facts import Finding, ObservedVault


def add(vault: Vault, observed: ObservedVault, hosts: Sequence[HostSurvey], inventory: Sequence[str]) -> ObservedVault:
    """Return the vault's facts with these findings. ``observed`` must have its differences."""
    wanted_ids = _list_wanted_ids(observed, hosts)
    if not wanted_ids:
        return observed
    found = {host.name: _list_declared_keys(host) for host in hosts if observed.expected_keys.get(host.name)}
    findings = list(_find(vault, observed, found, wanted_ids, inventory))
    return replace(observed, findings=(*observed.findings, *findings))


def _list_wanted_ids(observed: ObservedVault, hosts: Sequence[HostSurvey]) -> set[str]:
    """Return the archived keys that no audited host has, unless they are given up or have another finding."""
    key_ids = set(observed.records) - observed.banned - observed.departed
    key_ids -= {key.key_id for host in hosts for key in host.keys}
    key_ids -= {difference.key_id for difference in observed.differences}
    assessments = observed.survey.keys
    return {
        key_id for key_id in key_ids if not (assessments[key_id].key.is_destroyed or assessments[key_id].is_written_off)
    }


def _list_declared_keys(host: HostSurvey) -> dict[str, str]:
    """Return the key ID at each location that has an item of its own; empty for a missing or unreadable key."""
    key_ids = {key.path: "" for key in host.absent if _must_keep_key(key.declared)}
    for key in host.keys:
        if key.is_named and not key.is_match and _must_keep_key(key.declared):
            key_ids[key.path] = key.key_id or ""
    return key_ids


def _must_keep_key(item: Declaration) -> bool:
    return bool(item) and item.is_present and item.options.get("lost") != "replace"


def _find_returned(vault: Vault, observed: ObservedVault, host: str) -> set[str]:
    """Return the keys that a host has recovered under the name of an old key, as the remedy advises.

    The search does not identify such a file if it is encrypted, or outside the audited directories.
    """
    recovered = key_sightings.find_recovered(vault, {host}, observed.events).get(host, {})
    return {key_id for location, key_id in recovered.items() if KeyLocation.parse(location).is_named_after(key_id)}


def _find(
    vault: Vault,
    observed: ObservedVault,
    found: Mapping[str, Mapping[str, str]],
    wanted_ids: Collection[str],
    inventory: Sequence[str],
) -> Iterator[Finding]:
    for host, overwritten in overwrites.find(vault, found).items():
        wanted = [key for key in overwritten if key.former_id in wanted_ids]
        if not wanted or standing.read_host(vault, host).is_out_of_service:
            continue
        returned_ids = _find_returned(vault, observed, host)
        missing = [key for key in wanted if key.former_id not in returned_ids]
        for key in overwrites.exclude_recoveries(missing, host, observed.events):
            detail = overwritten_keys.describe(key)
            remedy = overwritten_keys.offer_recovery(key, observed.records[key.former_id], host, inventory)
            yield Finding(finding_kinds.KEY_OVERWRITTEN, host, key.location, key.former_id, detail, remedy=remedy)
