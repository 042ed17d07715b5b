# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divide the hosts of a scheduled job into batches, so that a run that ends early has done the most urgent work.

1. The hosts whose certificates expire first alternate with those that have waited longest for a run. So neither hosts
   that stay urgent nor a large fleet can keep a host from its turn.
2. The hosts that did not answer in the last run come last, where they cost the run one wait together. So do all
   hosts of a shared HSM that did not answer.
3. Hosts with a tie (host_ties.py) take the position of the first of them. The CAs' hosts precede all others, so
   that a CA is created or renewed before its members need it.
4. The first batch is small. Later ones double up to a limit, because each batch waits for its slowest host and a CA.
"""

from __future__ import annotations

import itertools
import json
import math
from collections.abc import Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ..._ansible.hsm_keys import SharedKey
from . import host_ties

#: Even with one fork, the first batch has hosts of both queues in step 1.
_MIN_FIRST_SIZE = 3
_MAX_FIRST_SIZE = 10
_MAX_SHARE_OF_FLEET = 0.05


@dataclass(frozen=True)
class History:
    """What a job knows from its earlier runs (roles/schedule/files/keyops_job/job_history.py).

    Attributes:
        urgent: The hosts with a certificate that expires soon, the earliest first.
        visited: The hosts that have had their turn, the most recent last.
        silent: The hosts that did not answer in the last run.
        unvisited: The hosts that had not finished their turn when the last run ended.
        silent_hsms: The shared HSMs that did not answer in the last run.
    """

    urgent: Sequence[str] = ()
    visited: Sequence[str] = ()
    silent: Sequence[str] = ()
    unvisited: Sequence[str] = ()
    silent_hsms: Sequence[str] = ()


def read_history(path: str) -> History:
    """Return the history in a file that the job's runner has validated. Without the file, it is empty."""
    try:
        stored = json.loads(Path(path).read_bytes())
    except FileNotFoundError:
        return History()
    silent_hsms = stored.get("silent_hsms", ())  # a stored history may lack this member
    return History(stored["urgent"], stored["visited"], stored["silent"], stored["unvisited"], silent_hsms)


def plan(ties: Mapping[str, Collection[Hashable]], history: History, forks: int) -> list[list[str]]:
    """Return the batches. ``ties`` has all hosts of the run, in the order of the inventory."""
    ca_hosts = [host for host in ties if host_ties.CAS in ties[host]]
    groups = _group_tied([*ca_hosts, *_order(ties, history)], ties)  # 3

    size = min(max(forks, _MIN_FIRST_SIZE), _MAX_FIRST_SIZE)  # 4
    max_size = max(size, forks, math.ceil(len(ties) * _MAX_SHARE_OF_FLEET))
    batches = [groups.pop(0) if ca_hosts else []]  # they are in every run, and must not take the room of the others
    room = size
    for group in groups:
        if room <= 0:
            size = min(2 * size, max_size)
            room = size
            batches.append([])
        batches[-1] += group
        room -= len(group)
    return batches


def _order(ties: Mapping[str, Collection[Hashable]], history: History) -> list[str]:
    turns = {host: position for position, host in enumerate(history.visited)}
    by_wait = sorted(ties, key=lambda host: turns.get(host, -1))
    answering = set(ties).difference(history.silent, _list_hosts_of_hsms(ties, history.silent_hsms))
    urgent = [host for host in history.urgent if host in answering]
    waiting = [host for host in by_wait if host in answering]

    ordered: list[str] = []
    for pair in itertools.zip_longest(urgent, waiting):  # 1
        ordered += filter(None, pair)
    return list(dict.fromkeys([*ordered, *by_wait]))  # 2


def _list_hosts_of_hsms(ties: Mapping[str, Collection[Hashable]], hsms: Collection[str]) -> list[str]:
    hosts = []
    for host, own_ties in ties.items():
        if any(isinstance(tie, SharedKey) and tie.hsm in hsms for tie in own_ties):
            hosts.append(host)
    return hosts


def _group_tied(hosts: Sequence[str], ties: Mapping[str, Collection[Hashable]]) -> list[list[str]]:
    """Return the groups of hosts that are tied, directly or through others, in the order of their first hosts."""
    hosts_by_tie: dict[Hashable, list[str]] = {}
    for host, own_ties in ties.items():
        for tie in own_ties:
            hosts_by_tie.setdefault(tie, []).append(host)

    groups = []
    grouped: set[str] = set()
    for first in hosts:
        if first in grouped:
            continue
        group = [first]
        grouped.add(first)
        for member in group:  # this loop also visits the hosts that it appends
            for tie in ties[member]:
                joining = [host for host in hosts_by_tie.pop(tie, ()) if host not in grouped]
                grouped.update(joining)
                group += joining
        groups.append(group)
    return groups
