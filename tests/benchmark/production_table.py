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
    "apply": "`apply`, nothing to do",
    "archive": "`archive`, nothing to do",
    "due": "`rotate`, all due",
    "nginx": "first `provision`, nginx is reloaded",
}
#: The runs that always have one host, with the largest multiple of the peer's CPU time.
FIRST_KEY, ROLE, ROLE_RERUN = "readme", "role", "role-rerun"
_ONE_HOST_GOALS = {FIRST_KEY: 1.25, ROLE: 1.5, ROLE_RERUN: 1.5}
#: The run whose fleets are large enough for a twentieth of the hosts to be due.
NIGHT = "night"
NIGHT_SIZES = [20, 40]
_NIGHT_GOAL = 0.5
_TITLES = {
    **RUNS,
    FIRST_KEY: "the README's first key",
    ROLE: "a role with four modules, first run",
    ROLE_RERUN: "a role with four modules, re-run",
    NIGHT: "a usual night",
}
#: The largest fractions of the peer's CPU time for one more host, and of its wall time for the largest fleet.
_GOALS = {"first": (0.9, 0.7), "rerun": (0.35, 0.3), "due": (1.0, 0.9)}
#: The largest multiple of the CPU time of ``rotate`` that one more idle host may cost under ``apply``.
_APPLY_GOAL = 1.3
_MANY_WRITERS, _REQUESTS_PER_EVENT = 50, 4


class Cost(NamedTuple):
    """A play's wall time and the controller's CPU time in seconds, and its HTTP requests to the vault."""

    wall: float
    cpu: float
    requests: float


class _Row(NamedTuple):
    run: str
    ours: Cost | None
    other: Cost | None
    hosts: int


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


def _list_tables(ours: Costs, other: Costs, sizes: list[int]) -> dict[str, list[_Row]]:
    """Return the rows that were measured, by the title of their table."""
    tables: dict[str, list[_Row]] = defaultdict(list)
    fleets = {**dict.fromkeys(RUNS, sizes), NIGHT: NIGHT_SIZES}
    for run, run_sizes in fleets.items():
        for hosts in run_sizes:
            medians = ours.find_median(run, hosts), other.find_median(run, hosts)
            tables[f"{hosts} hosts"].append(_Row(run, *medians, hosts))
        if run_sizes:
            increments = ours.find_increment(run, run_sizes), other.find_increment(run, run_sizes)
            tables["one more host"].append(_Row(run, *increments, 1))
    for run in _ONE_HOST_GOALS:
        tables["one host"].append(_Row(run, ours.find_median(run, 1), other.find_median(run, 1), 1))
    return {title: [row for row in rows if row.ours] for title, rows in tables.items()}


def _print_tables(ours: Costs, other: Costs, name: str, sizes: list[int]) -> None:
    for title, rows in _list_tables(ours, other, sizes).items():
        if rows:
            _print_header(title, name)
        for row in rows:
            _print_run(*row)
    print()


def print_plays(ours: Costs, peer: Costs, sizes: list[int]) -> None:
    """Print a table for each size, for an additional host and for a single host, and then the goals."""
    _print_tables(ours, peer, "peer", sizes)
    series = [[cost.cpu for cost in rounds] for side in (ours, peer) for rounds in side.rounds.values()]
    spread = max((max(cpu) - min(cpu)) / median(cpu) for cpu in series)
    if spread:
        print(f"The CPU times of the rounds differ by up to {spread:.0%}.")
    if sizes:
        _print_fleet_goals(ours, peer, sizes)
    _print_one_host_goals(ours, peer)
    own, other = ours.find_increment(NIGHT, NIGHT_SIZES), peer.find_increment(NIGHT, NIGHT_SIZES)
    if own and other:
        goals.tell_most(
            f"{_TITLES[NIGHT]}: CPU time for one more host, of the peer's", own.cpu / other.cpu, _NIGHT_GOAL
        )


def print_baseline(ours: Costs, baseline: Costs, commit: str, sizes: list[int]) -> None:
    """Print the same tables with an earlier commit in the place of the peer."""
    _print_tables(ours, baseline, commit, sizes)


def print_events(requests_by_writers: dict[int, list[float]]) -> None:
    print("\n| writers | requests for an event |\n|---|---|")
    for writers, rounds in requests_by_writers.items():
        print(f"| {writers} | {median(rounds):.1f} |")
    print()
    if _MANY_WRITERS in requests_by_writers:
        requests = median(requests_by_writers[_MANY_WRITERS])
        goals.tell_most(f"requests for an event with {_MANY_WRITERS} writers", requests, _REQUESTS_PER_EVENT)


def _print_header(title: str, other: str) -> None:
    times = f"wall time | {other}'s | controller's CPU time | {other}'s"
    print(f"\n| {title} | {times} | CPU ratio | requests for each host |")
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


def _print_one_host_goals(ours: Costs, peer: Costs) -> None:
    for run, goal in _ONE_HOST_GOALS.items():
        own, other = ours.find_median(run, 1), peer.find_median(run, 1)
        if own and other:
            goals.tell_most(f"{_TITLES[run]}: CPU time, of the peer's", own.cpu / other.cpu, goal)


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
    applied, rotated = ours.find_increment("apply", sizes), ours.find_increment("idle", sizes)
    if applied and rotated:
        title = f"{RUNS['apply']}: CPU time for one more host, of `rotate`'s"
        goals.tell_most(title, applied.cpu / rotated.cpu, _APPLY_GOAL)
