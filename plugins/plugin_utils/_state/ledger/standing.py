# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether keys are banned, owners have left, and hosts are compromised or retired.

certificate_standing.py answers for certificates and CAs, and freeze_standing.py for frozen archives. They are separate
because they need more rights on a vault server, and more imports.

- All notes that this file reads are under ``freezes/``, which every duty with access to the archive may read. Only the
  ``list_`` functions need the right to list it, which the auditor and the migrator always have.
- A damaged ban or report counts against its subject, so an attacker cannot cancel one by damaging it.
- A ban is permanent. For an owner or a host, the latest report is in effect.
- A vault that refuses a read raises an error. That is never taken for good standing.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from ....module_utils._base.errors import BannedRefused, FormatError, HostRefused
from ....module_utils._base.formats import paths, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..vault import paging
from ..vault.contract import Vault
from .commands import format_option
from .entries import bans, departures, host_states
from .entries.host_states import COMPROMISED, REBUILT, RETIRED

_REBUILT_ARGUMENTS = "-e keyops_rebuilt=true -e keyops_reason=REASON"
_PAGE_SIZE = 1000


def find_banned(vault: Vault | None, key_ids: Iterable[str | None]) -> frozenset[str]:
    """Return the IDs of the given keys that are banned as compromised; none without a vault."""
    key_ids_by_path = {paths.ban(key_id): key_id for key_id in key_ids if key_id}
    if not vault:
        return frozenset()
    return frozenset(key_ids_by_path[path] for path in vault.exists(key_ids_by_path))


def read_ban_times(vault: Vault, key_ids: Iterable[str]) -> dict[str, datetime.datetime]:
    """Return, by key ID, when each of the given keys that are banned was banned. A damaged ban counts as new."""
    key_ids_by_path = {paths.ban(key_id): key_id for key_id in key_ids}
    ban_times = {}
    for path, content in vault.read(key_ids_by_path).items():
        ban_times[key_ids_by_path[path]] = _read_ban_time(content)
    return ban_times


def _read_ban_time(content: bytes) -> datetime.datetime:
    """Return the creation time in a ban, or the present time if it has none."""
    note = bans.parse(content)
    try:
        return times.parse(note["created"] if note else "")
    except FormatError:
        return times.now()


def list_banned(vault: Vault) -> frozenset[str]:
    """Return the IDs of all keys that are banned as compromised."""
    ban_paths = paging.walk_paths(vault, paths.BANS)
    return frozenset(path.rpartition("/")[2] for path in ban_paths)


def list_banned_with_host(vault: Vault, host: str) -> set[str]:
    """Return the IDs of the keys that were banned because this host was compromised."""
    key_ids = set()
    for _path, content in paging.read_each(vault, map(paths.ban, list_banned(vault)), _PAGE_SIZE):
        ban = bans.parse(content)
        if ban and ban["host"] == host:
            key_ids.add(ban["key_id"])
    return key_ids


def require_not_banned(vault: Vault | None, keys: Mapping[str, str | None]) -> None:
    """Raise BannedRefused if one of the keys is banned as compromised; ``keys`` has the key IDs by key location."""
    banned = find_banned(vault, keys.values())
    descriptions = []
    for location, key_id in keys.items():
        if key_id and key_id in banned:
            descriptions.append(f"{escape_controls(location)} (key {key_id[:16]}...)")
    if descriptions:
        remedy = offer(f"run {APPLY.playbook}", "run", playbook="apply")
        raise BannedRefused(
            f"{', '.join(descriptions)}: reported as compromised, and permanently banned",
            "Replace it: for keys in keyops_keys, " + remedy,
        )


def find_departed_owners(vault: Vault | None, owners: Iterable[str]) -> frozenset[str]:
    """Return the normalized names of those owners who have left; none without a vault."""
    names = list(owners)
    if vault is None or not names:
        return frozenset()
    states = departures.read_states(vault, names)
    return frozenset(owner for owner, state in states.items() if state == departures.LEFT)


def has_ever_left(vault: Vault, owner: str) -> bool:
    """Return whether an owner has left, even if they have returned since."""
    return bool(departures.read_states(vault, [owner]))


def find_departed_keys(vault: Vault | None, key_ids: Iterable[str]) -> frozenset[str]:
    """Return the IDs of the given keys whose owners have left and have not returned; none without a vault."""
    if vault is None:
        return frozenset()
    owners = departures.read_key_owners(vault, key_ids)
    departed = find_departed_owners(vault, owners.values())
    return frozenset(key_id for key_id, owner in owners.items() if owner in departed)


def list_departed_keys(vault: Vault) -> frozenset[str]:
    """Return the IDs of all keys whose owners have left and have not returned."""
    mark_paths = paging.walk_paths(vault, paths.DEPARTED_KEYS)
    return find_departed_keys(vault, [path.rpartition("/")[2] for path in mark_paths])


@dataclass(frozen=True)
class HostState:
    """The latest report about a host. A damaged report counts as a compromise.

    Attributes:
        state: ``compromised``, ``retired`` or ``rebuilt``; empty if there is no report.
        created: The time of the report.
        is_compromised: Stays true if a compromised host is then retired, until it is rebuilt.
        compromise_reason: The reason in the latest report of a compromise, which may be an earlier report.
    """

    state: str = ""
    reason: str = ""
    created: str = ""
    is_compromised: bool = False
    compromise_reason: str = ""

    @property
    def is_out_of_service(self) -> bool:
        """Whether the host is compromised or retired."""
        return self.state not in ("", REBUILT)

    @property
    def is_retired(self) -> bool:
        """Whether the host is retired. It may have been compromised before."""
        return self.state == RETIRED

    @property
    def is_rebuilt(self) -> bool:
        """Whether the host is in service again after a compromise or a retirement."""
        return self.state == REBUILT

    def voids_request(self, created: str) -> bool:
        """Return whether the host's compromise or retirement invalidates a recovery request created at this time.

        Requests from before the host was rebuilt stay invalid.
        """
        return self.is_out_of_service or created <= self.created


def read_hosts(vault: Vault, hosts: Iterable[str]) -> dict[str, HostState]:
    """Return, by host, whether it is reported as compromised, retired or rebuilt."""
    reports_by_host = host_states.read_reports(vault, hosts)
    return {host: _compute_current_state(reports) for host, reports in reports_by_host.items()}


def list_out_of_service(vault: Vault) -> dict[str, HostState]:
    """Return the state of every host that is compromised or retired, and has an intact report with its name."""
    names = set()
    for _path, content in paging.read_each(vault, paging.walk_paths(vault, paths.HOST_STATES), _PAGE_SIZE):
        name, _state = host_states.parse_report(content)
        names.add(name)
    states = read_hosts(vault, sorted(names - {""}))
    return {host: state for host, state in states.items() if state.is_out_of_service}


def read_host(vault: Vault, host: str) -> HostState:
    """Return whether a host is reported as compromised, retired or rebuilt."""
    return read_hosts(vault, [host])[host]


def _compute_current_state(reports: Iterable[host_states.Report]) -> HostState:
    """Return a host's current state from its stored reports of compromise, retirement and rebuilding, oldest first."""
    current = HostState()
    for report in reports:
        is_compromised = report.state == COMPROMISED or (report.state == RETIRED and current.is_compromised)
        compromise_reason = report.reason if report.state == COMPROMISED else current.compromise_reason
        current = HostState(report.state, report.reason, report.created, is_compromised, compromise_reason)
    return current


def find_out_of_service(vault: Vault, hosts: Iterable[str]) -> frozenset[str]:
    """Return those of the hosts that are compromised or retired."""
    return frozenset(host for host, state in read_hosts(vault, hosts).items() if state.is_out_of_service)


def find_retired(vault: Vault, hosts: Iterable[str]) -> frozenset[str]:
    """Return those of the hosts that are retired."""
    return frozenset(host for host, state in read_hosts(vault, hosts).items() if state.is_retired)


def require_in_service(vault: Vault | None, host: str) -> HostState:
    """Return the host's state, or raise HostRefused if the host is compromised or retired."""
    current = read_host(vault, host) if vault else HostState()
    if current.is_out_of_service:
        remedy = _explain_return_to_service(escape_controls(host), current.state)
        raise HostRefused(
            f"{escape_controls(host)} is {current.state} since {current.created[:10]} "
            f"({escape_controls(current.reason)})",
            remedy,
        )
    return current


def _explain_return_to_service(host: str, state: str) -> Remedy:
    """Return the remedy for a host that is compromised or retired."""
    rebuilt = {"keyops_rebuilt": "true", "keyops_reason": "REASON"}
    if state == RETIRED:
        text = f"To use the name again, run retire_host with {format_option('keyops_host', host)} {_REBUILT_ARGUMENTS}"
        reuse = offer(text, "run", playbook="retire_host", keyops_host=host, **rebuilt)
        return "Once its retirement is finished, remove it from the inventory. " + reuse

    rebuild = offer("Once it is rebuilt", "rebuild_host", host=host)
    text = f"run compromise with {format_option('keyops_compromised_host', host)} {_REBUILT_ARGUMENTS}"
    report = offer(text, "run", playbook="compromise", keyops_compromised_host=host, **rebuilt)
    return rebuild + ", " + report
