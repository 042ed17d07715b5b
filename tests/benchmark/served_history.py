# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An OpenBao vault with a long history, and the hosts that have written it.

A generation is one host's signing key and archived key, with their certificates from a file CA. Each host has five
generations. The real modules create them in this process, in a SQLite vault that is then copied to the server.

The hosts and the server's storage are built once. Each measurement works on a new copy of them.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from distant_server import DistantServer
from faults.outside import key_id
from issuers.authorities import authority
from plays import story
from vaults import openbao_duties
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_holders
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

GENERATIONS_PER_HOST = 5
#: The hosts whose files are kept. The others exist only in the vault.
HOSTS = ("host0", "host1", "host2")
_OBJECTS_PER_BATCH = 500


@dataclass(frozen=True)
class History:
    """A fleet and its running server. ``key_ids`` has all keys that each host has ever had."""

    scene: story.Scene
    issuer: dict
    key_ids: dict[str, list[str]]
    server: DistantServer
    logins: openbao_duties.Server

    @property
    def generations(self) -> int:
        return len(self.key_ids) * GENERATIONS_PER_HOST


def declare_keys(directory: Path) -> list[dict]:
    """Return ``keyops_keys`` for the host that has this directory."""
    keys = []
    for name, usage in (("mail", "key_agreement"), ("www", "authentication")):
        request = {"path": f"{directory}/{name}.csr", "subject": f"CN={name}"}
        keys.append({"key": f"{directory}/{name}.key", "usage": usage, "algorithm": "ec-p256", "request": request})
    return keys


@contextlib.contextmanager
def serve(parent: Path, generations: int) -> Iterator[History]:
    """Start a server on a new copy of a history. Build the history first, unless ``parent`` has it."""
    # The vault records the paths of the keys, so each copy must be where the history was built.
    directory = parent / f"incident-{generations}"
    original = directory.with_suffix(".original")
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)  # unlike flock, not inherited by the relay, which may outlive this process
        Cluster(directory / "openbao").down()  # the server of an interrupted measurement
        if directory.exists():
            shutil.rmtree(directory)
        if not original.exists():
            directory.mkdir(mode=0o700)
            scene = _build_fleet(directory / "fleet", generations)
            _fill_server(directory / "openbao", scene)
            directory.rename(original)
        shutil.copytree(original, directory, symlinks=True)

        fleet = directory / "fleet"
        agents = [story.Agent(path.name, path) for path in sorted((fleet / "agents").iterdir())]
        saved = json.loads((fleet / "history.json").read_text())
        with DistantServer(directory / "openbao") as server:
            logins = openbao_duties.Server(server, agents)  # also writes the policies of this checkout
            with open_vault(logins.log_in("archiver")) as vault:
                # In a play, the first new archive does this. The modules above ran without an inventory.
                key_holders.index_hosts(vault, saved["key_ids"])
            yield History(story.Scene(fleet, agents), saved["issuer"], saved["key_ids"], server, logins)
        shutil.rmtree(directory)


def _build_fleet(directory: Path, generations: int) -> story.Scene:
    """Provision and rotate hosts until their SQLite vault has this many generations."""
    scene = story.create_scene(directory)
    ca = authority(directory / "ca", days=900)
    issuer = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
    key_ids = {}
    for number in range(generations // GENERATIONS_PER_HOST):
        host = scene.machine(f"host{number}")
        keys = declare_keys(host.folder)
        options = {"keys": keys, "issuer": issuer, "key_owner": host.name, "recovery_groups": scene.groups()}
        host.run("provision", **options)
        current = [key_id(Path(item["key"])) for item in keys]
        key_ids[host.name] = list(current)
        for _rotation in range(1, GENERATIONS_PER_HOST):
            host.run("rotate", key_ids=current, **options)
            current = [key_id(Path(item["key"])) for item in keys]
            key_ids[host.name].extend(current)
        if host.name not in HOSTS:
            shutil.rmtree(host.folder)
    (directory / "history.json").write_text(json.dumps({"issuer": issuer, "key_ids": key_ids}))
    return scene


def _fill_server(directory: Path, scene: story.Scene) -> None:
    """Copy the fleet's SQLite vault to a new server, and stop the server."""
    cluster = Cluster(directory)
    cluster.up(1)
    try:
        # The root token does not expire during a long copy.
        options = {**openbao_duties.Server(cluster, scene.agents).log_in("migrator"), "token": cluster.root_token}
        with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}) as source, open_vault(options) as target:
            for prefix in paths.PREFIXES:
                objects = paging.walk_objects(source, f"{prefix}/", _OBJECTS_PER_BATCH)
                while batch := dict(islice(objects, _OBJECTS_PER_BATCH)):
                    target.create(batch)
    finally:
        cluster.kill(cluster.nodes[0])
