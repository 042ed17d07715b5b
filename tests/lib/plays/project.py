# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A team's project directory with an inventory, its own roles and a ``site.yml``. Its hosts are this machine."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from unittest import mock

import yaml
from cryptography import x509

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import remedies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.run_problems import Problem
from plays.local_play import CHECKOUT

#: Python's sleep fails under libfaketime 0.9.10.
SLEEP = "import select, time; time.sleep = lambda seconds: select.select([], [], [], seconds) and None"


@dataclass(frozen=True)
class Result:
    """A run of ansible-playbook. ``text`` has its output, with one space in place of each run of white space."""

    status: int
    text: str

    @property
    def succeeded(self) -> bool:
        """Whether Ansible has exited with status 0."""
        return self.status == 0

    @property
    def message(self) -> str:
        """The end of the output."""
        return self.text[-4000:]

    @property
    def problems(self) -> list[Problem]:
        """The problems that follow the recap, each with its ID, its text and the entry that would accept it."""
        problems = []
        for text in self.text.partition("PLAY RECAP")[2].split("[ERROR]: ")[1:]:
            lines, label, entry = text.strip().partition(remedies.ACCEPTANCE_LABEL)
            problem_id = re.findall(r"\(([a-z-]+)\) Remedy: ", lines)[0]
            problems.append(Problem("", problem_id, "", [lines], label + entry, []))
        return problems

    def require_success(self) -> str:
        """Return the output of a run that must have succeeded."""
        assert self.status == 0, self.text[-4000:]
        return self.text

    def require_failure(self) -> str:
        """Return the output of a run in which a host must have failed."""
        assert self.status == 2, self.text[-4000:]
        return self.text


class Project:
    """The files of a team. ``hosts`` and ``variables`` are written to the inventory before each run.

    ``environment`` has the runs' further environment variables, and ``days_later`` moves their clock.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.keys = directory / "keys"
        self.keys.mkdir(mode=0o700)
        self.hosts: dict[str, dict] = {"web1": {}}
        self.groups: dict[str, dict] = {}
        self.environment: dict[str, str] = {}
        self.days_later = 0
        self.variables: dict[str, object] = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_state_dir": f"{directory}/state-{{{{ inventory_hostname }}}}",
            "keyops_audit_paths": [str(self.keys)],
            "keyops_audit_crypttab": "",
        }

    def write(self, path: str, content: object) -> Path:
        """Write a YAML file below the project's directory."""
        file = self.directory / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(yaml.safe_dump(content, width=1000))
        return file

    def write_inventory(self) -> Path:
        """Write the inventory, and return its path."""
        content = {"all": {"hosts": self.hosts, "children": self.groups, "vars": self.variables}}
        return self.write("inventory/hosts.yml", content)

    def add_role(
        self, name: str, keys: list[dict], *later_tasks: dict, called: str = "provision", **defaults: object
    ) -> None:
        """Write a role that passes its list to the role ``called``, as the manual shows."""
        self.write(f"roles/{name}/defaults/main.yml", {f"{name}_keyops_keys": keys, **defaults})
        call = {
            "ansible.builtin.include_role": {"name": f"keyops.lifecycle.{called}"},
            "vars": {"keyops_keys": f"{{{{ {name}_keyops_keys }}}}"},
        }
        self.write(f"roles/{name}/tasks/main.yml", [call, *later_tasks])

    def add_listed_role(self, name: str, keys: list[dict], host: str = "web1") -> None:
        """Put a list into a host's inventory variables, and write a role that passes it on to ``apply``."""
        self.hosts[host][f"keyops_keys__{name}"] = keys
        call = {
            "ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"},
            "vars": {"keyops_keys": f"{{{{ keyops_keys__{name} }}}}"},
        }
        self.write(f"roles/{name}/tasks/main.yml", [call])

    def play(self, *roles: object, arguments: tuple[str, ...] = (), **keywords: object) -> Result:
        """Run a play with these roles."""
        self.write("site.yml", [{"hosts": "web1", "gather_facts": False, "roles": list(roles), **keywords}])
        return self._run("site.yml", *arguments)

    def run(self, playbook: str, *arguments: str) -> Result:
        """Run one of the collection's playbooks."""
        return self._run(f"keyops.lifecycle.{playbook}", *arguments)

    def run_imported(self, playbook: str, variables: dict[str, object]) -> Result:
        """Run a playbook that imports one of the collection's with these variables."""
        self.write("site.yml", [{"import_playbook": f"keyops.lifecycle.{playbook}", "vars": variables}])
        return self._run("site.yml")

    def run_file(self, playbook: Path, *arguments: str) -> Result:
        """Run one of the team's playbooks."""
        return self._run(str(playbook), *arguments)

    def repeat(self, run: Callable[[], Result]) -> Callable[[dict], Result]:
        """Return a runner for ``problem_ends``, which adds its variables to the inventory for one run."""

        def run_with(added: dict) -> Result:
            with mock.patch.dict(self.variables, added):
                return run()

        return run_with

    def _run(self, *arguments: str) -> Result:
        self.write_inventory()
        environment = {**os.environ, "ANSIBLE_NOCOLOR": "1"}
        own = {"XDG_STATE_HOME": f"{self.directory}/controller", **self.environment}
        settings = [f"{name}={value}" for name, value in own.items()]
        launcher = [str(CHECKOUT / "tests/tools/with-env"), "env", *settings, *self._prepare_clock()]
        command = [*launcher, "ansible-playbook", "-i", "inventory"]
        process = subprocess.run(
            [*command, *arguments],
            cwd=self.directory,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        return Result(process.returncode, re.sub(r"\s+", " ", process.stdout))

    def _prepare_clock(self) -> list[str]:
        """Return the arguments of ``env`` that run a command ``days_later``."""
        if not self.days_later:
            return []
        (self.directory / "sitecustomize.py").write_text(SLEEP)
        settings = [f"PYTHONPATH={self.directory}", "NO_FAKE_STAT=1", "KEYOPS_PRELOAD="]
        return [*settings, "faketime", "--exclude-monotonic", "-f", f"+{self.days_later}d"]


def read_certificate(path: Path) -> x509.Certificate:
    """Return the first certificate in a file."""
    return x509.load_pem_x509_certificate(path.read_bytes())


def list_names(path: Path) -> list[str]:
    """Return the host names of the first certificate in a file."""
    extension = read_certificate(path).extensions.get_extension_for_class(x509.SubjectAlternativeName)
    return extension.value.get_values_for_type(x509.DNSName)
