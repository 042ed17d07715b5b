# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Account for the files in which the vault expects a stolen key, even if they have no item.

Such a file keeps the incident open while it cannot be read (stolen_copies.py). So does the deleted file of a team's
play, if the item has services: they keep the key in memory until the play gives them a new one.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence, Set

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy, offer
from ..._oversight.host_survey.survey import AbsentKey, HostSurvey
from ..._state.ledger import undeclared_keys
from ..._state.ledger.key_evidence import Archives, KeyEvidence
from ..._state.ledger.key_managers import KeyManagers
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.vault.contract import Vault
from .stolen_copies import FleetCopies, list_certificate_files


def find_files(vault: Vault, archives: Archives, key_ids: Set[str], hosts: Collection[str]) -> dict[str, list[str]]:
    """Return, by host, the files that should have one of these archived keys, without successors and old keys."""
    evidence = KeyEvidence(vault, key_ids & archives.keys(), archives)
    files: dict[str, list[str]] = {}
    for name, host in evidence.read_involved(set(hosts)).items():
        stolen = {location: key_id for location, key_id in host.expected.items() if key_id in evidence.key_ids}
        files[name] = []
        for key in undeclared_keys.select((), stolen, {}):
            if key.file:
                files[name].append(key.file)
    return files


def list_files_to_search(
    files: Mapping[str, Collection[str]], managers: Mapping[str, KeyManagers]
) -> dict[str, list[str]]:
    """Return, by host, the files that the search must read even if they are outside its directories."""
    paths = {host: list(recorded) for host, recorded in files.items()}
    for host, of_host in managers.items():
        described = list_files_of_plays(of_host)
        for description in of_host.list_unlisted():
            described += list_certificate_files(description)
        if described:
            paths[host] = sorted({*paths.get(host, ()), *described})
    return paths


def list_files_of_plays(managers: KeyManagers) -> list[str]:
    """Return the key files that a team's plays declare on a host, and the unmanaged ones. Any may be stolen."""
    descriptions = managers.list_unlisted()
    files = [KeyLocation.parse(description.key).file for description in descriptions if not description.match]
    return [file for file in files if file]


def list_near_keys_of_plays(managers: KeyManagers) -> list[dict[str, str]]:
    """Return the items of ``search.near_keys`` that add the directories of a team's key files and their old keys."""
    items = []
    for description in managers.list_unlisted():
        if not description.key.startswith("/"):
            continue
        item = {"key": description.key}
        if description.match:
            item["match"] = description.match
        if description.files.get("rotation_dir", "").startswith("/"):
            item["rotation_dir"] = description.files["rotation_dir"]
        items.append(item)
    return items


def list_for_services_of_plays(
    evidence: KeyEvidence,
    files: Mapping[str, Collection[str]],
    searches: Mapping[str, HostSurvey],
    managers: Mapping[str, KeyManagers],
    inventory: Sequence[str],
) -> Iterator[Obligation]:
    """Yield an obligation for each deleted file of a team's play whose services may still have a stolen key."""
    deleted = {host: _list_deleted_with_services(search, managers[host]) for host, search in searches.items()}
    gone = "If that play no longer declares the key, add it to keyops_keys with state: absent, and run apply."
    for host, path in _select_stolen(evidence, files, deleted):
        cause = f"The stolen key in {path} on {host} is gone, but its services may still use it"
        remedy = managers[host].find(path).offer_play(inventory) + f" and then run this again. {gone}"
        yield Obligation(Kind.RUN_OWN_PLAY, host, location=path, cause=cause, remedy=remedy)


def _select_stolen(
    evidence: KeyEvidence, files: Mapping[str, Collection[str]], candidates: Mapping[str, Collection[str]]
) -> Iterator[tuple[str, str]]:
    """Yield the host and path of each candidate file in which the vault shows a stolen key."""
    observed = evidence.read_observed([host for host, paths in candidates.items() if paths])
    for host, paths in candidates.items():
        stolen = {path for path, key_id in observed.get(host, {}).items() if key_id in evidence.key_ids}
        stolen.update(files.get(host, ()))
        for path in sorted(stolen.intersection(paths)):
            yield host, path


def _list_deleted_with_services(search: HostSurvey, managers: KeyManagers) -> list[str]:
    """Return the key files of a team's plays that have services, and in which the search has found no key."""
    found = {location.path for location in search.locations if not isinstance(location, AbsentKey)}
    deleted = []
    for path in list_files_of_plays(managers):
        description = managers.find(path).description
        is_deleted = path in search.real_paths and search.real_paths[path] not in found
        if is_deleted and description and description.services:
            deleted.append(path)
    return deleted


def list_unreadable(fleet: FleetCopies) -> Iterator[Obligation]:
    """Yield an obligation for each unreadable file without an item in which the vault last saw a stolen key."""
    for host, copies in fleet.items():
        if copies.has_unreadable_lists:  # such a list may have the item, and the host has a step of its own
            continue
        for path in dict.fromkeys(copies.suspects):
            yield Obligation(Kind.DECLARE_KEY_FILE, host, location=path, remedy=_explain_unreadable(host, path))


def _explain_unreadable(host: str, path: str) -> Remedy:
    problem = escape_controls(f"{host} had a stolen key in {path}, and cannot read that file")
    add = offer("Add it to keyops_keys with its usage and passphrase", "add_item", host=host, key=path)
    return f"{problem}. " + add + ", or move it off the host. Then run this again."
