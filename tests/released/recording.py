# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the writers of ``subjects/<commit>.tar.xz`` share. tests/integration/released/recordings.py reads the result.

Each scenario has a directory in /srv with its own vault, agents and controller state, and a file ``facts.json`` with
what a test needs to continue it.
"""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from pathlib import Path

from agents import command
from hsm import token_scene
from issuers import authorities
from plays import story
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run, Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


def start_scenario(name: str) -> Path:
    """Create a scenario's directory, and keep the controller's state there from now on."""
    assert os.environ.get("KEYOPS_IN_NAMESPACE"), "run tests/released/write, which provides a private /srv"
    directory = Path("/srv", name)
    directory.mkdir()
    os.environ["XDG_STATE_HOME"] = str(directory / "controller-state")
    return directory


def write_facts(directory: Path, **facts: object) -> None:
    facts["written"] = times.now().isoformat()
    (directory / "facts.json").write_text(json.dumps(facts, indent=1))


class Fleet:
    """A scenario with two agents, a CA and an inventory, on which playbooks run in this process.

    Attributes:
        rescue: A host outside the inventory that can sign recovery requests.
        shared: The variables of all hosts.
        hosts: The variables of each host.
        token_environments: By the name of each host that has a token, the variables with which SoftHSM finds it.
    """

    def __init__(self, name: str, has_wrapping_keys: bool = False) -> None:
        self.directory = start_scenario(name)
        if has_wrapping_keys:
            agents = token_scene.create_wrapping_agents(self.directory / "agents", ("agent-1", "agent-2"))
            self.scene = story.Scene(self.directory, agents)
        else:
            self.scene = story.create_scene(self.directory, agents=2)
        self.rescue = self.scene.machine("rescue")
        self.requester = self.scene.requester(self.rescue)
        self.ca = authorities.authority(self.directory / "ca", days=3650)
        self.ca_options = {"key": str(self.ca.key), "certificate": str(self.ca.certificate)}
        self.issuer = {"authority": {**self.ca_options, "days": 20}}  # due before the agents' certificates expire
        self.hosts: dict[str, dict] = {}
        self.token_environments: dict[str, dict[str, str]] = {}
        self.shared = {
            "keyops_vault": {"path": str(self.scene.vault_path), "create": True},
            "keyops_issuer": self.issuer,
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_audit_crypttab": "",
        }

    def add_host(self, name: str, **variables: object) -> story.Machine:
        host = self.scene.machine(name)
        self.hosts[name] = {
            "keyops_state_dir": str(host.folder / "state"),
            "keyops_audit_paths": [str(host.folder)],
            **variables,
        }
        return host

    def add_key(self, host: story.Machine, name: str, usage: str, **options: object) -> dict:
        """Declare a key with a certificate, and return its item of ``keyops_keys``."""
        stem = host.folder / name
        item = {"key": f"{stem}.key", "certificate": f"{stem}.pem", "usage": usage, "algorithm": "ec-p256", **options}
        item["request"] = {"path": f"{stem}.csr", "subject": f"CN={name}"}
        self.hosts[host.name].setdefault("keyops_keys", []).append(item)
        return item

    def play(self, playbook: str, limit: str | None = None, succeeds: bool = True, **variables: object) -> Outcome:
        inventory = self.directory / "inventory.json"
        site = Site(
            inventory, self.shared, self.hosts, token_environments=self.token_environments, records_groups=False
        )
        outcome = playbooks.play(site, Run(playbook, variables, limit))
        assert outcome.succeeded == succeeds, outcome.message or outcome.screen
        return outcome

    def answer_letter(self, agent: story.Agent, *options: str, typed: Sequence[str] = ()) -> None:
        """Let an agent answer their only letter with keyops-agent, and put the reply into the inbox."""
        letters = self.scene.vault_path.parent / "letters"
        (letter,) = letters.glob(f"outbox/{agent.name}-*.letter.txt")
        command.run("answer", letter, "--dir", agent.folder, "--output", letters / "inbox", *options, typed=typed)

    def approve(self, request_id: str, owner: str) -> None:
        for agent in self.scene.agents:
            agent.approve(self.scene.vault_path, request_id, owner)

    def list_archived_keys(self) -> list[str]:
        with story.open_vault(self.shared["keyops_vault"], True) as vault:
            return sorted({path.split("/")[1] for path in vault.list("records/")})

    def finish(self, **facts: object) -> None:
        """Write the inventory and further facts."""
        write_facts(self.directory, shared=self.shared, hosts=self.hosts, ca=self.ca_options, **facts)
