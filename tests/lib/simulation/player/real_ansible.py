# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run a playbook with the real ``ansible-playbook`` instead, on the same world."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

from simulation.player import project
from simulation.player.runs import Outcome, Run, Site

#: Ansible's module ``service`` runs one of these, depending on what it finds on this machine.
_SERVICE_MODULES = ("service", "systemd", "sysvinit")
_SERVICE_MODULE = """#!/usr/bin/python
import sys

from ansible.module_utils.basic import AnsibleModule

sys.path.insert(0, {tests!r})
from simulation import services

module = AnsibleModule(dict(name=dict(), state=dict()), supports_check_mode=True)
manager = services.Manager(module._remote_tmp.removesuffix(".tmp"))
module.exit_json(**manager.run_module(module.params["name"], module.params["state"], module.check_mode))
"""


def play(site: Site, run: Run) -> Outcome:
    """Run a playbook of the collection with local connections, and the simulated service manager as a module."""
    assert not site.unreachable and not site.token_environments
    site, own_playbook = project.write(site, run)
    directory = site.inventory.parent.with_name("ansible")
    _write_service_modules(directory)
    hosts = {name: _connect_locally(variables) for name, variables in site.hosts.items()}
    site.inventory.write_text(json.dumps({"all": {"vars": site.shared, "hosts": hosts}}))

    command = ["ansible-playbook", "-i", site.inventory, own_playbook or f"keyops.lifecycle.{run.playbook}"]
    command += ["-e", json.dumps(run.variables)]
    if run.limit:
        command += ["--limit", run.limit]
    if run.check_mode:
        command.append("--check")
    # One worker makes the hosts take their turns in the order of the inventory.
    environment = {**os.environ, "ANSIBLE_LIBRARY": str(directory), "ANSIBLE_FORKS": "1"}
    try:
        done = subprocess.run(
            command, cwd=site.inventory.parent, env=environment, capture_output=True, text=True, check=False
        )
    finally:
        site.inventory.unlink()  # it has passphrases
    output = done.stdout + done.stderr
    return Outcome(succeeded=done.returncode == 0, changed="\nchanged: " in output, output=output, screen=output)


def _connect_locally(variables: dict) -> dict:
    """Return a host's variables with a local connection. The temporary directory tells a module which host it is."""
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    if "simulated_services" in variables:
        local["ansible_remote_tmp"] = f"{variables['simulated_services']}.tmp"
    return {**variables, **local}


def _write_service_modules(directory: Path) -> None:
    directory.mkdir(exist_ok=True)
    source = _SERVICE_MODULE.format(tests=str(Path(__file__).parents[2]))
    for name in _SERVICE_MODULES:
        (directory / f"{name}.py").write_text(source)
