# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook adopt in real Ansible: check mode, exit status, and text from a host that looks like a template."""

from __future__ import annotations

import json
import sys
from pathlib import Path

from cryptography import x509
from key_files import existing_keys

from ansible_collections.keyops.lifecycle.tests.unit.roles.test_audit_folder import run

TEMPLATE = "{{ 6 * 7 }}"
DEFAULT_PATHS = ["/etc", "/home", "/opt", "/root", "/srv", "/var/lib"]


def write_inventory(directory: Path, **hosts: dict) -> Path:
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_strict": True,
        "keyops_audit_paths": [f"{directory}/etc"],
        "keyops_state_dir": f"{directory}/state",
        "keyops_vault": {"path": f"{directory}/vault/vault.db", "create": True},
    }
    (directory / "inventory.json").write_text(json.dumps({"all": {"vars": variables, "hosts": hosts}}))
    return directory / "inventory.json"


def test_check_mode_shows_the_file_and_an_incomplete_or_empty_search_fails(tmp_path: Path) -> None:
    existing_keys.issue(tmp_path / "etc" / "www", *existing_keys.TLS)
    existing_keys.issue(tmp_path / "etc" / TEMPLATE)
    typo = f"{tmp_path}/typo"
    inventory = write_inventory(
        tmp_path,
        web1={"keyops_audit_paths": [f"{tmp_path}/etc", typo]},
        web2={"keyops_audit_search": {"max_files": 1}},
        web3={"keyops_audit_paths": DEFAULT_PATHS, "keyops_audit_search": {"paths": [typo]}},
    )
    code, text = run(tmp_path, inventory, "keyops.lifecycle.adopt", "--check", "--diff")
    assert code == 2 and "fatal: [web2]" in text and "fatal: [web1]" not in text, text
    assert f'+ - key: "{tmp_path}/etc/www.key"' in text and f"Commented out: {tmp_path}/etc/{TEMPLATE}.key" in text
    assert f"[ERROR]: web1: {typo}: is not a directory" in text and text.count("(search-path-missing)") == 1, text
    assert "fatal: [web3]" in text and "no directory was searched" in text, text
    assert not (tmp_path / "keyops-adopt").exists()


def test_provision_changes_no_adopted_file_and_evaluates_no_text_of_the_host(tmp_path: Path) -> None:
    etc = tmp_path / "etc"
    ca = existing_keys.issue(etc / "ca" / "ca", *existing_keys.CA, subject="/CN=CA")
    existing_keys.issue(etc / TEMPLATE, *existing_keys.TLS, issuer=ca, subject=f"/CN={TEMPLATE}")
    existing_keys.issue(etc / "weak", *existing_keys.TLS, algorithm=("rsa:1024",)).key.chmod(0o644)
    existing_keys.issue(etc / "code", "keyUsage=digitalSignature", "extendedKeyUsage=codeSigning", issuer=ca)
    pair = existing_keys.issue(tmp_path / "der", *existing_keys.TLS, issuer=ca)
    for tool, path in (("pkey", pair.key), ("x509", pair.certificate)):
        existing_keys.run("openssl", tool, "-in", path, "-outform", "DER", "-out", etc / path.name)
    before = {path: (path.read_bytes(), path.stat().st_mode) for path in etc.rglob("*") if path.is_file()}
    variables = {
        "keyops_adopt_dir": f"{tmp_path}/host_vars",
        "keyops_issuer": {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}},
    }
    inventory = write_inventory(tmp_path, web1=variables)
    code, text = run(tmp_path, inventory, "keyops.lifecycle.adopt")
    assert code == 0 and "5 key(s) adopted" in text, text
    code, text = run(tmp_path, inventory, "keyops.lifecycle.provision")
    assert code == 2 and "failed=0" in text and "(world-readable-key)" in text, text
    assert {path: (path.read_bytes(), path.stat().st_mode) for path in before} == before
    csr = x509.load_pem_x509_csr((etc / f"{TEMPLATE}.key.keyops.csr").read_bytes())
    assert csr.subject.rfc4514_string() == f"CN={TEMPLATE}" and not list(etc.glob("42*"))
    code, text = run(tmp_path, inventory, "keyops.lifecycle.adopt")
    assert code == 0 and "changed=1" not in text, text
