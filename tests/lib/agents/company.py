# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A company with an archive: its inventory, its procedures, and a real recovery to compare the archive status with."""

from __future__ import annotations

import contextlib
import json
import shutil
import tempfile
from pathlib import Path

from plays import story

from agents import first_proofs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FormatError,
    ObjectNotFound,
    RecoveryError,
    Refusal,
)

#: The relative directory of each agent, whose last component is the agent's name. carl has enrolled twice.
_AGENTS = ("anna", "ben", "carl", "dora", "emil", "again/carl", "nina", "otto", "pia")


def enrol(directory: Path) -> dict[str, story.Agent]:
    """Create test recovery agents (holders of secret shares), and return them by their subdirectory of ``directory``.

    Some have post-quantum keys. Also create the signing key of the person who administers the agents.
    """
    agents = {}
    for path in _AGENTS:
        agents[path] = story.make_agent((directory / path).parent, Path(path).name, "EC:P-256")
    for name in ("dora", "pia"):
        agents[name].make_post_quantum_key()
    story.create_key_and_certificate(
        directory / "officer.key", directory / "officer.pem", "officer", "EC:P-256", "digitalSignature"
    )
    return agents


class Company:
    """A company with a vault, and an inventory that consists of ``members``, ``thresholds`` and ``lost``.

    Attributes:
        people: All recovery agents. Methods and the other attributes refer to an agent by its key in this dictionary.
        path: The vault's file.
        members: By recovery group, its agents.
        thresholds: By recovery group, its threshold.
        lost: The agents who are declared lost.
        key_ids: By host name, the ID of the host's key.
    """

    def __init__(self, directory: Path, people: dict[str, story.Agent], escrow: bool = False) -> None:
        """Set up a test company whose keys any two of three recovery agents from ``people`` can recover.

        With ``escrow``, two agents of an external notary form a second recovery group.
        """
        self.directory = directory
        self.people = people
        self.scene = story.Scene(directory)
        self.path = self.scene.vault_path
        self.controller = self.scene.machine("controller")
        self.members = {"office": ["anna", "ben", "carl"]}
        if escrow:
            self.members["notary"] = ["nina", "otto"]
        self.thresholds = dict.fromkeys(self.members, 2)
        self.lost: set[str] = set()
        self.key_ids: dict[str, str] = {}
        self.deposit_path = directory / "deposit.db"
        self._officer = people["anna"].folder.parent / "officer"

    def group(self, name: str) -> dict:
        """Return the named recovery group (agents, threshold, lost agents) as an entry of ``recovery_groups``."""
        members = self.members[name]
        agents = [self.people[member].option() for member in members]
        lost = [self.people[member].name for member in members if member in self.lost]
        return {"name": name, "threshold": self.thresholds[name], "agents": agents, "lost": lost}

    def groups(self) -> list[dict]:
        """Return all recovery groups (agents and thresholds) as the module option ``recovery_groups``."""
        return [self.group(name) for name in self.members]

    def prove_once(self) -> None:
        """Give each agent who is not lost an old proof, without which no archived key is removed from its host."""
        first_proofs.add(self.path, [self.people[name].folder for name in self.list_present()])

    def list_present(self, *groups: str) -> list[str]:
        """Return the recovery agents not reported as lost, of the named recovery groups or by default of all."""
        present = []
        for name in groups or self.members:
            present += [member for member in self.members[name] if member not in self.lost]
        return present

    def archive(self, name: str) -> str:
        """Archive the key of the test host ``name``, generating the key on the first call, and return its key ID."""
        host = self.scene.machine(name)
        if name not in self.key_ids:
            self.key_ids[name] = self.scene.generate(host)
        self.scene.archive(host, key_owner="owner", recovery_groups=self.groups())
        return self.key_ids[name]

    def replace(self, group: str, leaving: str, successor: str) -> None:
        """Replace an agent of a recovery group in the inventory only, without transferring their key shares."""
        self.members[group] = [successor if member == leaving else member for member in self.members[group]]

    def hand_over(self, group: str, leaving: str, successor: str) -> None:
        """Replace an agent of a recovery group in the inventory, and transfer their key shares to the successor."""
        self.replace(group, leaving, successor)
        self.people[leaving].hand_over(self.path, self.people[successor])
        self.people[successor].take_over(self.path, self.people[leaving])
        self.complete(agent=self.people[leaving].name)

    def complete(self, **options: str) -> dict:
        """Record in the key archive that new recovery agents have taken over secret shares; return the module's result.

        ``options`` are further options of the step handover_completion, such as the departing ``agent``.
        """
        return self.controller.run("handover_completion", recovery_groups=self.groups(), **options)

    def write_deposit(self, check_mode: bool = False) -> dict:
        """Write a copy of the key archive to a file for a third-party escrow agency, and return the module's result."""
        options = {"group": "notary", "dest": str(self.deposit_path), "signing_key": f"{self._officer}.key"}
        return self.controller.run("escrow_deposit", check_mode, recovery_groups=self.groups(), **options)

    def receive_deposit(self) -> dict:
        """Let the escrow agency verify its copy of the key archive, and store its signed confirmation in the archive.

        Return the result of the module deposit_receipt, which stores the confirmation.
        """
        certificate = Path(f"{self._officer}.pem").read_text()
        receipt = str(self.directory / "receipt")
        Path(receipt).unlink(missing_ok=True)
        story.Machine("notary", self.directory, self.deposit_path).run(
            "deposit_verification",
            depositor_certificate=certificate,
            receipt=receipt,
            signing_key=f"{self._officer}.key",
        )
        return self.controller.run(
            "deposit_receipt", receipt=receipt, certificate=certificate, recovery_groups=self.groups()
        )

    def ask_decision(self, purpose: str, key_id: str) -> str:
        """Start a vote of the recovery agents on an archived key, such as to ``destroy`` it; return the vote's ID."""
        signing = {
            "signing_key": f"{self._officer}.key",
            "signing_certificate": Path(f"{self._officer}.pem").read_text(),
        }
        result = self.controller.run("decision_request", purpose=purpose, keys=[key_id], reason="a test", **signing)
        return result["decision_id"]

    def read_status(self, **options: object) -> dict:
        """Run the module archive_status, and return its result with each key's recoverability by key ID in ``keys``."""
        file = self.directory / "status.json"
        result = self.controller.run("archive_status", recovery_groups=self.groups(), dest=str(file), **options)
        rows = json.loads(file.read_text())["keys"]
        return {**result, "keys": {row["key_id"]: row for row in rows}}

    def recover(self, vault: Path, name: str, agents: list[str]) -> bool:
        """Return whether these recovery agents can restore the key of the host ``name`` from a copy of a vault file.

        The key is recovered on a new host, and must match the original byte for byte.
        """
        scene = story.Scene(Path(tempfile.mkdtemp(dir=self.directory)))
        key_id = self.key_ids[name]
        scene.vault_path.parent.mkdir(mode=0o700)
        shutil.copy(vault, scene.vault_path)
        host = scene.machine("new")
        for suffix in ("key", "pem"):
            shutil.copy(f"{self._officer}.{suffix}", host.folder / f"requester.{suffix}")

        try:
            request_id = scene.ask(host, [key_id], owner="owner")
            for member in agents:
                with contextlib.suppress(RecoveryError):  # the agent has no share
                    self.people[member].approve(scene.vault_path, request_id, "owner")
            scene.recover(host, request_id, key_id)
        except (RecoveryError, Refusal, ObjectNotFound, FormatError):
            return False
        return (host.folder / "mail.key").read_bytes() == (self.directory / name / "mail.key").read_bytes()
