# SPDX-License-Identifier: GPL-3.0-or-later

"""Run targets of the Makefile side by side, show their progress, and end with the failures and the counts.

A stage is a target with its parameters, such as ``unit TIER=quick``, which has the name ``unit-quick``.
Each stage's output goes to a log. A failed stage does not stop the others, so that one run shows every failure.
"""

from __future__ import annotations

import argparse
import os
import re
import shlex
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from harness import prerequisites

_LOGS = Path(".build/logs")
_LEFT_OUT = Path(".build/left-out.tsv")
_PYTEST_PROGRESS = re.compile(r"\[ *(\d+%)\]$", re.MULTILINE)
_PYTEST_SUMMARY = re.compile(r"^=* ?(\d+ \w+(?:, \d+ \w+)*) in [\d.]+s", re.MULTILINE)
_FAILURE_START = re.compile(r"(fatal|failed): |=+ (FAILURES|ERRORS) =+$")


def count_tests(log: str) -> Counter[str]:
    """Return the number of tests with each outcome in a log. An error in a fixture counts as a failure."""
    counts: Counter[str] = Counter()
    for summary in _PYTEST_SUMMARY.findall(log)[-1:]:  # a failing test may quote another run of pytest
        for number, outcome in re.findall(r"(\d+) (passed|failed|error|skipped)", summary):
            counts["failed" if outcome == "error" else outcome] += int(number)
    return counts


def describe_progress(log: str) -> str:
    """Return how far pytest or Ansible has come, according to its log."""
    percentages = _PYTEST_PROGRESS.findall(log)
    if percentages:
        return percentages[-1]
    tasks = log.count("TASK [")
    return f"task {tasks}" if tasks else "running"


def quote_failure(log: str) -> str:
    """Return the last failure in a log, and the log's end. A play continues after failures that it expects."""
    lines = log.splitlines()
    starts = [number for number, line in enumerate(lines) if _FAILURE_START.match(line)]
    if starts:
        lines = lines[starts[-1] :]
    if len(lines) > 90:
        lines = [*lines[:60], "[...]", *lines[-30:]]
    return "\n".join(lines)


class Stage:
    """A target of the Makefile that is running or has ended."""

    def __init__(self, arguments: str, make: list[str]) -> None:
        """Start the target."""
        self.arguments = arguments
        self.name = "-".join(word.rpartition("=")[2] for word in arguments.split())
        self.log = _LOGS / f"{self.name}.log"
        self.started = time.monotonic()
        command = [*make, *arguments.split()]
        with self.log.open("wb") as output:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def read_log(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace")

    def describe_outcome(self) -> str:
        """Return one line about a stage that has just ended."""
        if self.process.returncode != 0:
            outcome = "FAILED"
        elif f"stage\t{self.name}\t" in _LEFT_OUT.read_text(encoding="utf-8"):
            outcome = "left out"
        else:
            outcome = "ok"
        details = [f"{time.monotonic() - self.started:.0f} s"]
        details += [f"{number} {kind}" for kind, number in count_tests(self.read_log()).items()]
        return f"{self.name}: {outcome} ({', '.join(details)})"


def run_stages(names: list[str], make: list[str], jobs: int, interval: float) -> list[Stage]:
    """Run stages in this order, ``jobs`` at a time, and print their progress every ``interval`` seconds."""
    waiting = list(names)
    running: list[Stage] = []
    ended: list[Stage] = []
    last_report = time.monotonic()
    while waiting or running:
        while waiting and len(running) < jobs:
            running.append(Stage(waiting.pop(0), make))

        if time.monotonic() - last_report >= interval:
            progress = [f"{stage.name} {describe_progress(stage.read_log())}" for stage in running]
            print(f"    {', '.join(progress)}", flush=True)
            last_report = time.monotonic()

        time.sleep(0.1)
        for stage in list(running):
            if stage.process.poll() is not None:
                print(stage.describe_outcome(), flush=True)
                running.remove(stage)
                ended.append(stage)
    return ended


def print_summary(stages: list[Stage], failed: list[Stage]) -> None:
    """Print the failures, what was left out, and the counts."""
    for stage in failed:
        print(f"\n== {stage.name} failed; its whole output is in {stage.log} ==")
        print(quote_failure(stage.read_log()))

    left_out = _LEFT_OUT.read_text(encoding="utf-8").splitlines()
    print(f"\n{prerequisites.summarize_left_out(left_out)}")
    if left_out:
        print(f"{_LEFT_OUT} names each test.")

    counts: Counter[str] = Counter()
    for stage in stages:
        counts += count_tests(stage.read_log())
    print(f"Tests: {counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    if failed:
        print("FAILED. To repeat the failed stages:")
    for stage in failed:
        print(f"    make {stage.arguments}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--make", type=shlex.split, default="make", help="the command that runs a stage")
    parser.add_argument("--jobs", type=int, default=2, help="how many stages run at a time")
    parser.add_argument("--interval", type=float, default=60, help="seconds between two lines of progress")
    parser.add_argument("stages", nargs="+")
    options = parser.parse_args()

    _LOGS.mkdir(parents=True, exist_ok=True)
    _LEFT_OUT.write_bytes(b"")
    os.environ["KEYOPS_LEFT_OUT"] = str(_LEFT_OUT.resolve())

    print(f"Running {', '.join(options.stages)}. The logs are in {_LOGS}/.", flush=True)
    try:
        stages = run_stages(options.stages, options.make, options.jobs, options.interval)
    except KeyboardInterrupt:  # the terminal has interrupted the stages too
        return 130
    failed = [stage for stage in stages if stage.process.returncode != 0]
    print_summary(stages, failed)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
