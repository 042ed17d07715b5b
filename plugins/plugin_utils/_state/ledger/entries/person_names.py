# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Index people by ID, address and former owner, for the duties that can neither read nor list their notes.

Each name has a series of notes. The newest note under a person's ID applies, and those under other names lead to it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths, times
from ...vault import numbered
from ...vault.contract import Vault
from .. import owner_spellings
from ..person import Person
from . import notes

_FORMAT = "keyops-person-name/1"
_FIELDS = {"created": str, "id": str, "addresses": list, "former_owners": list}


@dataclass(frozen=True)
class Names:
    """A person's ID as written, and the normalized former owners and addresses, including former ones."""

    id: str
    addresses: frozenset[str]
    former_owners: frozenset[str]
    created: str = field(default="", compare=False)

    @property
    def normalized_id(self) -> str:
        """The ID in the form in which IDs are compared."""
        return owner_spellings.normalize(self.id)

    @property
    def other_names(self) -> frozenset[str]:
        """The names besides the ID that lead to the person."""
        return (self.addresses | self.former_owners) - {self.normalized_id}


@dataclass(frozen=True)
class Bearers:
    """The ``people`` who have a name, sorted by ID. If a note of the name ``is_damaged``, there may be more."""

    people: Sequence[Names] = ()
    is_damaged: bool = False


def find(vault: Vault, names: Iterable[str]) -> dict[str, Bearers]:
    """Return, by normalized name, the people whose ID, address or former owner it is."""
    series = _read(vault, map(owner_spellings.normalize, names))
    ids_by_name = {name: {note.normalized_id for note in found if note} for name, found in series.items()}
    person_ids: set[str] = set().union(*ids_by_name.values())
    current = _select_current({**series, **_read(vault, person_ids - series.keys())})

    bearers = {}
    for name, ids in ids_by_name.items():
        people = [current[person_id] for person_id in sorted(ids & current.keys())]
        people = [person for person in people if name == person.normalized_id or name in person.other_names]
        bearers[name] = Bearers(people, is_damaged=None in series[name])
    return bearers


def record(vault: Vault, people: Collection[Person]) -> None:
    """Index those of the people who are new, or whose addresses or former owners have changed."""
    current = _select_current(_read(vault, (person.normalized_id for person in people)))
    under_other_names: dict[str, list[Names]] = {}
    under_ids: dict[str, list[Names]] = {}
    for person in people:
        indexed = current.get(person.normalized_id)
        addresses = frozenset(map(owner_spellings.normalize, (*person.addresses, *person.former_addresses)))
        names = Names(person.id, addresses, frozenset(map(owner_spellings.normalize, person.former_owners)))
        if names == indexed:
            continue
        under_ids[person.normalized_id] = [names]
        for name in names.other_names.difference(indexed.other_names if indexed else ()):
            under_other_names.setdefault(name, []).append(names)

    _append(vault, under_other_names)
    _append(vault, under_ids)  # last, so that the next run repeats an interrupted update


def parse(content: bytes) -> Names | None:
    """Return the names in a note, or None if it is damaged."""
    try:
        note = canonical.load_object(content, _FORMAT, _FIELDS)
    except FormatError:
        return None
    if not all(isinstance(name, str) for name in note["addresses"] + note["former_owners"]):
        return None
    return Names(note["id"], frozenset(note["addresses"]), frozenset(note["former_owners"]), note["created"])


def _read(vault: Vault, names: Iterable[str]) -> dict[str, list[Names | None]]:
    series = numbered.read(vault, _build_path, names)
    return {name: [parse(content) for content in contents] for name, contents in series.items()}


def _select_current(series: Mapping[str, Sequence[Names | None]]) -> dict[str, Names]:
    """Return each person's newest note by normalized ID. It may not be the last: a merge can append older ones."""
    current = {}
    for name, found in series.items():
        own = [note for note in found if note and note.normalized_id == name]
        if own:
            current[name] = max(reversed(own), key=lambda note: note.created)
    return current


def _append(vault: Vault, additions: Mapping[str, Sequence[Names]]) -> None:
    """Append these notes to each name's series, in bulk writes of at most one note per series."""
    for position in range(max(map(len, additions.values()), default=0)):
        contents = {name: _encode(added[position]) for name, added in additions.items() if position < len(added)}
        numbered.add(vault, _build_path, contents)


def _encode(names: Names) -> Callable[[int], bytes]:
    note = {
        "format": _FORMAT,
        "created": times.format_time(times.now()),
        "id": names.id,
        "addresses": sorted(names.addresses),
        "former_owners": sorted(names.former_owners),
    }
    return lambda _number: canonical.dumps(note)


def _build_path(name: str, number: int) -> str:
    return paths.person_name(notes.hash_host(name), number)
