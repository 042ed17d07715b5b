# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A playbook that imports compromise may pass the hosts' roots itself."""

import shutil
import subprocess

import pytest
from plays.project import Project


@pytest.mark.full
def test_a_crl_file_is_updated_with_the_roots_of_the_importing_playbook(tmp_path):
    project = Project(tmp_path)
    root = {"key": f"{project.keys}/root.key", "purpose": "ca", "names": ["Root"], "issuer": "self_signed"}
    authority = {"host": "ca1", "key": root["key"], "certificate": f"{project.keys}/root.pem"}
    member = {"key": f"{project.keys}/www.key", "purpose": "tls_server", "names": ["www.example.com"]}
    member.update(issuer={"authority": authority}, crl_file=f"{project.keys}/crls.pem")
    project.hosts = {"ca1": {"keyops_keys": [root]}, "web1": {"keyops_keys": [member]}}
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db"}
    roots = {"keyops_trusted_roots": [{"host": "ca1", "certificate": authority["certificate"]}]}

    project.run_imported("provision", roots).require_success()
    stolen = str(shutil.copy(project.keys / "www.pem", tmp_path / "stolen.pem"))
    theft = {"keyops_compromised_certificate": stolen, "keyops_reason": "stolen"}
    project.run_imported("compromise", {**roots, **theft}).require_success()

    trust = ["-CAfile", authority["certificate"], "-crl_check", "-CRLfile", member["crl_file"]]
    verified = subprocess.run(["openssl", "verify", *trust, stolen], capture_output=True, text=True, check=False)
    assert "certificate revoked" in verified.stderr
