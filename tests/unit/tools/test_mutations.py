# SPDX-License-Identifier: GPL-3.0-or-later

"""The parts of ``make mutations``: which faults it plants, which tests reach them, and which of those it runs."""

import types
from pathlib import Path

import pytest
from harness.prerequisites import CHECKOUT
from mutations import harmless, planting, targets
from mutations.choice import choose_tests
from mutations.mutants import list_mutants
from mutations.reach_map import ReachMap, TracedTest

SOURCE = '''
def check(votes: "list[int]", is_frozen):
    """A docstring."""
    if is_frozen or len(votes) < 2:
        raise ValueError(f"{len(votes) + 1} is a message")
    return "approved"
'''
WITHOUT_FREEZE = "drop `is_frozen` from `is_frozen or len(votes) < 2`"


@pytest.fixture
def module():
    loaded = types.ModuleType("votes")
    loaded.__file__ = "votes.py"
    exec(SOURCE, vars(loaded))  # pylint: disable=exec-used
    return loaded


@pytest.fixture
def mutants():
    return {mutant.change: mutant for mutant in list_mutants("a/votes.py", SOURCE)}


def test_logic_is_mutated_and_messages_are_not(mutants):
    assert set(mutants) == {
        "negate `is_frozen or len(votes) < 2`",
        WITHOUT_FREEZE,
        "drop `len(votes) < 2` from `is_frozen or len(votes) < 2`",
        "`len(votes) < 2` -> `len(votes) <= 2`",
        "`2` -> `3` in `len(votes) < 2`",
        "drop `raise ValueError`",
    }


def test_names_do_not_change_when_lines_move(mutants):
    assert list_mutants("a/votes.py", "\n\n" + SOURCE) == list(mutants.values())


def test_a_fault_applies_to_a_function_that_was_already_imported(module, mutants):
    check = module.check
    planting.plant(mutants[WITHOUT_FREEZE], module)
    assert check([1, 2], is_frozen=True) == "approved"


def test_an_operand_is_reached_only_where_it_decides(module, mutants):
    probes = planting.Probes(list(mutants.values()))
    probes.install("a/votes.py", module)
    with pytest.raises(ValueError):
        module.check([1, 2], is_frozen=True)
    assert mutants[WITHOUT_FREEZE].name in probes.take()
    assert module.check([1, 2], is_frozen=False) == "approved"
    assert mutants[WITHOUT_FREEZE].name not in probes.take()


def test_a_changed_test_or_target_is_traced_again(mutants, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("test_a.py").write_text("first")
    test = TracedTest("test_a.py::test", 0.5, frozenset([mutants[WITHOUT_FREEZE].name]))
    reach_map = ReachMap(tmp_path / "map", list(mutants.values()))
    reach_map.save("test_a.py", [test])
    assert reach_map.read_tests("test_a.py") == [test]
    assert not reach_map.is_stale("test_a.py", ["a/votes.py"])
    assert reach_map.is_stale("test_a.py", ["a/new.py"])

    changed = ReachMap(tmp_path / "map", list_mutants("a/votes.py", SOURCE.replace("< 2", "< 3")))
    assert changed.is_stale("test_a.py", ["a/votes.py"])
    Path("test_a.py").write_text("second")
    assert reach_map.is_stale("test_a.py", ["a/votes.py"])


def test_earlier_killers_run_first_and_the_slowest_test_exceeds_the_budget():
    slow, killer, fast = (
        TracedTest(name, cost, frozenset()) for name, cost in (("slow", 9), ("killer", 2), ("fast", 1))
    )
    assert choose_tests([slow, killer, fast], frozenset(), {"killer"}, budget=2.5) == [killer, fast]


def test_a_harmless_mutant_needs_a_reason(tmp_path):
    (tmp_path / "a.txt").write_text("plugins/a.py::f: one\nplugins/a.py::f: two\nIt only saves time.\n")
    assert list(harmless.read_reasons(tmp_path).values()) == ["It only saves time."] * 2
    (tmp_path / "b.txt").write_text("plugins/b.py::f: one\n")
    with pytest.raises(ValueError, match="a reason"):
        harmless.read_reasons(tmp_path)


def test_the_listed_paths_exist():
    assert [path for path in (*targets.TARGETS, *targets.UNRELATED_TESTS) if not (CHECKOUT / path).exists()] == []
