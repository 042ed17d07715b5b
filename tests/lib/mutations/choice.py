# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the tests for a mutant. Thousands reach some lines, so the likeliest to fail run first, within a budget."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence

from mutations.reach_map import TracedTest


def choose_tests(
    reaching: Sequence[TracedTest], neighbours: frozenset[str], killers: Collection[str], budget: float
) -> list[TracedTest]:
    """Return the tests to run, in their order.

    Args:
        reaching: The tests that reach the mutant.
        neighbours: The names of the mutants in the same file. Tests that reach the same ones take a similar path.
        killers: The IDs of the tests that have killed one of those.
        budget: The CPU seconds after which no further test is added.
    """
    # The cheapest test of each path and file comes before the second cheapest of any.
    similar_tests: Counter[object] = Counter()
    ranks = {}
    for test in sorted(reaching, key=lambda test: test.seconds):
        path = test.reached & neighbours
        similar_tests[path] += 1
        similar_tests[path, test.file] += 1
        repetitions = similar_tests[path, test.file] * similar_tests[path] ** 0.5
        ranks[test.node_id] = (test.node_id not in killers, repetitions * (test.seconds + 0.02))

    # Tests of one file run together, so that they share its fixtures.
    chosen: dict[tuple[bool, str], list[TracedTest]] = {}
    seconds = 0.0
    for test in sorted(reaching, key=lambda test: ranks[test.node_id]):
        if seconds > budget:
            break
        chosen.setdefault((test.node_id in killers, test.file), []).append(test)
        seconds += test.seconds
    return [test for tests in chosen.values() for test in tests]
