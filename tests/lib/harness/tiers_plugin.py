# SPDX-License-Identifier: GPL-3.0-or-later

"""Assign every test to exactly one tier, and select tiers with ``--tier``.

- ``quick`` has as many cases of each unit test as fit into its budget, by the recorded durations. A test that is not
  recorded is cheap or new, and has all its cases here. So has a test with the marker ``guard``.
- ``system`` has the other cases of unit tests, those that need a download, and the integration tests.
- ``full`` has what carries that marker. With ``except_first=N``, the marker leaves out the first N cases.
"""

from __future__ import annotations

from collections import Counter

import pytest

from harness import durations, prerequisites

#: In the order of ``make test``, ``make test-system`` and ``make test-all``.
TIERS = ("quick", "system", "full")


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options ``--tier`` and ``--record-durations``."""
    parser.addoption("--tier", action="append", choices=TIERS, help="run only this tier (repeatable; default: all)")
    parser.addoption("--record-durations", action="store_true", help="update tests/durations.txt for the tests run")


def pytest_configure(config: pytest.Config) -> None:
    """Register the markers, and the recorder if it is wanted."""
    config.addinivalue_line("markers", "guard: `make test` runs it, however long it takes")
    config.addinivalue_line("markers", "full(except_first=0): only `make test-all` runs it")
    if config.getoption("record_durations"):
        config.pluginmanager.register(durations.Recorder())


def find_tier(item: pytest.Item, case_number: int, seconds_per_case: float) -> str:
    """Return the tier of a case. ``case_number`` is its position among the cases of its function, from 1."""
    if any(case_number > marker.kwargs.get("except_first", 0) for marker in item.iter_markers("full")):
        return "full"
    if not item.path.is_relative_to(item.config.rootpath / "tests/unit") or _needs_download(item):
        return "system"
    if item.get_closest_marker("guard") or case_number * seconds_per_case <= durations.BUDGET:
        return "quick"
    return "system"


def _needs_download(item: pytest.Item) -> bool:
    return any(any(map(prerequisites.is_downloaded, marker.args)) for marker in item.iter_markers("needs"))


@pytest.hookimpl(tryfirst=True)  # before -k removes cases, which would renumber the others
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests of other tiers."""
    wanted = config.getoption("tier") or TIERS
    recorded = durations.read_durations(config.rootpath)
    case_counts: Counter[str] = Counter()
    selected = []
    deselected = []
    for item in items:
        function = item.nodeid.partition("[")[0]
        case_counts[function] += 1
        seconds_per_case = recorded.get(durations.name_test(function), 0.0)
        if find_tier(item, case_counts[function], seconds_per_case) in wanted:
            selected.append(item)
        else:
            deselected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected
