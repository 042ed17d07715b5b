# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The CPU time that a play costs for its median host: on the controller, and on the SSH hosts themselves."""

from __future__ import annotations

import json
import os
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from statistics import median

from measure import FLEET, FOLDER, Side

_RECORDS = FOLDER / "workers.jsonl"
#: Ansible's main process polls its workers each millisecond by default, which turns waiting into CPU time.
_CONFIGURATION = "[defaults]\ninternal_poll_interval = 0.02\n"


def add_probe(side: Side, profiles: Path | None) -> Side:
    """Return a side whose next play records its workers, and writes their profiles to a directory if one is given."""
    _RECORDS.write_text("")
    configuration = FOLDER / "ansible.cfg"
    configuration.write_text(_CONFIGURATION)
    environment = {
        **side.environment,
        "ANSIBLE_CONFIG": str(configuration),
        "ANSIBLE_CALLBACK_PLUGINS": str(Path(__file__).with_name("probe")),
        "KEYOPS_BENCH_WORKERS": str(_RECORDS),
    }
    if profiles:
        profiles.mkdir(parents=True, exist_ok=True)
        environment["KEYOPS_BENCH_PROFILES"] = str(profiles)
    return replace(side, environment=environment)


def read_workers(hosts: Sequence[str]) -> tuple[float, float]:
    """Return the controller's CPU time and the number of workers for the median host of the latest play.

    Any host's worker may pack a module, or run a task for all hosts. So each task has its own median.
    """
    seconds: dict[tuple[str, str], dict[str, float]] = defaultdict(lambda: defaultdict(float))
    workers: dict[str, int] = defaultdict(int)
    for record in map(json.loads, _RECORDS.read_text().splitlines()):
        seconds[record["process"], record["task"]][record["host"]] += record["cpu"]
        workers[record["host"]] += record["process"] == "main"
    cpu = sum(median(by_host[host] for host in hosts) for by_host in seconds.values())
    return cpu, median(workers[host] for host in hosts)


def read_host_cpu(host: str) -> float:
    """Return the seconds that an SSH host's processes have used so far, including those that have exited."""
    first_process = (FLEET / "hosts" / host / "pid").read_text().split()[0]
    return _count_ticks(first_process) / os.sysconf("SC_CLK_TCK")


def _count_ticks(pid: str) -> int:
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except FileNotFoundError, ProcessLookupError:  # it has just exited, and its parent has its time from now on
        return 0
    return sum(map(int, fields[11:15])) + sum(map(_count_ticks, children))  # utime, stime, cutime and cstime
