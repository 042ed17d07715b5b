# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A fleet of any size for the playbooks in process, which counts the reads of host variables and the vault's work."""

from __future__ import annotations

import contextlib
import os
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from unittest import mock

from issuers.new_fleet import NewFleet, build_issuer
from simulation.player import playbooks
from simulation.player.host_variables import HostVariables
from simulation.player.runs import Outcome, Run, Site

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from plays.story import create_scene


@dataclass(frozen=True)
class Cost:
    """What one run has cost.

    Attributes:
        reads: By host, how often ``hostvars`` was asked for its variables.
        vault: The number of operations on the vault, plus that of the paths that they named or listed.
    """

    outcome: Outcome
    reads: Counter[str]
    vault: int


class CountedFleet(NewFleet):
    """The hosts ``host0``, ``host1`` and so on, without keys, and the host ``ca`` with a root that is not created yet.

    ``shared`` has the variables of the group ``all``: a vault and a recovery group.
    """

    def __init__(self, directory: Path, size: int) -> None:
        directory.mkdir(mode=0o700)
        self.names = [f"host{number}" for number in range(size)]
        super().__init__(directory, "ca", *self.names)
        self.root = self.declare("ca", "root", "ca", "self_signed")
        scene = create_scene(directory, agents=2)
        self.vault_path = scene.vault_path
        self.prove_once = scene.prove_once
        self.shared = {
            "keyops_vault": {"backend": "sqlite", "path": str(scene.vault_path), "create": True},
            "keyops_recovery_groups": scene.groups(),
            "keyops_audit_paths": [],
            "keyops_audit_crypttab": "",
        }

    def add_key(self, host: str, name: str, usage: str, ca_host: str | None = None, **options: object) -> dict:
        """Declare a key that the root certifies: on ``ca_host``, or else on the controller."""
        item = {
            "key": f"{self.directory}/{host}/{name}.key",
            "certificate": f"{self.directory}/{host}/{name}.pem",
            "usage": usage,
            "algorithm": "ec-p256",
            "request": {"subject": f"CN={host}"},
            "issuer": build_issuer(self.root, ca_host),
            "verify": False,
            **options,
        }
        self.hosts[host]["keyops_keys"].append(item)
        self.hosts[host]["keyops_audit_paths"] = [f"{self.directory}/{host}"]
        return item

    def measure(self, run: Run) -> Cost:
        """Run a playbook, and return its outcome and cost."""
        site = Site(self.directory / "inventory.json", self.shared, self.hosts)
        reads: Counter[str] = Counter()
        sizes: list[int] = []
        with contextlib.ExitStack() as patches:
            patches.enter_context(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.directory / "controller")))
            patches.enter_context(_watch(HostVariables, "raw_get", lambda host, _raw: reads.update([host])))
            patches.enter_context(_watch(SqliteVault, "_list", lambda _prefix, listed: sizes.append(len(listed))))
            for name in ("_create", "_exists", "_read", "_destroy"):
                patches.enter_context(_watch(SqliteVault, name, lambda paths, _result: sizes.append(len(paths))))
            outcome = playbooks.play(site, run)
        return Cost(outcome, reads, len(sizes) + sum(sizes))


@contextlib.contextmanager
def _watch(owner: type, name: str, count: Callable) -> Iterator[None]:
    """Call ``count`` with the first argument and the result of each call of a method."""
    method = getattr(owner, name)

    def watched(self: object, first: object, *others: object) -> object:
        result = method(self, first, *others)
        count(first, result)
        return result

    with mock.patch.object(owner, name, watched):
        yield
