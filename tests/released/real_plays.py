# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A scenario that real runs of ansible-playbook write, for what the simulation's player cannot run."""

from __future__ import annotations

import json
import subprocess

import yaml
from recording import start_scenario, write_facts


class Project:
    """A user's directory with an inventory of local hosts.

    Attributes:
        shared: The variables of all hosts.
        hosts: The variables of each host.
    """

    def __init__(self, name: str) -> None:
        self.directory = start_scenario(name)
        self.shared: dict[str, object] = {
            "keyops_vault": {"path": str(self.directory / "vault/vault.db"), "create": True},
            "keyops_audit_crypttab": "",
        }
        self.hosts: dict[str, dict] = {}

    def add_host(self, name: str, **variables: object) -> None:
        directory = self.directory / name
        directory.mkdir(mode=0o700)
        self.hosts[name] = {
            "keyops_state_dir": str(directory / "state"),
            "keyops_audit_paths": [str(directory)],
            **variables,
        }

    def play(self, playbook: str, **variables: object) -> str:
        """Write the inventory, run a playbook to its success, and return its output."""
        connection = {"ansible_connection": "local", "ansible_python_interpreter": "{{ ansible_playbook_python }}"}
        inventory = {"all": {"vars": {**connection, **self.shared}, "hosts": self.hosts}}
        (self.directory / "inventory.yml").write_text(yaml.safe_dump(inventory))

        command = ["ansible-playbook", "-i", "inventory.yml", playbook, "-e", json.dumps(variables)]
        done = subprocess.run(
            command, cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def finish(self, **facts: object) -> None:
        write_facts(self.directory, shared=self.shared, hosts=self.hosts, **facts)
