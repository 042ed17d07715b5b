# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which archived key is expected at each key location of a host (docs/formats.md, "Key locations").

A key that is missing from its location is lost. Code that is about to generate a key at a location checks here first.

- Each host has its own numbered location notes in the vault, so the cost for one host does not grow with the vault. A
  later note overrides an earlier one.
- Like records, notes are claims: a false note can report a key as lost, or hide its loss. It gives access to no key.
- A vault from a release that wrote no notes gets them once, from its records. Where that is not possible (in check
  mode, or with a credential that may not write them), the records are read each time.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-places/1"
_FIELDS = {"number": int, "host": str, "created": str, "keys": list}
_ENTRY_FIELDS = {"place": str, "key_id": str}

#: No host has this name. A note under it marks that the records of earlier releases have been converted to notes.
_NO_HOST = ""
#: The maximum number of keys in one note. Even with the longest key references, every vault accepts such a note.
_MAX_KEYS_PER_NOTE = 400

#: The expected key IDs, by key location as ``normalize`` spells it. Locations without an expected key are left out.
KeyIdsByLocation = dict[str, str]


normalize = _receipts.normalize_location


def find_expected(vault: Vault, host: str) -> KeyIdsByLocation:
    """Return, by path or PKCS#11 URI, the IDs of the archived keys that are expected on a host.

    If the vault has no index of key locations yet, it is created from the archive records.
    """
    try:
        notes = _read_notes(vault, [host])[host]
        if notes or vault.exists([_build_marker_path()]):
            return _merge_notes(notes)
    except VaultForbidden:
        return derive_from_records(vault).get(host, {})
    return _create_notes_from_records(vault).get(host, {})


def find_expected_by_host(vault: Vault, hosts: Iterable[str]) -> dict[str, KeyIdsByLocation]:
    """Return, by host and key location, the IDs of the expected archived keys, without writing to the vault."""
    try:
        if vault.exists([_build_marker_path()]):
            return {host: _merge_notes(notes) for host, notes in _read_notes(vault, hosts).items()}
    except VaultForbidden:
        pass  # the records have the same information
    return derive_from_records(vault)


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

    for encode in _build_note_encoders(host, changes):
        numbered.add(vault, paths.key_locations, {_hash_host_name(host): encode})


def derive_from_records(vault: Vault) -> dict[str, KeyIdsByLocation]:
    """Return, by host and by path or PKCS#11 URI, the ID of the key that was most recently archived from there.

    PKCS#12 files, and keys that were removed from the host on purpose, are omitted.
    """
    latest: dict[tuple[str, str], Record] = {}
    for revision in records.iterate_all_valid(vault):
        if reference.is_pkcs12(revision.place):  # a PKCS#12 file is only a copy
            continue
        host_and_location = (revision.host, normalize(revision.place))
        newest = latest.get(host_and_location)
        if newest is None or (revision.created, revision.number) > (newest.created, newest.number):
            latest[host_and_location] = revision
    if not latest:
        return {}

    removed = _find_removed_keys(vault)
    expected_by_host: dict[str, KeyIdsByLocation] = {}
    for (host, location), revision in sorted(latest.items()):
        if (host, revision.key_id) not in removed:
            expected_by_host.setdefault(host, {})[location] = revision.key_id
    return expected_by_host


def _find_removed_keys(vault: Vault) -> set[tuple[str, str]]:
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
    except VaultForbidden:
        pass  # the next task that may write does the conversion, and the result is the same
    return expected_by_host


def _read_notes(vault: Vault, hosts: Iterable[str]) -> dict[str, list[bytes]]:
    """Return each host's location notes (stored lists of which key belongs at which path or URI), oldest first."""
    hosts_by_name = {_hash_host_name(host): host for host in hosts}
    notes_by_name = numbered.read(vault, paths.key_locations, hosts_by_name)
    return {hosts_by_name[name]: notes for name, notes in notes_by_name.items()}


def _merge_notes(notes: Iterable[bytes]) -> KeyIdsByLocation:
    """Apply a host's stored updates of which key belongs where, in order, and return the key IDs by path or URI."""
    expected: KeyIdsByLocation = {}
    locations_by_key_id: dict[str, str] = {}
    for content in notes:
        for location, key_id in _parse_note(content):
            # A key that is noted at another location has moved there.
            previous_location = locations_by_key_id.get(key_id, "")
            if key_id and expected.get(previous_location) == key_id:
                del expected[previous_location]

            normalized = normalize(location)
            expected[normalized] = key_id
            locations_by_key_id[key_id] = normalized
    return {location: key_id for location, key_id in expected.items() if key_id}


def _parse_note(content: bytes) -> Iterator[tuple[str, str]]:
    """Yield the pairs of path or URI and key ID in one stored list of a host's key locations.

    An invalid list yields nothing and raises no error, so it cannot hide the host's other lists.
    """
    try:
        parsed = canonical.load_object(content, _FORMAT, _FIELDS)
        for entry in parsed["keys"]:
            canonical.check_fields(entry, _ENTRY_FIELDS, _FORMAT)
            if entry["key_id"]:
                check_digest(entry["key_id"])
    except FormatError:
        return
    for entry in parsed["keys"]:
        yield entry["place"], entry["key_id"]


def _build_note_encoders(host: str, keys: Mapping[str, str]) -> list[Callable[[int], bytes]]:
    """Split a host's key IDs by location into lists that each fit one vault object, and return an encoder for each.

    An encoder takes the object's sequence number and returns its bytes. There is always at least one.
    """
    entries = [{"place": location, "key_id": key_id} for location, key_id in keys.items()]
    common = {"format": _FORMAT, "host": host, "created": times.format_time(times.now())}

    def encode(chunk: list[dict[str, str]], number: int) -> bytes:
        """Serialize one list of a host's key locations and key IDs, with its sequence number."""
        return canonical.dumps({**common, "number": number, "keys": chunk})

    starts = range(0, max(len(entries), 1), _MAX_KEYS_PER_NOTE)
    return [partial(encode, entries[start : start + _MAX_KEYS_PER_NOTE]) for start in starts]


def _build_marker_path() -> str:
    """Return the vault path of the marker that says the index of key locations was built from older archive records."""
    return paths.key_locations(_hash_host_name(_NO_HOST), 1)


def _hash_host_name(host: str) -> str:
    """Return the digest of a host name, under which the vault stores that host's key locations."""
    return canonical.hash_bytes(host.encode("utf-8", "surrogatepass"))
