# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of the whole-job benchmark, and its goals."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise

from job_fleet import Fleet
from measure import Played

FIRST, AGAIN, ROTATE = "first run", "re-run", "rotate, nothing due"
#: How many times faster than the peer a run should be, by keys a host.
_FASTER = {(2, FIRST): 1.0, (2, AGAIN): 2.5, (10, FIRST): 4.0, (10, AGAIN): 10.0}
_ROTATE_PINGS, _LINES = 2.5, 3
#: The cost of one more host counts as flat if it grows by at most this factor from one interval to the next.
_FLAT = 1.2

Runs = dict[str, Played]


def print_head() -> None:
    _print_row("hosts", "keys", "side", "what", ("wall s", "CPU s", "x ping", "peer/ours"), "goal")


@dataclass(frozen=True)
class Rows:
    """The rows of one side: ``ping``, ``peer``, or ours under the name of its vault."""

    fleet: Fleet
    keys: int
    side: str
    ping: Played | None = None
    peer: Runs | None = None

    def print_run(self, what: str, run: Played) -> None:
        """One play, compared with the ping and the peer if they were measured."""
        pings = run.seconds / self.ping.seconds if self.ping else None
        faster = self.peer[what].seconds / run.seconds if self.peer and what in self.peer else None
        goal = ""
        if faster:
            least = _FASTER[self.keys, what]
            goal = _mark(f"peer/ours >= {least:g}", faster >= least)
        elif pings and what == ROTATE:
            goal = _mark(f"x ping <= {_ROTATE_PINGS:g}", pings <= _ROTATE_PINGS)
        figures = tuple(f"{value:.2f}" if value else "" for value in (run.seconds, run.cpu, pings, faster))
        _print_row(str(self.fleet), str(self.keys or ""), self.side, what, figures, goal)

    def print_lines(self, run: Played, single: Played) -> None:
        """The lines that each host adds to the output of a re-run over a single host, which has the summary too."""
        lines = len(run.output.splitlines())
        each = (lines - len(single.output.splitlines())) / (len(self.fleet.hosts) - 1)
        what = f"re-run prints {each:.1f} lines a host, {lines} in all"
        _print_row(str(self.fleet), str(self.keys), self.side, what, (), _mark(f"{_LINES} a host", each <= _LINES))


def print_growth(vault: str, by_size: dict[int, Runs]) -> None:
    """The cost of one more local host between consecutive fleet sizes."""
    for what in (FIRST, AGAIN, ROTATE):
        previous = None
        for small, large in pairwise(sorted(by_size)):
            less, more = by_size[small][what], by_size[large][what]
            wall, cpu = (more.seconds - less.seconds) / (large - small), (more.cpu - less.cpu) / (large - small)
            goal = _mark(f"wall s <= {previous * _FLAT:.3f}", wall <= previous * _FLAT) if previous else ""
            _print_row(f"{small} to {large}", "2", vault, f"one more host, {what}", (f"{wall:.3f}", f"{cpu:.3f}"), goal)
            previous = wall


def _mark(goal: str, is_met: bool) -> str:
    return goal if is_met else f"{goal} missed"


def _print_row(hosts: str, keys: str, side: str, what: str, figures: tuple[str, ...], goal: str) -> None:
    middle = what.ljust(35) + "".join(figure.rjust(10) for figure in figures)
    print(f"{hosts:<10}{keys:>4}  {side:<9}{middle:<75}  {goal}".rstrip(), flush=True)
