# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The task file with which rotation renews the CRLs of CAs on other hosts."""

from __future__ import annotations

import hashlib
import json
import os
import ssl
import subprocess
import sys
from pathlib import Path

from issuers import authorities
from issuers.authorities import CaFiles, authority

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import signed_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

WITH_ENV = Path(__file__).parents[2] / "tools/with-env"


def build_key(name: str, ca: CaFiles, **settings: object) -> dict:
    issuer = {"host": "ca1", "key": str(ca.key), "certificate": str(ca.certificate), **settings}
    key = {"key": f"{ca.folder}/{name}.key", "usage": "authentication", "request": {"path": f"{ca.folder}/{name}.csr"}}
    return {**key, "issuer": {"authority": issuer}}


def create_ca_without_crl(folder: Path) -> CaFiles:
    """Create a CA that has issued a certificate, and whose CRL is due because it is missing."""
    ca = authority(folder, days=900)
    csr = authorities.create_csr(folder, "web", "keyUsage=critical,digitalSignature")
    unset = dict.fromkeys(("key_passphrase", "key_pin", "records", "crl_url"))
    files = {"key": str(ca.key), "certificate": str(ca.certificate)}
    signed_certificates.run(HostTask({**unset, **files, "requests": [csr], "days": 7, "crl_days": 30}))
    for path in folder.glob("ca-records/*/crl.*"):
        path.unlink()
    return ca


def run_play(folder: Path, keys_by_host: dict[str, list[dict]], **keywords: object) -> str:
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    vault = {"path": str(folder / "vault" / "vault.db"), "create": True}
    open_vault({"backend": "sqlite", **vault}).close()
    hosts = {
        name: {"keyops_keys": keys, "keyops_vault": vault, "keyops_state_dir": str(folder / name)}
        for name, keys in keys_by_host.items()
    }
    (folder / "inventory.json").write_text(json.dumps({"all": {"hosts": {**hosts, "ca1": {}}, "vars": local}}))
    count = "{{ inventory_hostname }} has {{ message.count('cannot renew') }}: {{ message }}"
    tasks = [
        {"block": [{"include_role": {"name": "keyops.lifecycle.rotate"}}], "rescue": [{"debug": {"msg": "rescued"}}]},
        {"debug": {"msg": count}, "vars": {"message": "{{ keyops_rotation.msg | default('') }}"}},
    ]
    (folder / "play.json").write_text(
        json.dumps([{"hosts": "web*", "gather_facts": False, "tasks": tasks, **keywords}])
    )
    command = [str(WITH_ENV), "ansible-playbook", "-v", "-i", "inventory.json", "play.json"]
    environment = {**os.environ, "ANSIBLE_NOCOLOR": "1"}
    done = subprocess.run(
        command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return " ".join((done.stdout + done.stderr).split())


def test_each_ca_is_asked_once_and_only_its_hosts_fail(tmp_path: Path) -> None:
    due = create_ca_without_crl(tmp_path / "due")
    broken = create_ca_without_crl(tmp_path / "broken")
    broken.key.unlink()
    unused = authority(tmp_path / "unused", days=30)
    broken_key = build_key("b", broken, key_passphrase="correct horse")
    keys_by_host = {
        "web1": [build_key("a", due)],
        "web2": [build_key("a", due, days=47), broken_key],
        "web3": [broken_key, build_key("a", due), build_key("c", unused)],
    }
    output = run_play(tmp_path, keys_by_host, serial=2)

    assert output.count("-> ca1]") == 3
    assert list(due.folder.glob("ca-records/*/crl.der"))
    assert not (unused.folder / "ca-records").exists()
    for text in ("web1 has 0", "web2 has 1", "web3 has 1", "cannot renew its CRL: key: there is no key"):
        assert text in output
    assert output.count("The CA certificate") == output.count("CN=unused expires at") == 1
    assert "correct horse" not in output


def test_a_ca_on_another_host_gets_the_vaults_notes(tmp_path: Path) -> None:
    ca = create_ca_without_crl(tmp_path / "ca")
    der = ssl.PEM_cert_to_DER_cert(next(ca.folder.glob("ca-records/*/issued/*")).read_text())
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault" / "vault.db")}) as vault:
        key_notes.add_certificates(vault, [key_notes.parse_certificate("web1", der)])
        key_notes.add_revocations(vault, {hashlib.sha256(der).hexdigest(): "issuer"})

    output = run_play(tmp_path, {"web1": [build_key("a", ca)]})

    assert "web1 has 1" in output and "cannot renew its CRL: No CRL is signed" in output
    assert not list(ca.folder.glob("ca-records/*/crl.*"))


def test_the_strategy_free(tmp_path: Path) -> None:
    due = create_ca_without_crl(tmp_path / "due")
    keys = [build_key("a", due)]
    output = run_play(tmp_path, {"web1": keys, "web2": keys}, strategy="free")
    assert output.count("changed: [") == 1
    assert "web1 has 0" in output and "web2 has 0" in output
