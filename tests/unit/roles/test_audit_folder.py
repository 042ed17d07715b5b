# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Where the roles audit and report write: beside the inventory, never where Ansible would read it as one."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

CHECKOUT = Path(__file__).resolve().parents[3]
_HOST = f"ansible_connection=local ansible_python_interpreter={sys.executable}"


def run(folder: Path, inventory: object, playbook: str, *arguments: str) -> tuple[int, str]:
    """Exit status and what was printed, in one line."""
    words = ["ansible-playbook", "-i", str(inventory), playbook, *arguments]
    done = subprocess.run(
        [CHECKOUT / "tests" / "tools" / "with-env", *words],
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
        stdin=subprocess.DEVNULL,
        cwd=folder,
        env={**os.environ, "ANSIBLE_NOCOLOR": "1"},
    )
    return done.returncode, " ".join((done.stdout + done.stderr).split())


@pytest.fixture
def inventory(tmp_path: Path) -> Path:
    made = tmp_path / "inventory"
    (made / "site").mkdir(parents=True)
    (made / "site" / "hosts").write_text(f"web1 {_HOST}\n")
    return made


def test_beside_a_folder_of_inventories(tmp_path: Path, inventory: Path) -> None:
    """Nothing is written where the next run would read it."""
    (tmp_path / "searched").mkdir()
    settings = {
        "keyops_audit_crypttab": "",
        "keyops_audit_paths": [f"{tmp_path}/searched"],
        "keyops_audit_weak_keys": "off",
    }
    code, text = run(tmp_path, f"{inventory}/", "keyops.lifecycle.audit", "-e", json.dumps(settings))
    assert code == 0, text
    assert {path.name for path in (tmp_path / "keyops-audit").iterdir()} == {
        *("audit.json", "audit.sarif", "cbom.json", "history", "junit.xml", "keyops_audit.prom", "report.html")
    }
    assert [path.name for path in inventory.rglob("*")] == ["site", "hosts"]


def test_inside_a_folder_of_inventories(tmp_path: Path, inventory: Path) -> None:
    """Refused before any host is asked, except in a hidden folder, which Ansible does not read."""
    (tmp_path / "other").symlink_to(inventory / "site")
    hidden = inventory / ".audits" / "site"
    hidden.mkdir(parents=True)
    (hidden / "report.html").write_text("<no inventory>")
    look = {"name": "keyops.lifecycle.audit", "tasks_from": "folder.yml"}
    cases: dict[str, tuple[dict, dict]] = {
        "audit": ({"name": "keyops.lifecycle.audit"}, {"keyops_audit_dir": f"{tmp_path}/other/audits"}),
        "report": ({"name": "keyops.lifecycle.report"}, {"keyops_report_dir": f"{inventory}/report"}),
        "hidden": (look, {"__keyops_output_dirs": {"keyops_audit_dir": str(hidden)}}),
    }
    tasks = [
        {
            "block": [{"ansible.builtin.include_role": role, "vars": variables}],
            "rescue": [{"ansible.builtin.debug": {"msg": f"{name} refused: {{{{ ansible_failed_result.msg }}}}"}}],
        }
        for name, (role, variables) in cases.items()
    ]
    (tmp_path / "play.json").write_text(json.dumps([{"hosts": "web1", "gather_facts": False, "tasks": tasks}]))
    code, text = run(tmp_path, inventory, "play.json")
    assert code == 0 and "Unable to parse" not in text and "Failed to parse" not in text, text
    for name, option in (("audit", "keyops_audit_dir"), ("report", "keyops_report_dir")):
        _before, refused, said = text.partition(f"{name} refused: ")
        assert refused and "is inside the inventory directory" in said and f"Set {option}" in said, text
    assert "hidden refused" not in text, text
    assert "Scan the host for keys" not in text and "Report the last audit]" not in text, text
    assert not (inventory / "site" / "audits").exists() and not (inventory / "report").exists()


def test_without_an_inventory_file_the_folder_must_be_given(tmp_path: Path) -> None:
    code, text = run(tmp_path, "web1,", "keyops.lifecycle.audit", "-e", "ansible_connection=local")
    assert code == 2 and "there is no default directory. Set keyops_audit_dir to the absolute path" in text, text
    assert "Scan the host for keys" not in text
    assert not (CHECKOUT / "playbooks" / "None").exists() and not (CHECKOUT / "playbooks" / "keyops-audit").exists()
