# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run a user's own plays, which call the roles, on a ``NewFleet`` with the real ansible-playbook."""

from __future__ import annotations

import json
import os
import subprocess
import sys

import yaml
from issuers.new_fleet import NewFleet

from plays.local_play import CHECKOUT


def include(role: str, **keywords: object) -> dict:
    """Return a task that includes a role of the collection."""
    return {"ansible.builtin.include_role": {"name": f"keyops.lifecycle.{role}"}, **keywords}


def build_play(hosts: str, *tasks: dict, **keywords: object) -> dict:
    """Return a play that gathers no facts."""
    return {"hosts": hosts, "gather_facts": False, "tasks": list(tasks), **keywords}


def run(fleet: NewFleet, plays: list[dict], **environment: str) -> subprocess.CompletedProcess[str]:
    """Run the plays. The hosts in ``fleet.unreachable`` get an SSH client that fails without connecting."""
    directory = fleet.directory
    client = directory / "failing-ssh"
    client.write_text("#!/bin/sh\necho 'no route to host' >&2\nexit 255\n")
    client.chmod(0o700)
    hosts = dict(fleet.hosts)
    for name in fleet.unreachable:
        hosts[name] = {**hosts[name], "ansible_connection": "ssh", "ansible_ssh_executable": str(client)}
    shared = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (directory / "hosts.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": shared}}))
    (directory / "site.yml").write_text(yaml.safe_dump(plays))

    command = [str(CHECKOUT / "tests/tools/with-env"), "ansible-playbook", "-i", "hosts.json", "site.yml"]
    variables = {**os.environ, "ANSIBLE_NOCOLOR": "1", "XDG_STATE_HOME": str(directory / "controller"), **environment}
    return subprocess.run(
        command, cwd=directory, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
