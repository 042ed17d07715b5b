# SPDX-License-Identifier: GPL-3.0-or-later

"""The pytest plugin that tries each mutant in a fork, until a test fails."""

from __future__ import annotations

import contextlib
import os
import signal
import tempfile
import traceback
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

import pytest

from mutations import planting
from mutations.choice import choose_tests
from mutations.mutants import Mutant
from mutations.reach_map import TracedTest
from mutations.tracing import read_cpu_seconds

#: A test that needs this much more CPU time than it did without the fault is in an endless loop.
_SPARE_CPU_SECONDS = 30
#: A test that takes this long waits for something that never happens.
_HANG_SECONDS = 300


@dataclass(frozen=True)
class Outcome:
    """The result of one mutant. ``killer`` is the ID of the test that failed, or None for a survivor."""

    mutant: Mutant
    killer: str | None
    chosen_tests: int
    reaching_tests: int
    cpu_seconds: float


class Trials:
    """Replaces pytest's loop over the tests. No test runs in the process that collects them."""

    def __init__(
        self,
        reaching: Mapping[Mutant, Sequence[TracedTest]],
        neighbours: Mapping[str, frozenset[str]],
        budget: float,
        report: Callable[[Outcome], None],
    ) -> None:
        self._reaching = reaching
        self._neighbours = neighbours
        self._budget = budget
        self._report = report
        self._items: dict[str, pytest.Item] = {}
        self._killers: dict[str, set[str]] = defaultdict(set)
        self._passes_alone: dict[str, bool] = {}

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self) -> tuple[str, str, str]:
        """Print nothing for a test."""
        return "", "", ""

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        """Try every mutant."""
        if session.testsfailed:
            raise session.Failed("the tests cannot be collected")
        self._items = {item.nodeid: item for item in session.items}
        for mutant in self._reaching:
            planting.import_target(mutant.path)
            self._report(self._try(mutant))
        return True

    def _try(self, mutant: Mutant) -> Outcome:
        """Run a mutant's tests. A failure counts only if that test passes without the fault."""
        start = read_cpu_seconds()
        killers = self._killers[mutant.path]
        while True:
            reaching = [test for test in self._reaching[mutant] if self._is_usable(test)]
            tests = choose_tests(reaching, self._neighbours[mutant.path], killers, self._budget)
            failed = self._find_failure(tests, mutant) if tests else None
            if failed is None:
                return Outcome(mutant, None, len(tests), len(reaching), read_cpu_seconds() - start)

            if failed.node_id not in self._passes_alone:
                self._passes_alone[failed.node_id] = self._find_failure([failed], None) is None
            if self._passes_alone[failed.node_id]:
                killers.add(failed.node_id)
                return Outcome(mutant, failed.node_id, len(tests), len(reaching), read_cpu_seconds() - start)
            print(f"Left out, because it also fails without a fault: {failed.node_id}", flush=True)

    def _is_usable(self, test: TracedTest) -> bool:
        """Return whether a test still exists, and is not known to fail without a fault."""
        return test.node_id in self._items and self._passes_alone.get(test.node_id, True)

    def _find_failure(self, tests: Sequence[TracedTest], mutant: Mutant | None) -> TracedTest | None:
        """Run tests in a fork; return the first that fails, hangs or crashes, or None."""
        with tempfile.TemporaryFile(buffering=0) as progress:
            child = os.fork()
            if child == 0:
                try:
                    os.setpgid(0, 0)
                    os._exit(self._run(tests, mutant, progress.fileno()))
                except BaseException:  # noqa: BLE001  # the fork must never return into the loop over the mutants
                    traceback.print_exc()
                    os._exit(2)
            try:
                status = os.waitpid(child, 0)[1]
            finally:
                with contextlib.suppress(ProcessLookupError):  # nothing that a test started is left
                    os.killpg(child, signal.SIGKILL)
            started_tests = progress.tell()
        if not started_tests:
            raise RuntimeError(f"the fault cannot be planted: {mutant}")
        return tests[started_tests - 1] if status else None

    def _run(self, tests: Sequence[TracedTest], mutant: Mutant | None, progress: int) -> int:
        """In the fork: plant the fault, and write a byte to ``progress`` before each test. Return the exit status."""
        if mutant:
            planting.plant(mutant, planting.import_target(mutant.path))
        items = [self._items[test.node_id] for test in tests]
        for test, item, next_item in zip(tests, items, [*items[1:], None]):
            os.write(progress, b".")
            signal.setitimer(signal.ITIMER_PROF, test.seconds + _SPARE_CPU_SECONDS)
            signal.alarm(_HANG_SECONDS)
            item.ihook.pytest_runtest_protocol(item=item, nextitem=next_item)
            if item.session.testsfailed:
                return 1
        return 0
