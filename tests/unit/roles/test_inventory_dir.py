# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Variables of the group all may use inventory_dir, although the implicit localhost has none."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import yaml

CHECKOUT = Path(__file__).resolve().parents[3]


def test_plays_that_use_the_vault_on_the_controller_define_it() -> None:
    plays = [play for path in CHECKOUT.glob("playbooks/*.yml") for play in yaml.safe_load(path.read_text())]
    local = [play for play in plays if play.get("hosts") == "localhost" and "vault" in str(play)]
    assert local
    assert [play["name"] for play in local if "vars/inventory_dir.yml" not in play.get("vars_files", [])] == []


def test_the_vault_is_found_unless_the_directory_is_ambiguous(tmp_path: Path) -> None:
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
        hosts = {
            "hosts": {name: None},
            "vars": {"keyops_vault": {"path": "{{ inventory_dir }}/vault.db", "create": True}},
        }
        (tmp_path / name / "hosts.json").write_text(json.dumps({"all": hosts}))

    def run(*arguments: str) -> str:
        command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "keyops.lifecycle.status", *arguments]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=120)
        return done.stdout + done.stderr

    assert f"{tmp_path}/a/vault.db" in run("-i", "a/hosts.json")  # the error names the vault that does not exist yet
    assert "Add localhost to the inventory" in run("-i", "a/hosts.json", "-i", "b/hosts.json")
