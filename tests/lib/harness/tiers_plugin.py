# SPDX-License-Identifier: GPL-3.0-or-later

"""Assign every test to exactly one tier, and select tiers with ``--tier``.

Tests below tests/unit are ``quick``, and all others are ``system``. The markers ``system`` and ``full`` move a file, a
test or one of its cases to a later tier, never to an earlier one. With ``except_first=N``, a marker does not apply to
the first N cases of a parametrized test, so that the earlier tier keeps a sample of a matrix.
"""

from __future__ import annotations

from collections import Counter

import pytest

#: In the order of ``make test``, ``make test-system`` and ``make test-all``.
TIERS = ("quick", "system", "full")


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option ``--tier``."""
    parser.addoption("--tier", action="append", choices=TIERS, help="run only this tier (repeatable; default: all)")


def pytest_configure(config: pytest.Config) -> None:
    """Register the markers."""
    config.addinivalue_line("markers", "system(except_first=0): too slow for `make test`, or needs conda-forge")
    config.addinivalue_line("markers", "full(except_first=0): only `make test-all` runs it")


def find_tier(item: pytest.Item, case_number: int) -> str:
    """Return the tier of a test. ``case_number`` is its position among the cases of its function, from 1."""
    for tier in ("full", "system"):
        for marker in item.iter_markers(tier):
            if case_number > marker.kwargs.get("except_first", 0):
                return tier
    is_unit_test = item.path.is_relative_to(item.config.rootpath / "tests/unit")
    return "quick" if is_unit_test else "system"


@pytest.hookimpl(tryfirst=True)  # before -k removes cases, which would renumber the others
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests of other tiers."""
    wanted = config.getoption("tier") or TIERS
    case_counts: Counter[str] = Counter()
    selected = []
    deselected = []
    for item in items:
        function = item.nodeid.partition("[")[0]
        case_counts[function] += 1
        if find_tier(item, case_counts[function]) in wanted:
            selected.append(item)
        else:
            deselected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected
