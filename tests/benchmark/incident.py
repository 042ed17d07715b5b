# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The HTTP requests of the playbooks ``compromise`` and ``request``, in an OpenBao vault with a long history.

    tests/tools/with-env python tests/benchmark/incident.py [--generations 100 1000] [--baseline COMMIT]

A generation is one host's signing key and archived key, with their certificates from a file CA. Each host has five
generations. The real modules create them in this process, in a SQLite vault that is then copied to the server.

The inventory has three local hosts: one is compromised, one has lost its archived key, and one is only searched. Every
run starts on a controller without state. A baseline runs on the same vault, with three other hosts.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from measure import BUILD, CHECKOUT, FOLDER, OURS, export_commit, fresh_folder

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from distant_server import DistantServer
from faults.outside import key_id
from issuers.authorities import authority
from plays import story
from vaults import openbao_duties

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import alarms, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

#: The requests of ``compromise``, with up to 1,000 generations.
FIRST_BAN_GOAL = 500
TOTAL_GOAL = 10_000
_GENERATIONS_PER_HOST = 5
_HOSTS_PER_VERSION = 3


@dataclass(frozen=True)
class History:
    """A fleet with a SQLite vault. ``key_ids`` has all keys that each host has ever had."""

    scene: story.Scene
    issuer: dict
    key_ids: dict[str, set[str]]


def _declare_keys(directory: Path) -> list[dict]:
    keys = []
    for name, usage in (("mail", "key_agreement"), ("www", "authentication")):
        request = {"path": f"{directory}/{name}.csr", "subject": f"CN={name}"}
        keys.append({"key": f"{directory}/{name}.key", "usage": usage, "algorithm": "ec-p256", "request": request})
    return keys


def build_history(directory: Path, generations: int) -> History:
    """Provision and rotate hosts until the vault has this many generations."""
    scene = story.create_scene(directory)
    ca = authority(directory / "ca", days=900)
    issuer = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
    key_ids = {}
    for number in range(generations // _GENERATIONS_PER_HOST):
        host = scene.machine(f"host{number}")
        keys = _declare_keys(host.folder)
        options = {"keys": keys, "issuer": issuer, "key_owner": host.name, "recovery_groups": scene.groups()}
        host.run("provisioned_keys", **options)
        current = [key_id(Path(item["key"])) for item in keys]
        key_ids[host.name] = set(current)
        for _rotation in range(1, _GENERATIONS_PER_HOST):
            host.run("rotated_keys", key_ids=current, **options)
            current = [key_id(Path(item["key"])) for item in keys]
            key_ids[host.name].update(current)
    return History(scene, issuer, key_ids)


def _copy_vault(path: Path, options: dict) -> None:
    with open_vault({"backend": "sqlite", "path": str(path)}) as source, open_vault(options) as target:
        for prefix in paths.PREFIXES:
            objects = paging.walk_objects(source, f"{prefix}/", 500)
            while batch := dict(islice(objects, 500)):
                target.create(batch)


@dataclass(frozen=True)
class Version:
    """One version of the collection, with its own three hosts of a history that is on the server."""

    name: str
    collections: Path
    hosts: list[str]
    history: History
    server: DistantServer
    logins: openbao_duties.Server

    def measure_request(self, situation: str) -> None:
        """Request a host's lost key. The situation is also the reason, so that each request is new."""
        host = self.hosts[1]
        (self.history.scene.folder / host / "mail.key").unlink(missing_ok=True)
        variables = {"keyops_host": host, "keyops_reason": situation}
        requests = self._play("request", "restorer", variables, "keyops-agent answer")
        print(f"{self.name}, request {situation}: {requests} requests", flush=True)

    def measure_compromise(self) -> tuple[int, int]:
        """Report a host as compromised, and return the requests up to the first ban, and all requests."""
        host = self.hosts[0]
        before = self.server.requests
        self.server.first_ban.value = 0
        variables = {"keyops_compromised_host": host, "keyops_reason": "intrusion"}
        requests = self._play("compromise", "migrator", variables, '"Revoked:"')
        with open_vault(self.logins.log_in("auditor"), True) as vault:
            if standing.list_banned_with_host(vault, host) != self.history.key_ids[host]:
                sys.exit(f"{self.name} has not banned exactly the keys of {host}.")
        first_ban = self.server.first_ban.value - before
        print(f"{self.name}, compromise: first ban after {first_ban} of {requests} requests", flush=True)
        return first_ban, requests

    def _play(self, playbook: str, duty: str, variables: dict, evidence: str) -> int:
        """Return the requests of a run. Its output shows success, because ``compromise`` fails until a rebuild."""
        directory = Path(tempfile.mkdtemp(dir=self.history.scene.folder))
        inventory = directory / "inventory.json"
        inventory.write_text(json.dumps(self._build_inventory(duty)))
        command = [OURS.programs / "ansible-playbook", "-i", inventory, f"keyops.lifecycle.{playbook}"]
        environment = {"ANSIBLE_COLLECTIONS_PATH": str(self.collections), "XDG_STATE_HOME": str(directory)}
        before = self.server.requests
        done = subprocess.run(
            [*command, "-e", json.dumps(variables)],
            cwd=directory,
            env=OURS.environment | environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if evidence not in done.stdout:
            sys.exit(f"{done.stdout[-4000:]}{done.stderr}\n{playbook}: the output lacks {evidence!r}")
        return self.server.requests - before

    def _build_inventory(self, duty: str) -> dict:
        hosts = {}
        for host in self.hosts:
            directory = self.history.scene.folder / host
            hosts[host] = {
                "keyops_keys": _declare_keys(directory),
                "keyops_state_dir": str(directory / "state"),
                "keyops_audit_paths": [str(directory)],
            }
        variables = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_audit_crypttab": "",
            "keyops_issuer": self.history.issuer,
            "keyops_recovery_groups": self.history.scene.groups(),
            "keyops_vault": {**self.logins.log_in(duty), "url": self.server.url, "connections": 16},
        }
        return {"all": {"hosts": hosts, "vars": variables}}


def measure_history(history: History, collections: dict[str, Path]) -> None:
    """Copy a history to a new server, and measure each named collection on it. The goals apply to the first."""
    with DistantServer(history.scene.folder / "openbao") as server:
        logins = openbao_duties.Server(server, history.scene.agents)
        _copy_vault(history.scene.vault_path, logins.log_in("migrator"))
        unused_hosts = iter(history.key_ids)
        versions = []
        for name, directory in collections.items():
            hosts = list(islice(unused_hosts, _HOSTS_PER_VERSION))
            versions.append(Version(name, directory, hosts, history, server, logins))

        for version in versions:
            version.measure_request("before agents has ever run")
        with open_vault(logins.log_in("migrator")) as vault:
            alarms.add_logged(vault, {})  # the marker that the playbook agents writes
        for version in versions:
            version.measure_request("after agents has run")
        counts = [version.measure_compromise() for version in versions]
    first_ban, total = counts[0]
    goals.tell_most("requests up to the first ban", first_ban, FIRST_BAN_GOAL)
    goals.tell_most("requests of compromise", total, TOTAL_GOAL)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--generations", type=int, nargs="+", default=[100, 1000], help="default: %(default)s")
    parser.add_argument("--baseline", metavar="COMMIT", help="also measure this commit")
    options = parser.parse_args()
    minimum = 2 * _HOSTS_PER_VERSION * _GENERATIONS_PER_HOST
    if min(options.generations) < minimum:
        parser.error(f"--generations must be at least {minimum}")

    fresh_folder()
    collections = {"this checkout": BUILD / "collections"}
    if options.baseline:
        collections[options.baseline] = export_commit(options.baseline)
    for generations in options.generations:
        print(f"{generations} generations", flush=True)
        measure_history(build_history(FOLDER / f"incident-{generations}", generations), collections)


if __name__ == "__main__":
    main()
