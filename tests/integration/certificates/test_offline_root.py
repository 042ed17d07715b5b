# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks with a root whose host is switched off, or whose key is in a safe."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.full, pytest.mark.needs("faketime")]
WITH_ENV = Path(__file__).parents[2] / "tools/with-env"
#: Python's sleep fails under libfaketime 0.9.10.
SLEEP = "import select, time; time.sleep = lambda seconds: select.select([], [], [], seconds) and None"


def write_inventory(directory: Path, is_switched_off: bool = False, has_client: bool = False) -> None:
    root = {"key": f"{directory}/ca1/root.key", "certificate": f"{directory}/ca1/root.pem"}
    issuer = {"authority": {**root, "host": "ca1", "days": 340, "offline": True}}
    issuing = {"key": f"{directory}/ca2/issuing.key", "purpose": "ca", "names": ["Issuing"], "issuer": issuer}
    root_host: dict = {"keyops_keys": [{**root, "purpose": "ca", "names": ["Root"], "issuer": "self_signed"}]}
    if is_switched_off:
        ssh = directory / "ssh"
        ssh.write_text("#!/bin/sh\necho 'No route to host' >&2; exit 255\n")
        ssh.chmod(0o755)
        root_host.update(ansible_connection="ssh", ansible_ssh_executable=str(ssh))
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_vault": {"path": f"{directory}/vault/vault.db", "create": True},
        "keyops_state_dir": str(directory / "state-{{ inventory_hostname }}"),
        "keyops_audit_paths": [str(directory / "{{ inventory_hostname }}")],
    }
    online = {"authority": {"host": "ca2", "key": issuing["key"], "certificate": f"{directory}/ca2/issuing.pem"}}
    client = {"key": f"{directory}/ca2/client.key", "purpose": "tls_client", "names": ["anna"], "issuer": online}
    hosts = {"ca1": root_host, "ca2": {"keyops_keys": [issuing, client] if has_client else [issuing]}}
    (directory / "inventory.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))


def play(directory: Path, name: str, *options: str, day: int = 0, succeeds: bool = True) -> str:
    (directory / "sitecustomize.py").write_text(SLEEP)
    clock = ["env", f"PYTHONPATH={directory}", "faketime", "--exclude-monotonic", "-f", f"+{day}d"] if day else []
    command = [str(WITH_ENV), *clock, "ansible-playbook", "-i", "inventory.json", f"keyops.lifecycle.{name}", *options]
    environment = {**os.environ, "ANSIBLE_NOCOLOR": "1", "NO_FAKE_STAT": "1", "XDG_STATE_HOME": f"{directory}/state"}
    done = subprocess.run(
        command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert (done.returncode == 0) == succeeds, done.stdout + done.stderr
    return " ".join((done.stdout + done.stderr).split())


def test_a_switched_off_root_fails_nothing_until_it_expires(tmp_path: Path) -> None:
    write_inventory(tmp_path)
    play(tmp_path, "provision")
    write_inventory(tmp_path, is_switched_off=True)

    assert "is needed from" in play(tmp_path, "rotate", "-e", "keyops_serial=1", day=300)
    assert "ca1, whose CA is offline" in play(tmp_path, "audit", day=300)
    assert "is skipped" in play(tmp_path, "provision", day=300)
    assert "its CRL expired" in play(tmp_path, "rotate", day=366, succeeds=False)


def test_the_ceremony_renews_what_waited_for_the_key(tmp_path: Path) -> None:
    write_inventory(tmp_path)
    play(tmp_path, "provision")
    key = tmp_path / "ca1/root.key"
    safe = key.rename(tmp_path / "safe")

    output = play(tmp_path, "rotate", day=315)
    assert "is needed now: its CRL expires" in output and "issuing.key is due" in output
    assert "inventory.json keyops.lifecycle.apply" in output
    assert "Bring the host and key of the offline CA" in play(tmp_path, "status", day=315)
    assert not key.exists()

    safe.rename(key)
    output = play(tmp_path, "rotate", day=315)
    assert "is needed from" in output and "issuing.key" in output and "needed now" not in output


def test_only_a_stolen_ca_needs_the_root(tmp_path: Path) -> None:
    write_inventory(tmp_path, has_client=True)
    play(tmp_path, "provision")
    write_inventory(tmp_path, is_switched_off=True, has_client=True)
    theft = f"keyops_reason=stolen keyops_compromised_certificate={tmp_path}"

    assert "ca1 was not searched" in play(tmp_path, "compromise", "-e", f"{theft}/ca2/client.pem")
    assert "ca1 is unreachable and skipped" in play(tmp_path, "rotate")
    assert "The offline CA is needed" in play(tmp_path, "compromise", "-e", f"{theft}/ca2/issuing.pem", succeeds=False)
