# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the other hosts that share a decryption key, so that no rotation gives each of them a key of its own unasked.

Nothing is written, and the duty archiver suffices. The answer comes from the hosts' location notes, which exist for
archived keys, and from the notes on replaced keys, which exist for all keys. Only the notes of hosts that may have the
key are read (key_holders.py), and only those that are newer than the key, or than the host's latest summary.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from itertools import chain

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    host_states,
    key_holders,
    key_notes,
    location_notes,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries.host_states import HostState
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries.location_notes import KeyIdsByLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: How far the clocks of the controllers that wrote a record and a location note may have differed.
_MAX_CLOCK_SKEW = datetime.timedelta(days=7)


@dataclass(frozen=True)
class Sharers:
    """The other hosts that share a key, sorted by name. No host is in both lists.

    Attributes:
        using: The hosts that have the key as a current key.
        replaced: The hosts on which a rotation has replaced the key, whether or not they still keep it.
    """

    using: tuple[str, ...]
    replaced: tuple[str, ...]


def find_sharers(
    vault: Vault, host: str, key_ids: Collection[str], inventory_hosts: Collection[str]
) -> dict[str, Sharers]:
    """Return, by key ID, the other hosts of the inventory that use one of a host's keys, or have replaced it.

    Keys without such hosts are omitted. A host that is retired, or has removed the key without rotating it, does not
    count. Neither does a rotation from before a host was rebuilt.
    """
    other_hosts = set(inventory_hosts) - {host}
    if not key_ids or not other_hosts:
        return {}

    expected_by_host = _find_holders(vault, key_ids, other_hosts)
    rotations = [note for note in key_notes.read_replacements(vault, key_ids) if note["host"] in other_hosts]
    states = host_states.read_all(vault, [*expected_by_host, *(note["host"] for note in rotations)])

    sharers_by_key = {}
    for key_id in key_ids:
        sharers = _list_sharers(key_id, expected_by_host, rotations, states)
        if sharers.using or sharers.replaced:
            sharers_by_key[key_id] = sharers
    return sharers_by_key


def _list_sharers(
    key_id: str,
    expected_by_host: Mapping[str, KeyIdsByLocation],
    rotations: Iterable[Mapping[str, str]],
    states: Mapping[str, HostState],
) -> Sharers:
    """Return the hosts that use a key or have replaced it, according to their locations, rotations and states."""
    using = set()
    replaced = set()
    for host, expected in expected_by_host.items():
        for location, expected_id in expected.items():
            if expected_id != key_id:
                continue
            if f".{key_id[:16]}" in location:  # the name that a rotation gives to an old key
                replaced.add(host)
            else:
                using.add(host)

    for rotation in rotations:
        state = states[rotation["host"]]
        is_rebuilt_since = state.state == host_states.REBUILT and rotation["created"] <= state.created
        if rotation["key_id"] == key_id and not is_rebuilt_since:
            replaced.add(rotation["host"])
            expected = expected_by_host.get(rotation["host"], {})
            if age_locations.locate(location_notes.normalize(rotation["key"]), key_id) in expected:
                using.discard(rotation["host"])  # an age identity keeps its location when it is replaced

    retired = {host for host, state in states.items() if state.state == host_states.RETIRED}
    return Sharers(using=tuple(sorted(using - retired)), replaced=tuple(sorted(replaced - using - retired)))


def _find_holders(vault: Vault, key_ids: Collection[str], hosts: set[str]) -> dict[str, KeyIdsByLocation]:
    """Return expected key IDs by location for those of ``hosts`` that are expected to have one of these keys."""
    revisions = records.read_revisions(vault, key_ids)
    archived = {key_id: records.list_valid(series) for key_id, series in revisions.items() if series}
    if not archived:
        return {}

    holders = {}
    for host, expected in _read_locations(vault, archived, hosts).items():
        if host in hosts and not archived.keys().isdisjoint(expected.values()):
            holders[host] = expected
    return holders


def _read_locations(
    vault: Vault, revisions_by_key: Mapping[str, list[Record]], hosts: set[str]
) -> dict[str, KeyIdsByLocation]:
    """Return expected key IDs by host and location, including every location of these archived keys on ``hosts``."""
    try:
        if location_notes.has_notes(vault):
            candidates = key_holders.find_candidates(vault, revisions_by_key, hosts)
            return location_notes.find_recent_by_host(vault, candidates, _find_earliest_note_time(revisions_by_key))
    except VaultForbidden:
        pass  # the server has the policies of a release without location notes, so only the records can tell
    return location_notes.derive_from_records(vault)


def _find_earliest_note_time(revisions_by_key: Mapping[str, list[Record]]) -> str:
    """Return a time before which no location note names one of these keys, or "" if their records do not tell.

    A key is noted only after its first record is stored.
    """
    for revisions in revisions_by_key.values():
        if not revisions or revisions[0].number != 1:
            return ""
    first_created = min(revision.created for revision in chain.from_iterable(revisions_by_key.values()))
    return times.format_time(times.parse(first_created) - _MAX_CLOCK_SKEW)
