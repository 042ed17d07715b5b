# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the last release's own Molecule scenarios and tests of plays against the working tree (tests/released/README.md).

tests/released/plays.patch first applies the porting guide's steps to them. The run fails unless the failures are
exactly the differences that tests/released/plays.yml lists.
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
PATCH = SETTINGS.with_suffix(".patch")


@dataclass(frozen=True)
class Difference:
    """Expected failures with one cause.

    Attributes:
        tests: By name, a text in the test's failure, so that the entry hides no other one. A name without parameters
            stands for those of the test's cases that fail with the text.
        guide: The label of the porting guide's entry from which the failures follow.
        expects: With ``guide``, the removed feature or the former result that the tests expect.
        reads: In place of both, the wording or the private files, tasks or names that the tests read.
    """

    tests: dict[str, str]
    guide: str = ""
    expects: str = ""
    reads: str = ""


@dataclass(frozen=True)
class Result:
    """The outcome of a scenario, or of a test, whose name is ``FILE::TEST``. ``failure`` is None unless it failed."""

    test: str
    failure: str | None = None
    is_skipped: bool = False

    def has_name(self, name: str) -> bool:
        return name in (self.test, self.test.partition("[")[0])

    def fails_with(self, text: str) -> bool:
        return self.failure is not None and text in self.failure


def list_expected_failures(differences: list[Difference], parts: list[str]) -> list[tuple[str, str]]:
    """Return the name and the text of each listed failure in the named scenarios and files."""
    listed = []
    for difference in differences:
        listed += difference.tests.items()
    return [(name, text) for name, text in listed if name.partition("::")[0] in parts]


def list_problems(results: list[Result], expected: list[tuple[str, str]]) -> list[str]:
    """Return a message for each failure that is not expected, and for each expected one that did not occur."""
    problems = []
    for result in results:
        texts = [text for name, text in expected if result.has_name(name)]
        if result.failure is None or any(result.fails_with(text) for text in texts):
            continue
        mismatch = f"but not with {texts}" if texts else "and is not a listed difference"
        problems.append(f"{result.test} fails, {mismatch}:\n{result.failure}")

    for name, text in expected:
        cases = [result for result in results if result.has_name(name)]
        if not any(case.is_skipped or case.fails_with(text) for case in cases):
            problems.append(f"{name} is listed, but does not fail with {text!r}. Correct or remove its entry.")
    return problems


def read_report(path: Path, file: str) -> list[Result]:
    """Return the results in pytest's JUnit report on one file."""
    module = file.removesuffix(".py").replace("/", ".")
    results = []
    for case in ElementTree.parse(path).iter("testcase"):
        classes = case.attrib["classname"].removeprefix(module).replace(".", "::")
        failures = [_read_failure(element) for element in case if element.tag in ("failure", "error")]
        result = Result(
            test=f"{Path(file).stem}{classes}::{case.attrib['name']}",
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
    name = Path(part).name
    if _run_stage(tree, ["molecule", "test", "--scenario-name", name], log):
        return [Result(name)]
    return [Result(name, stages.quote_failure(log.read_text(errors="replace")))]


def _run_tests(tree: Path, part: str, log: Path) -> list[Result]:
    report = log.with_suffix(".xml")
    no_hang = ["-o", "faulthandler_timeout=2400", "-o", "faulthandler_exit_on_timeout=true"]
    succeeded = _run_stage(tree, ["pytest", *no_hang, f"--junit-xml={report}", part], log)
    results = read_report(report, part) if report.exists() else []
    if not succeeded and all(result.failure is None for result in results):
        results.append(Result(Path(part).stem, stages.quote_failure(log.read_text(errors="replace"))))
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


def _print_summary(results: list[Result], problems: list[str]) -> None:
    for problem in problems:
        print(f"\n{problem}")
    skipped = sum(result.is_skipped for result in results)
    failed = sum(result.failure is not None for result in results)
    print(f"\nTests and scenarios: {len(results)}. Skipped: {skipped}. Failed: {failed}. Unexpected: {len(problems)}.")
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
    release_tree.apply_patch(tree, PATCH)

    names = options.only or settings["tests"]
    available = list_parts(tree, names)
    missing = ", ".join(name for name in names if name not in available)
    if missing:
        sys.exit(f"{commit} has no scenario or file of tests with these names: {missing}")
    selected = options.only or list(available)
    parts = [available[name] for name in selected]
    differences = [Difference(**entry) for entry in settings["differences"]]

    release_tree.install_environment(tree)
    print(f"Running the plays of {commit}. The logs are in {tree.relative_to(CHECKOUT)}/.build/logs/.", flush=True)
    results = []
    with ThreadPoolExecutor(options.jobs) as pool:
        for part_results in pool.map(partial(run_part, tree), parts):
            results += part_results
    release_tree.stop_hosts(tree)

    problems = list_problems(results, list_expected_failures(differences, selected))
    _print_summary(results, problems)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
