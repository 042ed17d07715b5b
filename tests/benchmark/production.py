# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``apply`` beside community.crypto in a set-up like production: SSH hosts, a CA on one, and OpenBao 20 ms away.

For tuning, one small fleet gives the costs of the median host. The second command profiles each worker instead:

    tests/tools/with-env python tests/benchmark/production.py --hosts 3 --rounds 1 --runs idle due
    tests/tools/with-env python tests/benchmark/production.py --hosts 3 --rounds 1 --runs due --no-peer --profile DIR

docs/benchmark.md describes the method. The script requires root: it starts and stops the fleet that KEYOPS_FLEET names,
by default ``bench``. The peer requires ``tests/tools/venv .build/venv-bench bench``.
"""

from __future__ import annotations

import argparse
import itertools
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import median

from job_fleet import SSH, FirstKeyJob, Fleet, Job, NginxJob, RoleJob, start_nginx
from measure import (
    BUILD,
    CHECKOUT,
    FLEET_NAME,
    FOLDER,
    LOOP,
    OURS,
    PLAYS,
    Side,
    export_commit,
    fresh_folder,
    install_library,
    play,
)
from median_host import add_probe, read_host_cpu, read_workers
from orphans import Orphans
from production_table import (
    FIRST_KEY,
    LOCAL,
    LOCAL_HOSTS,
    LOCAL_RUNS,
    NIGHT,
    NIGHT_SIZES,
    ROLE,
    ROLE_RERUN,
    RUNS,
    Cost,
    Costs,
    print_baseline,
    print_events,
    print_plays,
)

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

from distant_server import DistantServer
from event_writers import count_requests_per_event
from issuers import authorities
from job_vault import create_mount, require_archived
from plays import story

_KEYS, _CA_HOST = 2, "host1"
#: On a usual night, one of this many hosts is due.
_DUE_SHARE = 20
_EVENTS = "events"
_PING = str(PLAYS / "ping.yml")
_APPLIED_RUNS = ("first", "idle", "due")
_OUR_PLAYBOOKS = {
    "ping": _PING,
    "archive": "keyops.lifecycle.archive",
    **dict.fromkeys(_APPLIED_RUNS, "keyops.lifecycle.apply"),
}
_OUR_ROLE = str(PLAYS / "role.yml")
_PEER_PLAYBOOKS = dict.fromkeys(_APPLIED_RUNS, str(PLAYS / "peer_ca_host.yml"))
_PEER_FIRST_KEY = str(PLAYS / "peer_first_key.yml")


@dataclass(frozen=True)
class Contender:
    """One side, and what its plays have cost."""

    side: Side
    costs: Costs = field(default_factory=Costs)

    @property
    def is_peer(self) -> bool:
        return self.side is LOOP

    def record(self, run: str, fleet: Fleet, cost: Cost) -> None:
        self.costs.rounds[run, len(fleet.hosts)].append(cost)
        figures = f"{cost.wall:.2f} s, {cost.cpu:.2f} s CPU, {cost.requests} requests"
        print(f"  {fleet}, {self.side.name}, {run}: {figures}", file=sys.stderr)


@dataclass(frozen=True)
class Entry:
    """A contender's job, with its inventory and vault. The peer has no vault."""

    contender: Contender
    job: Job
    inventory: list[Path]
    vault: dict | None = None

    @property
    def playbooks(self) -> dict[str, str]:
        return _PEER_PLAYBOOKS if self.contender.is_peer else _OUR_PLAYBOOKS

    def require_archived(self, keys: int) -> None:
        if self.vault:
            require_archived(self.vault, keys)


class Bench:
    """The CA, the recovery agents and the vault server that all rounds share. In each run, the sides take turns."""

    def __init__(self, server: DistantServer) -> None:
        #: The directory that gets a subdirectory with the profiles of each measured play.
        self.profiles: Path | None = None
        self._plays = itertools.count(1)
        self._server = server
        self._ca = authorities.authority(FOLDER / "ca", days=900).folder
        self._groups = story.create_scene(FOLDER).groups()
        self._orphans = Orphans()

    def run_round(self, hosts: int, runs: Collection[str], contenders: Sequence[Contender]) -> None:
        """Start with new directories and a new vault, and add the cost of each run."""
        fleet = Fleet(SSH, hosts)
        entries = [self._enter(contender, Job(fleet, _KEYS, self._ca, _CA_HOST)) for contender in contenders]
        for run in RUNS:
            for entry in entries:
                if run in runs and run in entry.playbooks:
                    entry.contender.record(run, fleet, self._run_verified(run, entry.playbooks[run], entry))
        for entry in entries:
            entry.require_archived(2 * hosts if "due" in runs else hosts)
        if "nginx" in runs:
            self._run_with_nginx(Fleet(SSH, hosts, becomes=True), contenders)

    def run_locally(self, contenders: Sequence[Contender]) -> None:
        """Add the costs of a first run and a renewal on hosts with the connection ``local``."""
        fleet = Fleet(str(LOCAL_HOSTS))
        entries = [self._enter(contender, Job(fleet, _KEYS, self._ca, _CA_HOST)) for contender in contenders]
        for run, row in LOCAL_RUNS.items():
            for entry in entries:
                entry.contender.record(row, fleet, self._run_verified(run, entry.playbooks[run], entry))
        for entry in entries:
            entry.require_archived(2 * LOCAL_HOSTS)

    def run_first_key(self, contenders: Sequence[Contender]) -> None:
        """Add the cost of the README's first key, in a new directory."""
        for contender in contenders:
            job = FirstKeyJob()
            playbook = _PEER_FIRST_KEY if contender.is_peer else _OUR_PLAYBOOKS["first"]
            inventory = job.write_peer_inventory() if contender.is_peer else job.write_our_inventory()
            cost = self._measure(FIRST_KEY, job.fleet, contender.side, playbook, {}, True, inventory)
            job.verify()
            contender.record(FIRST_KEY, job.fleet, cost)

    def run_role(self, contenders: Sequence[Contender]) -> None:
        """Add the costs of the role's first run and re-run, in a new directory and vault."""
        entries = [self._enter(contender, RoleJob(self._ca)) for contender in contenders]
        for run, row in (("first", ROLE), ("idle", ROLE_RERUN)):
            for entry in entries:
                playbook = entry.playbooks[run] if entry.contender.is_peer else _OUR_ROLE
                if run == "idle" and entry.vault:  # the second run still adds the certificate to the archive
                    play(entry.contender.side, playbook, inventory=entry.inventory)
                entry.contender.record(row, entry.job.fleet, self._run_verified(run, playbook, entry))
        for entry in entries:
            entry.require_archived(1)

    def run_nights(self, rounds: int, contenders: Sequence[Contender]) -> None:
        """Provision the larger fleet once. Then add the costs of nights on all of it, and on a part."""
        fleet = Fleet(SSH, max(NIGHT_SIZES))
        entries = [self._enter(contender, Job(fleet, _KEYS, self._ca, _CA_HOST)) for contender in contenders]
        for entry in entries:
            self._run_verified("first", entry.playbooks["first"], entry)

        replaced = 0
        for number, size in enumerate(NIGHT_SIZES * rounds, start=1):
            part = Fleet(SSH, size)
            due = part.hosts[number % _DUE_SHARE :: _DUE_SHARE]
            replaced += len(due)
            for entry in entries:
                entry.contender.record(NIGHT, part, self._run_night(entry, part, due))
        for entry in entries:
            entry.require_archived(len(fleet.hosts) + replaced)

    def _enter(self, contender: Contender, job: Job) -> Entry:
        if contender.is_peer:
            return Entry(contender, job, job.write_peer_inventory())
        vault = _create_vault(self._server, contender.side)
        return Entry(contender, job, job.write_our_inventory(vault, self._groups), vault)

    def _run_with_nginx(self, fleet: Fleet, contenders: Sequence[Contender]) -> None:
        """Add the cost of another first run, as root, that ends with a reload."""
        for contender in contenders:
            entry = self._enter(contender, NginxJob(fleet, _KEYS, self._ca, _CA_HOST))
            contender.record("nginx", fleet, self._run_verified("first", entry.playbooks["first"], entry))

    def _run_night(self, entry: Entry, fleet: Fleet, due: Sequence[str]) -> Cost:
        """Run ``apply`` as a scheduled job does, and require that exactly the due hosts have new files."""
        idle = [host for host in fleet.hosts if host not in due]
        old_files = _hash_files(entry.job, due)
        idle_files = entry.job.hash_files(idle)
        inventory = _write_night_inventory(entry.inventory, fleet, due)
        side = entry.contender.side
        variables = {}
        if not entry.contender.is_peer:
            side, variables = _imitate_runner(side)

        cost = self._measure(NIGHT, fleet, side, entry.playbooks["due"], variables, None, inventory)
        entry.job.verify(due)
        if old_files & _hash_files(entry.job, due) or idle_files != entry.job.hash_files(idle):
            sys.exit(f"{side.name} has not replaced the files of exactly the due hosts.")
        return cost

    def _run_verified(self, run: str, playbook: str, entry: Entry) -> Cost:
        job = entry.job
        has_files = run not in ("ping", "first")
        writes_files = run in ("first", "due")
        old_files = _hash_files(job) if has_files else set()
        variables = _make_keys_due() if run == "due" else {}

        cost = self._measure(run, job.fleet, entry.contender.side, playbook, variables, writes_files, entry.inventory)
        if writes_files:
            job.verify()
            if old_files & _hash_files(job):
                sys.exit(f"{playbook} left a key, a CSR or a certificate as it was.")
        elif has_files and old_files != _hash_files(job):
            sys.exit(f"{playbook} changed a key, a CSR or a certificate although it had nothing to do.")
        return cost

    def _measure(
        self,
        run: str,
        fleet: Fleet,
        side: Side,
        playbook: str,
        variables: dict,
        changed: bool | None,
        inventory: list[Path],
    ) -> Cost:
        profiles = self.profiles / f"{next(self._plays):02}-{side.name}-{run}" if self.profiles else None
        ssh_hosts = fleet.hosts if fleet.name == SSH else []
        hosts_before = {host: read_host_cpu(host) for host in ssh_hosts}
        cpu_before, requests_before = self._orphans.read_cpu(), self._server.requests

        played = play(add_probe(side, profiles), playbook, variables, changed, inventory)

        orphans_cpu = self._orphans.read_cpu() - cpu_before
        hosts_cpu = [read_host_cpu(host) - before for host, before in hosts_before.items()] or [0.0]
        workers_cpu, workers = read_workers(fleet.hosts)
        return Cost(
            wall=played.seconds,
            cpu=played.cpu + orphans_cpu,
            hosts_cpu=sum(hosts_cpu),
            requests=self._server.requests - requests_before,
            cpu_for_median_host=workers_cpu + orphans_cpu / len(fleet.hosts),
            cpu_on_median_host=median(hosts_cpu),
            workers_for_median_host=workers,
        )


def _make_keys_due() -> dict:
    """Return the variables with which each side replaces all keys that exist now."""
    time.sleep(1)  # a key's age is recorded in seconds
    return {"bench_renew": True, "keyops_rotate_before": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}


def _write_night_inventory(sources: list[Path], fleet: Fleet, due: Sequence[str]) -> list[Path]:
    """Write a copy of a job's inventory with only the hosts of a fleet, some of which are due."""
    [source] = sources
    group = json.loads(source.read_text())["fleet"]
    hosts = {host: group["hosts"][host] for host in fleet.hosts}
    variables = _make_keys_due()
    for host in due:
        hosts[host].update(variables)
    file = source.with_name("night.json")
    file.write_text(json.dumps({"fleet": {**group, "hosts": hosts}}))
    return [file]


def _imitate_runner(side: Side) -> tuple[Side, dict]:
    """Return the environment and variables with which the runner of the role ``schedule`` starts a playbook."""
    environment = {
        **side.environment,
        "ANSIBLE_CALLBACKS_ENABLED": "keyops.lifecycle.job_statistics",
        "KEYOPS_JOB_STATISTICS": str(FOLDER / "statistics.json"),
    }
    run = {"time_limit": 3600, "start": time.monotonic(), "history_file": str(FOLDER / "history.json")}
    return replace(side, environment=environment), {"__keyops_scheduled": run}


def _hash_files(job: Job, hosts: Sequence[str] = ()) -> set[str]:
    return {line for listing in job.hash_files(hosts) for line in listing.splitlines()}


def _create_vault(server: DistantServer, side: Side = OURS) -> dict:
    return {**create_mount(server, Path(tempfile.mkdtemp(dir=FOLDER)), side=side), "url": server.url}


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
    ours = Contender(OURS)
    peers = [Contender(LOOP)] if options.peer else []
    baselines = [Contender(_export_side(commit)) for commit in options.baseline]
    contenders = [ours, *baselines, *peers]
    night_sizes = NIGHT_SIZES if NIGHT in options.runs else []
    with _start_hosts(max([1, *sizes, *night_sizes])):
        if "nginx" in options.runs:
            start_nginx(Fleet(SSH, max(sizes), becomes=True))
        elif has_first_key:
            start_nginx(Fleet(SSH, 1, becomes=True))
        bench = Bench(server)
        play(OURS, _PING)  # opens the SSH connections
        if options.warm_up:
            print("Warm-up", file=sys.stderr)
            unrecorded = [Contender(contender.side) for contender in contenders]
            bench.run_round(1, ["first", "due"], unrecorded)
        bench.profiles = options.profile
        for number in range(options.rounds):
            print(f"Round {number + 1} of {options.rounds}", file=sys.stderr)
            for hosts in sizes:
                bench.run_round(hosts, {"first", *options.runs}, contenders)
            if has_first_key:
                bench.run_first_key(contenders)
            if LOCAL in options.runs:
                bench.run_locally(contenders)
            if ROLE in options.runs:
                bench.run_role(contenders)
        if night_sizes:
            bench.run_nights(options.rounds, [ours, *peers])
    print_plays(ours.costs, peers[0].costs if peers else Costs(), sizes)
    for baseline in baselines:
        print_baseline(ours.costs, baseline.costs, baseline.side.name, sizes)


def _export_side(commit: str) -> Side:
    environment = {**OURS.environment, "ANSIBLE_COLLECTIONS_PATH": str(export_commit(commit))}
    return Side(commit, OURS.programs, environment)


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
    runs = [*RUNS, FIRST_KEY, LOCAL, ROLE, NIGHT, _EVENTS]
    about_runs = "readme, local, role and night have their own numbers of hosts; the other plays imply first"
    about_hosts = "one more host needs two sizes, and the median host at least three hosts"
    about_profile = "write the profiles of each play's processes, for python -m pstats; this distorts all figures"
    about_warm_up = "omit the untimed run that compiles Ansible and the libraries in a new virtual environment"
    parser.add_argument("--hosts", nargs="+", type=_parse_count, default=[2, 6], help=f"{about_hosts}; default: 2 6")
    parser.add_argument("--rounds", type=_parse_count, default=3, help="default: %(default)s")
    parser.add_argument("--runs", nargs="+", choices=runs, default=runs, help=f"{about_runs}; default: all")
    parser.add_argument("--writers", nargs="+", type=_parse_count, default=[1, 6, 50], help="default: %(default)s")
    parser.add_argument("--baseline", nargs="+", default=[], metavar="COMMIT", help="also measure these commits")
    parser.add_argument("--no-peer", dest="peer", action="store_false", help="do not run community.crypto")
    parser.add_argument("--no-warm-up", dest="warm_up", action="store_false", help=about_warm_up)
    parser.add_argument("--profile", type=lambda text: Path(text).resolve(), metavar="DIR", help=about_profile)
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
