# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The whole job: the playbooks ``provision`` and ``rotate``, compared with a ping play and with community.crypto.

    tests/tools/with-env python tests/benchmark/whole_job.py --fleet 10 --vault sqlite --keys 2 [--no-peer]

Each P-256 key gets a CSR and a certificate from a file CA. We archive half of the keys and sign on the controller; the
peer archives nothing and signs on the host. All plays are measured in rounds, of which the median counts; each first
run starts in new directories. CPU time is that of ansible-playbook and its children: it includes local hosts, but
neither SSH hosts nor the OpenBao servers. With "all keys due", both sides replace every key, CSR and certificate.

The peer requires ``tests/tools/venv .build/venv-bench bench``, and the SSH hosts ``KEYOPS_FLEET=bench tests/fleet/up``.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from job_fleet import SSH, Fleet, Job
from job_table import AGAIN, DUE, FIRST, PEER, PING, ROTATE, Setting, print_table
from measure import BUILD, CHECKOUT, FOLDER, LOOP, OURS, PLAYS, Side, fresh_folder, install_library, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

from issuers import authorities
from job_vault import create_mount, require_archived
from plays import story
from vaults.openbao_cluster import Cluster

#: This size only shows the cost of one more host, so it gets no peer.
_BETWEEN = "30"
_PROVISION = {FIRST: "keyops.lifecycle.provision", AGAIN: "keyops.lifecycle.provision"}
_PEER = {FIRST: str(PLAYS / "peer.yml"), AGAIN: str(PLAYS / "peer.yml")}


@dataclass(frozen=True)
class Trial:
    """One side's playbooks over one inventory. The first run must do the job, and re-runs must change nothing."""

    setting: Setting
    side: Side
    inventory: list[Path]
    playbooks: dict[str, str]
    job: Job | None = None

    def run_first(self) -> None:
        assert self.job
        self.setting.add(FIRST, play(self.side, self.playbooks[FIRST], changed=True, inventory=self.inventory))
        self.job.verify()

    def run_again(self) -> None:
        digests = self.job and self.job.hash_files()
        for what, playbook in self.playbooks.items():
            if what != FIRST:
                self.setting.add(what, play(self.side, playbook, changed=False, inventory=self.inventory))
        if self.job and self.job.hash_files() != digests:
            sys.exit(f"{self.setting.side} changed a key, a CSR or a certificate in a re-run.")

    def renew_all(self) -> None:
        if self.job is None:
            return

        digests = "".join(self.job.hash_files()).splitlines()
        playbook = _PEER[AGAIN] if self.setting.side == PEER else "keyops.lifecycle.rotate"
        variables = {"bench_renew": True, "keyops_rotate_before": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}
        self.setting.add(DUE, play(self.side, playbook, variables, True, self.inventory))
        self.job.verify()
        if set(digests).intersection("".join(self.job.hash_files()).splitlines()):
            sys.exit(f"{self.setting.side} left a key, a CSR or a certificate as it was.")


class Bench:
    """The CA, the recovery agents and the vault server that all settings share."""

    def __init__(self, cluster: Cluster | None) -> None:
        self._cluster = cluster
        self._ca = authorities.authority(FOLDER / "ca", days=900).folder
        self._groups = story.create_scene(FOLDER).groups()

    def start_ping(self, fleet: Fleet) -> Trial:
        inventory = fleet.write_inventory(Path(tempfile.mkdtemp(dir=FOLDER)), {})
        return Trial(Setting(fleet, 0, PING), OURS, inventory, {AGAIN: str(PLAYS / "ping.yml")})

    def start_peer(self, fleet: Fleet, keys: int) -> Trial:
        job = Job(fleet, keys, self._ca)
        trial = Trial(Setting(fleet, keys, PEER), LOOP, job.write_peer_inventory(), _PEER, job)
        trial.run_first()
        return trial

    def start_ours(self, fleet: Fleet, keys: int, backend: str) -> Trial:
        job = Job(fleet, keys, self._ca)
        vault = self._create_vault(backend, job.folder)
        playbooks = {**_PROVISION, ROTATE: "keyops.lifecycle.rotate"} if keys == 2 else _PROVISION
        trial = Trial(Setting(fleet, keys, backend), OURS, job.write_our_inventory(vault, self._groups), playbooks, job)
        trial.run_first()
        require_archived(vault, len(fleet.hosts) * keys // 2)
        if keys == 2:
            trial.setting.single = play(OURS, _PROVISION[AGAIN], {"keyops_hosts": "host1"}, False, trial.inventory)
        return trial

    def _create_vault(self, backend: str, folder: Path) -> dict:
        """An empty vault. In OpenBao it is a mount that the playbook ``vault`` prepares, with the archiver's login."""
        if backend == "sqlite":
            return {"backend": backend, "path": str(folder / "vault.db"), "create": True}
        assert self._cluster
        return create_mount(self._cluster, folder)


def _start_trials(bench: Bench, options: argparse.Namespace) -> list[Trial]:
    """Do one first run of every setting."""
    trials = []
    for fleet in map(Fleet, options.fleet):
        print(f"First runs on {fleet} hosts", file=sys.stderr)
        trials.append(bench.start_ping(fleet))
        for keys in options.keys or ((2, 10) if len(fleet.hosts) <= 10 else (2,)):
            if options.peer and fleet.name != _BETWEEN:
                trials.append(bench.start_peer(fleet, keys))
            trials += [bench.start_ours(fleet, keys, vault) for vault in options.vault]
    return trials


def measure(bench: Bench, options: argparse.Namespace) -> None:
    """Do all first runs, then the rounds. Each round covers all settings, so that a slow phase affects them alike."""
    # Untimed runs over one host compile the Python files of both sides.
    for vault in options.vault:
        bench.start_ours(Fleet("1"), 2, vault).run_again()
    if options.peer:
        bench.start_peer(Fleet("1"), 2)
    trials = _start_trials(bench, options)
    for _number in range(options.rounds - 1):
        for trial, repeated in zip(trials, _start_trials(bench, options), strict=True):
            for run in repeated.setting.runs.get(FIRST, ()):
                trial.setting.add(FIRST, run)
    for number in range(options.rounds):
        print(f"Round {number + 1} of {options.rounds}", file=sys.stderr)
        for trial in trials:
            trial.run_again()
    for number in range(options.rounds):  # last, so that no re-run has old keys to inspect
        print(f"Renewal {number + 1} of {options.rounds}", file=sys.stderr)
        time.sleep(1)  # a key's age is recorded in seconds
        for trial in trials:
            trial.renew_all()
    print_table([trial.setting for trial in trials])


def _parse_fleet(text: str) -> str:
    if text != SSH and not (text.isdecimal() and int(text) > 1):
        raise argparse.ArgumentTypeError(f"{text} is neither {SSH} nor a number of local hosts greater than 1")
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    fleets, vaults = [SSH, "10", _BETWEEN, "100"], ["sqlite", "openbao"]
    about_fleets = f"{SSH} or numbers of local hosts; {_BETWEEN} gets no peer; default: %(default)s"
    parser.add_argument("--fleet", nargs="+", type=_parse_fleet, default=fleets, help=about_fleets)
    parser.add_argument("--vault", nargs="+", choices=vaults, default=vaults, help="default: both")
    parser.add_argument(
        "--keys", nargs="+", type=int, choices=(2, 10), help="a host; default: 2, and 10 up to 10 hosts"
    )
    parser.add_argument("--rounds", type=int, choices=range(1, 10, 2), default=3, help="default: %(default)s")
    parser.add_argument("--no-peer", dest="peer", action="store_false", help="do not run community.crypto")
    options = parser.parse_args()
    fresh_folder()
    if SSH in options.fleet:
        install_library()
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster(FOLDER / "openbao", 3)) if "openbao" in options.vault else None
        measure(Bench(cluster), options)


if __name__ == "__main__":
    main()
