# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The scenario of own-role.md, run as it stands, and what keeps its agents, who ask nobody, from real keys."""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from manual.tutorial import read_sections
from plays import host_side, story

ROOT = Path(__file__).parents[3]


@pytest.mark.full
@pytest.mark.parametrize("calls_apply", [True, False], ids=["as-written", "keys-in-vars"])
def test_the_scenario(tmp_path: Path, calls_apply: bool) -> None:
    role, scenario = tmp_path / "company.mail", tmp_path / "scenario"
    files = re.findall(r"`([\w/]+\.yml)`[^`]*:\n\n```yaml\n(.*?)```", _page(), re.DOTALL)
    for name, content in files:
        (role / name).parent.mkdir(parents=True, exist_ok=True)
        (role / name).write_text(content)
    if not calls_apply:
        _move_keys_to_vars(role)
    own = [line for name, content in files if name.startswith("molecule/") for line in content.splitlines()]
    assert 0 < len(own) <= 40
    environment = {"ANSIBLE_HOME": str(tmp_path / "ansible"), "MOLECULE_EPHEMERAL_DIRECTORY": str(scenario)}
    _run("molecule", "test", "--destroy=never", cwd=role, **environment)
    with closing(sqlite3.connect(scenario / "keyops/vault.db")) as vault:
        stored = [path.split("/") for (path,) in vault.execute("SELECT path FROM object ORDER BY path")]
    key_ids = []
    for name in ("mail", "sales"):
        public_key = host_side.openssl("pkey", "-in", scenario / f"mail/{name}.key", "-pubout", "-outform", "DER")
        key_ids.append(hashlib.sha256(public_key).hexdigest())
    # The keys that are there are the only ones that were ever archived, and both agents have approved both requests.
    assert {path[1] for path in stored if path[0] == "records"} == set(key_ids)
    assert len([path for path in stored if path[:-1] == ["requests"]]) == 2
    approved = [path[2] for path in stored if path[0] == "approvals" and path[1] != "proof"]
    assert sorted(approved) == sorted(key_ids * 2)
    host_side.openssl("verify", "-x509_strict", "-CAfile", scenario / "keyops/ca.pem", scenario / "mail/mail.pem")


def test_no_agent_approves_by_itself_elsewhere(tmp_path: Path) -> None:
    """Hosts and vaults that are in use are refused before anything changes."""
    scene = story.create_scene(tmp_path / "scene")
    host = scene.machine("in-use")
    key_id = scene.generate(host)
    scene.archive(host)
    request_id = scene.ask(host, [key_id])
    real = scene.vault_path.parent
    for agent in scene.agents[:2]:  # a real quorum's keys, where the role has those of its own agents
        for file in agent.folder.iterdir():
            shutil.copy(file, real / f"{agent.name}-{file.name}")
    before = _content(real)
    new = {"keyops_testing_dir": str(tmp_path / "new")}
    hosts: dict[str, dict] = {
        "in-fleet": {**new, "keyops_vault": {"path": str(scene.vault_path), "create": True}},
        "in-use": {**new, "keyops_state_dir": str(host.folder / "state")},
        "real-vault": {"keyops_testing_dir": str(real)},
        "real-agents": {
            "keyops_testing_dir": str(real),
            "entry": "approve.yml",
            "keyops_request": {"request_id": request_id},
        },
        "no-test": {},
    }
    assert _refusing_tasks(tmp_path, hosts) == {
        "in-fleet": "Reject a host whose inventory has a vault",
        "in-use": "Reject a host that has archived keys in another vault",
        "real-vault": "Check that the vault belongs to these agents",
        "real-agents": "Check that the vault belongs to these agents",
        "no-test": "Read the vault's log",
    }
    assert _content(real) == before
    assert not (tmp_path / "new").exists()


def _page() -> str:
    return read_sections("docs/how-to/own-role.md")["Test the role"]


def _move_keys_to_vars(role: Path) -> None:
    """Turn the page's files into those of release 1.5.0, whose role calls provision."""
    (role / "defaults").rename(role / "vars")
    edits = [
        ("vars/main.yml", "mail_keyops_keys:", "keyops_keys:"),
        ("tasks/main.yml", '  vars:\n    keyops_keys: "{{ mail_keyops_keys }}"\n', ""),
        ("tasks/main.yml", "lifecycle.apply", "lifecycle.provision"),
        ("molecule/default/verify.yml", ", company.mail]", "]"),
        ("molecule/default/verify.yml", '      vars: {keyops_keys: "{{ mail_keyops_keys }}"}\n', ""),
        ("molecule/default/verify.yml", "      vars: {keyops_apply_recover: true}\n", ""),
        ("molecule/default/verify.yml", "company.mail", "keyops.lifecycle.recovery"),
        ("molecule/default/verify.yml", "  roles:", "  vars_files: ../../vars/main.yml\n  roles:"),
        ("molecule/default/verify.yml", "{{ mail_dir }}/{{ item }}", "{{ item.key }}"),
        ("molecule/default/verify.yml", "[mail.key, sales.key]", '"{{ keyops_keys }}"'),
    ]
    for name, old, new in edits:
        text = (role / name).read_text()
        assert old in text
        (role / name).write_text(text.replace(old, new))


def _refusing_tasks(folder: Path, hosts: dict[str, dict]) -> dict[str, str]:
    """Run the role on these hosts, all of which it refuses; returns for each the name of the task that did."""
    role = {"name": "keyops.lifecycle.testing", "tasks_from": "{{ entry | default('main.yml') }}"}
    tell = {"content": "{{ ansible_failed_task.name }}", "dest": f"{folder}/{{{{ inventory_hostname }}}}.refused"}
    tasks = [{"block": [{"ansible.builtin.include_role": role}], "rescue": [{"ansible.builtin.copy": tell}]}]
    (folder / "play.json").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": tasks}]))
    common = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (folder / "inventory.json").write_text(json.dumps({"all": {"vars": common, "hosts": hosts}}))
    # Two readers that close a vault at the same time can leave SQLite's auxiliary files behind.
    _run("ansible-playbook", "--forks=1", "-i", folder / "inventory.json", folder / "play.json", cwd=folder)
    return {name: (folder / f"{name}.refused").read_text() for name in hosts}


def _content(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def _run(*command: object, cwd: Path = ROOT, **environment: str) -> None:
    done = subprocess.run(
        list(map(str, command)),
        cwd=cwd,
        env={**os.environ, **environment},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode == 0, (done.stdout + done.stderr)[-6000:]
