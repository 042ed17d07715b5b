# SPDX-License-Identifier: GPL-3.0-or-later

"""The command of ``make mutations``: draw a sample, update the map, try each mutant, and list the survivors."""

from __future__ import annotations

import argparse
import multiprocessing
import random
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import pytest

from mutations import harmless, targets
from mutations.mutants import Mutant, list_mutants
from mutations.reach_map import ReachMap
from mutations.tracing import Tracer
from mutations.trials import Outcome, Trials

_MAP = Path(".build/mutations/map")
_TOLERATED_SHARE = 5 / 150
_TIERS = ("--tier=quick", "--tier=system")


def parse_arguments() -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(prog="python -m mutations", description=__doc__)
    parser.add_argument("--seed", required=True)
    parser.add_argument("--sample", default="150", help="the number of mutants, or 'all'")
    parser.add_argument("--only", nargs="+", default=[""], help="parts of the mutants' names, such as a file's name")
    parser.add_argument("--repeat", type=Path, help="try only the survivors in this output of an earlier run")
    parser.add_argument("--tests", nargs="+", default=[""], help="parts of the paths of the test files to use")
    parser.add_argument("--budget", type=float, default=20, help="CPU seconds of tests for one mutant, or 'inf'")
    return parser.parse_args()


def draw_sample(population: Sequence[Mutant], arguments: argparse.Namespace) -> list[Mutant]:
    """Return the mutants to try, in the order of the source."""
    candidates = [mutant for mutant in population if any(part in mutant.name for part in arguments.only)]
    if arguments.repeat:
        lines = {line.strip() for line in arguments.repeat.read_text().splitlines()}
        return [mutant for mutant in candidates if mutant.name in lines]
    if arguments.sample == "all":
        return candidates
    drawn = set(random.Random(arguments.seed).sample(candidates, min(int(arguments.sample), len(candidates))))
    return [mutant for mutant in candidates if mutant in drawn]


def list_test_files(parts: Sequence[str]) -> list[str]:
    """Return the files whose tests may notice a fault, and whose paths contain one of these parts."""
    paths = sorted(Path("tests/unit").rglob("test_*.py"))
    related = [str(path) for path in paths if not any(map(path.is_relative_to, targets.UNRELATED_TESTS))]
    return [file for file in related if any(part in file for part in parts)]


def update_map(
    reach_map: ReachMap, test_files: Sequence[str], population: Sequence[Mutant], sample: Sequence[Mutant]
) -> None:
    """Trace the files of tests that are stale for this sample. A fork does it, so that no probe stays behind."""
    paths = {mutant.path for mutant in sample}
    stale = [file for file in test_files if reach_map.is_stale(file, paths)]
    if not stale:
        return
    print(f"Tracing {len(stale)} files of tests. A test that fails now is not used.", flush=True)
    options = ["-q", *_TIERS, *stale]
    tracer = Tracer(population, reach_map, stale)
    process = multiprocessing.get_context("fork").Process(target=pytest.main, args=(options, [tracer]))
    process.start()
    process.join()
    for file in stale:
        if reach_map.is_stale(file, paths):
            sys.exit(f"{file} could not be traced. Correct the error above, and repeat the run.")


def try_mutants(
    reach_map: ReachMap,
    test_files: Sequence[str],
    population: Sequence[Mutant],
    sample: Sequence[Mutant],
    budget: float,
) -> list[Outcome]:
    """Run the tests of each mutant, and print each outcome at once."""
    tests = [test for file in test_files for test in reach_map.read_tests(file)]
    reaching = {}
    for mutant in sample:
        name = mutant.name
        reaching[mutant] = [test for test in tests if name in test.reached]
    paths = {mutant.path for mutant in sample}
    neighbours = {path: frozenset(mutant.name for mutant in population if mutant.path == path) for path in paths}
    outcomes = []

    def report(outcome: Outcome) -> None:
        outcomes.append(outcome)
        print(f"{len(outcomes)}/{len(sample)} {describe(outcome)}", flush=True)

    files = sorted({test.file for found in reaching.values() for test in found})
    if not files:
        for mutant in sample:
            report(Outcome(mutant, None, 0, 0, 0.0))
        return outcomes
    with tempfile.TemporaryDirectory(prefix="mutations-") as directory:
        options = ["-qq", "--exitfirst", "--tb=line", *_TIERS, f"--basetemp={directory}/tests", *files]
        pytest.main(options, [Trials(reaching, neighbours, budget, report)])
    if len(outcomes) < len(sample):
        sys.exit("The run has stopped before its last mutant.")
    return outcomes


def describe(outcome: Outcome) -> str:
    """Return a line about a killed mutant, or two about a survivor. ``--repeat`` reads the second."""
    mutant = outcome.mutant
    place = f"{Path(mutant.path).name}:{mutant.fault.trigger.lineno}"
    if outcome.killer:
        return f"killed {place} by {outcome.killer.rpartition('/')[2][:100]}"
    if not outcome.reaching_tests:
        return f"SURVIVED {place}, which no test reaches\n    {mutant.name}"
    tests = f"{outcome.chosen_tests} of the {outcome.reaching_tests} tests that reach it"
    return f"SURVIVED {place}, after {tests}\n    {mutant.name}"


def main() -> int:
    """Return 1 if more than 5 in 150 mutants survive, apart from those that are recorded as harmless."""
    arguments = parse_arguments()
    population = [mutant for path in targets.TARGETS for mutant in list_mutants(path, Path(path).read_text())]
    for path, count in Counter(mutant.path for mutant in population).items():
        print(f"{count:5} {path}")
    harmless_names = set(harmless.read_reasons())
    for name in sorted(harmless_names - {mutant.name for mutant in population}):
        print(f"Recorded as harmless, but no longer in the code: {name}")

    sample = draw_sample(population, arguments)
    if not sample:
        sys.exit("No mutant matches. Check ONLY and REPEAT.")
    print(f"{len(sample)} of {len(population)} mutants, with KEYOPS_SEED={arguments.seed}", flush=True)
    to_try = [mutant for mutant in sample if mutant.name not in harmless_names]
    reach_map = ReachMap(_MAP, population)
    test_files = list_test_files(arguments.tests)
    update_map(reach_map, test_files, population, to_try)
    outcomes = try_mutants(reach_map, test_files, population, to_try, arguments.budget)

    killed = [outcome for outcome in outcomes if outcome.killer]
    survivors = [outcome for outcome in outcomes if not outcome.killer]
    print()
    for outcome in survivors:
        print(describe(outcome))
    for label, group in (("killed", killed), ("survived", survivors)):
        print(f"{len(group)} {label}, in {sum(outcome.cpu_seconds for outcome in group):.0f} s of CPU")
    print(f"{len(sample) - len(to_try)} recorded as harmless")
    return 1 if len(survivors) > _TOLERATED_SHARE * len(sample) else 0


if __name__ == "__main__":
    sys.exit(main())
