# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the last release's own Molecule scenarios and tests of plays against the working tree (tests/released/README.md).

The run fails unless the failures are exactly the differences that tests/released/plays.yml lists.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from xml.etree import ElementTree

import yaml

from harness import release_tree, stages
from harness.release_tree import CHECKOUT, GIT

SETTINGS = CHECKOUT / "tests/released/plays.yml"


@dataclass(frozen=True)
class Difference:
    """An expected failure.

    Attributes:
        test: A node ID of pytest, or ``molecule/<scenario>``.
        fails_with: A text in the failure, so that the entry hides no other one.
        corrects: The wrong result that the test expects.
        adds: Or else the new file, task or playbook for which the test leaves no room.
        reads: Or else the private task file, the names or number of tasks, or the wording that the test expects.
        breaks: Or else what the test uses, and the porting guide replaces.
    """

    test: str
    fails_with: str
    corrects: str = ""
    adds: str = ""
    reads: str = ""
    breaks: str = ""

    @property
    def reason(self) -> str:
        return self.corrects or self.adds or self.reads or self.breaks


@dataclass(frozen=True)
class Result:
    """The outcome of a test or a scenario. ``failure`` is None unless it failed."""

    test: str
    failure: str | None = None
    is_skipped: bool = False


def list_problems(results: list[Result], differences: list[Difference]) -> list[str]:
    """Return a message for each failure that is not listed, and for each listed difference that did not occur."""
    expected = {difference.test: difference.fails_with for difference in differences}
    problems = []
    for result in results:
        if result.failure is None:
            continue
        if result.test not in expected:
            problems.append(f"{result.test} fails, and is not a listed difference:\n{result.failure}")
        elif expected[result.test] not in result.failure:
            problems.append(f"{result.test} fails, but not with {expected[result.test]!r}:\n{result.failure}")

    not_passed = {result.test for result in results if result.failure is not None or result.is_skipped}
    for test in sorted(expected.keys() - not_passed):
        problems.append(f"{test} is a listed difference, but passes or does not exist. Remove its entry.")
    return problems


def read_report(path: Path, file: str) -> list[Result]:
    """Return the results in pytest's JUnit report on one file."""
    module = file.removesuffix(".py").replace("/", ".")
    results = []
    for case in ElementTree.parse(path).iter("testcase"):
        classes = case.attrib["classname"].removeprefix(module).replace(".", "::")
        failures = [_read_failure(element) for element in case if element.tag in ("failure", "error")]
        result = Result(
            test=f"{file}{classes}::{case.attrib['name']}",
            failure="\n".join(failures) if failures else None,
            is_skipped=case.find("skipped") is not None,
        )
        results.append(result)
    return results


def _read_failure(element: ElementTree.Element) -> str:
    """Return the error lines of a failure's traceback, or else its message, which pytest shortens."""
    lines = [line[1:].strip() for line in (element.text or "").splitlines() if line.startswith("E ")]
    return "\n".join(lines) or element.attrib["message"]


def run_part(tree: Path, part: str) -> list[Result]:
    """Run a scenario or a file of tests, and print a line about it."""
    started = time.monotonic()
    log = tree / ".build/logs" / f"{part.replace('/', '-')}.log"
    log.parent.mkdir(exist_ok=True)
    run = _run_scenario if part.startswith("molecule/") else _run_tests
    results = run(tree, part, log)
    failed = sum(result.failure is not None for result in results)
    print(f"{part}: {failed} of {len(results)} failed ({time.monotonic() - started:.0f} s)", flush=True)
    return results


def _run_scenario(tree: Path, part: str, log: Path) -> list[Result]:
    if _run_stage(tree, ["molecule", "test", "--scenario-name", Path(part).name], log):
        return [Result(part)]
    return [Result(part, stages.quote_failure(log.read_text(errors="replace")))]


def _run_tests(tree: Path, part: str, log: Path) -> list[Result]:
    report = log.with_suffix(".xml")
    no_hang = ["-o", "faulthandler_timeout=2400", "-o", "faulthandler_exit_on_timeout=true"]
    succeeded = _run_stage(tree, ["pytest", *no_hang, f"--junit-xml={report}", part], log)
    results = read_report(report, part) if report.exists() else []
    if not succeeded and all(result.failure is None for result in results):
        results.append(Result(part, stages.quote_failure(log.read_text(errors="replace"))))
    return results


def _run_stage(tree: Path, command: list[str], log: Path) -> bool:
    """Run a command as the Makefile runs a stage, and return whether it succeeded."""
    prefix = ["tests/tools/with-env", "tests/tools/stage", log.stem, "python", "tests/tools/preload.py"]
    with log.open("wb") as output:
        status = subprocess.call([*prefix, *command], cwd=tree, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    return status == 0


def list_parts(tree: Path, test_names: list[str]) -> dict[str, str]:
    """Return the paths of the release's scenarios, and of those of the named files that it has, by name."""
    paths = [path.parent for path in sorted(tree.glob("molecule/*/molecule.yml"))]
    for name in test_names:
        paths += tree.glob(f"tests/integration/**/{name}.py")
        paths += tree.glob(f"tests/unit/roles/{name}.py")
    return {path.stem: str(path.relative_to(tree)) for path in paths}


def _resolve_commit(release: str) -> str:
    command = [*GIT, "rev-parse", "--verify", "--quiet", f"{release}^{{commit}}"]
    found = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if found.returncode != 0:
        sys.exit(f"This repository has no commit {release}. In a shallow clone, run: git fetch --unshallow")
    return found.stdout[:7]


def _print_summary(results: list[Result], differences: list[Difference], problems: list[str]) -> None:
    for difference in differences:
        print(f"Listed difference: {difference.test}: {difference.reason}")
    for problem in problems:
        print(f"\n{problem}")
    skipped = sum(result.is_skipped for result in results)
    print(f"\nTests and scenarios: {len(results)}. Skipped: {skipped}. Unexpected results: {len(problems)}.")
    if problems:
        print(f"Restore the release's behaviour, or list the difference in {SETTINGS.relative_to(CHECKOUT)}.")


def main() -> int:
    settings = yaml.safe_load(SETTINGS.read_text())
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=2, help="how many scenarios or files run at a time")
    parser.add_argument("only", nargs="*", help="names of scenarios and files, such as hsm or test_limit")
    options = parser.parse_args()

    commit = _resolve_commit(settings["last_release"])
    tree = CHECKOUT / ".build/plays" / commit
    release_tree.stop_hosts(tree)
    release_tree.write_files(commit, tree)
    release_tree.replace_private_names(tree, settings["private_names"])

    names = options.only or settings["tests"]
    available = list_parts(tree, names)
    missing = ", ".join(name for name in names if name not in available)
    if missing:
        sys.exit(f"{commit} has no scenario or file of tests with these names: {missing}")
    parts = [available[name] for name in options.only or available]
    differences = [Difference(**entry) for entry in settings["differences"]]
    if options.only:
        differences = [entry for entry in differences if entry.test.partition("::")[0] in parts]

    release_tree.install_environment(tree)
    print(f"Running the plays of {commit}. The logs are in {tree.relative_to(CHECKOUT)}/.build/logs/.", flush=True)
    results = []
    with ThreadPoolExecutor(options.jobs) as pool:
        for part_results in pool.map(partial(run_part, tree), parts):
            results += part_results
    release_tree.stop_hosts(tree)

    problems = list_problems(results, differences)
    _print_summary(results, differences, problems)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
