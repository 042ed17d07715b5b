# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which archived key is expected at each key location of a host (docs/formats.md, "Key locations").

A key that is missing from its location is lost. Code that is about to generate a key at a location checks here first.

- Each host has its own numbered location notes in the vault, so the cost for one host does not grow with the vault. A
  later note overrides an earlier one.
- Every few notes, a summary states their result, so the cost does not grow with the host's history either. Only the
  notes count: a reader that finds no valid summary reads them all.
- Like records, notes are claims: a false note can report a key as lost, or hide its loss. It gives access to no key.
- A vault from a release that wrote no notes gets them once, from its records. Where that is not possible (in check
  mode, or with a credential that may not write them), every task reads the records.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import Any
from weakref import WeakKeyDictionary

from ....module_utils._base import receipt_files
from ....module_utils._base.errors import FormatError, VaultForbidden, VaultReadOnly
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._pki.keys import reference
from ..log import event_log
from ..vault import numbered
from ..vault.contract import CONTENT_LIMIT, Vault
from . import records

_FORMAT = "keyops-places/1"
_FIELDS = {"number": int, "host": str, "created": str, "keys": list}
_ENTRY_FIELDS = {"place": str, "key_id": str}

_SUMMARY_FORMAT = "keyops-places-summary/1"
_SUMMARY_FIELDS = {"last_note": int, "host": str, "created": str, "keys": list}

#: A summary is written after this many notes. A host with many keys gets one note more for every
#: ``_KEYS_PER_EXTRA_NOTE`` of them, so that its summaries do not fill the vault.
_NOTES_PER_SUMMARY = 6
_KEYS_PER_EXTRA_NOTE = 50

#: No host has this name. A note under it marks that the records of earlier releases have been converted to notes.
_NO_HOST = ""
#: The maximum number of keys in one note. Even with the longest key references, every vault accepts such a note.
_MAX_KEYS_PER_NOTE = 400

#: The expected key IDs, by key location as ``normalize`` spells it. Locations without an expected key are left out.
KeyIdsByLocation = dict[str, str]


normalize = receipt_files.normalize_location

#: For each read-only vault without notes, what its records have shown.
_derived: WeakKeyDictionary[Vault, dict[str, KeyIdsByLocation]] = WeakKeyDictionary()


@dataclass(frozen=True)
class _Locations:
    """The result of a host's location notes from 1 to ``last_note``.

    Attributes:
        unsummarized: The number of those notes that no summary covers.
        superseded: The result of ``list_superseded``.
    """

    expected: KeyIdsByLocation
    last_note: int
    unsummarized: int = 0
    superseded: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Changes:
    """The locations and keys that a host's later notes name, and the keys that are expected after all its notes."""

    host: str
    locations: set[str]
    key_ids: set[str]
    expected: KeyIdsByLocation


class _KeyIdsWithOrigin(dict[str, str]):
    """The result of ``find_expected``. It keeps what was read, so that ``record_changes`` need not read that again."""

    def __init__(self, origin: _Locations) -> None:
        super().__init__(origin.expected)
        self.origin = origin


def find_expected(vault: Vault, host: str) -> KeyIdsByLocation:
    """Return, by path or PKCS#11 URI, the IDs of the archived keys that are expected on a host.

    Ask again instead of keeping the result: it includes the task's own changes, and with a read cache it costs at most
    one request. If the vault has no index of key locations yet, it is created from the archive records.
    """
    locations = _read_locations(vault, [host])[host]
    if locations.last_note or has_notes(vault):
        return _KeyIdsWithOrigin(locations)
    return _KeyIdsWithOrigin(_Locations(_create_notes_from_records(vault).get(host, {}), last_note=0))


def list_superseded(expected: KeyIdsByLocation) -> Mapping[str, str]:
    """Return, by key ID, the location of each key that another has directly followed, and that was not noted again.

    Only these keys can have been overwritten (overwrites.py). ``expected`` is a result of ``find_expected``, so this
    costs no request.
    """
    return expected.origin.superseded if isinstance(expected, _KeyIdsWithOrigin) else {}


def find_expected_by_host(vault: Vault, hosts: Iterable[str]) -> dict[str, KeyIdsByLocation]:
    """Return, by host and key location, the IDs of the expected archived keys, without writing to the vault."""
    if has_notes(vault):
        return {host: locations.expected for host, locations in _read_locations(vault, hosts).items()}
    return derive_from_records(vault)


def find_recent_by_host(vault: Vault, hosts: Iterable[str], since: str) -> dict[str, KeyIdsByLocation]:
    """Return, by host and key location, at least those expected keys that were first noted at ``since`` or later.

    Older notes are not read, even of a host that has no summary. The vault must have notes (``has_notes``).
    """

    def is_too_old(content: bytes) -> bool:
        note = _load(content, _FORMAT, _FIELDS)
        return note is not None and note["created"] < since

    hosts_by_name = {_hash_host_name(host): host for host in hosts}
    summarized = _read_summarized(vault, hosts_by_name)
    expected_by_host = {hosts_by_name[name]: locations.expected for name, locations in summarized.items()}

    other_names = hosts_by_name.keys() - summarized.keys()
    for name, notes in numbered.read_backward(vault, paths.key_locations, other_names, is_too_old).items():
        expected_by_host[hosts_by_name[name]] = _merge_notes({}, notes)
    return expected_by_host


def read_changes(vault: Vault, host_digest: str, first: int) -> Changes:
    """Return what a host's notes from number ``first`` on have changed."""
    host = _NO_HOST
    entries = []
    for _path, content in numbered.walk(vault, lambda offset: paths.key_locations(host_digest, first - 1 + offset)):
        note = _load(content, _FORMAT, _FIELDS)
        if note and _hash_host_name(note["host"]) == host_digest:
            host = note["host"]
            entries += note["keys"]
    locations = {normalize(entry["place"]) for entry in entries}
    key_ids = {entry["key_id"] for entry in entries if entry["key_id"]}
    all_notes = numbered.walk(vault, partial(paths.key_locations, host_digest))
    return Changes(host, locations, key_ids, _merge_notes({}, (content for _path, content in all_notes)))


def find_ever_expected(vault: Vault, host: str) -> set[tuple[str, str]]:
    """Return the location and ID of each key that a host's notes have ever expected. Reads all its notes."""
    entries: set[tuple[str, str]] = set()
    for _path, content in numbered.walk(vault, partial(paths.key_locations, _hash_host_name(host))):
        entries.update((location, key_id) for location, key_id in _parse_note(content) if key_id)
    return entries


def find_keystore_keys(vault: Vault, host: str) -> set[str]:
    """Return the IDs of the keys whose home on a host is or was a file with a PKCS#12 name. These are no imports."""
    return {key_id for location, key_id in find_ever_expected(vault, host) if reference.is_pkcs12(location)}


def read_histories(vault: Vault, hosts: Iterable[str]) -> dict[str, list[tuple[str, str]]]:
    """Return, by host, the normalized location and the key ID of each entry in all its notes, oldest first."""
    hosts_by_name = {_hash_host_name(host): host for host in hosts}
    histories = {}
    for name, notes in numbered.read(vault, paths.key_locations, hosts_by_name).items():
        histories[hosts_by_name[name]] = [entry for content in notes for entry in _parse_note(content)]
    return histories


def has_notes(vault: Vault) -> bool:
    """Return whether the vault has location notes for all its archive records, including those of earlier releases."""
    return bool(vault.exists([_build_marker_path()]))


def record_changes(vault: Vault, host: str, keys: Mapping[str, str], previous: Mapping[str, str]) -> None:
    """Record in the vault which key is expected at each path or PKCS#11 URI of a host. Only changes are written.

    Args:
        keys: The key IDs by location. An empty ID means that no key is expected.
        previous: The key IDs by location that the vault has so far.

    Raises:
        VaultForbidden: The credential may not write this information.
    """
    changes = {}
    for location, key_id in keys.items():
        if previous.get(normalize(location), "") != key_id:
            changes[location] = key_id
    if not changes:
        return

    # Summarizing comes first, and covers only notes that were read. So it cannot omit the note of a concurrent run.
    locations = previous.origin if isinstance(previous, _KeyIdsWithOrigin) else _read_locations(vault, [host])[host]
    _summarize_if_due(vault, host, locations)

    name = _hash_host_name(host)
    last_note = locations.last_note
    for encode in _build_note_encoders(host, changes):
        last_note += 1
        if not vault.create({paths.key_locations(name, last_note): encode(last_note)}):
            last_note = numbered.add(vault, paths.key_locations, {name: encode}, start=last_note)[name]


def record_release(vault: Vault, host: str, location: str, key_id: str) -> None:
    """Record that a former key of a location is given up. Any other key that is expected there stays expected.

    One note expects the former key again, frees the location, and expects the other key, so no kill separates these.

    Raises:
        VaultForbidden: The credential may not write this information.
    """
    locations = _read_locations(vault, [host])[host]
    noted = spellings.match([location], locations.expected).get(location, location)
    sequence = [key_id, ""]
    expected_id = locations.expected.get(noted, key_id)
    if expected_id != key_id:
        sequence.append(expected_id)
    entries = [{"place": noted, "key_id": entry_id} for entry_id in sequence]
    encode = partial(_encode_note, host, times.format_time(times.now()), entries)
    numbered.add(vault, paths.key_locations, {_hash_host_name(host): encode})


def _summarize_if_due(vault: Vault, host: str, locations: _Locations) -> None:
    """Store the result of a host's location notes as a summary, if enough notes have followed the last one."""
    if locations.unsummarized < _NOTES_PER_SUMMARY + len(locations.expected) // _KEYS_PER_EXTRA_NOTE:
        return

    summary = {
        "format": _SUMMARY_FORMAT,
        "host": host,
        "created": times.format_time(times.now()),
        "last_note": locations.last_note,
        "keys": _build_summary_entries(locations),
    }
    content = canonical.dumps(summary)
    if len(content) > CONTENT_LIMIT:
        return  # readers keep using the previous summary, and the notes after it

    name = _hash_host_name(host)
    ends = numbered.find_ends(vault, paths.location_summary, [name])
    vault.create({paths.location_summary(name, ends[name] + 1): content})  # a concurrent run's summary is as good


def _build_summary_entries(locations: _Locations) -> list[dict[str, str]]:
    """Return the expected keys, after the superseded keys of their locations. The last entry of a location counts."""
    former_ids: dict[str, list[str]] = {}
    for key_id, location in locations.superseded.items():
        former_ids.setdefault(location, []).append(key_id)
    return [
        {"place": location, "key_id": key_id}
        for location, expected_id in locations.expected.items()
        for key_id in (*former_ids.get(location, ()), expected_id)
    ]


def derive_from_records(vault: Vault) -> dict[str, KeyIdsByLocation]:
    """Return, by host and by path or PKCS#11 URI, the ID of the key that was most recently archived from there.

    PKCS#12 files, disk keys, and keys that were removed from the host on purpose, are omitted.
    """
    latest: dict[tuple[str, str], Record] = {}
    for revision in records.iterate_all_valid(vault):
        if reference.is_pkcs12(revision.place):  # a PKCS#12 file is only a copy
            continue
        if is_disk(revision.place):  # no file is expected
            continue
        location = KeyLocation.parse(normalize(revision.place)).locate_key(revision.key_id)
        host_and_location = (revision.host, location)
        newest = latest.get(host_and_location)
        if newest is None or (revision.created, revision.number) > (newest.created, newest.number):
            latest[host_and_location] = revision
    if not latest:
        return {}

    removed = find_removed_keys(vault)
    expected_by_host: dict[str, KeyIdsByLocation] = {}
    for (host, location), revision in sorted(latest.items()):
        if (host, revision.key_id) not in removed:
            expected_by_host.setdefault(host, {})[location] = revision.key_id
    return expected_by_host


def find_removed_keys(vault: Vault) -> set[tuple[str, str]]:
    """Return the host and key ID of each key that the module private_key has removed, according to the event log."""
    removed = set()
    for event in event_log.verify(vault).events:
        if event.action != "provision" or event.outcome != "success":
            continue
        for key_id, detail in event.keys:
            if detail.startswith("removed: "):
                removed.add((event.host, key_id))
    return removed


def _create_notes_from_records(vault: Vault) -> dict[str, KeyIdsByLocation]:
    """Build and store the vault's index of which key belongs where on each host, from the archive records.

    Return the expected key IDs by host and location, even if the index may not be written.
    """
    if vault in _derived:
        return _derived[vault]
    expected_by_host = derive_from_records(vault)
    objects = {}
    for host, keys in [*expected_by_host.items(), (_NO_HOST, {})]:
        for number, encode in enumerate(_build_note_encoders(host, keys), start=1):
            objects[paths.key_locations(_hash_host_name(host), number)] = encode(number)
    marker_path = _build_marker_path()
    marker = objects.pop(marker_path)

    try:
        # The numbers are fixed, so a concurrent conversion or a newer note that was stored first is kept.
        vault.create(objects)
        vault.create({marker_path: marker})
    except VaultReadOnly:  # in check mode
        _derived[vault] = expected_by_host
    except VaultForbidden:  # for the restorer
        pass  # the next task that may write does the conversion, and the result is the same
    return expected_by_host


def _read_locations(vault: Vault, hosts: Iterable[str]) -> dict[str, _Locations]:
    """Return the result of each host's location notes, starting from its latest summary if it has a valid one."""
    hosts_by_name = {_hash_host_name(host): host for host in hosts}
    locations_by_name = _read_summarized(vault, hosts_by_name)

    other_names = hosts_by_name.keys() - locations_by_name.keys()
    for name, notes in numbered.read(vault, paths.key_locations, other_names).items():
        locations_by_name[name] = _advance(_Locations({}, last_note=0), notes)
    return {host: locations_by_name[name] for name, host in hosts_by_name.items()}


def _read_summarized(vault: Vault, names: Iterable[str]) -> dict[str, _Locations]:
    """Return the result of the location notes of those hosts that have a valid summary, by digest of the host name."""
    summaries = {}
    for name, content in numbered.read_last(vault, paths.location_summary, names).items():
        summary = _load_summary(content)
        if summary and summary["last_note"] > 0:
            summaries[name] = summary

    # The last summarized note must exist. Otherwise a summary could hide the notes that are yet to be written.
    starts = {name: summary["last_note"] for name, summary in summaries.items()}
    locations_by_name = {}
    for name, notes in numbered.read(vault, paths.key_locations, summaries, starts).items():
        if not notes:
            continue
        entries = [(entry["place"], entry["key_id"]) for entry in summaries[name]["keys"]]
        expected = dict(entries)
        superseded = {key_id: location for location, key_id in entries if key_id and expected[location] != key_id}
        locations_by_name[name] = _advance(_Locations(expected, starts[name], superseded=superseded), notes[1:])
    return locations_by_name


def _merge_notes(initial: KeyIdsByLocation, notes: Iterable[bytes]) -> KeyIdsByLocation:
    """Apply a host's location notes to the ``initial`` key IDs, in order, and return the key IDs by path or URI."""
    return _advance(_Locations(initial, last_note=0), list(notes)).expected


def _advance(initial: _Locations, notes: Sequence[bytes]) -> _Locations:
    """Return the result after the notes that follow those of ``initial``."""
    expected = dict(initial.expected)
    superseded = dict(initial.superseded)
    locations_by_key_id = {key_id: location for location, key_id in expected.items()}
    for content in notes:
        for location, key_id in _parse_note(content):
            # A key that is noted at another location has moved there.
            previous_location = locations_by_key_id.get(key_id, "")
            if key_id and expected.get(previous_location) == key_id:
                del expected[previous_location]

            if key_id and expected.get(location):
                superseded[expected[location]] = location
            superseded.pop(key_id, None)
            expected[location] = key_id
            locations_by_key_id[key_id] = location

    expected = {location: key_id for location, key_id in expected.items() if key_id}
    return _Locations(expected, initial.last_note + len(notes), len(notes), superseded)


@lru_cache(maxsize=256)  # each operation of a task asks for the same host's notes
def _parse_note(content: bytes) -> tuple[tuple[str, str], ...]:
    """Return the normalized location and the key ID of each entry in a note.

    An invalid note has no entries and raises no error, so it cannot hide the host's other notes.
    """
    note = _load(content, _FORMAT, _FIELDS)
    if note is None:
        return ()
    return tuple((normalize(entry["place"]), entry["key_id"]) for entry in note["keys"])


@lru_cache(maxsize=1)
def _load_summary(content: bytes) -> Mapping[str, Any] | None:
    """Return a summary, which all callers share, or None if it is invalid."""
    return _load(content, _SUMMARY_FORMAT, _SUMMARY_FIELDS)


def _load(content: bytes, version: str, fields: Mapping[str, type]) -> dict[str, Any] | None:
    """Parse and validate a location note or a summary; return None if it is invalid."""
    try:
        parsed = canonical.load_object(content, version, fields)
        for entry in parsed["keys"]:
            canonical.check_fields(entry, _ENTRY_FIELDS, version)
            if entry["key_id"]:
                check_digest(entry["key_id"])
    except FormatError:
        return None
    return parsed


def _build_entries(keys: Mapping[str, str]) -> list[dict[str, str]]:
    """Return key IDs by location in the form in which notes and summaries store them."""
    return [{"place": location, "key_id": key_id} for location, key_id in keys.items()]


def _build_note_encoders(host: str, keys: Mapping[str, str]) -> list[Callable[[int], bytes]]:
    """Split a host's key IDs by location into lists that each fit one vault object, and return an encoder for each.

    An encoder takes the object's sequence number and returns its bytes. There is always at least one.
    """
    entries = _build_entries(keys)
    encode = partial(_encode_note, host, times.format_time(times.now()))
    starts = range(0, max(len(entries), 1), _MAX_KEYS_PER_NOTE)
    return [partial(encode, entries[start : start + _MAX_KEYS_PER_NOTE]) for start in starts]


def _encode_note(host: str, created: str, entries: list[dict[str, str]], number: int) -> bytes:
    """Serialize one list of a host's key locations and key IDs, with its sequence number."""
    return canonical.dumps({"format": _FORMAT, "host": host, "created": created, "number": number, "keys": entries})


def _build_marker_path() -> str:
    """Return the vault path of the marker that says the index of key locations was built from older archive records."""
    return paths.key_locations(_hash_host_name(_NO_HOST), 1)


def _hash_host_name(host: str) -> str:
    """Return the digest of a host name, under which the vault stores that host's key locations."""
    return canonical.hash_bytes(host.encode("utf-8", "surrogatepass"))
