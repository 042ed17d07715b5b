# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Match the key locations that receipts and notes store with those that a task declares, however they are spelled.

Locations are stored as they were declared, and match if their ``KeyLocation.identity`` is equal. A host may have two
tokens with one label, which only their libraries or serial numbers distinguish. So a stored location matches at most
one declared location: that with the same text, or else the most similar one.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from .location import KeyLocation


def match(declared: Iterable[str], stored: Collection[str]) -> dict[str, str]:
    """Return the stored location of each declared one that has any.

    Args:
        declared: All locations that the caller knows, so that none is matched with another's entry.
        stored: In their normal form, oldest first.
    """
    matches = {}
    unmatched: dict[str, list[KeyLocation]] = {}
    for text in declared:
        location = KeyLocation.parse(text)
        if location.normal_form in stored:
            matches[text] = location.normal_form
        elif location.file is None:  # a path has only one normal form
            unmatched.setdefault(location.identity, []).append(location)
    if not unmatched:
        return matches

    pairs = []
    for text in reversed(list(stored)):
        entry = KeyLocation.parse(text)
        for location in unmatched.get(entry.identity, ()):
            if not _are_successors_of_two_keys(location, entry, stored):
                pairs.append((location, entry))

    taken = set(matches.values())
    for location, entry in sorted(pairs, key=lambda pair: _compare_hints(*pair), reverse=True):
        if location.text not in matches and entry.text not in taken:
            matches[location.text] = entry.text
            taken.add(entry.text)
    return matches


def _are_successors_of_two_keys(first: KeyLocation, second: KeyLocation, stored: Collection[str]) -> bool:
    """Return whether both locations are those of successors, whose keys in use are stored separately."""
    if not first.is_successor:
        return False
    bases = {first.without_rotation_suffix, second.without_rotation_suffix}
    return len(bases) == 2 and all(base in stored for base in bases)


def choose(text: str, candidates: Iterable[str]) -> str | None:
    """Return the candidate that has the location's identity and is most similar to it, or None."""
    location = KeyLocation.parse(text)
    identity = location.identity
    same = [other for other in map(KeyLocation.parse, candidates) if other.identity == identity]
    if not same:
        return None
    return max(same, key=lambda other: (other.text == text, _compare_hints(location, other))).text


def find_equivalent(text: str, candidates: Iterable[str]) -> str | None:
    """Return the candidate that differs from a location only in spelling, and so may share its PIN; or None."""
    chosen = choose(text, candidates)
    if chosen is None or KeyLocation.parse(chosen).hints != KeyLocation.parse(text).hints:
        return None
    return chosen


def reach_through(text: str, declared: Iterable[str]) -> str | None:
    """Return a stored location as the declared keys of its store reach it; None if there is none.

    A location that is not a path states which library to load and which file has the PIN. Only declared keys may.
    """
    location = KeyLocation.parse(text)
    if location.file is not None:
        return text
    store = location.store_identity
    neighbours = [other for other in map(KeyLocation.parse, declared) if other.store_identity == store]
    if not neighbours:
        return None

    in_use = KeyLocation.parse(location.without_rotation_suffix).identity
    nearest = max(neighbours, key=lambda other: (other.identity == in_use, _compare_hints(location, other)))
    kind = location.kind
    if kind.can_rename(text) and kind.can_rename(nearest.text):
        return kind.with_name(nearest.text, kind.get_name(text))
    return kind.with_access_of(text, nearest.text)


def _compare_hints(first: KeyLocation, second: KeyLocation) -> list[bool]:
    """Return a value that is greater the more two locations have in common."""
    return [one == other for one, other in zip(first.hints, second.hints)]
