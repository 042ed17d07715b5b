# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tables of the production benchmark in Markdown, and its goals. Each figure is the median of the rounds."""

from __future__ import annotations

from collections import defaultdict
from statistics import median
from typing import NamedTuple

import goals

#: The runs of each fleet in the order of their execution, with their titles.
RUNS = {
    "ping": "ping",
    "first": "first `provision`",
    "rerun": "re-run",
    "idle": "`rotate`, nothing due",
    "archive": "`archive`, nothing to do",
    "due": "`rotate`, all due",
    "nginx": "first `provision`, nginx is reloaded",
}
#: The run that always has one host.
FIRST_KEY = "readme"
_TITLES = {**RUNS, FIRST_KEY: "the README's first key"}
#: The largest fractions of the peer's CPU time for one more host, and of its wall time for the largest fleet.
_GOALS = {"first": (0.9, 0.7), "rerun": (0.35, 0.3), "due": (1.0, 0.9)}
_MANY_WRITERS, _REQUESTS_PER_EVENT = 50, 4


class Cost(NamedTuple):
    """A play's wall time and the controller's CPU time in seconds, and its HTTP requests to the vault."""

    wall: float
    cpu: float
    requests: float


class Costs:
    """The plays of one side."""

    def __init__(self) -> None:
        self.rounds: dict[tuple[str, int], list[Cost]] = defaultdict(list)

    def find_median(self, run: str, hosts: int) -> Cost | None:
        rounds = self.rounds.get((run, hosts))
        return Cost(*map(median, zip(*rounds))) if rounds else None

    def find_increment(self, run: str, sizes: list[int]) -> Cost | None:
        """Return the cost of one more host, from the smallest fleet to the largest."""
        less, more = self.find_median(run, min(sizes)), self.find_median(run, max(sizes))
        hosts = max(sizes) - min(sizes)
        if not (less and more and hosts):
            return None
        return Cost(*((high - low) / hosts for low, high in zip(less, more)))


def print_plays(ours: Costs, peer: Costs, sizes: list[int]) -> None:
    """Print a table for each size, for an additional host and for the first key, and then the goals."""
    for hosts in sizes:
        _print_header(f"{hosts} hosts")
        for run in RUNS:
            _print_run(run, ours.find_median(run, hosts), peer.find_median(run, hosts), hosts)
    if len(sizes) > 1:
        _print_header("one more host")
        for run in RUNS:
            _print_run(run, ours.find_increment(run, sizes), peer.find_increment(run, sizes), 1)
    first_key = ours.find_median(FIRST_KEY, 1)
    if first_key:
        _print_header("one host, no vault")
        _print_run(FIRST_KEY, first_key, peer.find_median(FIRST_KEY, 1), 1)
    print()
    series = [[cost.cpu for cost in rounds] for side in (ours, peer) for rounds in side.rounds.values()]
    spread = max((max(cpu) - min(cpu)) / median(cpu) for cpu in series)
    if spread:
        print(f"The CPU times of the rounds differ by up to {spread:.0%}.")
    if sizes:
        _print_fleet_goals(ours, peer, sizes)
    _print_first_key_goal(ours, peer)


def print_events(requests_by_writers: dict[int, list[float]]) -> None:
    print("\n| writers | requests for an event |\n|---|---|")
    for writers, rounds in requests_by_writers.items():
        print(f"| {writers} | {median(rounds):.1f} |")
    print()
    if _MANY_WRITERS in requests_by_writers:
        requests = median(requests_by_writers[_MANY_WRITERS])
        goals.tell_most(f"requests for an event with {_MANY_WRITERS} writers", requests, _REQUESTS_PER_EVENT)


def _print_header(title: str) -> None:
    print(f"\n| {title} | wall time | peer's | controller's CPU time | peer's | CPU ratio | requests for each host |")
    print("|---" * 7 + "|")


def _print_run(run: str, ours: Cost | None, peer: Cost | None, hosts: int) -> None:
    if ours is None:
        return
    cells = (
        _TITLES[run],
        f"{ours.wall:.2f} s",
        f"{peer.wall:.2f} s" if peer else "",
        f"{ours.cpu:.2f} s",
        f"{peer.cpu:.2f} s" if peer else "",
        f"{ours.cpu / peer.cpu:.2f}" if peer else "",
        f"{ours.requests / hosts:.0f}",
    )
    print(f"| {' | '.join(cells)} |")


def _print_first_key_goal(ours: Costs, peer: Costs) -> None:
    own, other = ours.find_median(FIRST_KEY, 1), peer.find_median(FIRST_KEY, 1)
    if own and other:
        goals.tell_most(f"{_TITLES[FIRST_KEY]}: CPU time, of the peer's", own.cpu / other.cpu, 1)


def _print_fleet_goals(ours: Costs, peer: Costs, sizes: list[int]) -> None:
    hosts = max(sizes)
    for run, (cpu_goal, wall_goal) in _GOALS.items():
        own, other = ours.find_increment(run, sizes), peer.find_increment(run, sizes)
        if own and other:
            goals.tell_most(f"{RUNS[run]}: CPU time for one more host, of the peer's", own.cpu / other.cpu, cpu_goal)
        own, other = ours.find_median(run, hosts), peer.find_median(run, hosts)
        if own and other:
            ratio = own.wall / other.wall
            goals.tell_most(f"{RUNS[run]}: wall time for {hosts} hosts, of the peer's", ratio, wall_goal)
    rerun = ours.find_median("rerun", hosts)
    for run in ("idle", "archive"):
        cost = ours.find_median(run, hosts)
        if cost and rerun:
            goals.tell_most(f"{RUNS[run]}: CPU time for {hosts} hosts, of a re-run's", cost.cpu / rerun.cpu, 1)
