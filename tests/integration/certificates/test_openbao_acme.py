# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks issue, rotate and revoke at the ACME server of a real OpenBao or HashiCorp Vault."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.authorities import authority, create_csr, signed_by_openssl, verify_with_openssl
from issuers.pki_server import enable_acme, is_listed, start_pki_server
from plays import host_side, story
from plays.local_play import Controller

pytestmark = pytest.mark.full


def describe_key(folder: Path, name: str) -> dict:
    request = {"path": str(folder / f"{name}.csr"), "subject": f"CN={name}.example.com"}
    key = {"key": str(folder / f"{name}.key"), "usage": "authentication", "algorithm": "ec-p256"}
    return {**key, "request": {**request, "extended_key_usage": ["serverAuth"]}, "verify": False}


def test_issue_rotate_revoke(tmp_path: Path) -> None:
    """A second key has a file CA. The ACME server is offered its certificate too, and answers with HTTP 500."""
    host = story.Machine("web1", tmp_path, tmp_path / "vault.db")
    controller = Controller(tmp_path)
    folder = tmp_path / "keys"
    folder.mkdir()
    ca = authority(tmp_path / "ca")
    records = tmp_path / "records"
    file_ca = {"key": str(ca.key), "certificate": str(ca.certificate), "records": str(records), "days": 7}
    keys = [describe_key(folder, "www"), {**describe_key(folder, "intranet"), "issuer": {"authority": file_ca}}]

    with start_pki_server(tmp_path / "pki") as server, enable_acme(server) as (settings, dns):
        variables = {
            "keyops_keys": keys,
            "keyops_issuer": {"acme": {**settings, "dns_tasks": dns.write_tasks(tmp_path)}},
            "keyops_state_dir": str(tmp_path / "state"),
            "keyops_audit_crypttab": "",
            "keyops_audit_paths": [str(folder)],
        }

        def read_verified() -> str:
            """Return the installed certificate from the ACME server, which must be valid and match the key."""
            installed = (folder / "www.pem").read_text()
            assert "stdin: OK" in verify_with_openssl(server.root, installed, "-verify_hostname", "www.example.com")
            public_key = host_side.openssl("pkey", "-in", folder / "www.key", "-pubout")
            assert host_side.openssl("x509", "-noout", "-pubkey", stdin=installed.encode()) == public_key
            return installed

        controller.playbook(host, "provision", variables)
        first = read_verified()

        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        controller.playbook(host, "rotate", {**variables, "keyops_rotate_before": now})
        second = read_verified()
        assert second != first

        intranet = (folder / "intranet.pem").read_text()
        incident = {**variables, "keyops_reason": "stolen", "keyops_compromise_report": str(tmp_path / "report.txt")}
        stolen = [key_id(folder / "www.key"), key_id(folder / "intranet.key")]
        printed = controller.playbook(host, "compromise", {**incident, "keyops_compromised_keys": stolen})
        third = read_verified()
        assert [server.is_revoked(pem) for pem in (first, second, third)] == [False, True, False]
        assert any(is_listed(intranet, path.read_bytes()) for path in records.rglob("crl.pem"))
        assert "was revoked without a reason" in " ".join(printed.split())

        csr = create_csr(tmp_path, "old", "subjectAltName=DNS:old.example.com")
        (tmp_path / "old.pem").write_text(signed_by_openssl(authority(tmp_path / "former"), csr))
        named = {"keyops_compromised_certificate": str(tmp_path / "old.pem")}
        unrevoked = controller.start_playbook(host, "compromise", {**incident, **named})
        assert unrevoked.process.wait(600) == 2, "no issuer has revoked the certificate of a former CA"
        report = (tmp_path / "report.txt").read_text()
        assert "To be revoked by hand" in report and "HTTP 500 serverInternal" in report
