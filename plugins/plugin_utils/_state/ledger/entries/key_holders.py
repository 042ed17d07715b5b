# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the hosts that may have an archived key, without reading every host's location notes (docs/formats.md).

A key's records name the hosts that have archived it. A host that got the key with a receipt, by a recovery or as a
clone of another host, does not archive it again, so a holder note names it instead.

Invariant: if an indexed host's location notes name a key, then a record or a holder note of that key names the host.
A holder note is therefore written before the location note. Earlier releases wrote no holder notes, so a host counts as
indexed only after its location notes were examined once. Any host that is not indexed may have any key.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from itertools import chain

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._base.formats.record import Record
from ...vault import numbered
from ...vault.contract import Vault
from .. import location_notes, records
from . import notes

_HOLDER_FORMAT = "keyops-holder/1"
_INDEXED_FORMAT = "keyops-indexed-hosts/1"

#: Up to this many hosts stay unindexed. Asking them is cheap, and the lists of indexed hosts remain few.
_MAX_UNINDEXED = 8

#: The number of hosts whose location notes are in memory at once.
_HOSTS_PER_BATCH = 50

#: The maximum number of hosts in one list of indexed hosts. Even with the longest names, every vault accepts it.
_HOSTS_PER_LIST = 2000


def find_candidates(vault: Vault, revisions_by_key: Mapping[str, Iterable[Record]], hosts: Collection[str]) -> set[str]:
    """Return those of ``hosts`` whose location notes may name one of the keys that have these archive records."""
    return find_all_candidates(vault, revisions_by_key, hosts).intersection(hosts)


def find_all_candidates(
    vault: Vault, revisions_by_key: Mapping[str, Iterable[Record]], hosts: Collection[str]
) -> set[str]:
    """Return ``find_candidates``, and each other host that a record or a holder note of these keys names."""
    named = {revision.host for revision in chain.from_iterable(revisions_by_key.values())}
    for holders in _read_holders(vault, revisions_by_key).values():
        named.update(holders)
    return named | _find_unindexed(vault, hosts)


def select_possible(vault: Vault, key_ids: Collection[str], hosts: Collection[str]) -> set[str]:
    """Return those of ``hosts`` whose location notes may name one of the keys, even if an object is damaged.

    A damaged record or holder note may have named any host, so all of them are then returned.
    """
    if len(hosts) <= _MAX_UNINDEXED:
        return set(hosts)
    possible = _find_unindexed(vault, hosts)
    for revision in chain.from_iterable(records.read_revisions(vault, key_ids).values()):
        if not isinstance(revision, Record):
            return set(hosts)
        possible.add(revision.host)
    for content in chain.from_iterable(numbered.read(vault, paths.key_holder, key_ids).values()):
        note = notes.load(content, _HOLDER_FORMAT, ("host",))
        if not note:
            return set(hosts)
        possible.add(note["host"])
    return possible.intersection(hosts)


def record_holder(vault: Vault, host: str, revisions_by_key: Mapping[str, Iterable[Record]]) -> None:
    """Note that a host has the keys with these archive records, except where a record or a holder note says so.

    Raises:
        VaultForbidden: The credential may not write location notes.
    """
    key_ids = []
    for key_id, revisions in revisions_by_key.items():
        if all(revision.host != host for revision in revisions):
            key_ids.append(key_id)

    content = notes.dump(_HOLDER_FORMAT, host=host)
    unnoted = [key_id for key_id, holders in _read_holders(vault, key_ids).items() if host not in holders]
    numbered.add(vault, paths.key_holder, dict.fromkeys(unnoted, lambda _number: content))


def index_hosts(vault: Vault, hosts: Collection[str]) -> None:
    """Write the missing holder notes of the hosts that are not indexed, unless they are few, and mark them as indexed.

    Raises:
        VaultForbidden: The credential may not write location notes.
    """
    if len(hosts) <= _MAX_UNINDEXED:
        return
    unindexed = sorted(_find_unindexed(vault, hosts))
    if len(unindexed) <= _MAX_UNINDEXED or not location_notes.has_notes(vault):
        return

    for start in range(0, len(unindexed), _HOSTS_PER_BATCH):
        batch = unindexed[start : start + _HOSTS_PER_BATCH]
        for host, expected in location_notes.find_expected_by_host(vault, batch).items():
            record_holder(vault, host, records.read_valid(vault, expected.values()))

    for start in range(0, len(unindexed), _HOSTS_PER_LIST):
        _mark_as_indexed(vault, unindexed[start : start + _HOSTS_PER_LIST])


def _read_holders(vault: Vault, key_ids: Iterable[str]) -> dict[str, set[str]]:
    """Return the hosts that each key's valid holder notes name, by key ID."""
    holders_by_key: dict[str, set[str]] = {}
    for key_id, contents in numbered.read(vault, paths.key_holder, key_ids).items():
        loaded = [notes.load(content, _HOLDER_FORMAT, ("host",)) for content in contents]
        holders_by_key[key_id] = {note["host"] for note in loaded if note}
    return holders_by_key


def _find_unindexed(vault: Vault, hosts: Iterable[str]) -> set[str]:
    """Return those of ``hosts`` that no valid list of indexed hosts names."""
    unindexed = set(hosts)
    for content in numbered.read(vault, _build_list_path, [""])[""]:
        unindexed.difference_update(_parse_list(content))
    return unindexed


def _parse_list(content: bytes) -> list[str]:
    """Return the host names in a stored list of indexed hosts; none if the list is invalid."""
    try:
        parsed = canonical.load_object(content, _INDEXED_FORMAT, {"created": str, "hosts": list})
    except FormatError:
        return []
    return [host for host in parsed["hosts"] if isinstance(host, str)]


def _mark_as_indexed(vault: Vault, hosts: list[str]) -> None:
    """Store a list of hosts for whose keys all holder notes exist."""
    content = canonical.dumps({"format": _INDEXED_FORMAT, "created": times.format_time(times.now()), "hosts": hosts})
    numbered.add(vault, _build_list_path, {"": lambda _number: content})


def _build_list_path(_series: str, number: int) -> str:
    """Return the vault path of a list of indexed hosts. These lists form a single series."""
    return paths.indexed_hosts(number)
