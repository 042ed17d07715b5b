# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An inventory as people type it, through the playbook provision: what is meant happens, and the rest is told."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

from faults.outside import inspect_vault
from plays import story

CHECKOUT = Path(__file__).resolve().parents[3]


def provision(folder: Path, **variables: object) -> tuple[int, str]:
    """Exit status and output."""
    agents = [agent.option() for agent in story.create_scene(folder / "agents").agents]
    common = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_state_dir": f"{folder}/state",
        "keyops_vault": {"path": f"{folder}/vault/vault.db", "create": True},
        "keyops_recovery_groups": [{"name": "office", "agents": agents}],
    }
    (folder / "vault").mkdir()
    (folder / "inventory.json").write_text(json.dumps({"all": {"hosts": {"mail1": {**common, **variables}}}}))
    command = ["ansible-playbook", "-i", "inventory.json", "keyops.lifecycle.provision"]
    done = subprocess.run(
        [CHECKOUT / "tests/tools/with-env", *command],
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def test_what_is_meant_is_made_and_archived(tmp_path: Path) -> None:
    typed = {
        "mail": {"usage": "key-transport", "algorithm": "RSA-2048"},
        "files": {"usage": "Key Agreement", "algorithm": "prime256v1"},
        "spare": {"usage": "key_agreement", "algorithm": "P-256", "archive": "no"},
    }
    keys = [{"key": f"{tmp_path}/{name}.key", **item} for name, item in typed.items()]
    status, output = provision(tmp_path, keyops_keys=keys, keyops_key_owner="750")
    assert status == 0, output
    assert all((tmp_path / f"{name}.key").exists() for name in typed)
    records = inspect_vault(tmp_path / "vault" / "vault.db").records()
    assert {Path(record["place"]).stem for record in records} == {"mail", "files"}
    assert {record["key_owner"] for record in records} == {"750"}


def test_a_usage_that_may_be_two_is_an_error_before_any_key_is_made(tmp_path: Path) -> None:
    key = {"key": f"{tmp_path}/mail.key", "usage": "encryption", "algorithm": "rsa-2048"}
    status, output = provision(tmp_path, keyops_keys=[key])
    assert status != 0 and "key_transport with RSA" in output
    assert not list(tmp_path.glob("*.key"))
