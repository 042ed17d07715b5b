# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Names from facts in the shipped playbooks, with the real Ansible."""

from __future__ import annotations

import hashlib
import json
import platform
import subprocess
import sys
from pathlib import Path

import pytest
from plays import host_side, story
from plays.local_play import CHECKOUT

pytestmark = pytest.mark.full
HOST_NAME = platform.node().split(".")[0].lower()


def test_only_provision_and_rotate_gather_facts(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path)
    keys = tmp_path / "keys"
    keys.mkdir()
    host_side.openssl(
        *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=CA"),
        *("-days", "900", "-addext", "keyUsage=critical,keyCertSign,cRLSign"),
        *("-addext", "basicConstraints=critical,CA:true", "-keyout", tmp_path / "ca.key", "-out", tmp_path / "ca.pem"),
    )
    ca = {"key": f"{tmp_path}/ca.key", "certificate": f"{tmp_path}/ca.pem"}
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\ntee -a {tmp_path}/sent | {sys.executable} "$@"\n')
    python.chmod(0o700)
    request = {"subject": "CN=peer", "subject_alt_name": ["DNS:{{ own_name }}"], "extended_key_usage": ["serverAuth"]}
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_state_dir": f"{tmp_path}/state-{{{{ inventory_hostname }}}}",
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
        "keyops_audit_paths": [str(keys)],
        "keyops_audit_crypttab": "",
        "keyops_audit_dir": f"{tmp_path}/audit",
        "keyops_audit_fail_at": "critical",
        "keyops_issuer": {"authority": ca},
    }
    web = {
        "ansible_python_interpreter": str(python),
        "own_name": "{{ ansible_hostname | lower }}.example.com",
        "long_form": [{"key": f"{keys}/peer.key", "usage": "authentication", "request": request, "verify": False}],
        "short_form": [
            {
                "key": f"{keys}/www.key",
                "purpose": "tls_server",
                "names": ["{{ ansible_facts.hostname }}.example.com"],
                "issuer": {"authority": {**ca, "host": "web"}},  # its CSR waits for further tasks
                "verify": False,
            }
        ],
        "keyops_keys": "{{ long_form + short_form }}",
    }
    (tmp_path / "inventory.json").write_text(json.dumps({"all": {"hosts": {"web": web}, "vars": variables}}))

    def run(playbook: str, **extra: object) -> int:
        """Run a playbook, and return how often it has gathered facts."""
        (tmp_path / "sent").write_text("")
        command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "inventory.json"]
        command += [f"keyops.lifecycle.{playbook}", "-e", json.dumps(extra)]
        done = subprocess.run(
            command, cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=600
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return (tmp_path / "sent").read_text().count("gather_subset")

    def read_key_ids() -> set[str]:
        """Check the names in both certificates, and return their keys' IDs."""
        key_ids = set()
        for name in ("peer", "www"):
            text = host_side.openssl("x509", "-noout", "-ext", "subjectAltName", "-in", keys / f"{name}.pem").decode()
            assert text.split()[-1] == f"DNS:{HOST_NAME}.example.com"
            der = host_side.openssl("pkey", "-pubout", "-outform", "DER", "-in", keys / f"{name}.key")
            key_ids.add(hashlib.sha256(der).hexdigest())
        return key_ids

    assert run("provision") == 1
    first = read_key_ids()
    assert run("rotate", keyops_rotate_key_ids=sorted(first)) == 1
    second = read_key_ids()
    assert run("compromise", keyops_compromised_keys=sorted(second), keyops_reason="test") == 0
    assert len(first | second | read_key_ids()) == 6
    assert (run("audit"), run("archive"), run("status")) == (0, 0, 0)
