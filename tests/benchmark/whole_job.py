# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The whole job: the playbooks ``provision`` and ``rotate``, compared with a ping play and with community.crypto.

    tests/tools/with-env python tests/benchmark/whole_job.py --fleet 10 --vault sqlite --keys 2 [--no-peer]

Each P-256 key gets a CSR and a certificate from a file CA. We archive half of the keys and sign on the controller; the
peer archives nothing and signs on the host. Each play runs once, except the ping (median of three). CPU time is that of
ansible-playbook and its children: it includes local hosts, but neither SSH hosts nor the OpenBao servers.

The peer requires ``tests/tools/venv .build/venv-bench bench``, and the SSH hosts ``KEYOPS_FLEET=bench tests/fleet/up``.
"""

from __future__ import annotations

import argparse
import sys
from contextlib import ExitStack
from pathlib import Path

from job_fleet import SSH, Fleet, Job
from job_table import AGAIN, FIRST, ROTATE, Rows, Runs, print_growth, print_head
from measure import BUILD, CHECKOUT, FOLDER, LOOP, OURS, PLAYS, Played, Side, fresh_folder, install_library, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import authorities
import story
from openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault

#: This size only shows the cost of one more host, so it gets neither ping nor peer.
_BETWEEN = "30"
_PROVISION = {FIRST: "keyops.lifecycle.provision", AGAIN: "keyops.lifecycle.provision"}
_PEER = {FIRST: str(PLAYS / "peer.yml"), AGAIN: str(PLAYS / "peer.yml")}


class Bench:
    """The CA, the recovery agents and the vault server that all settings share."""

    def __init__(self, cluster: Cluster | None) -> None:
        self._cluster = cluster
        self._ca = authorities.authority(FOLDER / "ca", days=900).folder
        self._groups = story.make_scene(FOLDER).groups()

    def run_ping(self, fleet: Fleet) -> Played:
        """The median of three ping plays."""
        inventory = fleet.write_inventory(FOLDER, {})
        runs = [play(OURS, str(PLAYS / "ping.yml"), changed=False, inventory=inventory) for _ in range(3)]
        return sorted(runs, key=lambda run: run.seconds)[1]

    def run_peer(self, fleet: Fleet, keys: int, rows: Rows | None = None) -> Runs:
        job = Job(fleet, keys, self._ca)
        return _run(LOOP, job, job.write_peer_inventory(), _PEER if rows else {FIRST: _PEER[FIRST]}, rows)

    def run_ours(self, fleet: Fleet, keys: int, backend: str, rows: Rows | None = None) -> Runs:
        job = Job(fleet, keys, self._ca)
        vault = self._create_vault(backend, job.folder)
        playbooks = {**_PROVISION, ROTATE: "keyops.lifecycle.rotate"} if keys == 2 else _PROVISION
        inventory = job.write_our_inventory(vault, self._groups)
        runs = _run(OURS, job, inventory, playbooks, rows)
        if rows and keys == 2:
            rows.print_lines(runs[AGAIN], play(OURS, _PROVISION[AGAIN], {"keyops_hosts": "host1"}, False, inventory))
        with open_vault(vault, True) as opened:
            archived = len({name.split("/")[1] for name in opened.list("records/")})
        if archived != len(fleet.hosts) * keys // 2:
            sys.exit(f"The vault has records of {archived} keys, which is not half of all keys.")
        return runs

    def _create_vault(self, backend: str, folder: Path) -> dict:
        """An empty vault. In OpenBao it is a mount that the playbook ``vault`` prepares, with the archiver's login."""
        if backend == "sqlite":
            return {"backend": backend, "path": str(folder / "vault.db")}
        assert self._cluster
        cluster, name = self._cluster, folder.name.replace("_", "0")
        server = {"backend": backend, "url": cluster.active().url, "ca_cert": str(cluster.ca_cert), "mount": name}
        variables = {
            "keyops_vault_admin": {**server, "token": cluster.root_token},
            "keyops_vault_prefix": name,
            "keyops_vault_duties": ["archiver"],
            "keyops_vault_agents": [],
            "keyops_vault_audit": False,
        }
        play(OURS, "keyops.lifecycle.vault", variables, inventory=Fleet("1").write_inventory(folder, {}))
        role = f"auth/approle/role/{name}-archiver"
        login = {
            "role_id": cluster.root("GET", f"{role}/role-id")["data"]["role_id"],
            "secret_id": cluster.root("POST", f"{role}/secret-id", {})["data"]["secret_id"],
        }
        return {**server, **login, "auth_method": "approle", "validate_certs": True, "connections": 16, "timeout": 60}


def _run(side: Side, job: Job, inventory: list[Path], playbooks: dict[str, str], rows: Rows | None) -> Runs:
    """Run the playbooks in order: the first must do the job, and the others must change nothing."""
    runs, digests = {}, []
    for what, playbook in playbooks.items():
        runs[what] = play(side, playbook, changed=what == FIRST, inventory=inventory)
        if what == FIRST:
            job.verify()
            digests = job.hash_files()
        elif job.hash_files() != digests:
            sys.exit(f"{playbook} ({what}) changed a key, a CSR or a certificate.")
        if rows:
            rows.print_run(what, runs[what])
    return runs


def measure(bench: Bench, options: argparse.Namespace) -> None:
    """Measure each setting, and print its rows at once."""
    # Untimed runs over one host compile the Python files of both sides.
    for vault in options.vault:
        bench.run_ours(Fleet("1"), 2, vault)
    if options.peer:
        bench.run_peer(Fleet("1"), 2)
    by_size: dict[str, dict[int, Runs]] = {vault: {} for vault in options.vault}
    print_head()
    for fleet in map(Fleet, options.fleet):
        ping = None if fleet.name == _BETWEEN else bench.run_ping(fleet)
        if ping:
            Rows(fleet, 0, "ping").print_run("median of three", ping)
        for keys in options.keys or ((2, 10) if len(fleet.hosts) <= 10 else (2,)):
            peer = bench.run_peer(fleet, keys, Rows(fleet, keys, "peer", ping)) if ping and options.peer else None
            for vault in options.vault:
                runs = bench.run_ours(fleet, keys, vault, Rows(fleet, keys, vault, ping, peer))
                if keys == 2 and fleet.name != SSH:
                    by_size[vault][len(fleet.hosts)] = runs
    for vault, sizes in by_size.items():
        print_growth(vault, sizes)


def _parse_fleet(text: str) -> str:
    if text != SSH and not (text.isdecimal() and int(text) > 1):
        raise argparse.ArgumentTypeError(f"{text} is neither {SSH} nor a number of local hosts greater than 1")
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    fleets, vaults = [SSH, "10", _BETWEEN, "100"], ["sqlite", "openbao"]
    about_fleets = f"{SSH} or numbers of local hosts; {_BETWEEN} gets neither ping nor peer; default: %(default)s"
    parser.add_argument("--fleet", nargs="+", type=_parse_fleet, default=fleets, help=about_fleets)
    parser.add_argument("--vault", nargs="+", choices=vaults, default=vaults, help="default: both")
    parser.add_argument(
        "--keys", nargs="+", type=int, choices=(2, 10), help="a host; default: 2, and 10 up to 10 hosts"
    )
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
