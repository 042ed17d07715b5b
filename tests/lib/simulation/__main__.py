# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run histories, and shrink the first that breaks a promise. ``make simulate`` calls this."""

from __future__ import annotations

import argparse
import functools
import gc
import multiprocessing
import os
import sys
import time
from collections import Counter
from pathlib import Path

from harness import prerequisites, soak

from simulation import checks, harms, history, starts, tokens
from simulation.history import Result
from simulation.steps import STEPS

_STARTS = {start.name: start for start in starts.CYCLE}


def main() -> int:
    """Return the exit status: 0 if every history has passed."""
    parser = argparse.ArgumentParser(prog="python -m simulation", description=__doc__)
    parser.add_argument("--histories", type=_parse_count, default=1, help="the first has the seed KEYOPS_SEED itself")
    parser.add_argument("--start", choices=_STARTS, help="of all histories; by default, they take each in turn")
    parser.add_argument("--steps", type=int, default=40, help="of each history")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--shrink", type=float, default=120, metavar="SECONDS", help="time limit; 0 does not shrink")
    parser.add_argument("--keep-going", action="store_true", help="report every failure, and not only the first")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="run the commands in this file, and show each run")
    arguments = parser.parse_args()

    if arguments.replay:
        return _replay(arguments.replay)
    if not _announce_missing_tokens():
        return 1
    with history.create_directory() as parent:  # a worker that is stopped cannot clean up
        return _run_histories(arguments, parent)


def _announce_missing_tokens() -> bool:
    """Report it if the histories will have no tokens, and return whether they may run."""
    reason = tokens.explain_missing_library()
    if reason is None:
        return True
    print(f"Left out: the subject tokens. {reason}", flush=True)
    prerequisites.record_left_out("stage", "simulate (tokens)", reason)
    return not prerequisites.is_everything_required()


def _parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number from 1 up")
    return int(text)


def _replay(path: Path) -> int:
    """Run the commands in a file, and return 1 if a promise is broken, or 2 if they cannot be run as written."""
    try:
        commands = history.parse(path.read_text(encoding="utf-8-sig"))
    except (OSError, ValueError) as error:
        print(f"{path}: {error}", file=sys.stderr)
        return 2

    result = history.replay(commands)
    _report(result)
    for omission in result.omissions:
        print(f"# Left out: {omission}")
    if result.promise:
        return 1
    if result.omissions:
        return 2
    print("# Every promise was kept.")
    return 0


def _run_histories(arguments: argparse.Namespace, parent: Path) -> int:
    seeds = starts.list_seeds(soak.SEED, arguments.histories, _STARTS.get(arguments.start))
    names = [*(f"step: {name}" for name in STEPS), *(f"check: {check.__name__}" for check in checks.ALL)]
    names += [f"start: {start.name}" for start in starts.CYCLE]
    counts = Counter(dict.fromkeys(names, 0))  # so that what is never reached is shown too
    failures: list[str] = []
    gc.freeze()
    gc.set_threshold(100_000, 50, 100)
    draw = functools.partial(_draw, length=arguments.steps, parent=parent)
    with multiprocessing.get_context("fork").Pool(arguments.jobs) as pool:
        for seed, result, seconds in pool.imap_unordered(draw, seeds):
            counts.update(result.counts)
            start = history.choose_start(seed)
            verdict = f"{result.promise} [{harms.classify(result.promise).value}]" if result.promise else "passed"
            print(f"KEYOPS_SEED={seed}: {verdict} ({start.name}, {seconds:.0f} s)", flush=True)
            if result.promise:
                failures.append(result.promise)
                if not arguments.keep_going:
                    pool.terminate()
                print(f"\n# KEYOPS_SEED={seed} STEPS={arguments.steps}")
                _report(history.shrink(result, arguments.shrink))
                if not arguments.keep_going:
                    print(harms.summarize(failures))
                    return 1

    print("\nHow often each start, step, run, fault, remedy and check was exercised:")
    print(*(f"{count:7} {name}" for name, count in sorted(counts.items())), sep="\n")
    print(f"\n{len(seeds) - len(failures)} of {len(seeds)} histories have passed.")
    print(harms.summarize(failures))
    return int(bool(failures))


def _draw(seed: str, length: int, parent: Path) -> tuple[str, Result, float]:
    start = time.monotonic()
    result = history.draw(seed, length, parent)
    return seed, result, time.monotonic() - start


def _report(result: Result) -> None:
    """Print a failing history in the form that ``--replay`` reads: what is not a command is a comment."""
    lines = [f"#{line[1:]}" if line.startswith(" ") else line for line in result.trace]
    lines += [f"# {line}" for line in result.detail.splitlines()]
    if result.promise:
        lines.append(f"# [{harms.classify(result.promise).value}]")
    print(*lines, "", sep="\n", flush=True)


if __name__ == "__main__":
    sys.exit(main())
