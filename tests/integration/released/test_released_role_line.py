# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A role that 1.7.0 managed through the inventory's line moves to either way."""

from __future__ import annotations

import subprocess

import pytest
import yaml
from plays.local_play import CHECKOUT
from plays.project import SLEEP

from .recordings import ONLY_1_7, Load, Recording

pytestmark = [ONLY_1_7, pytest.mark.full, pytest.mark.needs("faketime")]

_PROVISION, _APPLY = "keyops.lifecycle.provision", "keyops.lifecycle.apply"


class Team:
    """The recorded project, whose playbooks run in a real ansible-playbook."""

    def __init__(self, old: Recording) -> None:
        self.directory = old.directory
        self.inventory = yaml.safe_load((self.directory / "inventory.yml").read_text())
        self.host_variables = self.inventory["all"]["hosts"]["web1"]
        self.clock = old.now.astimezone().strftime("%Y-%m-%d %H:%M:%S")

    def edit_tasks(self, old: str, new: str) -> None:
        tasks = self.directory / "roles/shop/tasks/main.yml"
        assert old in tasks.read_text()
        tasks.write_text(tasks.read_text().replace(old, new))

    def run(self, playbook: str, *arguments: str, status: int = 0) -> str:
        """Run a playbook just after the time of the recording, and return its output."""
        (self.directory / "inventory.yml").write_text(yaml.safe_dump(self.inventory))
        (self.directory / "sitecustomize.py").write_text(SLEEP)
        settings = [f"PYTHONPATH={self.directory}", "NO_FAKE_STAT=1", "KEYOPS_PRELOAD="]
        launcher = [CHECKOUT / "tests/tools/with-env", "env", *settings, "faketime", "--exclude-monotonic", self.clock]
        command = [*launcher, "ansible-playbook", "-i", "inventory.yml", playbook, *arguments]
        done = subprocess.run(
            command, cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        assert done.returncode == status, done.stdout + done.stderr
        return " ".join((done.stdout + done.stderr).split())

    def read_files(self) -> dict[str, bytes]:
        """Return the host's keys, CSRs and certificates."""
        files = {path.name: path.read_bytes() for path in (self.directory / "web1").iterdir() if path.is_file()}
        assert {"tls.key", "tls.pem", "orders.key"} <= files.keys()
        return files


def test_the_role_passes_its_own_list_to_apply(load: Load) -> None:
    team = Team(load("role-line"))
    files = team.read_files()
    refusal = team.run("keyops.lifecycle.rotate", status=2)
    assert f"let the role pass its own list to {_APPLY}" in refusal
    assert "move the role's items into the inventory" in refusal

    del team.host_variables["keyops_keys__shop"]
    team.edit_tasks(_PROVISION, _APPLY)
    team.run("site.yml")

    assert team.read_files() == files


def test_the_role_passes_on_the_inventorys_list(load: Load) -> None:
    team = Team(load("role-line"))
    files = team.read_files()
    defaults = team.directory / "roles/shop/defaults/main.yml"
    variables = yaml.safe_load(defaults.read_text())

    variables["keyops_keys__shop"] = variables.pop("shop_keyops_keys")
    team.host_variables.update(variables)
    defaults.unlink()
    team.edit_tasks(_PROVISION, _APPLY)
    team.edit_tasks("shop_keyops_keys", "keyops_keys__shop")
    team.run("site.yml")
    team.run("keyops.lifecycle.rotate")

    assert team.read_files() == files
