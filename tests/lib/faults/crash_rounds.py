# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts for crash tests, and the operations that are killed on them, as plain calls of the modules' code."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_archive_info
from faults.outside import HostState, VaultFile, check_nothing_lost, inspect_host, inspect_vault

KEYS = [f"{number}.key" for number in range(5)]


@dataclass
class Round:
    """The host of one crash test. If its vault is new, the kill can also interrupt the creation of the vault.

    Attributes:
        key_ids: The IDs of the encryption keys.
        content: By file name, the original content of each encryption key's file.
    """

    scene: story.Scene
    host: story.Machine
    key_ids: list[str] = field(default_factory=list)
    content: dict[str, bytes] = field(default_factory=dict)

    def paths(self) -> list[Path]:
        """Return the paths of the encryption keys."""
        return [self.host.folder / name for name in KEYS]

    def look(self) -> tuple[HostState, VaultFile]:
        """Return the state of the test host's files and the content of the key archive, in this order.

        Assert that the archive has every key that the host has recorded as archived.
        """
        host = inspect_host(self.host.folder)
        vault = inspect_vault(self.scene.vault_path)
        check_nothing_lost(host, vault)
        return host, vault

    def generate(self, signing: bool = True) -> dict:
        """Generate five encryption keys and, if ``signing`` is true, five signing keys."""
        specs = [("key_agreement", name) for name in KEYS]
        if signing:
            specs += [("signature", f"sign-{name}") for name in KEYS]
        keys = [{"key": str(self.host.folder / name), "usage": usage, "algorithm": "ec-p256"} for usage, name in specs]
        return self.host.run("private_key", keys=keys)

    def archive(self) -> dict:
        """Archive the five encryption keys."""
        keys = [{"key": str(path)} for path in self.paths()]
        groups = self.scene.groups()
        return self.host.run("key_archive", keys=keys, key_owner=self.host.name, recovery_groups=groups)

    def recover(self) -> dict:
        """Request the test host's archived keys, let two recovery agents approve, and restore the key files.

        Return the result of the module key_recovery.
        """
        request_id = self.scene.ask(self.host, self.key_ids)
        for agent in self.scene.agents[:2]:
            agent.approve(self.scene.vault_path, request_id, self.host.name)
        keys = [{"key_id": key_id, "key": str(path)} for key_id, path in zip(self.key_ids, self.paths())]
        return self.host.run("key_recovery", request_id=request_id, keys=keys)

    def look_up(self) -> list[dict]:
        """Return what the module key_archive_info reports about each of the test host's archived keys."""
        with open_vault({"path": str(self.scene.vault_path)}, True) as vault:
            params = {"keys": [{"key_id": key_id} for key_id in self.key_ids]}
            params.update(key_owner=None, limit=None, after=None, request_id=None)
            task = ControllerTask(params, vault, False, "localhost", "tester", None)
            return key_archive_info.run(task)["results"]

    def have_keys(self) -> None:
        """Prepare the host for archiving: generate the encryption keys, and record their IDs and content."""
        rows = self.generate(signing=False)["results"]
        self.key_ids = [row["key_id"] for row in rows]
        self.content = {path.name: path.read_bytes() for path in self.paths()}

    def lose_keys(self) -> None:
        """Prepare the host for a recovery: generate and archive the keys, then simulate the loss of its disk."""
        self.have_keys()
        self.archive()
        self.lose()

    def lose(self) -> None:
        """Delete the host's encryption keys and state files, and ensure that it has a key to sign recovery requests."""
        for path in [*self.paths(), *self.host.folder.glob("state/*/*")]:
            path.unlink()
        self.scene.requester(self.host)


class Rounds:
    """A series of hosts. Most share one vault, so that it survives many crashes; every fifth gets a new vault."""

    def __init__(self, folder: Path, agents: list[story.Agent]) -> None:
        """Prepare to create hosts for crash tests below ``folder``, with these recovery agents."""
        self.folder = folder
        self.agents = agents
        self.number = 0

    def next(self, prepare: Callable[[Round], None] | None) -> Round:
        """Create the host for the next crash test, and call ``prepare`` on it."""
        self.number += 1
        name = f"new-{self.number}" if self.number % 5 == 0 else "shared"
        directory = self.folder / name
        directory.mkdir(exist_ok=True)

        scene = story.Scene(directory, self.agents)
        attempt = Round(scene, scene.machine(f"host{self.number}"))
        if prepare:
            prepare(attempt)
        return attempt
