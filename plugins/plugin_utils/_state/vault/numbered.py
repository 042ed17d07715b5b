# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and extend series of numbered vault objects (record revisions, freezes, approvals), many series at once.

A series starts at 1, and readers continue until a number is missing. A writer claims a number by creating its object,
so two writers never share a number and nothing is overwritten. The number of a destroyed object stays taken and ends
the series. Adding an object after it is refused, because no reader would find that object.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import nullcontext
from itertools import chain, count, takewhile

from ....module_utils._base.errors import DestroyedRefused
from ....module_utils._base.formats.names import join_first
from .contract import Vault

#: Returns an object's path, given the name of its series and its number.
PathBuilder = Callable[[str, int], str]
#: The number of large objects that are read in one call.
_BATCH_SIZE = 4
#: The most numbers of one series that are tried in one round.
_MAX_WINDOW = 64


def read(
    vault: Vault, path_of: PathBuilder, names: Iterable[str], starts: Mapping[str, int] | None = None
) -> dict[str, list[bytes]]:
    """Read several series of vault objects that are numbered 1, 2, ...; return each series' contents by its name.

    ``path_of`` builds an object's path from a series name and a number. A series ends at its first missing number, so
    one that does not exist has an empty list. To save requests, all series are read together.

    Args:
        starts: By series name, the first number to read. The default is 1.
    """
    first_numbers = starts or {}
    series: dict[str, list[bytes]] = {name: [] for name in names}
    unfinished = set(series)
    windows = _iterate_windows()
    while unfinished:
        window = next(windows)
        paths_by_name = {}
        for name in unfinished:
            start = first_numbers.get(name, 1) + len(series[name])
            paths_by_name[name] = [path_of(name, number) for number in range(start, start + window)]
        objects = vault.read(chain.from_iterable(paths_by_name.values()))

        for name, paths in paths_by_name.items():
            for path in paths:
                if path not in objects:
                    unfinished.discard(name)
                    break
                series[name].append(objects[path])
    return series


def _iterate_windows() -> Iterator[int]:
    """Yield how many numbers each round tries. Most series are short, and each number past the end costs a request."""
    tried = 0
    while True:
        window = min(max(tried // 4, 1), _MAX_WINDOW)
        yield window
        tried += window


def find_ends(vault: Vault, path_of: PathBuilder, names: Iterable[str]) -> dict[str, int]:
    """Return the last number of each series by its name, or 0 if it is empty, by probing O(log n) numbers of each.

    Use this only for series whose objects are never destroyed: the search may skip a gap.
    """
    existing = dict.fromkeys(names, 0)
    missing: dict[str, int] = {}
    probes = dict.fromkeys(existing, 1)
    while probes:
        names_by_path = {path_of(name, number): name for name, number in probes.items()}
        found = vault.exists(names_by_path)
        for path, name in names_by_path.items():
            number = probes.pop(name)
            if path in found:
                existing[name] = number
            else:
                missing[name] = number

            if name not in missing:
                probes[name] = number * 2
            elif missing[name] - existing[name] > 1:
                probes[name] = (existing[name] + missing[name]) // 2
    return existing


def read_last(vault: Vault, path_of: PathBuilder, names: Iterable[str]) -> dict[str, bytes]:
    """Return the last object of each series that has one, by series name. The condition of ``find_ends`` applies."""
    ends = find_ends(vault, path_of, names)
    names_by_path = {path_of(name, end): name for name, end in ends.items() if end}
    return {names_by_path[path]: content for path, content in vault.read(names_by_path).items()}


def read_backward(
    vault: Vault, path_of: PathBuilder, names: Iterable[str], is_too_old: Callable[[bytes], bool]
) -> dict[str, list[bytes]]:
    """Return the objects of each series that follow its last one that is too old, oldest first, by series name.

    The condition of ``find_ends`` applies.
    """
    ends = find_ends(vault, path_of, names)
    newest_first: dict[str, list[bytes]] = {name: [] for name in ends}
    unread = {name: end for name, end in ends.items() if end}
    window = 1
    while unread:
        paths_by_name = {}
        for name, end in unread.items():
            paths_by_name[name] = [path_of(name, number) for number in range(end, max(end - window, 0), -1)]
        objects = vault.read(chain.from_iterable(paths_by_name.values()))

        for name, paths in paths_by_name.items():
            contents = [objects[path] for path in paths if path in objects]
            recent = list(takewhile(lambda content: not is_too_old(content), contents))
            newest_first[name] += recent
            unread[name] -= len(paths)
            if len(recent) < len(contents) or not unread[name]:
                del unread[name]
        window = min(window * 2, _MAX_WINDOW)
    return {name: contents[::-1] for name, contents in newest_first.items()}


def walk(vault: Vault, path_of: Callable[[int], str]) -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of the vault objects ``path_of(1)``, ``path_of(2)``, ... until one is missing.

    Only a few are read at a time, because they may be large.
    """
    for start in count(1, _BATCH_SIZE):
        paths = [path_of(number) for number in range(start, start + _BATCH_SIZE)]
        objects = vault.read(paths)
        for path in paths:
            if path not in objects:
                return
            yield path, objects[path]


def count_shared(first: Iterable[bytes], second: Iterable[bytes]) -> int:
    """Return the number of objects with which two series begin alike."""
    return sum(takewhile(bool, map(operator.eq, first, second)))


def add(
    vault: Vault, path_of: PathBuilder, contents: Mapping[str, Callable[[int], bytes]], start: int = 1
) -> dict[str, int]:
    """Append one object to each of several series of numbered vault objects, and return the new numbers by series.

    Args:
        path_of: Builds an object's path from a series name and a number.
        contents: By series name, a function that builds the object's content from its number.
        start: The first number to try. The caller must know that all lower numbers are taken.

    Raises:
        DestroyedRefused: A series ends with a destroyed object. The objects of the other series were added.
    """
    assigned: dict[str, int] = {}
    destroyed: list[str] = []
    pending = dict.fromkeys(contents, start)
    is_contended = False
    while pending:
        with vault.take_turn(path_of(min(pending), 1)) if is_contended else nullcontext():
            numbers = _find_first_free_numbers(vault, path_of, pending)
            names_by_path = {path_of(name, number): name for name, number in numbers.items()}
            objects = {}
            for path, name in names_by_path.items():
                build_content = contents[name]
                objects[path] = build_content(numbers[name])
            created = vault.create(objects)

        for path in created:
            name = names_by_path[path]
            assigned[name] = numbers[name]

        taken = [path for path in names_by_path if path not in created]
        existing = vault.exists(taken)
        destroyed += [path for path in taken if path not in existing]

        # Another writer claimed these numbers first, so continue with the next ones, and take turns.
        is_contended = True
        pending = {}
        for path in existing:
            name = names_by_path[path]
            pending[name] = numbers[name] + 1

    if destroyed:
        examples = join_first(sorted(destroyed), 5)
        raise DestroyedRefused(
            f"{examples}: destroyed under dual control, and a destroyed key cannot be "
            "archived again; generate a new key. If no decision destroyed it, the vault server deleted it: see "
            "docs/reference/vault.md to restore it"
        )
    return assigned


def _find_first_free_numbers(vault: Vault, path_of: PathBuilder, starts: Mapping[str, int]) -> dict[str, int]:
    """Return, by name, the first number from ``starts[name]`` on with no vault object at ``path_of(name, number)``."""
    free: dict[str, int] = {}
    pending = dict(starts)
    windows = _iterate_windows()
    while pending:
        window = next(windows)
        candidates = []
        for name, start in pending.items():
            for number in range(start, start + window):
                candidates.append(path_of(name, number))
        existing = vault.exists(candidates)

        next_starts = {}
        for name, start in pending.items():
            missing = [number for number in range(start, start + window) if path_of(name, number) not in existing]
            if missing:
                free[name] = missing[0]
            else:
                next_starts[name] = start + window
        pending = next_starts
    return free
