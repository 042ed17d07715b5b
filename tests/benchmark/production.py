# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A set-up like production, compared with community.crypto: SSH hosts, a CA on one of them, and OpenBao 20 ms away.

    tests/tools/with-env python tests/benchmark/production.py --hosts 2 --rounds 1 --runs rerun --no-peer

docs/benchmark.md describes the method. The script requires root: it starts and stops the fleet that KEYOPS_FLEET names,
by default ``bench``. The peer requires ``tests/tools/venv .build/venv-bench bench``.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from job_fleet import SSH, FirstKeyJob, Fleet, Job, NginxJob, start_nginx
from measure import BUILD, CHECKOUT, FLEET_NAME, FOLDER, LOOP, OURS, PLAYS, Side, fresh_folder, install_library, play
from orphans import Orphans
from production_table import FIRST_KEY, RUNS, Cost, Costs, print_events, print_plays

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

from distant_server import DistantServer
from event_writers import count_requests_per_event
from issuers import authorities
from job_vault import create_mount, require_archived
from plays import story

_KEYS, _CA_HOST = 2, "host1"
_EVENTS = "events"
_PING = str(PLAYS / "ping.yml")
_OUR_PLAYBOOKS = {
    "ping": _PING,
    "first": "keyops.lifecycle.provision",
    "rerun": "keyops.lifecycle.provision",
    "idle": "keyops.lifecycle.rotate",
    "archive": "keyops.lifecycle.archive",
    "due": "keyops.lifecycle.rotate",
}
_PEER_PLAYBOOKS = dict.fromkeys(("first", "rerun", "due"), str(PLAYS / "peer_ca_host.yml"))
_PEER_FIRST_KEY = str(PLAYS / "peer_first_key.yml")


class Bench:
    """The CA, the recovery agents and the vault server that all rounds share."""

    def __init__(self, server: DistantServer) -> None:
        self._server = server
        self._ca = authorities.authority(FOLDER / "ca", days=900).folder
        self._groups = story.create_scene(FOLDER).groups()
        self._orphans = Orphans()

    def run_round(self, hosts: int, runs: Collection[str], ours: Costs, peer: Costs | None) -> None:
        """Start with new directories and a new vault, and add the cost of each run. The two sides take turns."""
        fleet = Fleet(SSH, hosts)
        our_job = Job(fleet, _KEYS, self._ca, _CA_HOST)
        vault = _create_vault(self._server)
        sides = [(OURS, _OUR_PLAYBOOKS, our_job, our_job.write_our_inventory(vault, self._groups), ours)]
        if peer:
            peer_job = Job(fleet, _KEYS, self._ca, _CA_HOST)
            sides.append((LOOP, _PEER_PLAYBOOKS, peer_job, peer_job.write_peer_inventory(), peer))
        for run in RUNS:
            for side, playbooks, job, inventory, costs in sides:
                if run in runs and run in playbooks:
                    _record(costs, run, side, fleet, self._run_verified(run, side, playbooks[run], job, inventory))
        require_archived(vault, 2 * hosts if "due" in runs else hosts)
        if "nginx" in runs:
            self._run_with_nginx(Fleet(SSH, hosts, becomes=True), ours, peer)

    def run_first_key(self, ours: Costs, peer: Costs | None) -> None:
        """Add the cost of the README's first key, in a new directory."""
        job = FirstKeyJob()
        cost = self._measure(OURS, _OUR_PLAYBOOKS["first"], {}, True, job.write_our_inventory())
        job.verify()
        _record(ours, FIRST_KEY, OURS, job.fleet, cost)
        if peer:
            job = FirstKeyJob()
            cost = self._measure(LOOP, _PEER_FIRST_KEY, {}, True, job.write_peer_inventory())
            job.verify()
            _record(peer, FIRST_KEY, LOOP, job.fleet, cost)

    def _run_with_nginx(self, fleet: Fleet, ours: Costs, peer: Costs | None) -> None:
        """Add the cost of another first run, as root, that ends with a reload."""
        job = NginxJob(fleet, _KEYS, self._ca, _CA_HOST)
        inventory = job.write_our_inventory(_create_vault(self._server), self._groups)
        _record(ours, "nginx", OURS, fleet, self._run_verified("first", OURS, _OUR_PLAYBOOKS["first"], job, inventory))
        if peer:
            job = NginxJob(fleet, _KEYS, self._ca, _CA_HOST)
            cost = self._run_verified("first", LOOP, _PEER_PLAYBOOKS["first"], job, job.write_peer_inventory())
            _record(peer, "nginx", LOOP, fleet, cost)

    def _run_verified(self, run: str, side: Side, playbook: str, job: Job, inventory: list[Path]) -> Cost:
        has_files = run not in ("ping", "first")
        writes_files = run in ("first", "due")
        old_files = _hash_files(job) if has_files else set()
        variables = {}
        if run == "due":
            time.sleep(1)  # a key's age is recorded in seconds
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            variables = {"bench_renew": True, "keyops_rotate_before": now}

        cost = self._measure(side, playbook, variables, writes_files, inventory)
        if writes_files:
            job.verify()
            if old_files & _hash_files(job):
                sys.exit(f"{playbook} left a key, a CSR or a certificate as it was.")
        elif has_files and old_files != _hash_files(job):
            sys.exit(f"{playbook} changed a key, a CSR or a certificate although it had nothing to do.")
        return cost

    def _measure(self, side: Side, playbook: str, variables: dict, changed: bool, inventory: list[Path]) -> Cost:
        cpu_before, requests_before = self._orphans.read_cpu(), self._server.requests
        played = play(side, playbook, variables, changed, inventory)
        orphans_cpu = self._orphans.read_cpu() - cpu_before
        return Cost(played.seconds, played.cpu + orphans_cpu, self._server.requests - requests_before)


def _record(costs: Costs, run: str, side: Side, fleet: Fleet, cost: Cost) -> None:
    costs.rounds[run, len(fleet.hosts)].append(cost)
    figures = f"{cost.wall:.2f} s, {cost.cpu:.2f} s CPU, {cost.requests} requests"
    print(f"  {fleet}, {side.name}, {run}: {figures}", file=sys.stderr)


def _hash_files(job: Job) -> set[str]:
    return {line for listing in job.hash_files() for line in listing.splitlines()}


def _create_vault(server: DistantServer) -> dict:
    return {**create_mount(server, Path(tempfile.mkdtemp(dir=FOLDER))), "url": server.url}


@contextmanager
def _start_hosts(count: int) -> Iterator[None]:
    """Start new hosts, because running ones might have the preloader of the tests."""
    scripts = CHECKOUT / "tests" / "fleet"
    environment = {**OURS.environment, "KEYOPS_FLEET": FLEET_NAME}
    subprocess.run([scripts / "down"], env=environment, stdout=sys.stderr, check=True)
    try:
        subprocess.run([scripts / "up", str(count)], env=environment, stdout=sys.stderr, check=True)
        install_library(Fleet(SSH, count).hosts)
        yield
    finally:
        subprocess.run([scripts / "down"], env=environment, stdout=sys.stderr, check=True)


def measure_plays(server: DistantServer, options: argparse.Namespace) -> None:
    sizes = sorted(set(options.hosts)) if any(run in RUNS for run in options.runs) else []
    has_first_key = FIRST_KEY in options.runs
    ours, peer = Costs(), Costs()
    with _start_hosts(max(sizes, default=1)):
        if "nginx" in options.runs:
            start_nginx(Fleet(SSH, max(sizes), becomes=True))
        elif has_first_key:
            start_nginx(Fleet(SSH, 1, becomes=True))
        bench = Bench(server)
        play(OURS, _PING)  # opens the SSH connections
        if options.warm_up:
            print("Warm-up", file=sys.stderr)
            bench.run_round(1, ["first"], Costs(), Costs() if options.peer else None)
        for number in range(options.rounds):
            print(f"Round {number + 1} of {options.rounds}", file=sys.stderr)
            for hosts in sizes:
                bench.run_round(hosts, {"first", *options.runs}, ours, peer if options.peer else None)
            if has_first_key:
                bench.run_first_key(ours, peer if options.peer else None)
    print_plays(ours, peer, sizes)


def measure_events(server: DistantServer, options: argparse.Namespace) -> None:
    vault = _create_vault(server)
    requests = {}
    for writers in options.writers:
        requests[writers] = [count_requests_per_event(server, vault, writers) for _round in range(options.rounds)]
    print_events(requests)


def _parse_count(text: str) -> int:
    if not (text.isdecimal() and 1 <= int(text) <= 99):
        raise argparse.ArgumentTypeError(f"{text} is not a number from 1 to 99")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    runs = [*RUNS, FIRST_KEY, _EVENTS]
    about_runs = "idle and due are rotations; readme is the first key, on one host; any other play implies first"
    about_warm_up = "omit the untimed run that compiles Ansible and the libraries in a new virtual environment"
    parser.add_argument("--hosts", nargs="+", type=_parse_count, default=[2, 10], help="default: %(default)s")
    parser.add_argument("--rounds", type=_parse_count, default=3, help="default: %(default)s")
    parser.add_argument("--runs", nargs="+", choices=runs, default=runs, help=f"{about_runs}; default: all")
    parser.add_argument("--writers", nargs="+", type=_parse_count, default=[1, 6, 50], help="default: %(default)s")
    parser.add_argument("--no-peer", dest="peer", action="store_false", help="do not run community.crypto")
    parser.add_argument("--no-warm-up", dest="warm_up", action="store_false", help=about_warm_up)
    options = parser.parse_args()
    has_plays = any(run != _EVENTS for run in options.runs)
    if has_plays and options.peer and not LOOP.programs.exists():
        parser.error("the peer is not installed: run tests/tools/venv .build/venv-bench bench, or use --no-peer")
    fresh_folder()
    with DistantServer(FOLDER / "openbao") as server:
        if has_plays:
            measure_plays(server, options)
        if _EVENTS in options.runs:
            measure_events(server, options)


if __name__ == "__main__":
    main()
