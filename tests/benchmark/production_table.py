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
    "first": "first `apply`",
    "idle": "`apply`, nothing to do",
    "archive": "`archive`, nothing to do",
    "due": "`apply`, all due",
    "nginx": "first `apply`, nginx is reloaded",
}
#: The runs that always have one host, with the largest multiple of the peer's CPU time.
FIRST_KEY, ROLE, ROLE_RERUN = "readme", "role", "role-rerun"
_ONE_HOST_GOALS = {FIRST_KEY: 1.2, ROLE: 1.5, ROLE_RERUN: 1.5}
#: The run whose fleets are large enough for a twentieth of the hosts to be due.
NIGHT = "night"
NIGHT_SIZES = [20, 40]
_NIGHT_GOAL = 0.5
#: The runs on hosts with the connection ``local``, with their rows, and the largest multiple of the peer's wall time.
LOCAL, LOCAL_HOSTS = "local", 12
LOCAL_RUNS = {"first": "local-first", "due": "local-due"}
_LOCAL_GOAL = 1.0
_TITLES = {
    **RUNS,
    **{row: f"{RUNS[run]}, local" for run, row in LOCAL_RUNS.items()},
    FIRST_KEY: "the README's first key",
    ROLE: "a role with four modules, first run",
    ROLE_RERUN: "a role with four modules, re-run",
    NIGHT: "a usual night",
}
#: The largest multiples of the peer's CPU time for one more host: on the controller, and together with the host's.
_CONTROLLER_GOALS = {"first": 1.1, "idle": 0.5, "due": 1.25}
_TOTAL_GOAL = 0.6
#: With fewer hosts, the median includes what a run costs only once.
_HOSTS_FOR_MEDIAN = 3
_MANY_WRITERS, _REQUESTS_PER_EVENT = 50, 4


class Cost(NamedTuple):
    """A play's times in seconds, and its HTTP requests to the vault. ``cpu`` is the controller's."""

    wall: float
    cpu: float
    hosts_cpu: float
    requests: float
    cpu_for_median_host: float
    cpu_on_median_host: float
    workers_for_median_host: float


class _HostCost(NamedTuple):
    """The CPU seconds that one host costs the controller, and itself."""

    controller: float
    host: float

    @property
    def total(self) -> float:
        return self.controller + self.host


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

    def find_host_costs(self, run: str, sizes: list[int]) -> dict[str, _HostCost]:
        """Return the cost of a host by each method that the sizes allow."""
        costs = {}
        largest = self.find_median(run, max(sizes))
        if largest and max(sizes) >= _HOSTS_FOR_MEDIAN:
            costs["the median host"] = _HostCost(largest.cpu_for_median_host, largest.cpu_on_median_host)
        if increment := self.find_increment(run, sizes):
            costs["one more host"] = _HostCost(increment.cpu, increment.hosts_cpu)
        return costs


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
    for run in LOCAL_RUNS.values():
        medians = ours.find_median(run, LOCAL_HOSTS), other.find_median(run, LOCAL_HOSTS)
        tables[f"{LOCAL_HOSTS} local hosts"].append(_Row(run, *medians, LOCAL_HOSTS))
    return {title: [row for row in rows if row.ours] for title, rows in tables.items()}


def _print_tables(ours: Costs, other: Costs, name: str, sizes: list[int]) -> None:
    for title, rows in _list_tables(ours, other, sizes).items():
        if rows:
            _print_header(title, name)
        for row in rows:
            _print_run(*row)
    if sizes and max(sizes) >= _HOSTS_FOR_MEDIAN:
        _print_median_host(ours, other, name, max(sizes))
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
    _print_local_goals(ours, peer)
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


def _print_median_host(ours: Costs, other: Costs, name: str, hosts: int) -> None:
    columns = ("controller's CPU time", "host's CPU time", "workers")
    print(f"\n| the median of {hosts} hosts | " + " | ".join(f"{column} | {name}'s" for column in columns) + " |")
    print("|---" * 7 + "|")
    for run, title in RUNS.items():
        if own := ours.find_median(run, hosts):
            pairs = zip(_format_median_host(own), _format_median_host(other.find_median(run, hosts)))
            print(f"| {title} | {' | '.join(cell for pair in pairs for cell in pair)} |")


def _format_median_host(cost: Cost | None) -> tuple[str, str, str]:
    if cost is None:
        return "", "", ""
    return f"{cost.cpu_for_median_host:.2f} s", f"{cost.cpu_on_median_host:.2f} s", f"{cost.workers_for_median_host:g}"


def _print_one_host_goals(ours: Costs, peer: Costs) -> None:
    for run, goal in _ONE_HOST_GOALS.items():
        own, other = ours.find_median(run, 1), peer.find_median(run, 1)
        if own and other:
            goals.tell_most(f"{_TITLES[run]}: CPU time, of the peer's", own.cpu / other.cpu, goal)


def _print_local_goals(ours: Costs, peer: Costs) -> None:
    for run in LOCAL_RUNS.values():
        own, other = ours.find_median(run, LOCAL_HOSTS), peer.find_median(run, LOCAL_HOSTS)
        if own and other:
            goals.tell_most(f"{_TITLES[run]}: wall time, of the peer's", own.wall / other.wall, _LOCAL_GOAL)


def _print_fleet_goals(ours: Costs, peer: Costs, sizes: list[int]) -> None:
    for run, goal in _CONTROLLER_GOALS.items():
        own_costs = ours.find_host_costs(run, sizes)
        for method, other in peer.find_host_costs(run, sizes).items():
            own, subject = own_costs[method], f"CPU time for {method}, of the peer's"
            goals.tell_most(f"{RUNS[run]}: controller's {subject}", own.controller / other.controller, goal)
            goals.tell_most(f"{RUNS[run]}: controller's and host's {subject}", own.total / other.total, _TOTAL_GOAL)
