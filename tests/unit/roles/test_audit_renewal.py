# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role audit in real Ansible: each host's settings for rotation, without the issuer's secrets."""

from __future__ import annotations

import json
from pathlib import Path

from key_files import existing_keys

from ansible_collections.keyops.lifecycle.tests.unit.roles.test_adopt import write_inventory
from ansible_collections.keyops.lifecycle.tests.unit.roles.test_audit_folder import run


def test_each_host_has_its_own_lead_time_and_issuer(tmp_path: Path) -> None:
    ca = existing_keys.issue(tmp_path / "ca", *existing_keys.CA, subject="/CN=CA", days=25)
    pair = existing_keys.issue(tmp_path / "etc" / "www", *existing_keys.TLS, issuer=ca, days=365)
    existing_keys.concatenate_files(tmp_path / "etc" / "www.pem", pair.certificate, ca.certificate)
    item = {"key": str(pair.key), "usage": "authentication", "request": {"path": f"{tmp_path}/etc/www.csr"}}
    settings = {"key": str(ca.key), "certificate": str(ca.certificate), "key_passphrase": "{{ not_for_auditors }}"}
    common = {"keyops_keys": [item], "keyops_issuer": {"authority": settings}, "keyops_vault": None}
    inventory = write_inventory(tmp_path, web1={**common, "keyops_rotate_ahead": "2mo"}, web2=common)

    code, text = run(tmp_path, inventory, "keyops.lifecycle.audit", "-e", "keyops_audit_fail_at=never")

    assert code == 0, text
    findings = json.loads((tmp_path / "keyops-audit" / "audit.json").read_text())["findings"]
    (overdue,) = [row for row in findings if row["id"] == "KL042"]
    assert overdue["host"] == "web1" and "Renew the CA's certificate" in overdue["remedy"]
