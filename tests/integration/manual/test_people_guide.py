# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the commands of docs/how-to/people.md with the collection in this checkout."""

from __future__ import annotations

import os
import sys
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from manual import people_guide
from manual.page_shell import Shell
from plays import story

pytestmark = [pytest.mark.full, pytest.mark.needs("libnss3-tools")]


def write_inventory(scene: story.Scene) -> None:
    """Write the vault, agents and issuer that the page assumes."""
    root = scene.folder
    ca_files = ("-keyout", root / "ca.key", "-out", root / "ca.pem")
    ca_content = ("-subj", "/CN=Example CA", "-days", "3650", "-addext", "keyUsage=critical,keyCertSign,cRLSign")
    story.openssl("req", "-x509", "-newkey", "rsa:3072", "-noenc", *ca_files, *ca_content)
    station = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_strict": True,
        "keyops_state_dir": str(root / "state"),
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
        "keyops_issuer": {
            "authority": {
                "key": str(root / "ca.key"),
                "certificate": str(root / "ca.pem"),
                "crl_url": "http://ca.example.com/ca.crl",
            }
        },
    }
    (root / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": {"station": station}}}))


def test_old_mail_opens_after_a_lost_device(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path)
    write_inventory(scene)

    def approve(request_id: str) -> None:
        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, "1001")

    with closing(Shell(tmp_path, {**os.environ, "ANSIBLE_NOCOLOR": "1"})) as shell:
        people_guide.follow(shell, tmp_path, tmp_path / "ca.pem", approve)
