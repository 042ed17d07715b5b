# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What OpenSSL 3.6 encrypts to a provisioned ML-KEM certificate is decrypted after the key was lost."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from key_files.post_quantum_files import CertifiedKey, create_ca, create_layered_scene, openssl
from plays.local_play import Controller

pytestmark = pytest.mark.full


CONTENT = b"Content-Type: text/plain\r\n\r\nThe contract is signed.\r\n"
PASSWORD = "a password of tests"


def test_mail_is_decrypted_after_the_key_was_lost(tmp_path: Path) -> None:
    scene = create_layered_scene(tmp_path)
    ca = create_ca(tmp_path / "ca")
    host = scene.machine("alice")
    mail = CertifiedKey(host.folder / "mail.key", host.folder / "mail.pem")
    files = {"key": str(mail.key), "certificate": str(mail.certificate)}
    request = {"path": str(host.folder / "mail.csr"), "subject": "CN=Alice"}
    message = tmp_path / "message.eml"
    exported = tmp_path / "alice.p12"
    requester = scene.requester(host)
    variables = {
        "keyops_keys": [{**files, "usage": "key_transport", "algorithm": "ml-kem-768", "request": request}],
        "keyops_issuer": {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}},
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": str(host.folder / "state"),
        "keyops_requester_key": requester["signing_key"],
        "keyops_requester_certificate": requester["signing_certificate"],
        "keyops_reason": "lost",
        "keyops_data_owner": host.name,
        "keyops_data_folder": str(tmp_path / "case"),
        "keyops_data_sources": [{"src": str(message), "dest": message.name}],
    }
    controller = Controller(tmp_path)

    def approve(output: str) -> str:
        """Let a quorum approve the last request that a run has named, and return its ID."""
        request_id = re.findall(r"Request ID: +([0-9a-f]{64})", output)[-1]
        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, host.name)
        return request_id

    controller.playbook(host, "provision", variables)
    message.write_bytes(mail.encrypt(CONTENT, form="SMIME"))
    mail.key.unlink()

    approve(controller.playbook(host, "recover_data", variables))
    controller.playbook(host, "recover_data", variables)
    assert b"The contract is signed." in (tmp_path / "case" / message.name).read_bytes()
    assert not mail.key.exists()

    request_id = approve(controller.playbook(host, "request", variables))
    controller.playbook(host, "recover", {**variables, "keyops_request_id": request_id})
    assert openssl("cms", "-decrypt", "-in", message, "-inkey", mail.key, "-recip", mail.certificate) == CONTENT

    export = {"dest": str(exported), "password": PASSWORD, "profile": "windows", "keys": [files]}
    controller.playbook(host, "deliver", {**variables, "keyops_exports": [export]})
    assert not mail.key.exists()
    assert openssl("cms", "-decrypt", "-in", message, "-inkey", exported, "-passin", f"pass:{PASSWORD}") == CONTENT
