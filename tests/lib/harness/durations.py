# SPDX-License-Identifier: GPL-3.0-or-later

"""Record in tests/durations.txt which unit tests exceed their budget in ``make test``, and read that file.

A test is named by its file's name and its function, without the directory, so a file can move. A run replaces the
entries of the tests that it has run, and drops those of tests that no longer exist.
"""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path

import pytest

#: The seconds that all cases of one test function may take in ``make test``.
BUDGET = 0.1

_FILE = "tests/durations.txt"
_HEADER = "# Written by `make durations`: the seconds for one case of each unit test that exceeds its budget.\n"


def name_test(node_id: str) -> str:
    """Return the name under which a case's function is recorded."""
    path, *_classes, function = node_id.partition("[")[0].split("::")
    return f"{Path(path).name}::{function}"


def read_durations(checkout: Path) -> dict[str, float]:
    """Return the mean seconds for one case of each recorded test."""
    lines = (checkout / _FILE).read_text(encoding="utf-8").splitlines()
    entries = [line.split() for line in lines if not line.startswith("#")]
    return {name: float(seconds) for name, seconds in entries}


def update_durations(checkout: Path, measured: dict[str, list[float]]) -> None:
    """Store the tests that exceed the budget, given the seconds of each of their cases."""
    unmeasured = _list_tests(checkout) - measured.keys()
    durations = {name: seconds for name, seconds in read_durations(checkout).items() if name in unmeasured}
    for name, cases in measured.items():
        if sum(cases) > BUDGET:
            durations[name] = sum(cases) / len(cases)
    lines = [f"{name} {seconds:.4f}\n" for name, seconds in durations.items()]
    (checkout / _FILE).write_text(_HEADER + "".join(sorted(lines)), encoding="utf-8")


def _list_tests(checkout: Path) -> set[str]:
    """Return the names of all unit tests that exist."""
    names = set()
    for path in checkout.glob("tests/unit/**/test_*.py"):
        functions = re.findall(r"def (test_\w+)", path.read_text(encoding="utf-8"))
        names.update(f"{path.name}::{function}" for function in functions)
    return names


def _read_clock() -> float:
    """Return a time in seconds that stands still while this thread waits for a processor, as on a busy machine."""
    _running, waiting, _slices = Path("/proc/thread-self/schedstat").read_text().split()
    return time.monotonic() - int(waiting) / 1e9


class Recorder:
    """The pytest plugin that measures each case, and updates the file unless the run is interrupted.

    A case is charged for its module's shared fixtures, whichever case has built them, because it may be the only one
    that stays in ``make test``. The session's fixtures are free.
    """

    def __init__(self) -> None:
        self._started = 0.0
        self._fixture_seconds: dict[str, float] = {}
        self._measured: dict[str, list[float]] = defaultdict(list)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        self._started = _read_clock()

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef) -> Generator[None, object, object]:
        if fixturedef.scope == "function":
            return (yield)
        started = _read_clock()
        value = yield
        seconds = _read_clock() - started
        self._started += seconds
        self._fixture_seconds[fixturedef.argname] = 0.0 if fixturedef.scope == "session" else seconds
        return value

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Put the case's seconds into its report, which a worker sends to the main process."""
        report = yield
        shared = sum(self._fixture_seconds.get(name, 0.0) for name in item.fixturenames)
        report.charged_seconds = _read_clock() - self._started + shared
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call":
            self._measured[name_test(report.nodeid)].append(report.charged_seconds)

    def pytest_sessionfinish(self, session: pytest.Session, exitstatus: int) -> None:
        is_complete = exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED)
        if is_complete and not hasattr(session.config, "workerinput"):
            update_durations(session.config.rootpath, self._measured)
