# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of the whole-job benchmark, and its goals."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from job_fleet import SSH, Fleet
from measure import Played

FIRST, AGAIN, ROTATE = "first run", "re-run", "rotate, nothing due"
DUE = "all keys due"
PING, PEER = "ping", "peer"
#: How many times faster than the peer a run should be, by keys a host.
_FASTER = {(2, FIRST): 1.0, (2, AGAIN): 2.5, (10, FIRST): 4.0, (10, AGAIN): 10.0, (2, DUE): 0.8, (10, DUE): 3.0}
#: The stricter goals of ten local hosts with two keys each and SQLite: the largest fraction of the peer's time.
_FRACTION = {FIRST: 0.7, AGAIN: 0.3, DUE: 0.9}
_REFERENCE = (Fleet("10"), 2, "sqlite")
_ROTATE_PINGS, _LINES = 2.5, 3
#: The cost of one more host counts as flat if it grows by at most this factor from one interval to the next.
_FLAT = 1.2


@dataclass
class Setting:
    """The plays of one side: ``ping``, ``peer``, or ours under the name of its vault.

    Attributes:
        single: a re-run over one host.
    """

    fleet: Fleet
    keys: int
    side: str
    runs: dict[str, list[Played]] = field(default_factory=dict)
    single: Played | None = None

    def add(self, what: str, run: Played) -> None:
        self.runs.setdefault(what, []).append(run)

    def find_median(self, what: str) -> Played:
        return sorted(self.runs[what], key=lambda run: run.seconds)[len(self.runs[what]) // 2]


def print_table(settings: Sequence[Setting]) -> None:
    """Each play compared with the ping and the peer, and then the cost of one more host."""
    _print_row("hosts", "keys", "side", "what", ("wall s", "spread", "CPU s", "x ping", "peer/ours"), "goal")
    named = {(setting.fleet, setting.keys, setting.side): setting for setting in settings}
    for setting in settings:
        peer = None if setting.side == PEER else named.get((setting.fleet, setting.keys, PEER))
        for what in setting.runs:
            _print_run(setting, what, named[setting.fleet, 0, PING], peer)
        if setting.single:
            _print_lines(setting, setting.single)
    local = [setting for setting in settings if setting.fleet.name != SSH and setting.keys <= 2]
    for side in dict.fromkeys(setting.side for setting in local if setting.side != PEER):
        _print_growth({len(setting.fleet.hosts): setting for setting in local if setting.side == side})


def _print_run(setting: Setting, what: str, ping: Setting, peer: Setting | None) -> None:
    run, seconds = setting.find_median(what), [run.seconds for run in setting.runs[what]]
    pings = run.seconds / ping.find_median(AGAIN).seconds
    faster = peer.find_median(what).seconds / run.seconds if peer and what in peer.runs else None
    goal = ""
    if faster and (setting.fleet, setting.keys, setting.side) == _REFERENCE:
        goal = _mark(f"ours/peer {1 / faster:.2f} <= {_FRACTION[what]:g}", 1 / faster <= _FRACTION[what])
    elif faster:
        least = _FASTER[setting.keys, what]
        goal = _mark(f"peer/ours >= {least:g}", faster >= least)
    elif what == ROTATE:
        goal = _mark(f"x ping <= {_ROTATE_PINGS:g}", pings <= _ROTATE_PINGS)
    values = (run.seconds, max(seconds) - min(seconds), run.cpu, pings, faster)
    figures = tuple(f"{value:.2f}" if value else "" for value in values)
    _print_row(str(setting.fleet), str(setting.keys or ""), setting.side, what, figures, goal)


def _print_lines(setting: Setting, single: Played) -> None:
    """The lines that each host adds to the output of a re-run over a single host, which has the summary too."""
    lines = len(setting.find_median(AGAIN).output.splitlines())
    each = (lines - len(single.output.splitlines())) / (len(setting.fleet.hosts) - 1)
    what = f"re-run prints {each:.1f} lines a host, {lines} in all"
    _print_row(str(setting.fleet), str(setting.keys), setting.side, what, (), _mark(f"{_LINES} a host", each <= _LINES))


def _print_growth(by_size: dict[int, Setting]) -> None:
    """The cost of one more local host between consecutive fleet sizes. That of the ping has no goal."""
    setting = by_size[min(by_size)]
    for what in setting.runs:
        previous = None
        for small, large in pairwise(sorted(by_size)):
            less, more = by_size[small].find_median(what), by_size[large].find_median(what)
            wall, cpu = (more.seconds - less.seconds) / (large - small), (more.cpu - less.cpu) / (large - small)
            goal = _mark(f"wall s <= {previous * _FLAT:.3f}", wall <= previous * _FLAT) if previous else ""
            figures = (f"{wall:.3f}", "", f"{cpu:.3f}")
            _print_row(f"{small} to {large}", "", setting.side, f"one more host, {what}", figures, goal)
            previous = None if setting.side == PING else wall


def _mark(goal: str, is_met: bool) -> str:
    return goal if is_met else f"{goal} missed"


def _print_row(hosts: str, keys: str, side: str, what: str, figures: tuple[str, ...], goal: str) -> None:
    middle = what.ljust(35) + "".join(figure.rjust(10) for figure in figures)
    print(f"{hosts:<10}{keys:>4}  {side:<9}{middle:<85}  {goal}".rstrip(), flush=True)
