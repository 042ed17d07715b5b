# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ansible's workers inherit the collection's code, instead of compiling it for each host."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest
from plays import host_side, story
from plays.local_play import CHECKOUT, OWN_PYTHON

HOSTS = ("host1", "host2", "host3", "host4")
LOADED_ON_DEMAND = (
    "module_utils/_pki/keys/pem_causes.py",  # hosts share the code that imports it
    "plugin_utils/_messages/catalogue/",  # only for a task with a message
    "plugin_utils/_ansible/item_origins.py",  # these two only for the role archive, not for its module
    "plugin_utils/_lifecycle/declaration/described_items.py",
)
#: Runs ansible-playbook, and logs each file of the collection that a worker loads. It counts executions, because the
#: tests' bytecode cache would hide compilations.
OBSERVED_PLAYBOOK = """
import multiprocessing, sys

def log_file(event, arguments):
    if event == "exec" and multiprocessing.parent_process():
        _, is_ours, path = arguments[0].co_filename.partition("/keyops/lifecycle/plugins/")
        if is_ours and path.endswith(".py"):
            with open("loaded", "a") as log:
                print(multiprocessing.current_process()._host.name, path, file=log)

sys.addaudithook(log_file)
from ansible.cli.playbook import main
main(["ansible-playbook", *sys.argv[1:]])
"""


def write_inventory(directory: Path, ca_host: str | None, **further: object) -> None:
    """Declare two certified keys for each host, one of which is archived."""
    scene = story.create_scene(directory, 2)
    ca = {"key": f"{directory}/ca.key", "certificate": f"{directory}/ca.pem"}
    options = "-x509 -newkey ed25519 -nodes -subj /CN=ca -days 999 -addext keyUsage=keyCertSign,cRLSign"
    host_side.openssl("req", *options.split(), "-keyout", ca["key"], "-out", ca["certificate"])
    if ca_host:
        ca["host"] = ca_host

    keys = []
    for usage in ("key_agreement", "authentication"):
        path = "{{ directory }}/" + usage
        request = {"path": f"{path}.csr", "subject": "CN={{ inventory_hostname }}"}
        keys.append({"key": f"{path}.key", "usage": usage, "algorithm": "ec-p256", "request": request})
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_issuer": {"authority": ca},
        "keyops_keys": keys,
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": "{{ directory }}/state",
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        **further,
    }
    hosts = {name: {"directory": str(scene.machine(name).folder)} for name in HOSTS}
    (directory / "inventory.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))


def list_loaded_files(directory: Path, playbook: str, host: str, *arguments: str) -> list[str]:
    """Run a playbook, and return the files that one host's workers have loaded."""
    log = directory / "loaded"
    log.write_text("")
    command = [CHECKOUT / "tests/tools/with-env", "python", "-c", OBSERVED_PLAYBOOK, "-i", "inventory.json"]
    command += [f"keyops.lifecycle.{playbook}", *arguments]
    environment = {**os.environ, **OWN_PYTHON}
    run = subprocess.run(command, cwd=directory, env=environment, input="", capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout[-4000:] + run.stderr[-2000:]
    return re.findall(rf"^{host} (.+)", log.read_text(), re.MULTILINE)


def test_only_the_first_workers_load_the_code_of_a_feature(tmp_path: Path) -> None:
    """The third worker is prepared while the second still runs, so the fourth is the first that must load nothing."""
    write_inventory(tmp_path, ca_host=None, keyops_policy={"extends": "default"})
    assert list_loaded_files(tmp_path, "provision", "host4", "--forks", "1") == []
    assert "host1 plugin_utils/_policy/policy_enforcement.py" in (tmp_path / "loaded").read_text()


@pytest.mark.full
def test_even_the_first_workers_inherit_the_code_for_key_files(tmp_path: Path) -> None:
    write_inventory(tmp_path, ca_host="host1")
    limit = ("--limit", "host2")
    loaded = list_loaded_files(tmp_path, "provision", "host2", *limit)
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    loaded += list_loaded_files(tmp_path, "rotate", "host2", *limit, "-e", f"keyops_rotate_before={now}")
    for playbook in ("provision", "rotate", "archive"):
        loaded += list_loaded_files(tmp_path, playbook, "host2", *limit)
    assert [path for path in loaded if not path.startswith(LOADED_ON_DEMAND)] == []
