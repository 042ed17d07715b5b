# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A SQLite vault with a story moves to a real OpenBao server and back, by the playbook; runs are killed on the way."""

from __future__ import annotations

import json
import os
import random
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest
from faults import killing
from manual.break_glass import PROGRAMS, StepFailed, Terminal
from plays import story
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultsDiffer
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import confirmed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import NamedVault, describe_address
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.openbao import OpenBaoVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import vault_migration

pytestmark = pytest.mark.full


CHECKOUT = Path(__file__).resolve().parents[3]

#: Objects beside those of the story.
MANY = 200

#: The duty ``migrator`` (role vault), with the right to destroy.
POLICY = """
path "keyops/config" { capabilities = ["read"] }
path "keyops/data/*" { capabilities = ["create", "read"] }
path "keyops/metadata/*" { capabilities = ["read", "list"] }
path "keyops/destroy/*" { capabilities = ["update"] }
"""


@dataclass
class Move:
    """The vaults between which it goes, and the host whose keys are in them."""

    folder: Path
    scene: story.Scene
    host: story.Machine
    key_id: str
    server: dict

    @property
    def first(self) -> dict:
        """The vault's file at the beginning."""
        return {"backend": "sqlite", "path": str(self.scene.vault_path), "create": True}

    @property
    def second(self) -> dict:
        """The file that it comes to at the end."""
        return {"backend": "sqlite", "path": str(self.folder / "back" / "vault.db"), "create": True}

    def playbook(self, source: dict, destination: dict) -> str:
        """Run the playbook to its success; returns what it printed."""
        variables = self.folder / "migrate.json"
        variables.write_text(json.dumps({"keyops_migrate_source": source, "keyops_migrate_destination": destination}))
        command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "keyops.lifecycle.migrate", "-vv", "-e"]
        done = subprocess.run(
            [*map(str, command), f"@{variables}"],
            cwd=self.folder,
            env={**os.environ, "ANSIBLE_NOCOLOR": "1"},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout[-3000:]
        assert self.server["token"] not in done.stdout + done.stderr
        return done.stdout

    def rows(self, vault: dict) -> dict[str, bytes | None]:
        """What a file holds, as sqlite3 says; None for the destroyed."""
        with closing(sqlite3.connect(vault["path"])) as connection:
            objects = dict(connection.execute("SELECT path, content FROM object"))
            return {**objects, **dict.fromkeys(path for (path,) in connection.execute("SELECT path FROM condemned"))}


@pytest.fixture(name="move", scope="module")
def _move(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Move]:
    folder = tmp_path_factory.mktemp("migrate")
    scene = story.create_scene(folder)
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    with Cluster(folder / "cluster", 1) as cluster:
        cluster.mount("keyops")
        token = cluster.token("migrator", POLICY)
        server = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert), "token": token}
        yield Move(folder, scene, host, key_id, server)


def _recover(move: Move, **vault: dict) -> None:
    """The key is lost and comes back, by two agents, through this vault."""
    before = (move.host.folder / "mail.key").read_bytes()
    (move.host.folder / "mail.key").unlink()
    request_id = move.scene.ask(move.host, [move.key_id], **vault)
    for agent in move.scene.agents[:2]:
        agent.approve(move.scene.vault_path, request_id, move.host.name, **vault)
    move.scene.recover(move.host, request_id, move.key_id, **vault)
    assert (move.host.folder / "mail.key").read_bytes() == before


def _fill(move: Move) -> None:
    many = {paths.sealed_key(canonical.hash_bytes(b"%d" % number)): b"%d" % number for number in range(MANY)}
    with open_vault(move.first) as vault:
        vault.create({**many, paths.sealed_key("c" * 64): b"condemned", paths.record("d" * 64, 1): b"condemned"})
        vault.destroy([paths.sealed_key("c" * 64), paths.record("d" * 64, 1)])


def _opened(options: dict, name: str) -> NamedVault:
    full = {"mount": "keyops", "validate_certs": True, "auth_method": "token", "connections": 16, "timeout": 60}
    options = {**full, **options} if options["backend"] == "openbao" else options
    return NamedVault(open_vault(options), name, describe_address(options))


def _migrate(source: dict, destination: dict, check_mode: bool = False) -> dict:
    """What the module does, in this process."""
    with _opened(source, "source") as first, _opened(destination, "destination") as second:
        vaults = {"source": first, "destination": second}
        return vault_migration.run(ControllerTask({}, None, check_mode, "localhost", "tester", None, None, vaults))


def _die_migrating(move: Move, created: int) -> None:
    """The process ends by kill -9 when the server has taken so many objects."""
    effects = [(OpenBaoVault, "_create_if_absent")]
    # Over a single connection: others would go on until the kill arrives.
    server = {**move.server, "connections": 1}
    killed, _seconds = killing.run_in_child(
        lambda: killing.die_after(created, lambda: _migrate(move.first, server), effects)
    )
    assert killed


def _check_records(move: Move) -> int:
    """No record without its sealed key and shares; returns how many objects there are."""
    with _opened(move.server, "server") as vault:
        revisions = records.read_revisions(vault, [move.key_id])[move.key_id]
        confirmed = confirmed_archives.read(vault, {revision.key_id for revision in revisions})
        assert set(confirmed.revisions) == {(revision.key_id, revision.sealed_key) for revision in revisions}
        return sum(len(vault.list(f"{folder}/")) for folder in paths.PREFIXES)


def _break_glass(move: Move) -> None:
    """The commands of the pages for the day without this software, from the server to the key."""
    folder = move.folder / "glass"
    folder.mkdir()
    programs = (*PROGRAMS, str(Path(sys.executable).with_name("bao")))
    known = {"BAO_ADDR": move.server["url"], "BAO_CACERT": move.server["ca_cert"], "BAO_TOKEN": move.server["token"]}
    key = {"KEY_ID": move.key_id, "REVISION": "1", "GROUP": "0"}
    with closing(Terminal(folder, programs, HOME=folder, MOUNT="keyops", **known)) as terminal:
        terminal.run("records from openbao")
        assert f"KEY_ID = {move.key_id}\n" in terminal.run("list")
        for wrong in ({"KEY_ID": "0" * 64}, {"REVISION": "9"}):
            with pytest.raises(StepFailed):
                terminal.run("parts from openbao", **{**key, **wrong})
        terminal.run("parts from openbao", **key)
        terminal.run("take")
        for place, agent in enumerate(move.scene.agents[:2], start=1):
            terminal.run("open share", PLACE=place, AGENT_KEY=agent.folder / "encryption.key")
        terminal.run("open key")
        terminal.run("check key")
        with pytest.raises(StepFailed):
            terminal.run("records from openbao", BAO_TOKEN="none")


def test_to_the_server_and_back(move: Move) -> None:
    """The whole way; killed on it twice, and finished by the playbook."""
    _recover(move)
    _fill(move)
    before = move.rows(move.first)

    checked = _migrate(move.first, move.server, check_mode=True)
    assert {row["prefix"]: row["copied"] for row in checked["results"]}["sealed/"] == MANY + 2 and _check_records(
        move
    ) == 0
    reached = []
    for created in (random.randint(1, MANY // 2), MANY // 2):
        _die_migrating(move, created)
        reached.append(_check_records(move))
    assert 0 < reached[0] < reached[1] < len(before)

    output = move.playbook(move.first, move.server)
    assert "changed=1" in output and "The log ends with event" in output
    assert not _migrate(move.first, move.server)["changed"]
    closed = move.rows(move.first)
    assert set(before) < set(closed) and _check_records(move) == len(closed)

    _break_glass(move)

    server = {"vault": {**move.server, "auth_method": "token"}}
    _recover(move, **server)
    _migrate(move.server, move.second)
    back = move.rows(move.second)
    assert {path: back[path] for path in closed} == closed
    assert {path.split("/")[0] for path in set(back) - set(closed)} == {"requests", "approvals", "events"}
    with open_vault(move.second) as vault:
        assert event_log.verify(vault).problems == ()

    # Where it came from is a beginning of what it became, so it can go there as well.
    _migrate(move.server, move.first)
    home = move.rows(move.first)
    (last,) = set(home) - set(back)
    assert last.startswith("events/") and {path: home[path] for path in back} == back
    with pytest.raises(VaultsDiffer, match=last):
        _migrate(move.second, move.first)
