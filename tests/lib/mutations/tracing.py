# SPDX-License-Identifier: GPL-3.0-or-later

"""The pytest plugin that finds out which mutants each test reaches, and what the test costs."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Generator, Sequence

import pytest

from mutations import planting
from mutations.mutants import Mutant
from mutations.reach_map import ReachMap, TracedTest


def read_cpu_seconds() -> float:
    """Return the CPU time of this process and its ended children, which a busy machine does not change."""
    return sum(os.times()[:4])


class Tracer:
    """Saves each file of tests in the map when its last test ends, so an interrupted run is not lost."""

    def __init__(self, mutants: Sequence[Mutant], reach_map: ReachMap, files: Sequence[str]) -> None:
        self._mutants = mutants
        self._map = reach_map
        self._files = files
        self._probes = planting.Probes(mutants)
        self._reached: set[str] = set()
        self._reached_by_fixture: dict[str, set[str]] = defaultdict(set)
        self._has_passed = True
        self._tests: list[TracedTest] = []

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        """Install the probes, and save the files that have no unit test."""
        for path in {mutant.path for mutant in self._mutants}:
            self._probes.install(path, planting.import_target(path))
        if not session.testsfailed:
            for file in set(self._files) - {item.nodeid.partition("::")[0] for item in session.items}:
                self._map.save(file, [])

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef) -> Generator[None, object, object]:
        """Remember what a shared fixture reaches, for the later tests that use it."""
        if fixturedef.scope == "function":
            return (yield)
        self._reached |= self._probes.take()
        value = yield
        self._reached_by_fixture[fixturedef.argname] = self._probes.take()
        return value

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Note a failed or skipped test, which can show nothing about a fault."""
        if not report.passed:
            self._has_passed = False

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None, bool, bool]:
        """Trace one test."""
        self._reached = set()
        self._has_passed = True
        start = read_cpu_seconds()
        result = yield
        self._reached |= self._probes.take()
        for name in item.fixturenames:
            self._reached |= self._reached_by_fixture[name]
        if self._has_passed and self._reached:
            self._tests.append(TracedTest(item.nodeid, read_cpu_seconds() - start, frozenset(self._reached)))

        if nextitem is None or nextitem.path != item.path:
            self._map.save(item.nodeid.partition("::")[0], self._tests)
            self._tests = []
        return result
