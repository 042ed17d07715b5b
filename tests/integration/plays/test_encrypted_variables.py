# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The README's story and a scheduled verify_log, with all variables in one encrypted file.

The plays also run without Linux-only calls, and with a sudo on the controller that always fails.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from agents import command as agent_command
from manual import tutorial
from plays import host_side
from rotation.job_place import ScheduledJob

CHECKOUT = Path(__file__).resolve().parents[3]
BIN = Path(sys.executable).parent
PASSPHRASE = secrets.token_hex(16)


def play(site: Path, name: str, **variables: object) -> str:
    environment = {
        **os.environ,
        "HOME": str(site),
        "XDG_STATE_HOME": str(site / "state"),
        "PATH": f"{site}/bin:{os.environ['PATH']}",
        "PYTHONPATH": str(CHECKOUT / "tests/tools/without_linux"),
        "KEYOPS_PRELOAD": "",
        "ANSIBLE_BECOME_ALLOW_SAME_USER": "1",
    }
    extra = json.dumps({f"keyops_{option}": value for option, value in variables.items()}, default=str)
    command = [f"{BIN}/ansible-playbook", "-i", "inventory.yml", "--vault-password-file", "password", "-e", extra]
    command += [f"keyops.lifecycle.{name}"]
    done = subprocess.run(command, cwd=site, env=environment, input="", capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr
    return done.stdout + done.stderr


def write_inventory(site: Path) -> None:
    (first_key,) = tutorial.read_blocks("README.md", "The first key", "yaml")
    text = first_key + "".join(tutorial.read_blocks("README.md", "An archived key", "yaml"))
    variables = yaml.safe_load(re.sub("/etc/keyops|/etc/nginx/tls|{{ lookup.*/fleet/vault", f"{site}/keys", text))
    tls_key, mail_key = variables["keyops_keys"]
    del tls_key["reload"], tls_key["verify"], mail_key["issuer"]
    variables.update(keyops_strict=True, keyops_state_dir=f"{site}/receipts")
    variables["keyops_issuer"] = {"authority": {"key": f"{site}/ca.key", "certificate": f"{site}/ca.pem", "days": 9}}
    variables["keyops_requester_key"] = f"{site}/keys/requester.key"
    variables["keyops_requester_certificate"] = f"{site}/keys/requester.pem"
    variables["digits"] = list(range(10))  # so that every ID is masked, and not only most
    (site / "group_vars/all.yml").write_text(yaml.safe_dump(variables))
    host = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable, "ansible_become": False}
    (site / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": {"mail1": host}}}))
    (site / "password").write_text(secrets.token_hex(16))
    command = [f"{BIN}/ansible-vault", "encrypt", "--vault-password-file", "password", "group_vars/all.yml"]
    subprocess.run(command, cwd=site, input=b"", capture_output=True, check=True)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    site = tmp_path_factory.mktemp("site")
    for name in ("group_vars", "agents", "keys", "bin"):
        (site / name).mkdir()
    (site / "bin/sudo").symlink_to("/bin/false")
    ca = ["-newkey", "rsa:2048", "-nodes", "-subj", "/CN=CA", "-addext", "keyUsage=critical,keyCertSign"]
    host_side.openssl("req", "-x509", *ca, "-keyout", site / "ca.key", "-out", site / "ca.pem")
    write_inventory(site)
    for agent in ("anna", "ben"):
        agent_command.enrol(site / "keyops" / agent, PASSPHRASE)
        (site / f"agents/{agent}.yml").write_text((site / f"keyops/{agent}/agent.yml").read_text())
    play(site, "vault")
    play(site, "provision")
    return site


def test_a_key_is_recovered_with_the_id_from_the_file(site: Path) -> None:
    key = site / "keys/mail.key"
    public_key = host_side.openssl("pkey", "-in", key, "-pubout")
    key.unlink()
    output = play(site, "request", host="mail1", reason="disk failed")
    request_id = json.loads((site / "state/keyops-controller/ids.jsonl").read_text())["request_id"]
    assert request_id not in output
    assert re.search(r"masks part of request_id in its output\.\s+Remedy: .*/state/keyops-controller/ids.jsonl", output)
    for agent in ("anna", "ben"):
        agent_command.approve(site / "keyops" / agent, site / "keys/vault.db", request_id, PASSPHRASE)
    play(site, "recover", host="mail1", request_id=request_id)
    assert host_side.openssl("pkey", "-in", key, "-pubout") == public_key


def test_a_scheduled_job_keeps_the_head_and_detects_truncation(site: Path, tmp_path: Path) -> None:
    copy = tmp_path / "copy.db"
    with closing(sqlite3.connect(site / "keys/vault.db")) as vault, closing(sqlite3.connect(copy)) as backup:
        vault.backup(backup)
    copy.chmod(0o600)
    job = ScheduledJob(tmp_path)
    inherited = {
        name: value for name, value in os.environ.items() if name.startswith(("ANSIBLE_", "PYTHONPYC", "XDG_"))
    }
    options = json.loads(job.read("job.json")) | {
        "playbook": "keyops.lifecycle.verify_log",
        "ansible_playbook": f"{BIN}/ansible-playbook",
        "inventory": [f"{site}/inventory.yml"],
        "arguments": ["--vault-password-file", f"{site}/password"],
        "environment": inherited,
        "timeout": 500,
    }
    key = {"key": f"{site}/keys/later.key", "usage": "signature", "algorithm": "ec-p256"}
    play(site, "provision", keys=[key])
    (tmp_path / "job.json").write_text(json.dumps(options))
    assert job.run() == (0, ""), job.read("log/job/job.log")
    assert re.search("The head was appended to .*/ids.jsonl", job.read("log/job/job.log"))
    head = json.loads(job.read("state/job/state.json"))["head"]
    assert head["digest"] in job.read("metrics/keyops_job.prom")

    (tmp_path / "job.json").write_text(json.dumps(options | {"variables": {"keyops_vault": {"path": str(copy)}}}))
    assert job.run()[0] == 2
    assert "cut_off" in job.read("log/job/job.log")
    assert json.loads(job.read("state/job/state.json"))["head"] == head
