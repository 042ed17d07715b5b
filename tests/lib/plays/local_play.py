# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run plays with the real ansible-playbook and local connections. The hosts are the machines of a story.Scene."""

from __future__ import annotations

import json
import os
import random
import re
import secrets
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

from agents import command

from plays import story

CHECKOUT = Path(__file__).resolve().parents[3]
#: The environment for a play whose processes are observed or killed: each starts its own Python, as in production.
OWN_PYTHON = {"KEYOPS_PRELOAD": ""}


@dataclass
class Play:
    """One run of ansible-playbook in its own process group.

    Attributes:
        output: The file that receives standard output and standard error.
        mark: An environment variable (``NAME=value``) that identifies all processes of this run.
    """

    process: subprocess.Popen
    output: Path
    mark: str

    def text(self) -> str:
        """Return the output so far."""
        return self.output.read_text(errors="replace")

    def wait_for_task(self, number: int) -> None:
        """Wait until the task with this number (from 1) has started, and then for a random time of up to 0.4 s."""
        while self.text().count("\nTASK [") < number:
            assert self.process.poll() is None, self.text()
            time.sleep(0.02)
        time.sleep(random.uniform(0, 0.4))

    def finish(self) -> str:
        """Wait for the run to exit, assert that it succeeded, and return its output."""
        code = self.process.wait(timeout=600)
        assert code == 0, self.text()[-4000:]
        return self.text()


@dataclass
class Controller:
    """An Ansible controller that starts plays from a directory.

    Attributes:
        started: The number of runs so far, which makes the names of their files unique.
        environment: Additional environment variables for every run.
        connection: With ``ssh``, the steps of a task share one process. Its client runs the command on this machine.
    """

    folder: Path
    started: int = 0
    environment: dict[str, str] = field(default_factory=dict)
    connection: str = "local"

    def start(self, host: story.Machine, tasks: list[dict], *arguments: str) -> Play:
        """Start ansible-playbook with these tasks for one test host, and return the running play.

        The host's key archive is the default for the modules' option ``vault``. ``arguments`` go on the command line.
        """
        play = {
            "hosts": host.name,
            "gather_facts": False,
            "tasks": tasks,
            "module_defaults": {
                "group/keyops.lifecycle.vault": {"vault": {"path": str(host.vault_path), "create": True}}
            },
        }
        playbook = self.folder / f"{self.started + 1}-{host.name}.json"
        playbook.write_text(json.dumps([play]))
        return self.start_file(host, playbook, *arguments)

    def playbook(self, host: story.Machine, names: str, variables: dict) -> str:
        """Run the collection's playbooks ``names`` on one host, assert success, and return the output."""
        return self.start_playbook(host, names, variables).finish()

    def start_playbook(self, host: story.Machine, names: str, variables: dict) -> Play:
        """Start the collection's playbooks ``names`` (separated by spaces) on one host.

        They share one run of Ansible, because each start takes a second.
        """
        file = self.folder / f"{self.started + 1}-{host.name}.variables"
        extra_vars = {
            "keyops_host": host.name,
            "keyops_vault": {"path": str(host.vault_path), "create": True},
            **variables,
        }
        file.write_text(json.dumps(extra_vars))
        playbooks = [f"keyops.lifecycle.{name}" for name in names.split()]
        return self.start_file(host, *playbooks, "-e", f"@{file}")

    def start_file(self, host: story.Machine, playbook: Path | str, *arguments: str) -> Play:
        """Start a playbook, given by path or name, with one host in the inventory."""
        self.started += 1
        name = f"{self.started}-{host.name}"
        output = self.folder / f"{name}.out"
        inventory = self.folder / f"{name}.inventory"
        settings = f"ansible_connection={self.connection} ansible_ssh_executable={CHECKOUT}/tests/tools/local-ssh"
        inventory.write_text(f"{host.name} {settings} ansible_python_interpreter={sys.executable}\n")

        mark = f"KEYOPS_TEST_RUN={secrets.token_hex(16)}"
        mark_name, mark_value = mark.split("=")
        argv = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", inventory, playbook, *arguments]
        variables = {mark_name: mark_value, "ANSIBLE_NOCOLOR": "1", **self.environment}
        with output.open("wb") as stream:
            process = subprocess.Popen(
                list(map(str, argv)),
                cwd=self.folder,
                env={**os.environ, **variables},
                stdin=subprocess.DEVNULL,
                stdout=stream,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        return Play(process, output, mark)

    def run(self, host: story.Machine, tasks: list[dict], *arguments: str) -> str:
        """Run a play of these tasks on one host, assert success, and return the output."""
        return self.start(host, tasks, *arguments).finish()


def parse_changed_counts(output: str, host: story.Machine) -> list[int]:
    """Return the host's count of changed tasks from each play recap in the output."""
    return [int(number) for number in re.findall(rf"^{host.name} +: ok=.* changed=(\d+)", output, re.MULTILINE)]


def task(module: str, **options: object) -> dict:
    """Return a task that calls a module of the collection."""
    return {"name": module, f"keyops.lifecycle.{module}": options}


def build_archive_task(host: story.Machine, scene: story.Scene, names: list[str]) -> dict:
    """Return the task that archives the host's key files with these names."""
    keys = [{"key": str(host.folder / name)} for name in names]
    options = {"key_owner": host.name, "recovery_groups": scene.groups(), "state_dir": str(host.folder / "state")}
    return task("key_archive", keys=keys, **options)


def build_recovery_tasks(host: story.Machine, scene: story.Scene, key_ids: dict[str, str]) -> list[dict]:
    """Return the tasks that request, approve and recover keys; ``key_ids`` maps each new file name to a key ID."""
    request_items = [{"key_id": key_id} for key_id in key_ids.values()]
    recovery_items = [{"key_id": key_id, "key": str(host.folder / name)} for name, key_id in key_ids.items()]
    return build_recovery_tasks_for_items(host, scene, request_items, recovery_items)


def build_recovery_tasks_for_items(
    host: story.Machine, scene: story.Scene, asked: list[dict], back: list[dict]
) -> list[dict]:
    """Return the tasks for a recovery request, the approvals of the first two agents, and the recovery.

    Args:
        asked: The option ``keys`` of recovery_request.
        back: The option ``keys`` of key_recovery.
    """
    state = {"state_dir": str(host.folder / "state")}
    options = {"key_owner": host.name, "reason": "a test", "letters": True, **scene.requester(host), **state}
    request = {**task("recovery_request", keys=asked, **options), "register": "asked"}
    approvals = [build_approval_task(scene, agent) for agent in scene.agents[:2]]
    recovery = task("key_recovery", request_id="{{ asked.request_id }}", keys=back, letters=True, **state)
    return [request, *approvals, recovery]


def build_approval_task(scene: story.Scene, agent: story.Agent) -> dict:
    """Return the task in which an agent answers the letter of the recovery request registered as ``asked``."""
    letters = scene.vault_path.parent / "letters"
    letter = f"{{{{ lookup('ansible.builtin.fileglob', '{letters}/outbox/{agent.name}-approve-*') }}}}"
    argv = command.build_argv("{{ agent_python | default(ansible_playbook_python) }}")
    argv += ["answer", letter, "--dir", str(agent.folder), "--output", str(letters / "inbox")]
    return {
        "name": f"{agent.name} approves",
        "ansible.builtin.command": {"argv": argv, "stdin": "{{ asked.request_id | keyops.lifecycle.code }}"},
        "vars": {"ansible_connection": "local"},
    }
