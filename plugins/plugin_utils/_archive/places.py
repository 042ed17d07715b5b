# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which archived key belongs at which place of a host (docs/formats.md, "Key locations").

A key that is not at its place is lost. Whoever is about to make another one there asks here first.

- Each host has its own numbered notes, so what one host costs does not grow with the vault. A later note stands over an
  earlier one.
- Notes are claims, as records are: a false one can say that a key is lost, or hide that it is. It opens nothing.
- A vault of a release that wrote no notes gets them once, from its records. Where that is not possible (check mode, a
  credential without the right) the records are read each time.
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
_KEY = {"place": str, "key_id": str}

#: The notes of this name, which no host has, say that the records of earlier releases have been noted.
_NO_HOST = ""
#: Keys in one note: with the longest references it still fits any vault.
_KEYS = 400

#: By place (as ``normalize`` writes it), the key ID that belongs there; places where none does are left out.
Expected = dict[str, str]


normalize = _receipts.normalize_place


def find_expected(vault: Vault, host: str) -> Expected:
    """What belongs on this host."""
    try:
        notes = _read_notes(vault, [host])[host]
        if notes or vault.exists([paths.places(_make_name(_NO_HOST), 1)]):
            return _fold(notes)
    except VaultForbidden:
        return from_records(vault).get(host, {})
    return _complete(vault).get(host, {})


def find_everywhere(vault: Vault, hosts: Iterable[str]) -> dict[str, Expected]:
    """The same for many hosts, for a credential that only reads."""
    try:
        if vault.exists([paths.places(_make_name(_NO_HOST), 1)]):
            return {host: _fold(notes) for host, notes in _read_notes(vault, hosts).items()}
    except VaultForbidden:
        pass  # as below: the records say it too
    return from_records(vault)


def note(vault: Vault, host: str, keys: Mapping[str, str], before: Mapping[str, str]) -> None:
    """Note which key belongs at each place, an empty key ID where none does; what is noted already is not repeated.

    Args:
        before: what ``find_expected`` returned.

    Raises:
        VaultForbidden: this credential may not.
    """
    new = {place: key_id for place, key_id in keys.items() if before.get(normalize(place), "") != key_id}
    if new:
        for content in _make_note_writers(host, new):
            numbered.add(vault, paths.places, {_make_name(host): content})


def from_records(vault: Vault) -> dict[str, Expected]:
    """By host, what its newest records say, but for keys that were removed on purpose."""
    latest: dict[tuple[str, str], Record] = {}
    for revision in records.walk_all(vault):
        if not reference.is_stored(revision.place):
            at = (revision.host, normalize(revision.place))
            latest[at] = max(latest.get(at, revision), revision, key=lambda record: (record.created, record.number))
    removed = _find_removed(vault) if latest else set()
    hosts: dict[str, Expected] = {}
    for (host, place), revision in sorted(latest.items()):
        if (host, revision.key_id) not in removed:
            hosts.setdefault(host, {})[place] = revision.key_id
    return hosts


def _find_removed(vault: Vault) -> set[tuple[str, str]]:
    """Host and key ID of what private_key removed."""
    return {
        (event.host, key_id)
        for event in event_log.verify(vault).events
        if (event.action, event.outcome) == ("provision", "success")
        for key_id, detail in event.keys
        if detail.startswith("removed: ")
    }


def _complete(vault: Vault) -> dict[str, Expected]:
    """Note what the records say, once for the whole vault; returns it."""
    hosts = from_records(vault)
    objects = {
        paths.places(_make_name(host), number): content(number)
        for host, keys in [*hosts.items(), (_NO_HOST, {})]
        for number, content in enumerate(_make_note_writers(host, keys), start=1)
    }
    last = paths.places(_make_name(_NO_HOST), 1)
    try:
        # Created under these very numbers: of two that do this at once, and of notes that came since, the first stays.
        vault.create({path: content for path, content in objects.items() if path != last})
        vault.create({last: objects[last]})
    except VaultForbidden:
        pass  # the next one that may write does it; what is returned is the same
    return hosts


def _read_notes(vault: Vault, hosts: Iterable[str]) -> dict[str, list[bytes]]:
    names = {_make_name(host): host for host in hosts}
    return {names[name]: notes for name, notes in numbered.read(vault, paths.places, names).items()}


def _fold(notes: Iterable[bytes]) -> Expected:
    """What all notes of a host say together."""
    belongs: Expected = {}
    place_of: dict[str, str] = {}
    for place, key_id in (pair for content in notes for pair in _read(content)):
        # A key that is noted at another place has moved there.
        before = place_of.get(key_id, "")
        if key_id and belongs.get(before) == key_id:
            del belongs[before]
        belongs[normalize(place)], place_of[key_id] = key_id, normalize(place)
    return {place: key_id for place, key_id in belongs.items() if key_id}


def _read(content: bytes) -> Iterator[tuple[str, str]]:
    """The pairs of one note; what is none says nothing, and hides no other."""
    try:
        value = canonical.load_object(content, _FORMAT, _FIELDS)
        for item in value["keys"]:
            canonical.check_fields(item, _KEY, _FORMAT)
            if item["key_id"]:
                check_digest(item["key_id"])
    except FormatError:
        return
    yield from ((item["place"], item["key_id"]) for item in value["keys"])


def _make_note_writers(host: str, keys: Mapping[str, str]) -> list[Callable[[int], bytes]]:
    """Functions that write a note, each for its part of the keys: from the note's number to its content."""
    items = [{"place": place, "key_id": key_id} for place, key_id in keys.items()]
    chunks = [items[start : start + _KEYS] for start in range(0, max(len(items), 1), _KEYS)]
    common = {"format": _FORMAT, "host": host, "created": times.write_time(times.now())}

    def write(chunk: list[dict[str, str]], number: int) -> bytes:
        return canonical.dumps({**common, "number": number, "keys": chunk})

    return [partial(write, chunk) for chunk in chunks]


def _make_name(host: str) -> str:
    return canonical.hash_bytes(host.encode("utf-8", "surrogatepass"))
