# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files and commands of docs/how-to/own-role.md, and the Molecule scenario of the role in examples/team."""

from __future__ import annotations

import os
import re
import shutil
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers import authorities
from plays import story
from plays.local_play import CHECKOUT
from plays.project import Project

pytestmark = pytest.mark.full

_PAGE = CHECKOUT / "docs/how-to/own-role.md"


@pytest.fixture
def project(tmp_path: Path) -> Project:
    """A project with the page's files, and with what the page leaves to the README."""
    project = Project(tmp_path)
    ca = authorities.authority(tmp_path / "ca", days=900)
    agents = [story.make_agent(tmp_path, name, "EC:P-256").option() for name in ("anna", "ben")]
    project.groups["shop"] = {"hosts": {"web1": {}}}
    project.variables.update(
        shop_dir=str(project.keys),
        keyops_strict=True,
        keyops_issuer={"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}},
        keyops_vault={"path": f"{tmp_path}/vault/vault.db"},
        keyops_recovery_groups=[{"name": "office", "threshold": 2, "agents": agents}],
    )
    project.write_inventory().rename(tmp_path / "inventory.yml")

    text = _PAGE.read_text()
    for name, content in re.findall(r"^`([\w/]+\.yml)`[^\n]*:\n\n```yaml\n(.*?)```", text, re.DOTALL | re.MULTILINE):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
    (notification,) = re.findall(r"```yaml\n(.*?)```", text.split("## Use the result")[1], re.DOTALL)
    with (tmp_path / "roles/shop/tasks/main.yml").open("a") as tasks:
        tasks.write(notification)
    project.write("roles/shop/handlers/main.yml", [{"name": "Restart the shop", "ansible.builtin.debug": {}}])
    return project


def test_the_playbooks_manage_the_keys_of_the_pages_role(project: Project) -> None:
    (commands,) = re.findall(r"```sh\n(.*?)```", _PAGE.read_text(), re.DOTALL)
    deploy, rotate = commands.splitlines()
    key, certificate = project.keys / "tls.key", project.keys / "tls.pem"

    first_run = _run(commands, project.directory)
    assert "RUNNING HANDLER [shop : Restart the shop]" in first_run
    assert "keyops_keys" not in "".join(re.findall(r".*WARNING.*", first_run))
    assert (project.keys / "shop.conf").read_text() == f"certificate = {certificate}\n"
    assert _list_archived_keys(project.directory / "vault/vault.db") == {key_id(project.keys / "orders.key")}

    first_key = key_id(key)
    _run(f"{rotate} -e keyops_rotate_key_ids={first_key}", project.directory)
    assert key_id(key) != first_key
    assert story.openssl("x509", "-in", certificate, "-noout", "-pubkey") == story.openssl(
        "pkey", "-in", key, "-pubout"
    )
    root = project.directory / "ca/ca.pem"
    story.openssl("verify", "-CAfile", root, "-verify_hostname", "shop.example.com", certificate)

    assert "changed=0" in _run(deploy, project.directory)


def test_the_example_roles_scenario_loses_and_recovers_its_key(tmp_path: Path) -> None:
    repository = shutil.copytree(CHECKOUT / "examples/team", tmp_path / "team")
    scenario = tmp_path / "scenario"
    environment = {"ANSIBLE_HOME": str(tmp_path / "ansible"), "MOLECULE_EPHEMERAL_DIRECTORY": str(scenario)}

    output = _run("molecule test --destroy=never", repository / "roles/website", **environment)

    assert re.search(r"TASK \[Lose the key\].*\nchanged", output)
    assert _list_archived_keys(scenario / "keyops/vault.db") == {key_id(scenario / "web1/uploads.key")}
    story.openssl("verify", "-purpose", "sslserver", "-CAfile", scenario / "keyops/ca.pem", scenario / "web1/tls.pem")


def _list_archived_keys(vault: Path) -> set[str]:
    with closing(sqlite3.connect(vault)) as database:
        rows = database.execute("SELECT path FROM object WHERE path LIKE 'records/%'")
        return {path.split("/")[1] for (path,) in rows}


def _run(commands: str, directory: Path, **environment: str) -> str:
    """Run shell commands that must succeed, and return their output."""
    process = subprocess.run(
        ["bash", "-ec", commands],
        cwd=directory,
        env={**os.environ, "XDG_STATE_HOME": str(directory / "controller"), "NO_COLOR": "1", **environment},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert process.returncode == 0, process.stdout[-6000:]
    return process.stdout
