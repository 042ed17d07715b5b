# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An application that generates its own keys, for the tests of the option ``match``."""

from __future__ import annotations

import json
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from rotation.scheduling import read_objects

from simulation.player import playbooks
from simulation.player.runs import Outcome, Run
from simulation.steps import agents

HOST = {"keyops_host": "host1"}


class Application:
    """An application on ``host1``, which writes its keys to a directory that a pattern declares."""

    def __init__(self, simulation) -> None:
        self.simulation = simulation
        self.host = simulation.world.add_host()
        self.directory = self.host.disk / "app"
        self.directory.mkdir()
        self.item = {
            "key": str(self.directory),
            "match": "enc-*.pem",
            "usage": "key_agreement",
            "accept_declared_usage": True,
        }
        self.other_items: list[dict] = []

    def write(self, name: str, key=None, passphrase: bytes | None = None) -> Path:
        key = key or ec.generate_private_key(ec.SECP256R1())
        encryption = serialization.BestAvailableEncryption(passphrase) if passphrase else serialization.NoEncryption()
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.touch(0o600)
        path.write_bytes(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption))
        return path

    def run(self, playbook: str, succeeds: bool = True, check_mode: bool = False, **variables: object) -> Outcome:
        if playbook == "retire_host":
            self.simulation.world.prove_once()
        outcome = self.play(Run(playbook, variables, check_mode=check_mode))
        assert outcome.succeeded == succeeds, outcome.screen + outcome.message
        return outcome

    def play(self, run: Run) -> Outcome:
        site = self.simulation.world.build_site()
        site.hosts["host1"]["keyops_keys"] = [self.item, *self.other_items]
        return playbooks.play(site, run)

    def archive(self, variables: dict) -> Outcome:
        """Run ``archive``, whether or not it succeeds."""
        return self.play(Run("archive", variables))

    def list_archived(self) -> list[str]:
        """Return the names of the files whose keys the vault has."""
        records = read_objects(self.simulation.world.vault_path, "records")
        return sorted(Path(json.loads(record)["place"]).name for record in records)

    def read_files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.directory.iterdir()}

    def recover(self, **selection: object) -> Outcome:
        self.run("request", **HOST, keyops_reason="a test", **selection)
        agents.exchange_letters(self.simulation, rounds=1)
        return self.run("recover", **HOST)
