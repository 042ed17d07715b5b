# SPDX-License-Identifier: GPL-3.0-or-later

"""Which unit tests reach which mutants: one JSON file for each file of tests.

The files have only relative paths and digests, so they can be copied to another checkout.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from mutations.mutants import Mutant


@dataclass(frozen=True)
class TracedTest:
    """A test that passes, its CPU time, and the names of the mutants that it reaches."""

    node_id: str
    seconds: float
    reached: frozenset[str]

    @property
    def file(self) -> str:
        """The path of the test's file."""
        return self.node_id.partition("::")[0]


class ReachMap:
    """The map in a directory, for today's mutants."""

    def __init__(self, directory: Path, mutants: Sequence[Mutant]) -> None:
        self._directory = directory
        names_by_path: dict[str, list[str]] = {}
        for mutant in mutants:
            names_by_path.setdefault(mutant.path, []).append(mutant.name)
        self._digests = {path: _hash("\n".join(sorted(names))) for path, names in names_by_path.items()}

    def save(self, file: str, tests: Sequence[TracedTest]) -> None:
        """Replace what is known about a file of tests."""
        names = sorted({name for test in tests for name in test.reached})
        numbers = {name: number for number, name in enumerate(names)}
        rows = [[test.node_id, round(test.seconds, 3), sorted(map(numbers.get, test.reached))] for test in tests]
        entry = {"digest": _hash(Path(file).read_text()), "targets": self._digests, "mutants": names, "tests": rows}
        path = self._directory / f"{file}.json"
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_suffix(".draft")
        draft.write_text(json.dumps(entry))
        draft.replace(path)

    def read_tests(self, file: str) -> list[TracedTest]:
        """Return the tests of a file that reach any mutant."""
        entry = self._read(file)
        if entry is None:
            return []
        tests = []
        for node_id, seconds, numbers in entry["tests"]:
            tests.append(TracedTest(node_id, seconds, frozenset(entry["mutants"][number] for number in numbers)))
        return tests

    def is_stale(self, file: str, targets: Collection[str]) -> bool:
        """Return whether a file of tests must be traced: it is new or changed, or it may reach a changed target.

        A new target is taken to be reached by the tests that reach the known ones in its directory, or else by all.
        """
        entry = self._read(file)
        if entry is None or entry["digest"] != _hash(Path(file).read_text()):
            return True
        known = entry["targets"]
        reached = {name.partition("::")[0] for name in entry["mutants"]}
        for target in targets:
            if target not in known:
                siblings = {other for other in known if os.path.dirname(other) == os.path.dirname(target)}
                if not siblings or siblings & reached:
                    return True
            elif target in reached and known[target] != self._digests[target]:
                return True
        return False

    def _read(self, file: str) -> dict[str, Any] | None:
        """Return the entry of a file of tests, or None."""
        path = self._directory / f"{file}.json"
        return json.loads(path.read_text()) if path.exists() else None


def _hash(text: str) -> str:
    """Return the SHA-256 digest of a text."""
    return hashlib.sha256(text.encode()).hexdigest()
